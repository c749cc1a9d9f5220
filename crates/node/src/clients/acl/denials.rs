//! Logs denied commands (`ACL LOG`) and counts them for `INFO`.

use crate::clients::Clients;
use crate::clients::describe::{Running, line};
use crate::clients::session::Session;
use crate::stats::Stats;
use tanist_acl::{Denial, Reason};
use tanist_config::ServerConfig;
use tanist_resp::Args;
use tanist_types::Now;

impl Clients {
    /// Counts and logs a denied command or a failed authentication.
    pub(crate) fn log_denial(
        &mut self,
        denial: Denial,
        session: &Session,
        args: Args<'_, '_>,
        config: &ServerConfig,
        now: Now,
        stats: &mut Stats,
    ) {
        let counts = &mut stats.denied;
        *match denial.reason {
            Reason::Auth => &mut counts.auth,
            Reason::Command => &mut counts.command,
            Reason::Key => &mut counts.key,
            Reason::Channel => &mut counts.channel,
            Reason::Database => &mut counts.database,
        } += 1;
        let client = line(session, now.mono, Running::refused(args));
        self.denials.add(denial, client, now.wall(), config.acllog_max_len);
    }
}

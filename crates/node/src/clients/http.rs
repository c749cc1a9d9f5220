//! Disconnects clients that send HTTP (`tanist_resp::begins_http_line`).

use super::Clients;
use super::session::Session;
use crate::output::{LogLevel, Outputs};
use std::time::Duration;
use tanist_types::Mono;

/// Minimum time between two warnings, so that such clients cannot fill the disk.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

impl Clients {
    /// Closes the connection without a reply to the HTTP request; earlier commands still get theirs.
    #[cold]
    pub(crate) fn reject_http(&mut self, session: &mut Session, now: Mono, outs: &mut Outputs) {
        session.close_after_reply();
        if self.last_http_warning.is_some_and(|at: Mono| now < at + WARNING_INTERVAL) {
            return;
        }
        self.last_http_warning = Some(now);
        let text = format!(
            "The client {} sent an HTTP request and was disconnected. A web page or proxy may be trying to run \
             commands here: check who can reach this port.",
            session.peer.addr
        );
        outs.log(LogLevel::Warning, text);
    }
}

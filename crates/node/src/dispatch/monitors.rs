//! `MONITOR`: sends commands to monitoring clients.

use crate::clients::session::Session;
use crate::command::Command;
use crate::node::Node;
use crate::output::Outputs;
use crate::stats::command_log::shown;
use tanist_resp::Args;
use tanist_types::Now;

impl Node {
    /// Sends a command to all monitoring clients. A client that monitors itself gets its command before the
    /// reply, but never in the middle of the replies of a transaction or script.
    pub(crate) fn feed_monitors(
        &mut self,
        now: Now,
        session: &Session,
        command: &Command,
        args: Args<'_, '_>,
        (out, outs): (&mut Vec<u8>, &mut Outputs),
        in_transaction: bool,
    ) {
        let from = if session.in_script() {
            "lua".to_owned()
        } else if session.peer.unix {
            "unix:".to_owned() + &session.peer.laddr
        } else {
            session.peer.addr.clone()
        };
        let mut line = format!(
            "+{}.{:06} [{} {}]",
            now.wall_us / 1_000_000,
            now.wall_us % 1_000_000,
            session.db.0,
            from
        )
        .into_bytes();
        for i in 0..args.len() {
            line.push(b' ');
            tanist_text::words::quote_into(&mut line, shown(command, args, i));
        }
        line.extend_from_slice(b"\r\n");
        let line = bytes::Bytes::from(line);
        for &id in &self.clients.monitors {
            if id == session.id && !in_transaction && !session.in_script() {
                out.extend_from_slice(&line);
            } else if self.clients.sessions.get(id).is_none_or(|s| s.ending.is_none()) {
                outs.send(id, line.clone());
            }
        }
    }
}

//! The connections and files of a node in cluster mode, like the bus of the real shell.

use crate::host::{Action, Ctx, Loss, ProcessEvent};
use crate::net::{ConnId, HostId, Side};
use std::collections::BTreeMap;
use std::net::IpAddr;
use tanist_node::{BusEvent, BusTask, Ends, LinkId};

pub(crate) const MAP_FILE: &str = "/data/nodes.conf";
pub(crate) const VOTES_FILE: &str = "/data/nodes.conf.votes";
/// The files, by the token of their writes.
const FILES: [&str; 2] = [MAP_FILE, VOTES_FILE];

struct Link {
    id: LinkId,
    conn: ConnId,
    side: Side,
    /// The host that was dialed.
    to: Option<HostId>,
    /// What was sent before the connection was established.
    unsent: Option<Vec<u8>>,
}

/// The connections, by the id that their events have.
#[derive(Default)]
pub(super) struct Bus(BTreeMap<ConnId, Link>);

pub(super) fn ip_of(host: HostId) -> IpAddr {
    host.address().parse().unwrap_or_else(|e| panic!("{host}: {e}"))
}

impl Bus {
    pub(super) fn accepted(&mut self, id: LinkId, conn: ConnId) {
        self.0.insert(conn, Link { id, conn, side: Side::Accepter, to: None, unsent: None });
    }

    /// Returns what an input means for the node, or the input itself if it does not concern the bus.
    pub(super) fn translate(
        &mut self,
        input: ProcessEvent,
        ctx: &mut Ctx<'_>,
    ) -> Result<BusEvent, ProcessEvent> {
        let link = match &input {
            ProcessEvent::Connected { conn }
            | ProcessEvent::Data { conn, .. }
            | ProcessEvent::Lost { conn, .. } => self.0.get_mut(conn),
            _ => None,
        };
        Ok(match (input, link) {
            (ProcessEvent::Connected { .. }, Some(link)) => {
                ctx.send(link.conn, link.side, link.unsent.take().unwrap_or_default());
                BusEvent::Connected(
                    link.id,
                    Ends { local: ip_of(ctx.me), remote: ip_of(link.to.unwrap_or(ctx.me)) },
                )
            }
            (ProcessEvent::Data { bytes, .. }, Some(link)) => BusEvent::Received(link.id, bytes),
            (ProcessEvent::Lost { conn, why }, Some(&mut Link { id, .. })) => {
                self.0.remove(&conn);
                if why == Loss::Refused {
                    BusEvent::Refused(id)
                } else {
                    BusEvent::Closed(id, format!("{why:?}"))
                }
            }
            (ProcessEvent::Replaced { token: 0, result }, _) => BusEvent::Saved(result),
            (ProcessEvent::Replaced { result, .. }, _) => BusEvent::VotesSaved(result),
            (input, _) => return Err(input),
        })
    }

    pub(super) fn perform(&mut self, task: BusTask, ctx: &mut Ctx<'_>) {
        let replace = |token: usize, text: String| Action::Replace {
            token: token as u64,
            file: FILES[token],
            content: text.into(),
        };
        match task {
            BusTask::Dial { link, host, port, .. } => {
                let conn = ctx.dial(&host, port);
                let key = if HostId::at(&host) == ctx.me { conn.mirrored() } else { conn };
                self.0.insert(
                    key,
                    Link {
                        id: link,
                        conn,
                        side: Side::Opener,
                        to: Some(HostId::at(&host)),
                        unsent: Some(Vec::new()),
                    },
                );
            }
            BusTask::Send { link, bytes, .. } => match self.0.values_mut().find(|other| other.id == link) {
                Some(Link { unsent: Some(unsent), .. }) => unsent.extend_from_slice(&bytes),
                Some(link) => ctx.send(link.conn, link.side, bytes.into()),
                None => {}
            },
            BusTask::Close(id) => self.0.retain(|_, link| {
                if link.id == id {
                    ctx.close(link.conn, link.side);
                }
                link.id != id
            }),
            BusTask::Save { text, .. } => ctx.actions.push(replace(0, text)),
            BusTask::SaveVotes { text, .. } => ctx.actions.push(replace(1, text)),
        }
    }
}

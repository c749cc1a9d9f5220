//! The clients of one twin. They connect directly, or through the core of the proxy and its link; only then are there faults.

use super::link::SharedLink;
use super::pair::{PASSWORD, Pair};
use std::time::Duration;
use tanist_node::SessionId;
use tanist_protocol::session::Token;
use tanist_proxy_core::{End, Interruption, Session, Suspects};
use tanist_resp::{Decoder, Value, encode_command};
use tanist_types::Rng;

/// The index of a client.
#[derive(Clone, Copy)]
pub(super) struct Client(usize);

struct Connection {
    /// `None` between a fault and its resumption.
    id: Option<SessionId>,
    session: Option<Session>,
    end: Option<End>,
    replies: Decoder,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Path {
    Direct,
    Proxied,
}

pub(super) struct Twin {
    pub(super) path: Path,
    pub(super) pair: Pair,
    pub(super) link: SharedLink,
    pub(super) suspects: Suspects,
    clients: Vec<Connection>,
    /// Draws tokens and faults, so that both twins draw the same commands.
    pub(super) chance: Rng,
    /// What the clients have seen, after a description.
    pub(super) seen: Vec<(String, String)>,
}

/// Encodes commands, which semicolons separate. A tilde stands for a space within an argument.
pub(super) fn encode(lines: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    for line in lines.split("; ") {
        let words = Vec::from_iter(line.split(' ').map(|word| word.replace('~', " ")));
        encode_command(&mut bytes, &Vec::from_iter(words.iter().map(String::as_bytes)));
    }
    bytes
}

impl Twin {
    pub(super) fn new(path: Path, seed: u64) -> Twin {
        let (pair, chance) = (Pair::new(seed), Rng::from_seed(!seed));
        let (link, suspects) = (SharedLink::new(Rng::from_seed(seed ^ 1)), Suspects::default());
        Twin { path, pair, link, suspects, clients: Vec::new(), chance, seen: Vec::new() }
    }

    /// Connects a client, and logs it in.
    pub(super) fn connect(&mut self) -> Client {
        let (client, now) = (Client(self.clients.len()), self.pair.now.mono);
        let session =
            (self.path == Path::Proxied).then(|| Session::new(Token::random(&mut self.chance), now));
        self.clients.push(Connection { id: None, session, end: None, replies: Decoder::new() });
        self.ask(client, &format!("AUTH {PASSWORD}"));
        client
    }

    pub(super) fn close(&mut self, client: Client) {
        let own = &mut self.clients[client.0];
        own.end = Some(End::Finished);
        own.id.take().into_iter().for_each(|id| self.disconnect(id));
        self.confirm(client, true);
    }

    /// Sends commands. Their replies stay on the way.
    pub(super) fn send(&mut self, client: Client, lines: &str) {
        self.resume(client);
        let own = &mut self.clients[client.0];
        let (Some(id), bytes) = (own.id, encode(lines)) else { return };
        let Some(session) = &mut own.session else { return self.pair.send(id, &bytes) };
        session.client_sent(&bytes, self.pair.now.mono);
        self.link.send(id, session.for_node(), &mut self.pair);
        session.wrote_to_node(session.for_node().len());
    }

    fn disconnect(&mut self, id: SessionId) {
        self.link.close(id);
        self.pair.close(id);
    }

    /// Returns the replies and messages since the last call, or why the proxy has closed the connection.
    pub(super) fn receive(&mut self, client: Client) -> String {
        self.resume(client);
        let own = &mut self.clients[client.0];
        let replies =
            std::iter::from_fn(|| own.replies.next().unwrap_or(Some(Value::Null)).map(|reply| show(&reply)));
        Vec::from_iter(replies.take(1000).chain(own.end.map(|end| format!("{end:?}")))).join(" ")
    }

    pub(super) fn ask(&mut self, client: Client, lines: &str) -> String {
        self.send(client, lines);
        self.receive(client)
    }

    /// Records what a client receives, for the comparison.
    pub(super) fn compare(&mut self, client: Client, description: &str) {
        let replies = self.receive(client);
        self.seen.push((description.into(), replies));
    }

    /// Lets time pass, in which the connected clients receive their output.
    pub(super) fn wait(&mut self, millis: u64) {
        for _ in 0..millis / 25 {
            self.pair.advance(Duration::from_millis(25));
            let connected = (0..self.clients.len()).filter(|index| self.clients[*index].id.is_some());
            Vec::from_iter(connected).into_iter().for_each(|index| self.resume(Client(index)));
        }
    }

    /// Ends all connections of the proxy, with what is on its way. Each client resumes when it is used next.
    pub(super) fn interrupt(&mut self, is_failover: bool) {
        if self.path == Path::Direct {
            return;
        }
        for own in &mut self.clients {
            let (Some(id), Some(session)) = (own.id.take(), &mut own.session) else { continue };
            own.end = session.disconnected(Interruption::Lost, self.pair.now.mono).err();
            self.link.close(id);
            if !is_failover {
                self.pair.close(id);
            }
        }
        self.suspects.disconnected(self.pair.now.mono);
        if is_failover {
            self.pair.fail_over();
        }
    }

    /// Connects if necessary, and moves bytes in both directions until there are none.
    pub(super) fn resume(&mut self, client: Client) {
        loop {
            let (own, now) = (&mut self.clients[client.0], self.pair.now.mono);
            if own.end.is_some() {
                return;
            }
            let Some(session) = &mut own.session else {
                let id = *own.id.get_or_insert_with(|| self.pair.connect());
                return own.replies.feed(&self.pair.receive(id));
            };
            let id = *own.id.get_or_insert_with(|| {
                session.connected(now);
                self.link.open(&mut self.pair)
            });
            let output = self.link.receive(id, &mut self.pair);
            let result = session.node_sent(&output, &self.suspects, now);
            own.replies.feed(session.for_client());
            session.wrote_to_client(session.for_client().len());
            if let Err(why) = result {
                (own.id, own.end) = (None, session.disconnected(why, now).err());
                return self.disconnect(id);
            }
            let input = session.for_node().to_vec();
            session.wrote_to_node(input.len());
            let is_due = session.confirmation_due().is_some_and(|due| due <= now);
            if input.is_empty() && !is_due {
                return;
            }
            self.link.send(id, &input, &mut self.pair);
            if is_due {
                self.confirm(client, false);
            }
        }
    }

    fn confirm(&mut self, client: Client, is_last: bool) {
        let Some(session) = &mut self.clients[client.0].session else { return };
        let confirmation = if is_last {
            session.last_confirmation()
        } else {
            Some(session.take_confirmation(self.pair.now.mono))
        };
        let (id, mut bytes) = (self.pair.connect(), Vec::new());
        confirmation.inspect(|confirmation| confirmation.put(&mut bytes));
        self.pair.send(id, &bytes);
        self.pair.close(id);
    }
}

/// Describes a reply with its type. Of a long one, only the length is kept.
fn show(reply: &Value) -> String {
    let list = |items: &[Value]| Vec::from_iter(items.iter().map(show)).join(" ");
    match (reply, reply.as_bytes()) {
        (_, Some(bytes)) if bytes.len() > 1000 => format!("({} bytes)", bytes.len()),
        (_, Some(bytes)) => String::from_utf8_lossy(bytes).into_owned(),
        (Value::Error(text), _) => format!("-{}", String::from_utf8_lossy(text)),
        (Value::Int(number), _) => format!(":{number}"),
        (Value::Array(items), _) => format!("[{}]", list(items)),
        (Value::Push(items), _) => format!(">[{}]", list(items)),
        _ => format!("{reply:?}"),
    }
}

//! Replies like a sentinel whose primary is the proxy, so that an application that is configured for sentinels can use it.
//!
//! The replies contain only the name of the group and the proxy's own address, so any password is accepted.

use tanist_protocol::Address;
use tanist_resp::{Args, Proto, Reply};

/// One connection of such a client.
#[derive(Debug)]
pub struct Discovery {
    proxy: Address,
    /// Number of real sentinels. Libraries can demand a minimum.
    sentinels: usize,
    proto: Proto,
    /// Number of subscriptions. They get no messages, because the address never changes.
    subscriptions: i64,
}

impl Discovery {
    /// Creates the state of a client that reaches the proxy at this address.
    #[must_use]
    pub fn new(proxy: Address, sentinels: usize) -> Discovery {
        Discovery { proxy, sentinels, proto: Proto::Resp2, subscriptions: 0 }
    }

    /// Appends the reply to a command. `group` is the name of the group, if its primary is known. Returns whether the connection stays open.
    pub fn reply(&mut self, args: Args<'_, '_>, group: Option<&str>, out: &mut Vec<u8>) -> bool {
        let (name, mut reply) = (args.at(0).to_ascii_lowercase(), Reply::new(out, self.proto));
        match &name[..] {
            b"sentinel" => self.query(args, group, &mut reply),
            b"auth" | b"client" | b"quit" => reply.ok(),
            b"ping" if self.subscriptions > 0 && self.proto == Proto::Resp2 => put_words(&mut reply, &[b"pong", args.get(1).unwrap_or_default()]),
            b"ping" | b"echo" => match args.get(1) {
                Some(text) => reply.bulk(text),
                None => reply.simple("PONG"),
            },
            b"hello" => self.hello(args.get(1), &mut reply),
            b"info" => reply.verbatim(*b"txt", b"# Server\r\nredis_version:7.2.4\r\nredis_mode:sentinel\r\n"),
            b"role" => {
                reply.array(2);
                reply.bulk(b"sentinel");
                put_words(&mut reply, group.map(str::as_bytes).as_slice());
            }
            b"subscribe" | b"psubscribe" if args.len() > 1 => self.subscribe(&name, args, 1, &mut reply),
            b"unsubscribe" | b"punsubscribe" => self.subscribe(&name, args, -1, &mut reply),
            _ => reply.error("ERR unknown command: this port of tanist proxy only replies to the queries of client libraries"),
        }
        name != b"quit"
    }

    fn hello(&mut self, version: Option<&[u8]>, reply: &mut Reply<'_>) {
        self.proto = match version {
            None => self.proto,
            Some(b"2") => Proto::Resp2,
            Some(b"3") => Proto::Resp3,
            Some(_) => return reply.error("NOPROTO unsupported protocol version"),
        };
        reply.set_proto(self.proto);
        reply.map(6);
        ["server", "redis", "version", "7.2.4", "proto"].iter().for_each(|word| reply.bulk_str(word));
        reply.int(if self.proto == Proto::Resp3 { 3 } else { 2 });
        reply.bulk(b"id");
        reply.int(1);
        ["mode", "sentinel", "modules"].iter().for_each(|word| reply.bulk_str(word));
        reply.array(0);
    }

    fn subscribe(&mut self, command: &[u8], args: Args<'_, '_>, change: i64, reply: &mut Reply<'_>) {
        for channel in (1..args.len().max(2)).map(|index| args.get(index)) {
            self.subscriptions = channel.map_or(0, |_| (self.subscriptions + change).max(0));
            reply.push(3);
            reply.bulk(command);
            match channel {
                Some(channel) => reply.bulk(channel),
                None => reply.null(),
            }
            reply.int(self.subscriptions);
        }
    }

    fn query(&self, args: Args<'_, '_>, group: Option<&str>, reply: &mut Reply<'_>) {
        let named = group.filter(|group| args.get(2) == Some(group.as_bytes()));
        match (&args.get(1).unwrap_or_default().to_ascii_lowercase()[..], named) {
            (b"get-master-addr-by-name" | b"get-primary-addr-by-name", Some(_)) => {
                put_words(reply, &[self.proxy.host.as_bytes(), self.proxy.port.to_string().as_bytes()]);
            }
            (b"get-master-addr-by-name" | b"get-primary-addr-by-name", None) => reply.null_array(),
            (b"masters" | b"primaries", _) => {
                reply.array(group.iter().len());
                group.iter().for_each(|group| self.describe(group, reply));
            }
            (b"master" | b"primary", Some(group)) => self.describe(group, reply),
            // A library would connect to them, and so bypass the proxy.
            (b"sentinels" | b"replicas" | b"slaves", Some(_)) => reply.array(0),
            (b"master" | b"primary" | b"sentinels" | b"replicas" | b"slaves", None) => {
                reply.error("ERR No such master with that name")
            }
            _ => reply.error("ERR this is tanist proxy: send this command to a sentinel"),
        }
    }

    fn describe(&self, group: &str, reply: &mut Reply<'_>) {
        let (port, others) = (self.proxy.port.to_string(), self.sentinels.saturating_sub(1).to_string());
        let fields = [
            ["name", group],
            ["ip", &self.proxy.host],
            ["port", &port],
            ["flags", "master"],
            ["role-reported", "master"],
            ["num-slaves", "0"],
            ["num-other-sentinels", &others],
        ];
        reply.map(fields.len());
        fields.as_flattened().iter().for_each(|word| reply.bulk_str(word));
    }
}

fn put_words(reply: &mut Reply<'_>, words: &[&[u8]]) {
    reply.array(words.len());
    words.iter().for_each(|word| reply.bulk(word));
}

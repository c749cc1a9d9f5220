//! Asks a replica of Redis for its version before a full resync.
//!
//! All versions of Redis send the same handshake, but read different snapshots. One that gets too new a format deletes its data
//! and cannot load it. One that gets too old a format loses parts of its streams.

use super::search::peer_password;
use crate::clients::acl::{DEFAULT, User};
use crate::output::{Output, Outputs};
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_replication::{LinkId, ReplicaLink};
use tanist_resp::{Decoder, Value, encode_command};
use tanist_text::lossless;
use tanist_types::Mono;

/// Flag in the numbers of these exchanges. The other bits are the number of the link.
const VERSION: u64 = 1 << 61;
/// Time after which the snapshot begins without a reply.
const REPLY_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns whether an exchange is a request of this module.
pub(crate) fn is_version_request(number: u64) -> bool {
    number & VERSION != 0
}

/// The requests whose replies are incomplete, by their numbers.
#[derive(Debug, Default)]
pub(crate) struct VersionRequests(BTreeMap<u64, Request>);

#[derive(Debug)]
struct Request {
    until: Mono,
    /// The replies that precede that to `HELLO`.
    skipped: usize,
    decoder: Decoder,
}

impl VersionRequests {
    /// Sends the request, if the replica on this link needs one. `user` is the one as which it has logged in.
    pub(crate) fn send(
        &mut self,
        (id, link): (LinkId, &ReplicaLink),
        user: &User,
        config: &ServerConfig,
        now: Mono,
        outs: &mut Outputs,
    ) {
        let (host, port) = link.address();
        if !link.info.is_redis() || port == 0 {
            return;
        }
        let (mut bytes, password) = (Vec::new(), lossless::bytes(peer_password(config)));
        // The replica has chosen the address, so it gets only a password that it has used itself.
        let logs_in = !user.no_password && user.check_password(&password);
        if logs_in && *user.name == *DEFAULT {
            encode_command(&mut bytes, &[b"AUTH", &password]);
        } else if logs_in {
            encode_command(&mut bytes, &[b"AUTH", &user.name, &password]);
        }
        // Unlike `INFO`, this needs no permission.
        encode_command(&mut bytes, &[b"HELLO", b"2"]);
        let (number, tls) = (id.0 | VERSION, config.tls_replication || config.port == 0);
        let request =
            Request { until: now + REPLY_TIMEOUT, skipped: logs_in.into(), decoder: Decoder::new() };
        self.0.insert(number, request);
        outs.push(Output::Exchange { number, host: host.to_owned(), port, tls, identity: Vec::new(), bytes });
    }

    /// Handles bytes of a reply. Returns the link and the version of its replica when they are complete.
    pub(crate) fn receive(
        &mut self,
        number: u64,
        bytes: &[u8],
        outs: &mut Outputs,
    ) -> Option<(LinkId, [u32; 3])> {
        let request = self.0.get_mut(&number)?;
        request.decoder.feed(bytes);
        let version = loop {
            match request.decoder.next() {
                Ok(None) => return None,
                Ok(Some(_)) if request.skipped > 0 => request.skipped -= 1,
                Ok(Some(reply)) => break version_in(&reply),
                Err(_) => break None,
            }
        };
        self.forget(number);
        outs.push(Output::ExchangeEnd { number, keep: false });
        Some((LinkId(number & !VERSION), version?))
    }

    /// Drops a request whose connection has ended.
    pub(crate) fn forget(&mut self, number: u64) {
        self.0.remove(&number);
    }

    /// Cancels the requests whose time is over.
    pub(crate) fn time_out(&mut self, now: Mono, outs: &mut Outputs) {
        for (number, _) in self.0.extract_if(.., |_, request| request.until <= now) {
            outs.push(Output::ExchangeEnd { number, keep: false });
        }
    }

    /// Returns when the first open request times out.
    pub(crate) fn deadline(&self) -> Option<Mono> {
        self.0.values().map(|request| request.until).min()
    }
}

/// Returns the version in a reply of Redis to `HELLO`.
fn version_in(reply: &Value) -> Option<[u32; 3]> {
    let (pairs, _) = reply.as_items()?.as_chunks::<2>();
    let field = |name| pairs.iter().find(|[key, _]| key.as_str() == Some(name))?[1].as_str();
    let parts = field("version").filter(|_| field("server") == Some("redis"))?.split('.');
    parts.map(|part| part.parse().ok()).collect::<Option<Vec<u32>>>()?.try_into().ok()
}

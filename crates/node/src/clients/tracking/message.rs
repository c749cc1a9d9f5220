//! Invalidation messages of client-side caching.

use tanist_resp::{Proto, Reply};

/// Channel on which RESP2 clients receive them.
pub(crate) const CHANNEL: &[u8] = b"__redis__:invalidate";

/// Keys that clients must remove from their cache.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum InvalidKeys {
    Of(Vec<Box<[u8]>>),
    All,
}

impl InvalidKeys {
    /// Encodes the message for a session that uses `proto`: a push, or a pub/sub message if the session is a
    /// redirect target with a subscription. Empty for other RESP2 sessions, which could not distinguish it
    /// from a reply.
    pub(crate) fn message(&self, proto: Proto, redirected: bool, subscribed: bool) -> Vec<u8> {
        let mut out = Vec::new();
        let mut reply = Reply::new(&mut out, proto);
        match proto {
            Proto::Resp3 => {
                reply.push(2);
                reply.bulk(b"invalidate");
            }
            Proto::Resp2 if redirected && subscribed => {
                reply.array(3);
                reply.bulk(b"message");
                reply.bulk(CHANNEL);
            }
            Proto::Resp2 => return out,
        }
        match self {
            InvalidKeys::All => reply.null(),
            InvalidKeys::Of(keys) => {
                reply.array(keys.len());
                keys.iter().for_each(|key| reply.bulk(key));
            }
        }
        out
    }
}

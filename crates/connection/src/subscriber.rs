//! The replies that depend on a client's subscriptions.

use tanist_resp::Reply;

/// Replies to `PING [message]`. A subscriber with RESP2 gets the form of a message.
#[inline]
pub fn pong(message: Option<&[u8]>, is_resp2_subscriber: bool, reply: &mut Reply<'_>) {
    match message {
        _ if is_resp2_subscriber => {
            reply.array(2);
            reply.bulk(b"pong");
            reply.bulk(message.unwrap_or_default());
        }
        Some(message) => reply.bulk(message),
        None => reply.simple("PONG"),
    }
}

/// Confirms that `command` has changed the subscription of a channel or pattern. The client then has `count` of them.
pub fn confirm(command: &str, name: Option<&[u8]>, count: usize, reply: &mut Reply<'_>) {
    reply.push(3);
    reply.bulk_str(command);
    match name {
        Some(name) => reply.bulk(name),
        None => reply.null(),
    }
    reply.int(count as i64);
}

/// Returns the error for a command of a subscriber with RESP2, which could not tell its reply from a message.
#[must_use]
pub fn refusal(command: &str) -> String {
    format!(
        "ERR Can't execute '{command}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"
    )
}

//! Reports the state of a connection to its proxy, as the commands that restore it. They pass the usual checks, so a proxy gains no
//! permission by them.

use crate::clients::attachment::{Scope, Stage};
use crate::clients::session::{ReplyMode, Session};
use crate::clients::tracking::{Mode, Tracking};
use crate::command::{Command, Family, Flags};
use crate::proxied::subscribers::Topic;
use tanist_protocol::session::{Checkpoint, Frame};
use tanist_resp::{Args, encode_command};

/// The bits of the modes in a checkpoint. The lowest two are an index in [`REPLY_MODES`].
const WATCHES: u8 = 4;
const ABORTED: u8 = 8;
const CACHING: u8 = 16;
pub(crate) const AUTHENTICATED: u8 = Checkpoint::AUTHENTICATED;
/// The node has published keyspace events.
pub(crate) const EVENTS: u8 = 64;
const SKIPPING: u8 = 128;
const REPLY_MODES: [ReplyMode; 4] = [ReplyMode::On, ReplyMode::Off, ReplyMode::SkipNext, ReplyMode::Skip];

/// Returns the modes for a checkpoint.
#[inline]
pub(crate) fn modes(session: &Session, has_events: bool) -> u8 {
    let bit = |bit: u8, is_set: bool| if is_set { bit } else { 0 };
    REPLY_MODES.iter().position(|mode| *mode == session.reply_mode).unwrap_or(0) as u8
        | bit(WATCHES, session.watched_key_changed || !session.watched.is_empty())
        | bit(EVENTS, has_events)
        | bit(AUTHENTICATED, session.authenticated)
        | bit(
            SKIPPING,
            session.attachment.as_ref().is_some_and(|attachment| attachment.scope == Scope::Skipping),
        )
        | bit(ABORTED, session.multi.as_ref().is_some_and(|multi| multi.aborted))
        | bit(CACHING, session.tracking.as_ref().is_some_and(|tracking| tracking.caching))
}

/// Restores them. Watched keys may have changed meanwhile, so the next `EXEC` returns null.
pub(crate) fn set_modes(session: &mut Session, modes: u8) {
    if let Some(attachment) =
        session.attachment.as_mut().filter(|attachment| attachment.scope == Scope::Shard)
        && modes & SKIPPING != 0
    {
        attachment.scope = Scope::Skipping;
    }
    session.reply_mode = REPLY_MODES[usize::from(modes) % REPLY_MODES.len()];
    session.watched_key_changed = modes & WATCHES != 0;
    session.multi.iter_mut().for_each(|multi| multi.aborted |= modes & ABORTED != 0);
    session.tracking.iter_mut().for_each(|tracking| tracking.caching = modes & CACHING != 0);
}

/// Reports what a successful command has changed, apart from subscriptions.
pub(crate) fn note_command(
    session: &mut Session,
    command: &Command,
    args: Args<'_, '_>,
    in_transaction: bool,
) {
    let words = || args.iter().collect::<Vec<&[u8]>>();
    let login = if in_transaction { Stage::Leaving } else { Stage::LoggingIn };
    match command.full_name {
        "auth" => advance(session, login),
        "hello" if args.len() > 1 => {
            // The proxy repeats the first `HELLO` only if it has logged in, so this one restores the rest.
            let (mut options, mut restored) = (args.iter().skip(2), vec![args.at(0), args.at(1)]);
            report(session, b"protocol", &restored);
            while let Some((option, value)) = options.next().zip(options.next()) {
                if option.eq_ignore_ascii_case(b"auth") {
                    options.next();
                    advance(session, login);
                } else {
                    restored.extend([option, value]);
                }
            }
            if restored.len() > 2 {
                report(session, b"client|setname", &restored);
            }
        }
        "reset" => report(session, b"", &[]),
        "readonly" | "readwrite" => report(session, b"readonly", &words()),
        "client|capa" if session.redirects => {
            report(session, b"capa", &[args.at(0), args.at(1), b"redirect"])
        }
        "client|setinfo" => report(session, &args.at(2).to_ascii_lowercase(), &words()),
        "select" | "client|setname" | "client|no-evict" | "client|no-touch" | "client|import-source" => {
            report(session, command.full_name.as_bytes(), &words());
        }
        "client|tracking" => match session.tracking.clone() {
            // The other connection gets a new id.
            Some(tracking) if tracking.redirect.is_some() => advance(session, Stage::Leaving),
            Some(tracking) => report(session, b"tracking", &tracking_command(args.at(0), &tracking)),
            None => report(session, b"tracking", &[]),
        },
        _ => {}
    }
}

fn tracking_command<'a>(client: &'a [u8], tracking: &'a Tracking) -> Vec<&'a [u8]> {
    let mut words: Vec<&[u8]> = vec![client, b"TRACKING", b"ON"];
    match &tracking.mode {
        Mode::Reads => {}
        Mode::OptIn => words.push(b"OPTIN"),
        Mode::OptOut => words.push(b"OPTOUT"),
        Mode::Prefixes(prefixes) => {
            words.push(b"BCAST");
            prefixes.iter().for_each(|prefix| words.extend([b"PREFIX", &prefix[..]]));
        }
    }
    words.extend(tracking.no_loop.then_some(&b"NOLOOP"[..]));
    words
}

/// Reports the command that has prepared a list of fields; no words if it was discarded.
pub(crate) fn note_fieldset(session: &mut Session, name: &[u8], words: &[&[u8]]) {
    if session.attachment.is_some() {
        report(session, &[b"himport ", name].concat(), words);
    }
}

/// Reports a subscription with the name of the command that has made it, or its end.
pub(crate) fn note_subscription(session: &mut Session, (kind, name): Topic<'_>, command: Option<&[u8]>) {
    // These keys are the last ones, because a subscriber cannot run the other commands.
    let key = [&[b'~', kind as u8], name].concat();
    report(session, &key, &command.map_or(Vec::new(), |command| vec![command, name]));
}

/// PS13: returns whether a reply may contain a secret: a setting, a user, a new password, the arguments of another client, or
/// those of a login that has failed. Without a `command`, it is the error for an unknown one, which repeats the arguments too.
#[inline]
pub(crate) fn is_confidential(command: Option<&Command>, reply: &[u8]) -> bool {
    let Some(command) = command else { return true };
    let is_acl = || command.family == Family::Server && command.full_name.starts_with("acl|");
    match reply.first() {
        Some(b'+' | b':') => false,
        Some(b'-') if command.flags.has(Flags::NO_AUTH) => true,
        _ => command.flags.has(Flags::ADMIN) || is_acl(),
    }
}

/// PS19: returns whether a session has subscribed to messages that a node creates itself, so that no log contains them. These are
/// invalidations, and keyspace events. A pattern such as `*` counts only if this node or the last one `has_events`.
pub(crate) fn needs_unlogged_messages(session: &Session, has_events: bool) -> bool {
    const PREFIXES: [&[u8]; 4] = [b"__keyspace@", b"__keyevent@", b"__subkeyspace", b"__subkeyevent@"];
    let is_event = |name: &[u8]| PREFIXES.iter().any(|prefix| name.starts_with(prefix));
    let may_match = |pattern: &[u8]| {
        let literal = pattern.split(|byte| b"*?[\\".contains(byte)).next().unwrap_or_default();
        let is_meant = has_events || literal.len() >= "__key".len();
        is_event(literal) || is_meant && PREFIXES.iter().any(|prefix| prefix.starts_with(literal))
    };
    session.channels.contains(crate::clients::tracking::CHANNEL)
        || session.channels.iter().any(|name| is_event(name))
        || session.patterns.iter().any(|name| may_match(name))
}

fn report(session: &mut Session, key: &[u8], words: &[&[u8]]) {
    let mut command = Vec::new();
    if !words.is_empty() {
        encode_command(&mut command, words);
    }
    session
        .attachment
        .iter_mut()
        .for_each(|attachment| attachment.push(Frame::State { key, command: &command }));
}

fn advance(session: &mut Session, stage: Stage) {
    if let Some(attachment) =
        session.attachment.as_mut().filter(|attachment| attachment.stage == Stage::Running)
    {
        attachment.stage = stage;
    }
}

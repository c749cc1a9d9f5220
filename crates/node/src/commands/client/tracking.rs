//! Client-side caching: `CLIENT TRACKING`, `CACHING`, `TRACKINGINFO`, `GETREDIR`.

use crate::clients::describe::redirection;
use crate::clients::names::Names;
use crate::clients::tracking::{Mode, Tracking};
use crate::commands::prelude::*;
use std::collections::BTreeSet;
use std::ops::Bound::{Included, Unbounded};
use tanist_protocol::session::ClientId;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("client|caching", 3, Family::Connection, caching, &[CONTROL, ALLOW_BUSY, NO_DATA])
        .since("6.0.0")
        .about("Turns tracking on or off for the keys of the next command.", "O(1)")
        .args(&[Arg::one_of("mode", &[Arg::word("YES"), Arg::word("NO")])]),
    TableEntry::new("client|getredir", 2, Family::Connection, getredir, &[CONTROL, ALLOW_BUSY, NO_DATA])
        .since("6.0.0")
        .about("Returns the id of the client that gets this connection's invalidation messages.", "O(1)"),
    TableEntry::new("client|tracking", -3, Family::Connection, tracking, &[CONTROL, NO_DATA])
        .since("6.0.0")
        .about(
            "Turns invalidation messages for client-side caching on or off.",
            "O(1), plus the comparison of the prefixes with each other in broadcast mode",
        )
        .args(&[
            Arg::one_of("status", &[Arg::word("ON"), Arg::word("OFF")]),
            Arg::integer("client-id").option("REDIRECT"),
            Arg::string("prefix").option("PREFIX").multiple_token(),
            Arg::flag("BCAST"),
            Arg::flag("OPTIN"),
            Arg::flag("OPTOUT"),
            Arg::flag("NOLOOP"),
        ]),
    TableEntry::new("client|trackinginfo", 2, Family::Connection, trackinginfo, &[CONTROL, NO_DATA])
        .since("6.2.0")
        .about("Returns the tracking settings of this connection.", "O(1)"),
];

/// The options of `CLIENT TRACKING`.
#[derive(Default)]
struct Options<'a> {
    redirect: Option<ClientId>,
    broadcast: bool,
    opt_in: bool,
    opt_out: bool,
    no_loop: bool,
    prefixes: Vec<&'a [u8]>,
}

impl<'a> Options<'a> {
    fn parse(ctx: &Ctx<'_>, args: Args<'_, 'a>) -> Result<Options<'a>, Error> {
        let mut options = Options::default();
        let mut i = 0;
        while let Some(word) = args.get(i) {
            let value = args.get(i + 1);
            i += 1;
            match (word.to_ascii_lowercase().as_slice(), value) {
                (b"redirect", Some(id)) => {
                    options.redirect(ctx, id)?;
                    i += 1;
                }
                (b"prefix", Some(prefix)) => {
                    options.prefixes.push(prefix);
                    i += 1;
                }
                (b"bcast", _) => options.broadcast = true,
                (b"optin", _) => options.opt_in = true,
                (b"optout", _) => options.opt_out = true,
                (b"noloop", _) => options.no_loop = true,
                _ => return Err(Error::SYNTAX),
            }
        }
        Ok(options)
    }

    fn redirect(&mut self, ctx: &Ctx<'_>, id: &[u8]) -> Outcome {
        if self.redirect.is_some() {
            return Err(Error::new("ERR A client can only redirect to a single other client"));
        }
        let id = ClientId(parse_int(id)?.cast_unsigned());
        if ctx.node.clients.sessions.find(id).is_none() {
            return Err(Error::new("ERR The client ID you want redirect to does not exist"));
        }
        self.redirect = Some(id);
        Ok(())
    }

    /// Checks that the options are compatible with each other and with the session's current mode.
    fn check(&self, old: Option<&Tracking>) -> Outcome {
        let reject = |text: &'static str| Err(Error::fixed(text));
        if !self.prefixes.is_empty() && !self.broadcast {
            return reject("ERR PREFIX option requires BCAST mode to be enabled");
        }
        if old.is_some_and(|t| matches!(t.mode, Mode::Prefixes(_)) != self.broadcast) {
            return reject(
                "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then \
                 re-enabling it with a different mode.",
            );
        }
        if self.broadcast && (self.opt_in || self.opt_out) {
            return reject("ERR OPTIN and OPTOUT are not compatible with BCAST");
        }
        if self.opt_in && self.opt_out {
            return reject("ERR You can't specify both OPTIN mode and OPTOUT mode");
        }
        if old.is_some_and(|t| self.opt_in && t.mode == Mode::OptOut || self.opt_out && t.mode == Mode::OptIn)
        {
            return reject(
                "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then \
                 re-enabling it with a different mode.",
            );
        }
        self.check_prefixes(old)
    }

    /// Prefixes of one session must not overlap: a key would be invalidated twice.
    fn check_prefixes(&self, old: Option<&Tracking>) -> Outcome {
        let mut earlier = BTreeSet::new();
        for new in &self.prefixes {
            if let Some(Mode::Prefixes(prefixes)) = old.map(|t| &t.mode)
                && let Some(existing) = find_overlap(prefixes, new)
            {
                return Err(overlapping(new, "an existing", existing));
            }
            if let Some(first) = find_overlap(&earlier, new) {
                return Err(overlapping(first, "another provided", new));
            }
            earlier.insert(Box::from(*new));
        }
        Ok(())
    }
}

/// Returns a prefix that overlaps with `new`. Among the others only the empty one can overlap, so the neighbours suffice.
fn find_overlap<'a>(prefixes: &'a BTreeSet<Box<[u8]>>, new: &[u8]) -> Option<&'a [u8]> {
    let before = prefixes.range::<[u8], _>((Unbounded, Included(new))).next_back();
    let after = prefixes.range::<[u8], _>((Included(new), Unbounded)).next();
    let mut candidates = [prefixes.first(), before, after].into_iter().flatten().map(|other| &**other);
    candidates.find(|other| other.starts_with(new) || new.starts_with(other))
}

fn overlapping(prefix: &[u8], which: &str, other: &[u8]) -> Error {
    Error::new(format!(
        "ERR Prefix '{}' overlaps with {which} prefix '{}'. Prefixes for a single client must not overlap.",
        quoted(prefix),
        quoted(other)
    ))
}

/// `CLIENT TRACKING (ON | OFF) [REDIRECT id] [PREFIX prefix ...] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]`
fn tracking(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let options = Options::parse(ctx, args.skip(3))?;
    if args.at(2).eq_ignore_ascii_case(b"off") {
        stop(ctx);
    } else if args.at(2).eq_ignore_ascii_case(b"on") {
        options.check(ctx.session.tracking.as_deref())?;
        start(ctx, &options);
    } else {
        return Err(Error::SYNTAX);
    }
    ctx.reply().ok();
    Ok(())
}

/// Turns tracking off.
pub(crate) fn stop(ctx: &mut Ctx<'_>) {
    let old = ctx.session.tracking.take();
    ctx.node.clients.stop_tracking(ctx.session.id, old);
}

fn start(ctx: &mut Ctx<'_>, options: &Options<'_>) {
    let old = ctx.session.tracking.take();
    let table = &mut ctx.node.clients.tracking;
    table.clients += usize::from(old.is_none());
    let caching = old.as_ref().is_some_and(|t| t.caching);
    let mode = match (options.broadcast, options.opt_in, options.opt_out) {
        (true, ..) => {
            let mut prefixes = match old.map(|t| t.mode) {
                Some(Mode::Prefixes(prefixes)) => prefixes,
                _ => Names::default(),
            };
            // The empty prefix matches all keys.
            for prefix in
                options.prefixes.iter().copied().chain(options.prefixes.is_empty().then_some(&b""[..]))
            {
                prefixes.insert(prefix.into());
                table.join(prefix, ctx.session.id);
            }
            Mode::Prefixes(prefixes)
        }
        (_, true, _) => Mode::OptIn,
        (_, _, true) => Mode::OptOut,
        _ => Mode::Reads,
    };
    ctx.session.tracking = Some(Box::new(Tracking {
        mode,
        no_loop: options.no_loop,
        redirect: options.redirect,
        broken: false,
        caching,
    }));
}

/// `CLIENT CACHING (YES | NO)`: for the next command or transaction.
fn caching(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let Some(tracking) = &mut ctx.session.tracking else {
        return Err(Error::new(
            "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode \
             enabled",
        ));
    };
    let is = |word: &[u8]| args.at(2).eq_ignore_ascii_case(word);
    match &tracking.mode {
        Mode::OptIn if is(b"yes") => tracking.caching = true,
        Mode::OptOut if is(b"no") => tracking.caching = true,
        _ if is(b"yes") => {
            return Err(Error::new(
                "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.",
            ));
        }
        _ if is(b"no") => {
            return Err(Error::new(
                "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.",
            ));
        }
        _ => return Err(Error::SYNTAX),
    }
    ctx.reply().ok();
    Ok(())
}

/// `CLIENT GETREDIR`
fn getredir(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let redirect = redirection(ctx.session.tracking.as_deref());
    ctx.reply().int(redirect);
    Ok(())
}

/// `CLIENT TRACKINGINFO`
fn trackinginfo(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let tracking = ctx.session.tracking.clone();
    let mut flags = vec![if tracking.is_some() { "on" } else { "off" }];
    if let Some(t) = &tracking {
        match t.mode {
            Mode::Reads => {}
            Mode::OptIn if t.caching => flags.extend(["optin", "caching-yes"]),
            Mode::OptIn => flags.push("optin"),
            Mode::OptOut if t.caching => flags.extend(["optout", "caching-no"]),
            Mode::OptOut => flags.push("optout"),
            Mode::Prefixes(_) => flags.push("bcast"),
        }
        flags.extend(t.no_loop.then_some("noloop"));
        flags.extend(t.broken.then_some("broken_redirect"));
    }
    let redirect = redirection(tracking.as_deref());
    let prefixes = match tracking.map(|t| t.mode) {
        Some(Mode::Prefixes(prefixes)) => prefixes,
        _ => Names::default(),
    };
    let mut reply = ctx.reply();
    reply.map(3);
    reply.bulk(b"flags");
    reply.set(flags.len());
    flags.iter().for_each(|flag| reply.bulk_str(flag));
    reply.bulk(b"redirect");
    reply.int(redirect);
    reply.bulk(b"prefixes");
    reply.array(prefixes.len());
    prefixes.iter().for_each(|prefix| reply.bulk(prefix));
    Ok(())
}

//! Filters of `CLIENT LIST` and `CLIENT KILL`. A session must match all of them; `NOT-` negates one. If a
//! filter is repeated, the last value counts, except `ID`, which collects all ids.

use crate::clients::describe::flags;
use crate::clients::session::{Session, SessionKind};
use crate::commands::prelude::*;
use std::collections::BTreeSet;
use std::mem::discriminant;
use tanist_types::Mono;

/// The letters that [`flags`] returns, and Redis' letters that never apply here.
const KNOWN_FLAGS: &str = "OMSPxbtRBTdcuAUreNE";

/// Returns the syntax of all filters. The two commands differ in their first ones and in the types of clients.
pub(super) const fn syntax(first: [Arg; 7], not_type: Arg) -> [Arg; 27] {
    let newer = [
        Arg::string("name").option("NAME").since("9.0.0"),
        Arg::integer("idle").option("IDLE").since("9.0.0"),
        Arg::string("flags").option("FLAGS").since("9.0.0"),
        Arg::string("lib-name").option("LIB-NAME").since("9.0.0"),
        Arg::string("lib-ver").option("LIB-VER").since("9.0.0"),
        Arg::integer("db").option("DB").since("9.0.0"),
        Arg::string("capa").option("CAPA").since("9.0.0"),
        Arg::string("ip").option("IP").since("9.0.0"),
        not_type,
        Arg::integer("not-client-id").option("NOT-ID").multiple().since("9.0.0"),
        Arg::string("not-username").option("NOT-USER").since("9.0.0"),
        Arg::string("not-addr").display_text("ip:port").option("NOT-ADDR").since("9.0.0"),
        Arg::string("not-laddr").display_text("ip:port").option("NOT-LADDR").since("9.0.0"),
        Arg::string("not-name").option("NOT-NAME").since("9.0.0"),
        Arg::string("not-flags").option("NOT-FLAGS").since("9.0.0"),
        Arg::string("not-lib-name").option("NOT-LIB-NAME").since("9.0.0"),
        Arg::string("not-lib-ver").option("NOT-LIB-VER").since("9.0.0"),
        Arg::integer("not-db").option("NOT-DB").since("9.0.0"),
        Arg::string("not-capa").option("NOT-CAPA").since("9.0.0"),
        Arg::string("not-ip").option("NOT-IP").since("9.0.0"),
    ];
    let (mut all, mut i) = ([not_type; 27], 0);
    while i < all.len() {
        all[i] = if i < first.len() { first[i] } else { newer[i - first.len()] };
        i += 1;
    }
    all
}

#[derive(Debug, PartialEq, Eq)]
enum Filter {
    Ids(BTreeSet<u64>),
    Kind(Kind),
    User(Box<[u8]>),
    Addr(String),
    LocalAddr(String),
    Ip(String),
    Name(Vec<u8>),
    LibName(Vec<u8>),
    LibVersion(Vec<u8>),
    Flags(String),
    Capa,
    Db(u16),
    /// Minimum age in seconds.
    Age(u64),
    /// Minimum idle time in seconds.
    Idle(u64),
}

/// Argument of `TYPE`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Normal,
    Replica,
    Pubsub,
    Primary,
}

#[derive(Debug, Default)]
pub(super) struct Filters {
    /// Each with whether it is negated.
    all: Vec<(bool, Filter)>,
    skip_me: bool,
}

impl Filters {
    /// Parses all of `args`. `skip_me` is the default for `SKIPME`.
    pub(super) fn parse(ctx: &Ctx<'_>, args: Args<'_, '_>, skip_me: bool) -> Result<Filters, Error> {
        let mut filters = Filters { all: Vec::new(), skip_me };
        let mut i = 0;
        while i < args.len() {
            let word = String::from_utf8_lossy(args.at(i)).to_ascii_lowercase();
            let value = args.get(i + 1).ok_or(Error::SYNTAX)?;
            i += 2;
            if word == "skipme" {
                filters.skip_me = keyword(value, [("yes", true), ("no", false)])?;
                continue;
            }
            let (negated, name) = match word.strip_prefix("not-") {
                Some(name) => (true, name),
                None => (false, word.as_str()),
            };
            let mut filter = parse_filter(ctx, name, value)?;
            if let Filter::Ids(ids) = &mut filter {
                // `ID` takes several ids.
                while let Some(more) = args.get(i).filter(|a| a.first().is_some_and(u8::is_ascii_digit)) {
                    ids.insert(number(more, "client-id")?);
                    i += 1;
                }
            }
            filters.add(negated, filter);
        }
        Ok(filters)
    }

    fn add(&mut self, negated: bool, filter: Filter) {
        let is_same = |(n, f): &(bool, Filter)| *n == negated && discriminant(f) == discriminant(&filter);
        let Some(i) = self.all.iter().position(is_same) else {
            self.all.push((negated, filter));
            return;
        };
        match (&mut self.all[i].1, filter) {
            (Filter::Ids(ids), Filter::Ids(more)) => ids.extend(more),
            (before, filter) => *before = filter,
        }
    }

    /// Returns the only ids that can match, if a filter lists them.
    pub(super) fn ids(&self) -> Option<&BTreeSet<u64>> {
        self.all
            .iter()
            .find_map(|filter| if let (false, Filter::Ids(ids)) = filter { Some(ids) } else { None })
    }

    /// Whether a session matches; `own` if it is the session that runs the command.
    pub(super) fn matches(&self, session: &Session, own: bool, now: Mono) -> bool {
        !(own && self.skip_me) && self.all.iter().all(|(negated, f)| f.holds(session, now) != *negated)
    }
}

fn parse_filter(ctx: &Ctx<'_>, name: &str, value: &[u8]) -> Result<Filter, Error> {
    let text = || String::from_utf8_lossy(value).into_owned();
    Ok(match name {
        "id" => Filter::Ids([number(value, "client-id")?].into()),
        "type" => Filter::Kind(parse_kind(value)?),
        "user" => match ctx.node.clients.users.get(value) {
            Some(user) => Filter::User(user.name.clone()),
            None => return Err(Error::new(format!("ERR No such user '{}'", text()))),
        },
        "addr" => Filter::Addr(text()),
        "laddr" => Filter::LocalAddr(text()),
        "ip" => Filter::Ip(text()),
        "name" => Filter::Name(value.to_vec()),
        "lib-name" => Filter::LibName(value.to_vec()),
        "lib-ver" => Filter::LibVersion(value.to_vec()),
        "flags" => match text().chars().all(|c| KNOWN_FLAGS.contains(c)) {
            true => Filter::Flags(text()),
            false => {
                return Err(Error::new(format!(
                    "ERR Unknown flags found in the provided filter: {}",
                    text()
                )));
            }
        },
        "capa" if value == b"r" => Filter::Capa,
        "capa" => {
            return Err(Error::new(format!("ERR Unknown capa found in the provided filter: {}", text())));
        }
        "db" => Filter::Db(parse_database(ctx, value)?),
        "maxage" => Filter::Age(number(value, "maxage")?),
        "idle" => Filter::Idle(number(value, "idle")?),
        _ => return Err(Error::SYNTAX),
    })
}

impl Filter {
    fn holds(&self, s: &Session, now: Mono) -> bool {
        match self {
            Filter::Ids(ids) => ids.contains(&s.client_id.0),
            Filter::Kind(kind) => *kind == kind_of(s),
            Filter::User(user) => !s.is_primary() && s.user.name == *user,
            Filter::Addr(addr) => s.peer.addr == *addr,
            Filter::LocalAddr(addr) => s.peer.laddr == *addr,
            Filter::Ip(ip) => {
                let host = s.peer.addr.rsplit_once(':').map_or(s.peer.addr.as_str(), |(host, _)| host);
                host.trim_matches(['[', ']']) == ip
            }
            Filter::Name(name) => *s.name == **name,
            Filter::LibName(name) => *s.lib_name == **name,
            Filter::LibVersion(version) => *s.lib_version == **version,
            Filter::Flags(letters) => {
                let own = flags(s);
                letters.chars().all(|c| own.contains(c))
            }
            Filter::Capa => s.redirects,
            Filter::Db(db) => s.db.0 == *db,
            Filter::Age(seconds) => now.since(s.created).as_secs() >= *seconds,
            Filter::Idle(seconds) => now.since(s.last_active).as_secs() >= *seconds,
        }
    }
}

fn kind_of(s: &Session) -> Kind {
    match s.kind {
        _ if s.is_primary() => Kind::Primary,
        SessionKind::Replica => Kind::Replica,
        SessionKind::Pubsub => Kind::Pubsub,
        SessionKind::Normal => Kind::Normal,
    }
}

fn parse_kind(word: &[u8]) -> Result<Kind, Error> {
    let text = String::from_utf8_lossy(word);
    match text.to_ascii_lowercase().as_str() {
        "normal" => Ok(Kind::Normal),
        "slave" | "replica" => Ok(Kind::Replica),
        "pubsub" => Ok(Kind::Pubsub),
        "master" | "primary" => Ok(Kind::Primary),
        _ => Err(Error::new(format!("ERR Unknown client type '{text}'"))),
    }
}

/// Parses a positive number.
fn number(text: &[u8], what: &str) -> Result<u64, Error> {
    let n = parse_int(text).map_err(|e| match what {
        "client-id" => Error::SYNTAX,
        _ if e == Error::NOT_AN_INTEGER => {
            Error::new(format!("ERR {what} is not an integer or out of range"))
        }
        _ => e,
    })?;
    u64::try_from(n)
        .ok()
        .filter(|&n| n > 0)
        .ok_or_else(|| Error::new(format!("ERR {what} should be greater than 0")))
}

fn parse_database(ctx: &Ctx<'_>, text: &[u8]) -> Result<u16, Error> {
    let last = ctx.node.data.databases().saturating_sub(1);
    let n = parse_int(text).map_err(|_| Error::new("ERR DB is not an integer or out of range"))?;
    let db = u16::try_from(n).ok().filter(|&db| db <= last);
    db.ok_or_else(|| Error::new(format!("ERR DB number should be between 0 and {last}")))
}

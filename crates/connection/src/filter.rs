//! The filters of `CLIENT LIST` and `CLIENT KILL`. A session must match all of them, and `NOT-` negates one. If a filter is
//! repeated, the last value counts, except for `ID`, which collects all ids.

use crate::{Flags, SYNTAX, Words, lossy, lower};
use std::collections::BTreeSet;
use std::mem::discriminant;
use std::time::Duration;
use tanist_acl::Users;
use tanist_resp::number::parse_i64;

/// The flags in `CLIENT LIST`, with those of Redis that never apply here.
const KNOWN_FLAGS: &str = "OMSPxbtRBTdcuAUreNE";

/// The argument of `TYPE`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum ClientKind {
    Normal,
    Replica,
    Pubsub,
    Primary,
}

/// The fields of a session that the filters compare, named as in `CLIENT LIST`.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct Described<'a> {
    pub id: u64,
    pub kind: ClientKind,
    /// `None` for the link to the primary.
    pub user: Option<&'a [u8]>,
    pub addr: &'a str,
    pub laddr: &'a str,
    pub name: &'a [u8],
    pub lib_name: &'a [u8],
    pub lib_version: &'a [u8],
    pub flags: Flags,
    /// It has sent `CLIENT CAPA REDIRECT`.
    pub redirects: bool,
    pub db: u16,
    pub age: Duration,
    pub idle: Duration,
}

#[derive(Debug, PartialEq, Eq)]
enum Filter<'a> {
    Ids(BTreeSet<u64>),
    Kind(ClientKind),
    User(&'a [u8]),
    Addr(&'a [u8]),
    LocalAddr(&'a [u8]),
    Ip(&'a [u8]),
    Name(&'a [u8]),
    LibName(&'a [u8]),
    LibVersion(&'a [u8]),
    Flags(&'a [u8]),
    Capa,
    Db(u16),
    /// Minimum age in seconds.
    Age(u64),
    /// Minimum idle time in seconds.
    Idle(u64),
}

/// The filters of one command.
#[derive(Debug)]
pub struct Filters<'a> {
    /// Each with whether it is negated.
    all: Vec<(bool, Filter<'a>)>,
    skips_own: bool,
}

impl<'a> Filters<'a> {
    /// Parses the words after the subcommand. `skips_own` is the default for `SKIPME`.
    ///
    /// # Errors
    /// For an invalid filter, and for a user or database that does not exist.
    pub fn parse(
        words: impl Words<'a>,
        skips_own: bool,
        users: &Users,
        databases: u16,
    ) -> Result<Filters<'a>, String> {
        let (mut filters, mut words) = (Filters { all: Vec::new(), skips_own }, words.peekable());
        while let Some(word) = words.next().map(lower) {
            let value = words.next().ok_or(SYNTAX)?;
            if word == "skipme" {
                filters.skips_own = match lower(value).as_str() {
                    "yes" => true,
                    "no" => false,
                    _ => return Err(SYNTAX.into()),
                };
                continue;
            }
            let name = word.strip_prefix("not-");
            let mut filter = Filter::parse(name.unwrap_or(&word), value, users, databases)?;
            if let Filter::Ids(ids) = &mut filter {
                while let Some(more) = words.next_if(|word| word.first().is_some_and(u8::is_ascii_digit)) {
                    ids.insert(client_id(more)?);
                }
            }
            filters.add(name.is_some(), filter);
        }
        Ok(filters)
    }

    /// Returns the filter of `CLIENT KILL ip:port`.
    #[must_use]
    pub fn at_address(address: &'a [u8]) -> Filters<'a> {
        Filters { all: vec![(false, Filter::Addr(address))], skips_own: false }
    }

    fn add(&mut self, is_negated: bool, filter: Filter<'a>) {
        let is_same =
            |(n, f): &&mut (bool, Filter<'_>)| *n == is_negated && discriminant(f) == discriminant(&filter);
        match (self.all.iter_mut().find(is_same), filter) {
            (Some((_, Filter::Ids(ids))), Filter::Ids(more)) => ids.extend(more),
            (Some((_, before)), filter) => *before = filter,
            (None, filter) => self.all.push((is_negated, filter)),
        }
    }

    /// Returns the only ids that can match, if a filter lists them.
    #[must_use]
    pub fn ids(&self) -> Option<&BTreeSet<u64>> {
        self.all
            .iter()
            .find_map(|filter| if let (false, Filter::Ids(ids)) = filter { Some(ids) } else { None })
    }

    /// Returns whether a session matches. It `is_own` if it runs the command.
    #[must_use]
    pub fn matches(&self, session: &Described<'_>, is_own: bool) -> bool {
        !(is_own && self.skips_own)
            && self.all.iter().all(|(is_negated, filter)| filter.holds(session) != *is_negated)
    }
}

impl<'a> Filter<'a> {
    fn parse(name: &str, value: &'a [u8], users: &Users, databases: u16) -> Result<Filter<'a>, String> {
        let unknown = || Err(format!("ERR Unknown {name} found in the provided filter: {}", lossy(value)));
        Ok(match name {
            "id" => Filter::Ids([client_id(value)?].into()),
            "type" => Filter::Kind(match lower(value).as_str() {
                "normal" => ClientKind::Normal,
                "slave" | "replica" => ClientKind::Replica,
                "pubsub" => ClientKind::Pubsub,
                "master" | "primary" => ClientKind::Primary,
                _ => return Err(format!("ERR Unknown client type '{}'", lossy(value))),
            }),
            "user" if users.get(value).is_some() => Filter::User(value),
            "user" => return Err(format!("ERR No such user '{}'", lossy(value))),
            "addr" => Filter::Addr(value),
            "laddr" => Filter::LocalAddr(value),
            "ip" => Filter::Ip(value),
            "name" => Filter::Name(value),
            "lib-name" => Filter::LibName(value),
            "lib-ver" => Filter::LibVersion(value),
            "flags" if value.iter().all(|letter| KNOWN_FLAGS.as_bytes().contains(letter)) => {
                Filter::Flags(value)
            }
            "capa" if value == b"r" => Filter::Capa,
            "flags" | "capa" => return unknown(),
            "db" => {
                let db = u16::try_from(integer(value, "DB")?).ok().filter(|db| *db < databases);
                let last = databases.saturating_sub(1);
                Filter::Db(db.ok_or_else(|| format!("ERR DB number should be between 0 and {last}"))?)
            }
            "maxage" => Filter::Age(positive(integer(value, name)?, name)?),
            "idle" => Filter::Idle(positive(integer(value, name)?, name)?),
            _ => return Err(SYNTAX.into()),
        })
    }

    fn holds(&self, session: &Described<'_>) -> bool {
        match *self {
            Filter::Ids(ref ids) => ids.contains(&session.id),
            Filter::Kind(kind) => session.kind == kind,
            Filter::User(user) => session.user == Some(user),
            Filter::Addr(addr) => session.addr.as_bytes() == addr,
            Filter::LocalAddr(addr) => session.laddr.as_bytes() == addr,
            Filter::Ip(ip) => {
                let host = session.addr.rsplit_once(':').map_or(session.addr, |(host, _)| host);
                host.trim_matches(['[', ']']).as_bytes() == ip
            }
            Filter::Name(name) => session.name == name,
            Filter::LibName(name) => session.lib_name == name,
            Filter::LibVersion(version) => session.lib_version == version,
            Filter::Flags(letters) => letters.iter().all(|letter| session.flags.contains(*letter)),
            Filter::Capa => session.redirects,
            Filter::Db(db) => session.db == db,
            Filter::Age(seconds) => session.age.as_secs() >= seconds,
            Filter::Idle(seconds) => session.idle.as_secs() >= seconds,
        }
    }
}

fn client_id(word: &[u8]) -> Result<u64, String> {
    positive(parse_i64(word).ok_or(SYNTAX)?, "client-id")
}

fn integer(word: &[u8], subject: &str) -> Result<i64, String> {
    parse_i64(word).ok_or_else(|| format!("ERR {subject} is not an integer or out of range"))
}

fn positive(number: i64, subject: &str) -> Result<u64, String> {
    u64::try_from(number)
        .ok()
        .filter(|number| *number > 0)
        .ok_or_else(|| format!("ERR {subject} should be greater than 0"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::sample::select;

    const NAMES: &[&str] = &[
        "id", "type", "user", "addr", "ip", "name", "lib-ver", "flags", "capa", "db", "maxage", "idle",
        "other",
    ];
    const VALUES: &[&str] = &["7", "8", "0", "-1", "normal", "default", "[::1]:5", "::1", "N", "r", ""];

    proptest! {
        #[test]
        fn negated_filter_matches_the_other_sessions(name in select(NAMES), value in select(VALUES)) {
            let session = Described {
                id: 7,
                kind: ClientKind::Normal,
                user: Some(b"default"),
                addr: "[::1]:5",
                laddr: "",
                name: b"r",
                lib_name: b"",
                lib_version: b"8",
                flags: Flags::default(),
                redirects: false,
                db: 0,
                age: Duration::from_secs(7),
                idle: Duration::ZERO,
            };
            let matches = |name: &str| {
                let words = [name, value].map(str::as_bytes);
                Filters::parse(words.into_iter(), false, &Users::new(""), 8).map(|filters| filters.matches(&session, false))
            };
            prop_assert_eq!(matches(&format!("NOT-{name}")), matches(name).map(|is_matched| !is_matched));
        }
    }
}

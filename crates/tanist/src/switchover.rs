//! Planned switchovers: a sentinel replaces the primary without losing a write.
//!
//! Redis and Valkey promote a replica while the primary still accepts writes, unless the request has Valkey's option
//! `COORDINATED`. So only a sentinel that is known to be Tanist's gets the request without it.

use std::collections::BTreeMap;
use std::io;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};

use crate::client::{Client, Fields, Lookup, Value, fields};
use crate::diagnosis::is_disk_full;
use crate::host;
use crate::remote::connect;
use crate::sentinels::{self, PASSWORD_HINT};
use crate::topology::Endpoint;

/// Pause between two checks.
const POLL: Duration = Duration::from_millis(5);
/// An attempt that takes longer was aborted. A switchover holds writes for at most two seconds.
const ATTEMPT: Duration = Duration::from_secs(5);

/// Which replica becomes the primary.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Request<'a> {
    /// The sentinel chooses it.
    Plain,
    /// This one.
    To(&'a Endpoint),
}

/// How well a sentinel can lead a switchover; the best comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fitness {
    Tanist,
    /// Redis, Valkey, or a sentinel that does not permit `INFO`.
    Other,
    /// Tanist, but it probably cannot store its vote.
    DiskFull,
}

impl Fitness {
    fn of(sentinel: &mut Client) -> io::Result<Fitness> {
        match sentinel.info("default") {
            Ok(info) if is_disk_full(&info) => Ok(Fitness::DiskFull),
            Ok(info) if info.contains_key("tanist_version") => Ok(Fitness::Tanist),
            Err(e) if !matches!(e.kind(), io::ErrorKind::PermissionDenied | io::ErrorKind::Other) => Err(e),
            _ => Ok(Fitness::Other),
        }
    }
}

/// A sentinel that may get the request.
struct Candidate {
    address: String,
    /// `None` for the sentinel that the caller is connected to.
    client: Option<Client>,
    fitness: Fitness,
}

/// The attempts to replace the primary of a group.
pub(crate) struct Switchover<'a> {
    request: Request<'a>,
    /// Password of the sentinels.
    password: Option<&'a str>,
    /// The number of attempts of each sentinel that did not end in time, and its latest fitness.
    aborted: BTreeMap<String, (usize, Fitness)>,
}

/// Sends the request for a switchover. `coordinated`: the form of Valkey that loses no write.
pub(crate) fn request(sentinel: &mut Client, group: &str, coordinated: bool) -> io::Result<Value> {
    let command = ["SENTINEL", "FAILOVER", group, "COORDINATED"];
    sentinel.call(if coordinated { &command[..] } else { &command[..3] })
}

impl<'a> Switchover<'a> {
    pub(crate) fn new(request: Request<'a>, password: Option<&'a str>) -> Switchover<'a> {
        Switchover { request, password, aborted: BTreeMap::new() }
    }

    /// Asks the sentinel `first` at `address`, or a better one that it lists, to replace the primary. Then waits until
    /// `is_done`, which gets `first`. Returns `false` if the sentinel seems to have aborted it, or at the deadline.
    pub(crate) fn attempt(
        &mut self,
        (address, first): (&str, &mut Client),
        group: &str,
        deadline: Instant,
        mut is_done: impl FnMut(&mut Client) -> Result<bool>,
    ) -> Result<bool> {
        let mut refusals = Vec::new();
        for mut candidate in self.candidates(address, first, group)? {
            // An earlier attempt may have succeeded since.
            if is_done(first)? {
                return Ok(true);
            }
            let sentinel = candidate.client.as_mut().unwrap_or(&mut *first);
            if let Some(why) = self.send(sentinel, group, candidate.fitness)? {
                refusals.push(format!("the sentinel {} {why}", candidate.address));
                continue;
            }
            let deadline = deadline.min(Instant::now() + ATTEMPT);
            while !is_done(first)? {
                if Instant::now() >= deadline {
                    let count = self.aborts(&candidate.address) + 1;
                    self.aborted.insert(candidate.address, (count, candidate.fitness));
                    return Ok(false);
                }
                sleep(POLL);
            }
            return Ok(true);
        }
        let remedy = match self.request {
            Request::Plain => "The group needs a working sentinel of Tanist, or one of Valkey 9",
            Request::To(_) => "Use a current version of Tanist on one sentinel, or leave out --to",
        };
        bail!("nothing was changed: {}. {remedy}", refusals.join("; "))
    }

    /// Returns what is known about the attempts that were aborted, as the end of an error.
    pub(crate) fn explanation(&self) -> String {
        let describe = |(address, (_, fitness)): (&String, &(usize, Fitness))| match fitness {
            Fitness::DiskFull => format!("{address} (its disk is full)"),
            _ => address.clone(),
        };
        let all: Vec<String> = self.aborted.iter().map(describe).collect();
        format!("the logs of these sentinels have the reason: {}", all.join(", "))
    }

    fn aborts(&self, address: &str) -> usize {
        self.aborted.get(address).map_or(0, |(count, _)| *count)
    }

    /// Returns the sentinels in the order in which they get the request.
    fn candidates(&self, address: &str, first: &mut Client, group: &str) -> Result<Vec<Candidate>> {
        let fitness = Fitness::of(first)?;
        let mut all = vec![Candidate { address: address.to_owned(), client: None, fitness }];
        if fitness == Fitness::Tanist && self.aborts(address) == 0 {
            return Ok(all);
        }
        // The user may have only the permission to fail over.
        let primary = fields(&first.call(&["SENTINEL", "MASTER", group])?);
        let listed = first.call(&["SENTINEL", "SENTINELS", group])?;
        let others = crate::client::items(&listed).iter().map(fields).filter(sentinels::is_usable);
        let others = others.filter_map(|other| sentinels::endpoint(&other));
        all.extend(others.filter_map(|other| self.candidate(other.to_string(), group, &primary)));
        all.sort_by_key(|candidate| (self.aborts(&candidate.address), candidate.fitness));
        Ok(all)
    }

    /// Connects to another sentinel. Returns `None` if that fails, or if it names another primary, which it must not replace.
    fn candidate(&self, address: String, group: &str, primary: &Fields) -> Option<Candidate> {
        let mut client = connect(&address, None).ok()?;
        sentinels::log_in(&mut client, self.password).ok()?;
        let fitness = Fitness::of(&mut client).ok()?;
        let named = fields(&client.request(&["SENTINEL", "MASTER", group]).ok()?);
        let agrees = !named.text("runid").is_empty() && named.text("runid") == primary.text("runid")
            || host::is_same_member(&sentinels::endpoint(&named)?, &sentinels::endpoint(primary)?);
        agrees.then_some(Candidate { address, client: Some(client), fitness })
    }

    /// Sends the request. Returns why this sentinel does not act on it, if another one may.
    fn send(&self, sentinel: &mut Client, group: &str, fitness: Fitness) -> Result<Option<String>> {
        let reply = match self.request {
            Request::To(to) => {
                sentinel.call(&["SENTINEL", "FAILOVER", group, "TO", &to.host, &to.port.to_string()])?
            }
            Request::Plain => request(sentinel, group, fitness == Fitness::Other)?,
        };
        // With `INPROG`, another request has started the switchover.
        let Some(error) = reply.as_error().filter(|error| !error.starts_with(b"INPROG")) else {
            return Ok(None);
        };
        let error = String::from_utf8_lossy(error);
        Ok(Some(match self.request {
            Request::To(_) if is_syntax_error(&error) => "cannot switch to a given replica".to_owned(),
            Request::Plain if is_syntax_error(&error) => "would lose writes in a switchover".to_owned(),
            _ if error.starts_with("NOAUTH") || error.starts_with("NOPERM") => {
                bail!("the sentinel needs its password ({error}). {PASSWORD_HINT}")
            }
            _ if error.starts_with("NOGOODPRIMARY") => format!("refuses: {error}"),
            _ => bail!("the sentinel refuses: {error}"),
        }))
    }
}

fn is_syntax_error(error: &str) -> bool {
    let error = error.to_ascii_lowercase();
    ["err wrong number", "err unknown", "err syntax"].iter().any(|start| error.starts_with(start))
}

#[cfg(test)]
#[path = "switchover_tests.rs"]
mod tests;

//! Planned switchovers: a sentinel replaces the primary without losing a write.
//!
//! Without the option `COORDINATED`, Redis and Valkey promote a replica while the primary still accepts writes, and so does a
//! Tanist sentinel that cannot reach the primary. The request lacks that option only if the operator accepts the loss.

use std::collections::BTreeMap;
use std::io;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use tanist_advice::changes::succession;
use tanist_client::sentinels::{self, PASSWORD_HINT};
use tanist_client::{Account, Client, Value, connect};
use tanist_observation::{Cause, Listing, Monitored};
use tanist_topology::Endpoint;

use crate::host;
use crate::observe::{self, Depth};
use crate::output::print_stderr;

/// Pause between two checks.
const POLL: Duration = Duration::from_millis(5);
/// An attempt that takes longer was aborted. A switchover holds writes for at most two seconds.
const ATTEMPT: Duration = Duration::from_secs(5);

/// Which replica becomes the primary.
#[derive(Clone, Copy, Debug)]
pub enum Request<'a> {
    /// The sentinel chooses it.
    Plain,
    /// The sentinel chooses it, and may lose writes if no sentinel of the group can avoid that.
    Lossy,
    /// This one.
    To(&'a Endpoint),
}

impl Request<'_> {
    /// Returns the request in which the sentinel chooses the replica.
    pub fn any(allows_lost_writes: bool) -> Request<'static> {
        if allows_lost_writes { Request::Lossy } else { Request::Plain }
    }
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

/// Fails if one of these replicas would lose data as the primary. A node that cannot be asked passes, with a warning if it
/// refuses the login.
pub(crate) fn require_fit(account: &Account, primary: &str, replicas: &[Endpoint]) -> Result<()> {
    let read = |address: &str| {
        let node = observe::node(account, address, Depth::State).map_err(|error| observe::absence(&error));
        if let Some(why) = node.as_ref().err().filter(|why| why.cause == Cause::Denied) {
            print_stderr(format_args!(
                "warning: the data and the memory of {address} are not checked: {why}"
            ));
        }
        node.ok()
    };
    let (primary, mut replicas) =
        (read(primary), replicas.iter().filter_map(|replica| read(&replica.to_string())));
    Ok(replicas.try_for_each(|replica| succession::require_fit(&replica, primary.as_ref()))?)
}

impl Fitness {
    fn of(sentinel: &mut Client) -> io::Result<Fitness> {
        match sentinel.process() {
            Ok(process) if process.has_disk_fault() => Ok(Fitness::DiskFull),
            Ok(process) if process.is_tanist() => Ok(Fitness::Tanist),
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
    /// For the sentinels.
    account: &'a Account,
    /// The sentinel that has accepted a request that may lose writes. The former primary keeps its role for about ten seconds
    /// after that, and a second request would replace the new primary.
    lossy_leader: Option<String>,
    /// The number of attempts of each sentinel that did not end in time, and its latest fitness.
    aborted: BTreeMap<String, (usize, Fitness)>,
}

/// Sends the request for a switchover. `coordinated`: the form of Valkey that loses no write.
pub fn request(sentinel: &mut Client, group: &str, coordinated: bool) -> io::Result<Value> {
    let command = ["SENTINEL", "FAILOVER", group, "COORDINATED"];
    sentinel.call(if coordinated { &command[..] } else { &command[..3] })
}

impl<'a> Switchover<'a> {
    pub(crate) fn new(request: Request<'a>, account: &'a Account) -> Switchover<'a> {
        Switchover { request, account, lossy_leader: None, aborted: BTreeMap::new() }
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
        let leader = match self.lossy_leader.clone() {
            Some(leader) => (leader, Fitness::Other),
            None => match self.start((address, first), group, &mut is_done)? {
                Some(leader) => (leader.address, leader.fitness),
                None => return Ok(true),
            },
        };
        let deadline = deadline.min(Instant::now() + ATTEMPT);
        while !is_done(first)? {
            if Instant::now() >= deadline {
                let count = self.aborts(&leader.0) + 1;
                self.aborted.insert(leader.0, (count, leader.1));
                return Ok(false);
            }
            sleep(POLL);
        }
        Ok(true)
    }

    /// Returns the sentinel that has accepted the request; `None` if an earlier attempt has succeeded.
    fn start(
        &mut self,
        (address, first): (&str, &mut Client),
        group: &str,
        is_done: &mut impl FnMut(&mut Client) -> Result<bool>,
    ) -> Result<Option<Candidate>> {
        let (mut refusals, mut lossy) = (Vec::new(), None);
        for mut candidate in self.candidates(address, first, group)? {
            if is_done(first)? {
                return Ok(None);
            }
            let sentinel = candidate.client.as_mut().unwrap_or(&mut *first);
            let is_foreign = candidate.fitness == Fitness::Other;
            let coordinated = is_foreign || !matches!(self.request, Request::Lossy);
            let Some(why) = self.send(sentinel, group, coordinated)? else { return Ok(Some(candidate)) };
            if !is_foreign && why.contains("NOGOODPRIMARY") {
                bail!(
                    "nothing was changed: the sentinel {} {why}. Name another one with --sentinel. If the primary is gone \
                     and the sentinels cannot replace it, run failover with --allow-lost-writes",
                    candidate.address
                );
            }
            refusals.push(format!("the sentinel {} {why}", candidate.address));
            lossy = lossy.or(is_foreign.then_some(candidate));
        }
        if let Some(mut candidate) = lossy.filter(|_| matches!(self.request, Request::Lossy))
            && self.send(candidate.client.as_mut().unwrap_or(first), group, false)?.is_none()
        {
            let address = &candidate.address;
            print_stderr(format_args!(
                "warning: the sentinel {address} leads the switchover, which can lose writes"
            ));
            self.lossy_leader = Some(address.clone());
            return Ok(Some(candidate));
        }
        let needed = "The group needs a working sentinel of Tanist, or one of Valkey 9";
        let remedy = match self.request {
            Request::Plain => &format!(
                "{needed}. To accept the loss of writes instead, run failover or step-down with --allow-lost-writes"
            ),
            Request::Lossy => needed,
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
        let has_full_disk = self.aborted.values().any(|(_, fitness)| *fitness == Fitness::DiskFull);
        let hint = ". With Redis or Valkey nodes, their user needs +client|pause +client|unpause +slaveof";
        format!(
            "the logs of these sentinels have the reason: {}{}",
            all.join(", "),
            if has_full_disk { "" } else { hint }
        )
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
        if let Ok(Monitored { primary, .. }) = sentinels::group(first, group) {
            let others = sentinels::members(first, "SENTINELS", group)
                .into_iter()
                .flatten()
                .filter(Listing::is_usable);
            all.extend(others.filter_map(|other| self.candidate(other.address.to_string(), group, &primary)));
        }
        // An election of a sentinel with a full disk fails, and cancels that of another one.
        all.sort_by_key(|c| (c.fitness == Fitness::DiskFull, self.aborts(&c.address), c.fitness));
        Ok(all)
    }

    /// Connects to another sentinel. Returns `None` if that fails, or if it names another primary, which it must not replace.
    fn candidate(&self, address: String, group: &str, primary: &Listing) -> Option<Candidate> {
        let mut client = connect(&address, None).ok()?;
        sentinels::log_in(&mut client, self.account).ok()?;
        let fitness = Fitness::of(&mut client).ok()?;
        let named = sentinels::group(&mut client, group).ok()?.primary;
        let agrees = named.run_id.is_some() && named.run_id == primary.run_id
            || host::is_same_member(&named.address, &primary.address);
        agrees.then_some(Candidate { address, client: Some(client), fitness })
    }

    /// Sends the request. Returns why this sentinel does not act on it, if another one may.
    fn send(&self, sentinel: &mut Client, group: &str, coordinated: bool) -> Result<Option<String>> {
        let reply = match self.request {
            Request::To(to) => {
                sentinel.call(&["SENTINEL", "FAILOVER", group, "TO", &to.host, &to.port.to_string()])?
            }
            Request::Plain | Request::Lossy => request(sentinel, group, coordinated)?,
        };
        let lacks_target = reply.as_error().is_some_and(|error| error.starts_with(b"NOGOODSLAVE"));
        if !coordinated && lacks_target && replace_lost_primary(sentinel, group)? {
            return Ok(None);
        }
        // With `INPROG`, another request has started the switchover.
        let Some(error) = reply.as_error().filter(|error| !error.starts_with(b"INPROG")) else {
            return Ok(None);
        };
        let error = String::from_utf8_lossy(error);
        Ok(Some(match self.request {
            Request::To(_) if is_syntax_error(&error) => "cannot switch to a given replica".to_owned(),
            _ if is_syntax_error(&error) => "would lose writes in a switchover".to_owned(),
            _ if error.starts_with("NOAUTH") || error.starts_with("NOPERM") => {
                bail!("the sentinel needs its password ({error}). {PASSWORD_HINT}")
            }
            _ if error.starts_with("NOGOODPRIMARY") => format!("refuses: {error}"),
            _ => bail!("the sentinel refuses: {error}"),
        }))
    }
}

/// Forces a failover if the primary is down, and returns whether it has begun. Without that option, a Tanist sentinel wants a
/// replica that is still connected.
fn replace_lost_primary(sentinel: &mut Client, group: &str) -> io::Result<bool> {
    // A sentinel that is cut off together with a working primary sets the flag `s_down`, but not this field.
    let is_down =
        sentinels::group(sentinel, group).is_ok_and(|group| group.primary.down_milliseconds.is_some());
    Ok(is_down && sentinel.call(&["SENTINEL", "FAILOVER", group, "FORCE"])?.is_ok())
}

fn is_syntax_error(error: &str) -> bool {
    let error = error.to_ascii_lowercase();
    ["err wrong number", "err unknown", "err syntax"].iter().any(|start| error.starts_with(start))
}

#[cfg(test)]
#[path = "switchover_tests.rs"]
mod tests;

//! A group, through one of its sentinels.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};
use tanist_advice::Deployment;
use tanist_advice::units::time;
use tanist_client::sentinels::{self, PASSWORD_HINT, USER_HINT};
use tanist_client::{Account, Client, connect, resolve};
use tanist_observation::Monitored;
use tanist_topology::{Endpoint, Kind};

use super::Target;
use crate::observe::{Depth, Observer};
use crate::suggest::Access;
use crate::switchover::{Request, Switchover};

/// A connection to a sentinel, and the group that was chosen.
pub struct Group {
    sentinel: Client,
    /// The options with which it was found.
    pub access: Access,
    /// The login on the nodes.
    pub node_account: Account,
    /// Empty if the sentinel has rejected it.
    pub sentinel_account: Account,
    /// Its name on the sentinels.
    pub name: String,
}

impl Group {
    /// Connects to a sentinel of the target, and chooses the group.
    pub fn open(sentinel: &str, target: &Target) -> Result<Group> {
        let Target { node_account, sentinel_account, name, preferred_name, access, .. } = target.clone();
        let access = Access { sentinel: sentinel.to_owned(), ..access };
        let mut client = connect(sentinel, None)?;
        let refusal = |e: io::Error| match e.kind() {
            ErrorKind::PermissionDenied => {
                anyhow!("{sentinel} is no sentinel, or refuses: {e} {PASSWORD_HINT}{USER_HINT}")
            }
            ErrorKind::Other => anyhow!("{sentinel} is no sentinel, or refuses: {e}"),
            _ => anyhow!(e).context(format!("cannot connect to {sentinel}")),
        };
        let is_accepted = sentinels::log_in(&mut client, &sentinel_account).map_err(refusal)?;
        let groups = sentinels::groups(&mut client).map_err(refusal)?;
        let name =
            sentinels::choose(&groups, name.as_deref(), |group| Some(&group.name) == preferred_name.as_ref())
                .map_err(|e| anyhow!("{sentinel} {e}"))?;
        let sentinel_account = if is_accepted { sentinel_account } else { Account::default() };
        Ok(Group { sentinel: client, access, node_account, sentinel_account, name })
    }

    /// Returns the sentinel's description of the group.
    pub fn describe(&mut self) -> Result<Monitored> {
        Ok(sentinels::group(&mut self.sentinel, &self.name)?)
    }

    /// Returns the address of the primary.
    pub fn primary(&mut self) -> Result<Endpoint> {
        Ok(self.describe()?.primary.address)
    }

    /// Returns the addresses of the `REPLICAS`, or of the other `SENTINELS`.
    pub fn listed(&mut self, kind: &str) -> Result<Vec<Endpoint>> {
        Ok(sentinels::addresses(&mut self.sentinel, kind, &self.name)?)
    }

    /// Returns whether the sentinel knows the process with this run id as a node of the group.
    pub(super) fn has_process(&mut self, run_id: &str) -> Result<bool> {
        let mut nodes = sentinels::members(&mut self.sentinel, "REPLICAS", &self.name)?;
        nodes.push(self.describe()?.primary);
        Ok(nodes.iter().any(|node| node.run_id.as_deref() == Some(run_id)))
    }

    /// Asks all members.
    pub fn observe(&self, depth: Depth) -> Result<Deployment> {
        let (node_account, sentinel_account) = (self.node_account.clone(), self.sentinel_account.clone());
        let observer = Observer { node_account, sentinel_account, name: Some(self.name.clone()) };
        let all = observer.observe(&[(Kind::Sentinel, self.access.sentinel.clone())], depth)?;
        Ok(Deployment { invocation: self.access.invocation(), ..all })
    }

    /// Returns the addresses of all sentinels, beginning with the one that is asked.
    pub fn sentinels(&mut self) -> Result<Vec<String>> {
        let others = self.listed("SENTINELS")?.into_iter().map(|sentinel| sentinel.to_string());
        Ok([self.access.sentinel.clone()].into_iter().chain(others).collect())
    }

    /// Returns the addresses of all sentinels that have one.
    pub fn sentinel_addresses(&mut self) -> Result<Vec<SocketAddr>> {
        Ok(self.sentinels()?.iter().filter_map(|sentinel| resolve(sentinel).ok()).collect())
    }

    /// Replaces the primary in a planned switchover. Returns the new one, and how long it took until the sentinel named it.
    pub fn switch_over(&mut self, limit: Duration, request: Request<'_>) -> Result<(String, Duration)> {
        let question = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", &self.name];
        let primary = |sentinel: &mut Client| -> Result<Option<String>> {
            let mut named = sentinels::named(&sentinel.call(&question)?);
            // A sentinel that has lost most others names no primary to clients, but can still lead a failover.
            if named.is_none() {
                named = sentinels::group(sentinel, question[2]).ok().map(|group| group.primary.address);
            }
            Ok(named.map(|primary| primary.to_string()))
        };
        let old = primary(&mut self.sentinel)?;
        let is_wanted = |new: &String| match request {
            Request::To(target) => *new == target.to_string(),
            Request::Plain | Request::Lossy => Some(new) != old.as_ref(),
        };
        let mut new = None;
        let mut switchover = Switchover::new(request, &self.sentinel_account);
        let start = Instant::now();
        while start.elapsed() < limit {
            let is_done = |sentinel: &mut Client| {
                new = primary(sentinel)?.filter(is_wanted);
                Ok(new.is_some())
            };
            switchover.attempt(
                (&self.access.sentinel, &mut self.sentinel),
                &self.name,
                start + limit,
                is_done,
            )?;
            if let Some(new) = new.take() {
                return Ok((new, start.elapsed()));
            }
        }
        let (limit, why) = (time(limit), switchover.explanation());
        Err(anyhow!(
            "no switchover within {limit}; {why}. The last attempt can still complete in the next seconds"
        ))
    }
}

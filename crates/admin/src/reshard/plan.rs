//! Compares a cluster with what the operator wants, and lists the steps that are missing.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use tanist_advice::changes::succession::require_able_successor;
use tanist_runtime::connect::blocking;
use tanist_topology::Endpoint;
use tanist_types::{NodeId, SlotSet};

use super::Balancing;
use super::balance::{Holder, Shift, balance};
use super::measure::{Measure, Measured};
use super::placement::{Shard, Site, place};
use super::steps::Step;
use crate::cluster::{Cluster, Listed, Map, Survey, crowded_place};

/// What a command is about to do.
#[derive(Debug, Default)]
pub(super) struct Plan {
    pub(super) steps: Vec<Step>,
    pub(super) warnings: Vec<String>,
    /// A line for each shard that remains.
    outcome: String,
}

/// A cluster, as it was found.
pub(super) struct Planner<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) survey: &'a Survey,
    pub(super) balancing: &'a Balancing,
}

/// A node that the operator has named.
pub(super) enum Named {
    Member(Site),
    /// It is not in the map, and has this one of its own.
    Outside(Site, Map),
}

impl Named {
    pub(super) fn site(&self) -> &Site {
        let (Named::Member(site) | Named::Outside(site, _)) = self;
        site
    }
}

/// Where the slots are to be.
#[derive(Clone, Copy)]
pub(super) enum Aim<'a> {
    /// Where they are, because only replicas come or go.
    Unchanged,
    Even,
    /// Even, and not in the shards of these primaries.
    EvenWithout(&'a [Site]),
}

impl Plan {
    pub(super) fn text(&self) -> String {
        let steps = self.steps.iter().enumerate().map(|(i, step)| format!("{:>3}. {step}\n", i + 1));
        format!("plan:\n{}shards afterwards:\n{}", steps.collect::<String>(), self.outcome.trim_end())
    }

    /// Adds a step for each of the `free` nodes that was placed as a replica.
    pub(super) fn add_replicas(&mut self, shards: &[Shard], free: &[Site]) {
        for shard in shards {
            let new = shard.nodes[1..].iter().filter(|node| free.contains(node));
            self.steps
                .extend(new.map(|node| Step::Replicate { node: node.clone(), of: shard.primary().clone() }));
        }
    }

    /// Describes the shards as they will be, and warns about those that one failure can take.
    pub(super) fn conclude(&mut self, shards: &[Shard], amount: impl Fn(&SlotSet) -> String) {
        let kinds = |nodes: &mut dyn Iterator<Item = &Site>| {
            let (zones, hosts): (BTreeSet<&str>, BTreeSet<&str>) =
                nodes.map(|node| (&*node.zone, &*node.host)).unzip();
            (zones.len(), hosts.len())
        };
        let (zones, hosts) = kinds(&mut shards.iter().flat_map(|shard| &shard.nodes));
        for Shard { nodes, slots } in shards {
            describe(&mut self.outcome, nodes, &amount(slots));
            let is_crowded = |place: fn(&Site) -> &str| {
                crowded_place(&nodes.iter().map(place).collect::<Vec<_>>())
                    .is_some_and(|place| !place.is_empty())
            };
            let weakness = match kinds(&mut nodes.iter()) {
                _ if nodes.len() == 1 => "no replica",
                (_, 1) if hosts > 1 => "replicas only on its own host",
                (1, _) if zones > 1 && !nodes[0].zone.is_empty() => "replicas only in its own zone",
                _ if hosts > 1 && is_crowded(|node| &node.host)
                    || zones > 1 && is_crowded(|node| &node.zone) =>
                {
                    "at least half of its shard on one host or in one zone, whose loss stops it if it uses quorum commit"
                }
                _ => continue,
            };
            self.warnings.push(format!("{} will have {weakness}", nodes[0].address));
        }
    }
}

impl Planner<'_> {
    pub(super) fn site(&self, node: &Listed) -> Site {
        let may_reply = self.survey.map.node(&node.id).is_none_or(|node| self.survey.replies(node));
        let mut client = may_reply.then(|| self.cluster.account.connect(&node.address).ok()).flatten();
        let mut setting =
            |name| client.as_mut().and_then(|client| client.setting(name).ok()).unwrap_or_default();
        // A node that is alone has the name by which it was asked.
        let ip = tanist_client::resolve(&node.address).map(|address| address.ip().to_string());
        Site {
            id: node.id.clone(),
            address: node.address.clone(),
            host: ip.unwrap_or_else(|_| node.host().to_owned()),
            zone: setting("availability-zone"),
            stays_replica: setting("replica-priority") == "0",
            is_failing: self.survey.disk_note(node).is_some(),
            is_learner: self.survey.is_learner(node),
        }
    }

    pub(super) fn shards(&self) -> Vec<Shard> {
        let map = &self.survey.map;
        let shard = |primary: &Listed| Shard {
            nodes: [primary].into_iter().chain(map.replicas(primary)).map(|node| self.site(node)).collect(),
            slots: primary.slot_set(),
        };
        map.nodes().iter().filter(|node| node.primary.is_none()).map(shard).collect()
    }

    /// Finds the node that replies at an address, which need not be the one that it announces.
    fn find(&self, name: &str) -> Result<Named> {
        let read = |address: String| self.cluster.map_of(&address).map(|map| (address, map));
        let reading = addresses(name)?.into_iter().map(read).reduce(Result::or);
        let (address, theirs) = reading.with_context(|| format!("{name} has no address"))??;
        let own = theirs.own().with_context(|| format!("{name} does not list itself"))?;
        Ok(match self.survey.map.node(&own.id) {
            Some(node) => {
                self.require_one_process(&address, &node.address)?;
                Named::Member(self.site(node))
            }
            None => Named::Outside(self.site(&Listed { address, ..own.clone() }), theirs),
        })
    }

    /// Fails if two addresses with one node id lead to different processes.
    fn require_one_process(&self, address: &str, other: &str) -> Result<()> {
        let run_id = |address| Some(self.cluster.account.connect(address).ok()?.process().ok()?.run_id);
        // The map may have a former address, at which another node runs now.
        let node_id = |address| Some(self.cluster.map_of(address).ok()?.own()?.id.clone());
        let differ = address != other
            && run_id(address).zip(run_id(other)).is_some_and(|(one, two)| one != two)
            && node_id(address) == node_id(other);
        ensure!(
            !differ,
            "{address} and {other} have the same node id, probably from one copy of nodes.conf. Stop {address}, delete its \
             nodes.conf and its .state file, and start it again"
        );
        Ok(())
    }

    /// Returns each node once, although it may have several names.
    fn distinct(&self, found: Vec<Named>) -> Result<Vec<Named>> {
        let (mut all, mut addresses) = (Vec::new(), BTreeMap::<String, String>::new());
        for node in found {
            let Site { id, address, .. } = node.site();
            match addresses.insert(id.clone(), address.clone()) {
                Some(earlier) => self.require_one_process(address, &earlier)?,
                None => all.push(node),
            }
        }
        Ok(all)
    }

    /// Like [`Planner::find`], but also by its id, and a member that is down comes first. Returns `None` for a node that
    /// is not listed and cannot be asked, as after an earlier run.
    fn find_leaving(&self, name: &str) -> Result<Option<Named>> {
        let map = &self.survey.map;
        if NodeId::parse(name.as_bytes()).is_ok() {
            return Ok(map.node(name).map(|node| Named::Member(self.site(node))));
        }
        // The map has IPv6 addresses without brackets, in which the port would be read as a part of the address.
        let mut printed =
            map.nodes().iter().filter(|node| node.address == name && name.matches(':').count() > 1);
        if let (Some(node), None) = (printed.next(), printed.next()) {
            return Ok(Some(Named::Member(self.site(node))));
        }
        let addresses = addresses(name)?;
        let mut silent = map.nodes().iter().filter(|node| !self.survey.replies(node));
        if let Some(node) = silent.clone().find(|node| node.is_at(&addresses)) {
            return Ok(Some(Named::Member(self.site(node))));
        }
        let is_down = || addresses.iter().all(|address| is_unreachable(address));
        match self.find(name) {
            // A silent member may have this address beside the one that it announces.
            Err(_) if silent.next().is_none() && is_down() => Ok(None),
            found => found.map(Some),
        }
    }

    pub(super) fn find_all(&self, names: &[String]) -> Result<Vec<Named>> {
        self.distinct(names.iter().map(|name| self.find(name)).collect::<Result<_>>()?)
    }

    pub(super) fn rebalance(&self) -> Result<Plan> {
        let (mut plan, mut shards) = (Plan::default(), self.shards());
        shards.retain(|shard| !shard.slots.is_empty());
        self.spread(&mut plan, shards, Aim::Even)?;
        Ok(plan)
    }

    /// Plans to move slots to the shard of a node.
    pub(super) fn gather(&self, slots: &SlotSet, name: &str) -> Result<Plan> {
        let (mut plan, mut shards, node) = (Plan::default(), self.shards(), self.find(name)?);
        let to = shards.iter().position(|shard| shard.nodes.iter().any(|own| own.id == node.site().id));
        let to = to.with_context(|| format!("{name} is in no shard of the cluster"))?;
        let unassigned = shards.iter().fold(slots.clone(), |rest, shard| rest.without(&shard.slots));
        ensure!(
            unassigned.is_empty(),
            "no shard has the slots {unassigned}. Assign them with CLUSTER ADDSLOTSRANGE"
        );
        let shift =
            |(from, shard): (usize, &Shard)| Shift { from, to, slots: shard.slots.intersection(slots) };
        let shifts =
            shards.iter().enumerate().map(shift).filter(|shift| shift.from != to && !shift.slots.is_empty());
        let (shifts, measured) = (shifts.collect(), Measure::Memory.take(self.cluster, &self.survey.map)?);
        self.add_moves(&mut plan, &mut shards, shifts, [&measured; 2])?;
        plan.conclude(&shards, |slots| measured.describe(slots));
        Ok(plan)
    }

    pub(super) fn add(&self, names: &[String], replicas: Option<usize>) -> Result<Plan> {
        let (mut plan, mut shards, mut free, mut named) =
            (Plan::default(), self.shards(), Vec::new(), BTreeSet::new());
        for node in self.find_all(names)? {
            match node {
                Named::Outside(site, theirs) => {
                    plan.steps.push(meeting(&site, &theirs)?);
                    free.push(site);
                }
                Named::Member(site) => {
                    let is_free = |shard: &mut Shard| shard.slots.is_empty() && shard.nodes == [site.clone()];
                    free.extend(shards.extract_if(.., is_free).flat_map(|shard| shard.nodes));
                    named.insert(site.id);
                }
            }
        }
        shards.retain(|shard| {
            !shard.slots.is_empty() || shard.nodes.iter().any(|node| named.contains(&node.id))
        });
        let is_dead = |site: &Site| {
            self.survey.map.node(&site.id).is_some_and(|node| self.survey.is_dead_replica(node))
        };
        shards.iter_mut().for_each(|shard| shard.nodes.retain(|site| !is_dead(site)));
        let usual =
            self.survey.map.usual_replicas().context("no node has slots; create the cluster first")?;
        let model = self.survey.map.owners().next().context("no node has slots")?;
        free.iter().try_for_each(|site| self.compare(site, model, &mut plan.warnings))?;
        place(&mut shards, free.clone(), replicas.unwrap_or(usual) + 1, usize::MAX);
        if let Some(bare) = shards.iter().find(|shard| shard.slots.is_empty() && shard.nodes.len() == 1) {
            ensure!(
                usual == 0 || !self.survey.has_quorum_commit(model),
                "{} would have no replica, and with quorum commit gets no slots from a shard that has one. Name more nodes",
                bare.primary().address
            );
        }
        plan.add_replicas(&shards, &free);
        let is_new =
            |shard: &Shard| shard.nodes.iter().all(|node| free.contains(node) || named.contains(&node.id));
        let aim = if shards.iter().any(is_new) { Aim::Even } else { Aim::Unchanged };
        self.spread(&mut plan, shards, aim)?;
        Ok(plan)
    }

    /// Whether the node with this map was in this cluster, as after a removal that was interrupted before its reset. One common
    /// node does not show that, because it may have come from another cluster, which still lists it.
    fn has_forgotten(&self, theirs: &Map) -> bool {
        let is_here = |node: &Listed| self.survey.map.node(&node.id).is_some();
        let own_primary = theirs.own().and_then(|own| theirs.primary_of(&own.id));
        theirs.nodes().iter().any(is_here)
            && own_primary.is_none_or(|primary| primary.slots.is_empty() || is_here(primary))
    }

    pub(super) fn remove(&self, names: &[String]) -> Result<Plan> {
        let (mut plan, mut leaving) = (Plan::default(), Vec::new());
        let mut found = Vec::new();
        for name in names {
            match self.find_leaving(name)? {
                Some(node) => found.push(node),
                None => plan.warnings.push(format!("{name} is not in this cluster")),
            }
        }
        for node in self.distinct(found)? {
            match node {
                Named::Member(site) => leaving.push(site),
                Named::Outside(site, theirs) if self.has_forgotten(&theirs) => {
                    plan.steps.push(Step::Remove(site));
                }
                Named::Outside(site, _) => {
                    plan.warnings.push(format!("{} is not in this cluster", site.address))
                }
            }
        }
        let listed = |site: &Site| self.survey.map.node(&site.id);
        let replies = |site: &Site| listed(site).is_some_and(|node| self.survey.replies(node));
        let (mut shards, leaves) =
            (self.shards(), |site: &Site| leaving.iter().any(|other| other.id == site.id));
        if let Some(silent) = shards.iter().find(|shard| !shard.slots.is_empty() && !replies(shard.primary()))
        {
            let (address, why) = (&silent.primary().address, self.survey.failure(&silent.primary().id));
            bail!(
                "{address} has slots and does not reply, so their keys cannot be moved. It {}",
                why.map_or("is silent", |why| &why.text)
            );
        }
        if let Some(waiting) = self.survey.map.owners().find(|owner| !self.survey.leads(owner)) {
            bail!("{} waits for an election, and may need the data of a node that is down", waiting.address);
        }
        let may_be_replaced = |owner: &&Listed| {
            !self.survey.is_undisputed(owner)
                && self.survey.map.replicas(owner).any(|node| !self.survey.replies(node))
        };
        if let Some(owner) = self.survey.map.owners().find(may_be_replaced) {
            bail!(
                "{} may be cut off, and a replica that does not reply may have replaced it. Restore the network first, or give up \
                 the writes of that replica with `CLUSTER FORGET`",
                owner.address
            );
        }
        let mut primaries = leaving.iter().filter_map(|site| self.survey.map.primary_of(&site.id));
        if let Some(silent) = primaries.find(|primary| self.survey.may_have_unclaimed_slots(primary))
            && self.survey.undecided().is_none()
        {
            bail!(
                "slots are moving, and {}, which does not reply, may have received some. Wait until that has ended",
                silent.address
            );
        }
        if let Some(waiting) = self.survey.undecided() {
            bail!(
                "{} is in a hand-over of slots, and the other shard may have acknowledged writes to them. Start the nodes \
                 that are down, and restore the links. If that whole shard is gone, give up its writes with `CLUSTER FORGET`",
                waiting.address
            );
        }
        // Nothing else can be done while a node does not reply, or cannot get in sync.
        let works =
            |site: &Site| replies(site) && !listed(site).is_some_and(|node| self.survey.is_stranded(node));
        let (running, mut silent): (Vec<&Site>, Vec<&Site>) = leaving.iter().partition(|site| works(site));
        silent.sort_by_key(|site| listed(site).map(|node| self.survey.removal_order(node)));
        plan.steps.splice(..0, silent.into_iter().cloned().map(Step::Remove));
        for shard in shards.iter_mut().filter(|shard| !shard.nodes.iter().all(leaves)) {
            let loses_primary = leaves(shard.primary());
            let former: Vec<Site> =
                shard.nodes.iter().filter(|node| running.contains(node)).cloned().collect();
            shard.nodes.retain(|node| !leaves(node));
            shard.nodes.sort_by_key(|node| loses_primary.then(|| node.succession()));
            if let Some(silent) = shard.nodes.iter().find(|node| !running.is_empty() && !replies(node)) {
                bail!("{} does not reply. Start it, or remove it too", silent.address);
            }
            ensure!(
                !(loses_primary && shard.primary().stays_replica),
                "{} cannot become the primary of its shard, because it has replica-priority 0",
                shard.primary().address
            );
            if let Some(primary) = former.first().filter(|_| loses_primary) {
                require_able_successor(
                    &self.cluster.node(&shard.primary().address)?,
                    &self.cluster.node(&primary.address)?,
                )?;
            }
            former.iter().try_for_each(|node| self.require_stored_copy(&shard.nodes, node))?;
            plan.steps.extend(loses_primary.then(|| Step::Promote(shard.primary().clone())));
        }
        shards.retain(|shard| !shard.slots.is_empty());
        ensure!(
            !shards.is_empty() || self.survey.map.nodes().len() > 1,
            "no shard with slots would remain: that node is alone. If it has left its cluster, name another one with --cluster"
        );
        ensure!(shards.iter().any(|shard| !leaves(shard.primary())), "no shard with slots would remain");
        let aim = if shards.iter().any(|shard| leaves(shard.primary())) {
            Aim::EvenWithout(&leaving)
        } else {
            Aim::Unchanged
        };
        self.spread(&mut plan, shards, aim)?;
        let (primaries, replicas): (Vec<&Site>, Vec<&Site>) =
            running.into_iter().partition(|site| listed(site).is_some_and(|node| node.primary.is_none()));
        plan.steps.extend(replicas.into_iter().chain(primaries).cloned().map(Step::Remove));
        if self.survey.map.nodes().len() - leaving.len() < 3 {
            plan.warnings.push("a cluster of fewer than three nodes cannot fail over by itself".to_owned());
        }
        Ok(plan)
    }

    /// Adds the moves that reach an aim, and describes the result.
    pub(super) fn spread(&self, plan: &mut Plan, mut shards: Vec<Shard>, aim: Aim<'_>) -> Result<()> {
        let (moves, leaving) = match aim {
            Aim::Unchanged => (false, &[][..]),
            Aim::Even => (true, &[][..]),
            Aim::EvenWithout(leaving) => (true, leaving),
        };
        let leaves = |shard: &Shard| leaving.iter().any(|node| node.id == shard.primary().id);
        let measured =
            if moves { self.balancing.by } else { Measure::Slots }.take(self.cluster, &self.survey.map)?;
        let holders: Vec<Holder> =
            shards.iter().map(|shard| Holder { slots: shard.slots.clone(), leaves: leaves(shard) }).collect();
        let shifts = moves.then(|| balance(&holders, &measured.weights(), self.balancing.tolerance));
        let shifts = shifts.unwrap_or_default();
        let lacks_sizes = !shifts.is_empty() && self.balancing.by != Measure::Memory;
        let sizes = lacks_sizes.then(|| Measure::Memory.take(self.cluster, &self.survey.map).ok()).flatten();
        self.add_moves(plan, &mut shards, shifts, [&measured, sizes.as_ref().unwrap_or(&measured)])?;
        shards.retain(|shard| !leaves(shard));
        plan.conclude(&shards, |slots| measured.describe(slots));
        Ok(())
    }

    /// Adds a step for each shift, and applies it to the shards. `measured` describes it, and `sizes` has its bytes.
    fn add_moves(
        &self,
        plan: &mut Plan,
        shards: &mut [Shard],
        shifts: Vec<Shift>,
        [measured, sizes]: [&Measured; 2],
    ) -> Result<()> {
        plan.warnings.extend(self.check_targets(shards, &shifts, sizes)?);
        for Shift { from, to, slots } in shifts {
            (shards[from].slots, shards[to].slots) =
                (shards[from].slots.without(&slots), shards[to].slots.union(&slots));
            let (from, to) = (shards[from].primary().clone(), shards[to].primary().clone());
            plan.steps.push(Step::Move { from, to, amount: measured.describe(&slots), slots });
        }
        Ok(())
    }
}

fn addresses(name: &str) -> Result<Vec<String>> {
    let Endpoint { host, port } = Endpoint::parse(name, tanist_topology::Kind::Node.default_port())?;
    let resolved = blocking::lookup(&host, port).with_context(|| format!("cannot resolve {host}"))?;
    // A certificate is checked for the name.
    let noted =
        resolved.into_iter().inspect(|address| tanist_runtime::tls::note_host_name(address.ip(), &host));
    Ok(noted.map(|address| address.to_string()).collect())
}

fn is_unreachable(address: &str) -> bool {
    address.parse().is_ok_and(|address| blocking::to_address(address, None, Duration::from_secs(1)).is_err())
}

/// Returns the step that adds a node, whose map is `theirs`.
pub(super) fn meeting(site: &Site, theirs: &Map) -> Result<Step> {
    let [own] = theirs.nodes() else {
        bail!("{} belongs to another cluster, or was removed without CLUSTER RESET", site.address);
    };
    ensure!(own.slots.is_empty(), "{} has slots of its own", site.address);
    Ok(Step::Meet(site.clone(), own.bus_port))
}

fn describe(out: &mut String, nodes: &[Site], amount: &str) {
    let name = |Site { address, zone, .. }: &Site| {
        if zone.is_empty() { address.clone() } else { format!("{address} ({zone})") }
    };
    let _ = writeln!(out, "  {}: {amount}", nodes.iter().map(name).collect::<Vec<_>>().join(", "));
}

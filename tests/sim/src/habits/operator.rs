//! The habits. Each begins and ends with three running nodes.

use super::steps::Exit;
use crate::clock::ms;
use crate::disk::StopKind;
use crate::faults::choose;
use crate::net::HostId;
use crate::plan::Plan;
use crate::world::{Failure, NODE_PORT, World};

/// A habit with its name.
pub(super) type Habit = (&'static str, fn(&mut World) -> Result<(), Failure>);

/// The directive of a replica that was attached without a thought for quorum commit.
const GUEST: &str = "quorum-commit no";

/// Returns the habits that must work with a plan. Only the last one of a run may lose writes.
pub(super) fn habits(plan: &Plan, is_last: bool) -> Vec<Habit> {
    let mut all: Vec<Habit> = vec![
        ("a copy", copy),
        ("new addresses", replace_all),
        ("read replicas", read_replicas),
        ("a new disk", replace_disk),
    ];
    if plan.settings.is_auto {
        all.extend::<[Habit; 5]>([
            ("shrinking", shrink),
            ("two stops at once", stop_two),
            ("REPLICAOF and FAILOVER", change_roles),
            ("unfit replicas", unfit_replicas),
            ("a sentinel of Valkey", foreign_sentinel),
        ]);
    } else {
        all.push(("two missing nodes", miss_two));
    }
    if plan.syncs_always() || plan.settings.is_auto && is_last {
        all.push(("a restart of all", restart_all));
    }
    all
}

fn copy(w: &mut World) -> Result<(), Failure> {
    w.allow_faults()?;
    let copy = w.attach(&[GUEST]);
    w.run_for(ms(2_000))?;
    if w.fault_rng.chance(1, 3) {
        w.await_writes_after("a copy")?;
        w.await_members()?;
        // It may have replaced a member that a fault had taken away.
        if w.list_of(copy)
            .zip(w.node(copy))
            .is_some_and(|(list, node)| !list.contains(node.quorum_status().node))
        {
            w.detach(copy)?;
            w.await_writes_after("REPLICAOF NO ONE")?;
        }
    }
    let exit = w.any_exit();
    w.stop(&[copy], exit)?;
    w.await_writes_after("the end of the copy")
}

fn replace_all(w: &mut World) -> Result<(), Failure> {
    for old in w.running() {
        w.allow_faults()?;
        let (exit, begins_with_new) = (w.any_exit(), w.fault_rng.chance(1, 3));
        if begins_with_new {
            w.attach(&[]);
            w.run_for(ms(1_000))?;
        }
        w.stop(&[old], exit)?;
        w.await_writes_after("the end of a node")?;
        if !begins_with_new {
            w.attach(&[]);
        }
        w.await_members()?;
    }
    Ok(())
}

fn read_replicas(w: &mut World) -> Result<(), Failure> {
    let readers = [w.attach(&[GUEST]), w.attach(&[GUEST])];
    w.await_members()?;
    w.allow_faults()?;
    let exit = w.any_exit();
    w.stop(&readers, exit)?;
    w.await_writes_after("the end of the read replicas")
}

/// The primary returns without any file and without `replicaof`, and a client writes to its address.
fn replace_disk(w: &mut World) -> Result<(), Failure> {
    let Some(id) = w.primary() else { return Ok(()) };
    // Without the other members, no failover takes its role.
    if w.habits.has_faults {
        for other in w.running().into_iter().filter(|other| *other != id) {
            w.cut_from_all(other);
        }
    }
    w.kept_down.insert(id);
    w.end(id, StopKind::Wipe);
    let pause = ms(w.fault_rng.below(3_000));
    let pause = *choose(&mut w.fault_rng, &[ms(1), pause, pause]);
    w.run_for(pause)?;
    w.start_without_files(id, &["replicaof no one"]);
    for _ in 0..100 {
        w.run_for(ms(20))?;
        if w.list_of(id).is_none() && w.accepts_write(id) {
            return Err(Failure { what: format!("W63: {id} has acknowledged a write outside of its group") });
        }
    }
    w.await_writes_after("the return of an empty node")
}

fn shrink(w: &mut World) -> Result<(), Failure> {
    (0..2).for_each(|_| _ = w.attach(&[]));
    for count in [2, 1, 1] {
        w.await_members()?;
        w.run_for(ms(2_000))?;
        w.allow_faults()?;
        let (ids, exit) = (w.any_running(count), w.any_exit());
        w.stop(&ids, exit)?;
        w.await_writes_after("a stop")?;
    }
    w.await_members()?;
    grow_to_three(w)
}

/// Without their announcement, the last node would be no majority.
fn stop_two(w: &mut World) -> Result<(), Failure> {
    w.allow_faults()?;
    let (ids, pause) = (w.any_running(2), *choose(&mut w.fault_rng, &[None, Some(0), Some(30)]));
    match pause {
        None => w.stop(&ids, Exit::Shutdown)?,
        Some(pause) => {
            let first = w.any_exit();
            // A failover needs the second one, so that stays until there is a primary.
            let needs_failover = first != Exit::Shutdown && w.primary() == Some(ids[0]);
            w.stop(&ids[..1], if first == Exit::PowerOff { Exit::Kill } else { first })?;
            w.run_for(ms(if needs_failover { 3_000 } else { pause }))?;
            w.stop(&ids[1..], Exit::Shutdown)?;
        }
    }
    w.await_writes_after("two stops")?;
    w.await_members()?;
    grow_to_three(w)
}

fn grow_to_three(w: &mut World) -> Result<(), Failure> {
    while w.running().len() < 3 {
        w.attach(&[]);
    }
    Ok(())
}

fn change_roles(w: &mut World) -> Result<(), Failure> {
    w.habits.has_faults = false;
    let (spare, Some(former)) = (w.attach(&[]), w.primary()) else { return Ok(()) };
    w.await_members()?;
    w.run_for(ms(1_000))?;
    w.order(former, &[b"FAILOVER", b"TO", spare.address().as_bytes(), NODE_PORT.to_string().as_bytes()]);
    let moved = w.wait_until("FAILOVER works", ms(5_000), |w| w.primary() == Some(spare) && w.is_settled());
    moved.map_err(|failure| super::renamed(failure, "W62"))?;
    w.stop(&[former], Exit::Shutdown)?;
    w.await_members()?;
    let replicas = Vec::from_iter(w.running().into_iter().filter(|id| *id != spare));
    let replica = *choose(&mut w.fault_rng, &replicas);
    w.detach(replica)?;
    w.await_writes_after("REPLICAOF NO ONE")?;
    w.order_line(replica, &format!("REPLICAOF {} {NODE_PORT}", w.primary().unwrap_or(spare).address()));
    Ok(())
}

fn unfit_replicas(w: &mut World) -> Result<(), Failure> {
    let unfit = [w.attach(&["replica-priority 0"]), w.attach(&["replica-read-only no"])];
    w.habits.unfit.extend(unfit);
    w.run_for(ms(2_000))?;
    w.await_members()?;
    w.allow_faults()?;
    w.stop(&unfit, Exit::Kill)?;
    w.await_writes_after("the end of two replicas")
}

/// Members refuse the commands with which such a sentinel promotes a node.
fn foreign_sentinel(w: &mut World) -> Result<(), Failure> {
    w.habits.has_faults = false;
    let replaced = w.any_sentinel();
    w.end(replaced, StopKind::Process);
    w.run_foreign_sentinel(ms(5_000))?;
    if let Some(member) = w.running().into_iter().find(|id| w.list_of(*id).is_some()) {
        return Err(Failure { what: format!("W62: {member} would refuse a failover by that sentinel") });
    }
    w.await_writes_after("the end of quorum commit")?;
    w.start(replaced);
    Ok(())
}

/// MB4: with `yes`, writes stop instead of having a single copy.
fn miss_two(w: &mut World) -> Result<(), Failure> {
    let replicas = Vec::from_iter(w.running().into_iter().filter(|id| Some(*id) != w.primary()));
    for id in replicas {
        w.cut_from_all(id);
        w.run_for(ms(8_000))?;
    }
    let done = w.oracle.tally.done;
    w.run_for(ms(3_000))?;
    if w.oracle.tally.done > done {
        return Err(Failure { what: "W62: a write has a single copy".into() });
    }
    w.habits.has_faults = true;
    w.await_writes_after("the return of two nodes")
}

/// All nodes and sentinels crash or are stopped, and start in any order.
fn restart_all(w: &mut World) -> Result<(), Failure> {
    let how = *choose(&mut w.fault_rng, &[StopKind::Process, StopKind::Power]);
    let mut servers: Vec<HostId> =
        w.running().into_iter().chain((0..w.plan.sentinels).map(HostId::sentinel)).collect();
    if !w.plan.syncs_always() {
        w.allow_any_loss();
    }
    if w.fault_rng.chance(1, 2) {
        let (running, free) = (w.running(), w.habits.free.clone());
        w.stop(&running, Exit::Shutdown)?;
        w.kept_down.retain(|id| !running.contains(id));
        (w.habits.free, w.habits.stopped) = (free, Vec::new());
    }
    servers.iter().for_each(|id| w.end(*id, how));
    while !servers.is_empty() {
        let (at, pause) = (w.fault_rng.below(servers.len() as u64), w.fault_rng.below(1_000));
        w.run_for(ms(pause))?;
        w.start(servers.swap_remove(at as usize));
    }
    w.habits.has_faults = true;
    w.await_writes_after("the start")
}

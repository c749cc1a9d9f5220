//! Which nodes should count (MB1 to MB4, MB6).

use super::{Contact, Facts, Kept, Members, Node, Sizing, Why};
use std::time::Duration;

/// A member is gone when it has been absent or behind the majority for this long.
const GONE: Duration = Duration::from_secs(5);
/// A spare is in sync if it stores committed entries within this time.
const MAX_LAG: Duration = Duration::from_secs(1);

/// The nodes that should count beside the primary.
pub(super) struct Wanted<'a> {
    /// The best one comes first.
    pub(super) nodes: Vec<&'a Node>,
    /// The members that are gone or unfit, with the reason. Some of them are still wanted, for lack of spares.
    pub(super) gone: Vec<(&'a Node, Why)>,
    /// Why a list with the wanted nodes is not better.
    pub(super) shortfall: Kept,
}

impl<'a> Wanted<'a> {
    pub(super) fn new(facts: &'a Facts<'_>, list: &Members) -> Wanted<'a> {
        let (members, others): (Vec<&Node>, Vec<&Node>) =
            facts.nodes.iter().partition(|node| list.contains(node.id));
        let mut spares: Vec<&Node> = others.into_iter().filter(|node| is_spare(node, list)).collect();
        if spares.iter().any(|node| is_ready(node, list.sizing())) {
            spares.retain(|node| is_ready(node, list.sizing()));
        }
        let (mut nodes, mut gone) = (Vec::new(), Vec::new());
        for member in members {
            match why_gone(facts, list, &spares, member) {
                Some(why) => gone.push((member, why)),
                None => nodes.push(member),
            }
        }
        // The size stays until a member is back or gone. Otherwise its successor would enlarge the list.
        let is_undecided =
            nodes.iter().any(|node| matches!(node.contact, Contact::Absent(_) | Contact::Unconfirmed));
        nodes.extend(&spares);
        let is_measured = nodes.iter().all(|node| node.candidacy.is_some());
        nodes.sort_by_key(|node| {
            let priority = node.candidacy.filter(|_| is_measured).map(|it| (it.priority == 0, it.priority));
            (facts.requested != Some(node.id), priority, !list.contains(node.id), !node.is_connected())
        });
        let running = 1 + nodes.len();
        let mut size = valid_size(running).max(min_size(facts, list, running, &gone, !spares.is_empty()));
        if is_undecided {
            size = list.nodes().len();
        }
        // If members that are gone must fill the list, those that still acknowledge entries come first.
        gone.sort_by_key(|(node, why)| (!node.is_connected(), *why == Why::Leaving));
        nodes.extend(
            gone.iter().filter(|(_, why)| !matches!(why, Why::Unfit | Why::LeftShard)).map(|(node, _)| *node),
        );
        nodes.truncate(size - 1);
        let shortfall = match list.sizing() {
            _ if is_undecided => Kept::Undecided,
            Sizing::Auto if running == 2 && !list.has_witnesses() => Kept::FewWitnesses,
            Sizing::Auto if running == 1 => Kept::NoReplica,
            _ if running < size => Kept::NoSpare,
            _ => Kept::Complete,
        };
        Wanted { nodes, gone, shortfall }
    }

    /// Returns the number of nodes, with the primary.
    pub(super) fn size(&self) -> usize {
        1 + self.nodes.len()
    }
}

/// MB1: returns how many of the running nodes count. A fourth one would raise the majority, and tolerate no further failure.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn valid_size(running: usize) -> usize {
    tanist_protocol::members_among(running)
}

/// MB4: returns the size that the list keeps although nodes are gone.
///
/// With `auto`, the last of three hosts is stopped together with its sentinel. Two nodes without witnesses would need each other
/// just the same, and the return of the third could no longer restore the majority.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn min_size(
    facts: &Facts<'_>,
    list: &Members,
    running: usize,
    gone: &[(&Node, Why)],
    has_spare: bool,
) -> usize {
    let size = list.nodes().len();
    let floor = match list.sizing() {
        Sizing::Auto => 1,
        Sizing::AtLeast(floor) => floor,
        // Four are a step in the replacement of one of five, or what a removal has left.
        Sizing::Fixed if size == 4 => return if has_spare { 5 } else { 3 },
        Sizing::Fixed => return size - gone.iter().filter(|(_, why)| *why == Why::LeftShard).count(),
    };
    match running {
        2 if size > 2 && !facts.has_enough_witnesses() => 3,
        // The primary slows its writers for the only other member, so that it can catch up.
        1 if gone.iter().any(|(_, why)| *why == Why::Lagging) => floor.max(2),
        _ => floor,
    }
}

/// MB6: returns whether the settings of a node rule it out. A writable replica has data of its own, and one with priority 0 would
/// have to take over whenever it alone has the last write.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn is_unfit(node: &Node, sizing: Sizing) -> bool {
    sizing == Sizing::Auto && node.has(|it| it.rules_out_auto())
}

/// Returns whether a replica may be added to a list, however far it lags.
fn may_join(node: &Node, sizing: Sizing) -> bool {
    matches!(node.contact, Contact::Following(_))
        && (sizing == Sizing::Fixed || node.candidacy.is_some())
        && !node.is_leaving()
        && !is_unfit(node, sizing)
}

/// Returns whether a replica may be added to a list, and is in sync.
pub(super) fn is_ready(node: &Node, sizing: Sizing) -> bool {
    may_join(node, sizing) && matches!(node.contact, Contact::Following(lag) if lag < MAX_LAG)
}

/// A replica that lags is better than none as a second copy, and as a third one that cannot leave again.
///
/// PA5: with `auto`, one with a slow disk does not become the second copy. It would be dropped again, after writes have waited for it.
fn is_spare(node: &Node, list: &Members) -> bool {
    if list.is_auto() && list.nodes().len() == 1 && node.has_slow_disk {
        return false;
    }
    let would_stay = list.sizing() == Sizing::Fixed && !node.has(|it| !it.is_declared);
    let needs_any = list.nodes().len() < if would_stay { 3 } else { 2 };
    if needs_any { may_join(node, list.sizing()) } else { is_ready(node, list.sizing()) }
}

/// MB2, MB3: returns why a member should no longer count, if so.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn why_gone(facts: &Facts<'_>, list: &Members, spares: &[&Node], member: &Node) -> Option<Why> {
    let is_over = |time: Duration| time >= GONE && !facts.is_waking;
    let has_successor =
        || member.address.is_some() && spares.iter().any(|spare| spare.address == member.address);
    let is_dropped = list.dropped() == Some(member.id) && !spares.is_empty();
    match member.contact {
        Contact::Left => Some(Why::LeftShard),
        _ if member.is_leaving() => Some(Why::Leaving),
        _ if is_unfit(member, list.sizing()) => Some(Why::Unfit),
        Contact::Absent(_) if has_successor() => Some(Why::Superseded),
        Contact::Absent(time) if is_over(time) || is_dropped || cannot_wait(facts, list) => Some(Why::Absent),
        Contact::Following(lag) | Contact::Joining(lag) if is_over(lag) => Some(Why::Lagging),
        _ => None,
    }
}

/// Returns whether writes have stopped for the absent members, or will when those have ended that are leaving.
///
/// Two of three nodes are stopped within a second. The first is gone before the list has changed, and the second waits only briefly.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn cannot_wait(facts: &Facts<'_>, list: &Members) -> bool {
    let stays = |id| facts.is_connected(id) && !facts.node(id).is_some_and(Node::is_leaving);
    let has_leaving = list.nodes().iter().any(|member| facts.node(member.id).is_some_and(Node::is_leaving));
    (has_leaving || !facts.is_waking) && !list.is_majority(stays, |id| facts.witnesses.contains(&id))
}

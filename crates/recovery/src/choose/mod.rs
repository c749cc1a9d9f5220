//! Chooses the node to promote from the replies to a fence. [`choose`] and `successor` have the order of all rules.
//!
//! | file | question |
//! |---|---|
//! | `candidates` | Which replies count, and which of these nodes may be promoted? |
//! | `majority` | Do the replies prove that a node has all that a majority has acknowledged? |
//! | `order` | Which of the permitted nodes comes first? |
//! | `last_resort` | Is a node promoted although none is permitted? |
//! | `partners` | Could a node that this sentinel has no record of be the last primary? |
//! | `waits` | Could a reply that is still missing change the result? |

mod candidates;
mod facts;
mod last_resort;
mod majority;
mod order;
mod partners;
mod reasons;
mod waits;

use candidates::{Candidate, Election};
pub use facts::{Cause, Elapsed, Guarantee, Health, Node, Policy, Replies, Reply, Witnesses};
pub use partners::{awaited_partners, missing_partners, shows_election};
pub use reasons::{Awaited, Merit, Obstacle};

/// The result of [`choose`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Choice {
    /// Promote a node.
    Promote {
        /// Its index in [`Replies::nodes`].
        node: usize,
        /// The rule that has chosen it.
        why: Merit,
        /// It may lack acknowledged writes, which an operator has given up. The promotion begins a generation.
        gives_up_writes: bool,
    },
    /// Choose again when the next reply arrives or a timeout ends.
    Wait(Awaited),
    /// Abort this attempt.
    Refuse(Obstacle),
}

/// A node, and the rule that has chosen it.
#[derive(Clone, Copy, Debug)]
struct Pick<'a> {
    node: Candidate<'a>,
    why: Merit,
}

/// Decides which node becomes the primary.
#[must_use]
pub fn choose(replies: &Replies<'_>, policy: &Policy) -> Choice {
    let election = Election::new(replies, policy);
    let successor = successor(&election);
    if let Some(awaited) = waits::awaited(&election, successor.ok().map(|(pick, _)| pick.node)) {
        return Choice::Wait(awaited);
    }
    match successor {
        Ok((pick, gives_up_writes)) => {
            Choice::Promote { node: pick.node.index, why: pick.why, gives_up_writes }
        }
        Err(_) if waits::expects_replies(&election) => Choice::Refuse(Obstacle::SlowReplies),
        Err(obstacle) => Choice::Refuse(obstacle),
    }
}

/// Returns the best node by the replies so far, and whether its promotion gives up acknowledged writes.
fn successor<'a>(e: &Election<'a>) -> Result<(Pick<'a>, bool), Obstacle> {
    let permitted = match order::restored(e) {
        Some(restored) => Ok(restored),
        None if e.policy.guarantee == Guarantee::BestEffort => order::best_effort(e),
        None => order::proven(e),
    };
    let pick = permitted.or_else(|obstacle| last_resort::most_data(e, obstacle))?;
    let better = order::more_data_without_state(e, pick).unwrap_or(pick);
    // No promotion bypasses the checks from here on.
    partners::all_have_replied(e, better.node)?;
    last_resort::former_replicas_have_replied(e, better.node)?;
    Ok((better, last_resort::gives_up_writes(e, pick)))
}

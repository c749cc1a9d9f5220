//! The reference of the reasons for roles, copies and promotions in Markdown.

use std::fmt::Write as _;

use tanist_recovery::{Awaited, Merit, Obstacle, Reason, copy, members, resume, start};

const INTRODUCTION: &str = "\
<!-- Generated from the program. To update it: UPDATE_MANUAL=1 cargo test -p tanist --test manual -->

# Reasons for roles, copies and promotions

Nodes and sentinels log why they decide as they do, and `tanist status` and `tanist doctor` print the same reasons for a group without a primary. This page \
lists them all. [Failover rules and commands](failover.md) explains the rules behind them.
";

pub(crate) fn page() -> String {
    let sections = [
        table::<Merit>(
            "Why a node is promoted",
            "The leader logs `Promoting <address> in <group>` with one of these reasons.",
        ),
        table::<Obstacle>(
            "Why no node is promoted",
            "The leader logs `No node of <group> can be promoted` at its third attempt, or at once for an operator's request. \
             It keeps trying while the primary is down. In a cluster, `CLUSTER FAILOVER TAKEOVER` on a remaining node takes the place of `ACCEPT-LOSS`.",
        ),
        table::<Awaited>(
            "What a failover waits for",
            "If a reply that it needs does not arrive, the leader logs `The failover of <group> has timed out`, and tries again.",
        ),
        table::<start::Refusal>("Why a node does not start", "The node logs the reason and exits."),
        table::<start::Evidence>(
            "Which file a start loads",
            "These reasons apply if the node has saved a snapshot after its last write to the append-only file. It logs one when \
             it prefers the snapshot.",
        ),
        table::<start::Repair>(
            "What a start repairs",
            "The node makes these changes before it takes a role.",
        ),
        table::<start::Why>("Why a node has its first role", "The first reason that applies decides."),
        table::<resume::Delay>(
            "Why a restarted primary waits",
            "A node that was a primary, or had no role, asks its sentinels and former replicas. It logs each of these reasons once.",
        ),
        table::<resume::Basis>(
            "Why it resumes",
            "The node logs `This node resumes as the primary` with the reason.",
        ),
        table::<resume::Lead>(
            "Why it follows another node",
            "The node logs `This node follows <address>` with the reason.",
        ),
        table::<copy::Refusal>(
            "Why a replica keeps its data",
            "The source is the node that the replica was asked to follow. The replica does not copy it, and keeps trying.",
        ),
        table::<members::Why>(
            "Why the members change",
            "The primary logs the reason with each change, and `tanist status` shows that of the last one.",
        ),
        table::<members::Kept>(
            "Why the members stay as they are",
            "`tanist status` shows the reason if `auto` has not begun quorum commit, or if the list lacks a node.",
        ),
    ];
    INTRODUCTION.to_owned() + &sections.concat()
}

fn table<R: Reason>(title: &str, introduction: &str) -> String {
    let has_remedies = R::ALL.iter().any(|reason| reason.remedy().is_some());
    let header = if has_remedies { "| Reason | Remedy |\n|---|---|" } else { "| Reason |\n|---|" };
    let mut out = format!("\n## {title}\n\n{introduction}\n\n{header}\n");
    for reason in R::ALL {
        let (first, rest) = reason.message().split_at(1);
        let remedy = format!(" {} |", reason.remedy().unwrap_or("None is needed."));
        let _ =
            writeln!(out, "| {}{rest}. |{}", first.to_uppercase(), if has_remedies { &remedy } else { "" });
    }
    out
}

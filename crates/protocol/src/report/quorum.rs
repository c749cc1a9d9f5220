//! The state of quorum commit, as a primary reports it in `INFO`.

use serde::Serialize;

use crate::info::{Member, MemberState};

/// The members of a group, and which part of the log they have.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
#[serde(into = "QuorumJson")]
pub struct QuorumStatus {
    /// The log up to here is safe.
    pub committed: u64,
    /// Number of bytes after it.
    pub pending: u64,
    #[allow(missing_docs)]
    pub members: Vec<QuorumMember>,
    /// Number of members that are in sync.
    pub in_sync: usize,
    /// Number of witnesses.
    pub witnesses: usize,
    /// Number of those that are connected; `None` if the primary neither has nor wants any.
    pub witnesses_connected: Option<usize>,
    /// Whether the primary has `quorum-commit auto`.
    pub is_auto: bool,
    /// The last change of the members with its reason; empty if this primary has made none.
    changed: String,
    /// Why the list is incomplete, with the remedy; empty if it is complete.
    kept: String,
    /// The reason why writes wait: `members`, `disk`, `majority`, `replica`, `resync`, or empty.
    waits_for: String,
}

/// A node that counts.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
#[allow(missing_docs)]
pub struct QuorumMember {
    pub address: String,
    /// `primary`, `online` or `lost`.
    pub state: String,
}

#[derive(Serialize)]
struct QuorumJson {
    committed: u64,
    pending: u64,
    members: Vec<QuorumMember>,
    in_sync: usize,
    witnesses: usize,
    witnesses_connected: usize,
    auto: bool,
    changed: String,
    kept: String,
    summary: String,
    trouble: String,
}

impl From<QuorumStatus> for QuorumJson {
    fn from(status: QuorumStatus) -> QuorumJson {
        let (summary, trouble) = (status.summary(), status.trouble());
        QuorumJson {
            committed: status.committed,
            pending: status.pending,
            members: status.members,
            in_sync: status.in_sync,
            witnesses: status.witnesses,
            witnesses_connected: status.witnesses_connected.unwrap_or(0),
            auto: status.is_auto,
            changed: status.changed,
            kept: status.kept,
            summary,
            trouble,
        }
    }
}

impl QuorumStatus {
    /// Reads the fields of `INFO replication`. Returns `None` if the node is no primary that uses quorum commit.
    pub fn read<'i>(field: impl Fn(&str) -> Option<&'i str>) -> Option<QuorumStatus> {
        let number = |name: &str| field(name)?.parse::<u64>().ok();
        let committed = number("tanist_committed_offset")?;
        let count = |name: &str| field(name)?.parse::<usize>().ok();
        let members = count("tanist_quorum_members")?;
        let member = |member: Member<'_>| QuorumMember {
            address: member.address.into(),
            state: member.state.map_or("", MemberState::word).into(),
        };
        let waits_for = field("tanist_writes_wait_for").filter(|reason| *reason != "nothing");
        Some(QuorumStatus {
            committed,
            pending: number("master_repl_offset").unwrap_or(0).saturating_sub(committed),
            members: Member::all(&field).take(members).map(member).collect(),
            in_sync: count("tanist_quorum_in_sync").unwrap_or(members),
            witnesses: count("tanist_quorum_witnesses").unwrap_or(0),
            witnesses_connected: count("tanist_quorum_witnesses_connected"),
            is_auto: field("tanist_quorum_auto") == Some("1"),
            changed: field("tanist_quorum_changed").unwrap_or_default().to_owned(),
            kept: field("tanist_quorum_kept").unwrap_or_default().to_owned(),
            waits_for: waits_for.unwrap_or_default().to_owned(),
        })
    }

    /// Returns the number of members that are connected, with the primary.
    #[must_use]
    pub fn connected(&self) -> usize {
        self.members.iter().filter(|member| member.state != MemberState::Lost.word()).count()
    }

    /// Returns who counts, and which part of the log is safe.
    #[must_use]
    pub fn summary(&self) -> String {
        let (all, connected) = (self.members.len(), self.connected());
        let witnesses = match (self.witnesses, self.witnesses_connected.unwrap_or(0)) {
            (0, _) => String::new(),
            (all, connected) => format!(" and {connected} of {all} witnesses"),
        };
        let log = match self.committed {
            0 => "this primary has not committed an entry yet".to_owned(),
            end => format!("committed up to {end}"),
        };
        format!("{connected} of {all} members{witnesses} connected, {log}")
    }

    /// Whether the group has witnesses, and too few of them are connected to count.
    #[must_use]
    pub fn has_lost_witnesses(&self) -> bool {
        self.witnesses > 0 && self.witnesses_connected.unwrap_or(0) <= self.witnesses / 2
    }

    /// Whether the primary continues without another node: with its witnesses, or as the last member of `auto`.
    #[must_use]
    pub fn has_single_copy(&self) -> bool {
        self.in_sync == 1 && (self.witnesses > 0 || self.is_auto && self.members.len() == 1)
    }

    /// Returns why writes wait, are refused or have a single copy; otherwise nothing.
    #[must_use]
    pub fn trouble(&self) -> String {
        let (all, pending) = (self.members.len(), self.pending);
        match self.waits_for.as_str() {
            "" if self.has_single_copy() => {
                "only one copy is left: the primary acknowledges writes alone".to_owned()
            }
            "" => String::new(),
            "majority" if self.witnesses > 0 => {
                "commands are refused: the primary needs the other member, or most of the witnesses"
                    .to_owned()
            }
            "majority" => {
                let (connected, needed) = (self.connected(), all / 2 + 1);
                format!("commands are refused: {connected} of {all} members connected, {needed} needed")
            }
            "replica" if self.has_single_copy() => {
                "only one copy is left, and writers are slowed down until the replica is in sync again"
                    .to_owned()
            }
            "replica" => {
                "writers are slowed down to the pace of a replica that the majority needs".to_owned()
            }
            "resync" => "writers are slowed down so that a full resync can end".to_owned(),
            "disk" => format!("writes wait for the disks of a majority: {pending} bytes"),
            _ => format!("writes wait until a majority has them: {pending} bytes"),
        }
    }

    /// Whether the primary refuses commands, because it does not reach a majority.
    #[must_use]
    pub fn lacks_majority(&self) -> bool {
        self.waits_for == "majority"
    }

    /// Returns this state as whole lines.
    #[must_use]
    pub fn text(&self) -> String {
        let lines = [
            ("quorum commit: ", &self.summary()),
            ("last change: ", &self.changed),
            ("no further change: ", &self.kept),
            ("", &self.trouble()),
        ];
        let shown = lines.into_iter().filter(|(_, text)| !text.is_empty());
        shown.map(|(label, text)| format!("{label}{text}\n")).collect()
    }

    /// Reads why a primary with `quorum-commit auto` replicates asynchronously, as a sentence. Returns `None` for any other node.
    pub fn reason_for_none<'i>(field: impl Fn(&str) -> Option<&'i str>) -> Option<String> {
        let why = field("tanist_quorum_kept").filter(|_| field("tanist_quorum_members").is_none())?;
        Some(format!("quorum commit is off, because {why}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(waits_for: &str) -> Option<QuorumStatus> {
        QuorumStatus::read(|name| match name {
            "master_repl_offset" => Some("120"),
            "tanist_committed_offset" => Some("100"),
            "tanist_quorum_members" => Some("3"),
            "tanist_member0" => Some("id=a,address=h:1,state=primary"),
            "tanist_member1" | "tanist_member2" => Some("id=b,address=h:2,state=lost"),
            "tanist_writes_wait_for" => Some(waits_for),
            _ => None,
        })
    }

    #[test]
    fn reason_of_waiting_writes_is_described() {
        let text = |waits_for| read(waits_for).map(|quorum| quorum.trouble()).unwrap_or_default();
        assert_eq!(text("nothing"), "");
        assert_eq!(text("members"), "writes wait until a majority has them: 20 bytes");
        assert_eq!(text("disk"), "writes wait for the disks of a majority: 20 bytes");
        assert!(text("replica").ends_with("a replica that the majority needs"));
        assert_eq!(text("resync"), "writers are slowed down so that a full resync can end");
        assert_eq!(text("majority"), "commands are refused: 1 of 3 members connected, 2 needed");
        let summary = read("nothing").map(|quorum| quorum.summary());
        assert_eq!(summary.as_deref(), Some("1 of 3 members connected, committed up to 100"));
        assert!(QuorumStatus::default().summary().ends_with("has not committed an entry yet"));
    }

    #[test]
    fn single_copy_is_shown() {
        let status = read("nothing").map(|status| QuorumStatus {
            in_sync: 1,
            witnesses: 3,
            witnesses_connected: Some(2),
            ..status
        });
        let text = status.map(|status| status.text()).unwrap_or_default();
        assert!(
            text.contains("members and 2 of 3 witnesses connected") && text.contains("only one copy"),
            "{text}"
        );
    }

    #[test]
    fn reasons_of_auto_are_shown() {
        let field = |has_list: bool| {
            move |name: &str| match name {
                "tanist_quorum_auto" | "tanist_committed_offset" => Some("1"),
                "tanist_quorum_members" => has_list.then_some("1"),
                "tanist_member0" => Some("id=a,address=h:1,state=primary"),
                "tanist_quorum_changed" => Some("removed h:2, because it is gone"),
                "tanist_quorum_kept" => Some("there is no replica."),
                _ => None,
            }
        };
        let text = QuorumStatus::read(field(true)).map(|status| status.text()).unwrap_or_default();
        let lines = Vec::from_iter(text.lines().skip(1));
        assert_eq!(
            lines[..2],
            ["last change: removed h:2, because it is gone", "no further change: there is no replica."]
        );
        assert!(lines[2].starts_with("only one copy"), "{text}");
        let reasons = [true, false].map(|has_list| QuorumStatus::reason_for_none(field(has_list)));
        assert_eq!(reasons, [None, Some("quorum commit is off, because there is no replica.".to_owned())]);
    }

    #[test]
    fn replica_or_other_group_has_no_state() {
        assert_eq!(QuorumStatus::read(|name| (name == "tanist_quorum_members").then_some("3")), None);
    }
}

//! The state of quorum commit, as a primary reports it in `INFO`.

use serde::Serialize;
use tanist_protocol::info::{Member, MemberState};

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
    /// What writes wait for: `members`, `disk`, `majority`, or empty.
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
        let member = |member: Member<'_>| QuorumMember {
            address: member.address.into(),
            state: member.state.map_or("", MemberState::word).into(),
        };
        let waits_for = field("tanist_writes_wait_for").filter(|reason| *reason != "nothing");
        Some(QuorumStatus {
            committed,
            pending: number("master_repl_offset").unwrap_or(0).saturating_sub(committed),
            members: Member::all(&field)
                .take(number("tanist_quorum_members")? as usize)
                .map(member)
                .collect(),
            waits_for: waits_for.unwrap_or_default().to_owned(),
        })
    }

    fn connected(&self) -> usize {
        self.members.iter().filter(|member| member.state != MemberState::Lost.word()).count()
    }

    /// Returns who counts, and which part of the log is safe.
    #[must_use]
    pub fn summary(&self) -> String {
        let (all, connected) = (self.members.len(), self.connected());
        match self.committed {
            0 => {
                format!("{connected} of {all} members connected, this primary has not committed an entry yet")
            }
            end => format!("{connected} of {all} members connected, committed up to {end}"),
        }
    }

    /// Returns why writes wait or are refused; empty if they do not.
    #[must_use]
    pub fn trouble(&self) -> String {
        let (all, pending) = (self.members.len(), self.pending);
        match self.waits_for.as_str() {
            "" => String::new(),
            "majority" => {
                let (connected, needed) = (self.connected(), all / 2 + 1);
                format!("commands are refused: {connected} of {all} members connected, {needed} needed")
            }
            "disk" => format!("writes wait for the disks of a majority: {pending} bytes"),
            _ => format!("writes wait until a majority has them: {pending} bytes"),
        }
    }

    /// Returns this state as whole lines.
    #[must_use]
    pub fn text(&self) -> String {
        let trouble = Some(self.trouble()).filter(|trouble| !trouble.is_empty());
        format!("quorum commit: {}\n{}", self.summary(), trouble.map_or(String::new(), |line| line + "\n"))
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
        assert_eq!(text("majority"), "commands are refused: 1 of 3 members connected, 2 needed");
        let summary = read("nothing").map(|quorum| quorum.summary());
        assert_eq!(summary.as_deref(), Some("1 of 3 members connected, committed up to 100"));
        assert!(QuorumStatus::default().summary().ends_with("has not committed an entry yet"));
    }

    #[test]
    fn replica_or_other_group_has_no_state() {
        assert_eq!(QuorumStatus::read(|name| (name == "tanist_quorum_members").then_some("3")), None);
    }
}

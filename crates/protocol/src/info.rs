//! Splits the text of `INFO`, from Tanist, Redis or Valkey. Values are returned as they are, with any spaces.

/// Returns the name and the value of a line; `None` for a heading or an empty line.
#[must_use]
pub fn field(line: &str) -> Option<(&str, &str)> {
    line.split_once(':')
}

/// Returns the names and values of all fields, in order.
pub fn fields(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.lines().filter_map(field)
}

/// Returns the names and values of the parts of a value such as `ip=10.0.0.2,port=6379`.
pub fn parts(value: &str) -> impl Iterator<Item = (&str, &str)> {
    value.split(',').filter_map(|part| part.split_once('='))
}

/// Returns the first of the [`parts`] with this name.
#[must_use]
pub fn part<'v>(value: &'v str, name: &str) -> Option<&'v str> {
    parts(value).find(|(other, _)| *other == name).map(|(_, value)| value)
}

/// Returns whether a field describes a replica: `slave0`, `slave1`, ...; not `slave_priority`.
#[must_use]
pub fn is_replica(name: &str) -> bool {
    name.strip_prefix("slave").is_some_and(|n| !n.is_empty() && n.bytes().all(|b| b.is_ascii_digit()))
}

/// Returns the position of the snapshot from which a Redis or Valkey has started as a primary, if it has received no log
/// since. What follows in its log is not from a group, but for example the deletion of the keys that had expired.
pub fn end_of_snapshot<'v>(field: impl Fn(&str) -> Option<&'v str>) -> Option<u64> {
    let is_unattached = field("total_net_repl_input_bytes")? == "0" && field("tanist_version").is_none();
    field("second_repl_offset")?.parse::<u64>().ok()?.checked_sub(1).filter(|_| is_unattached)
}

words! {
    /// How a primary sees a member of quorum commit.
    MemberState { Primary = "primary", Online = "online", Lost = "lost", }
}

/// A member of quorum commit: `id=...,address=10.0.0.2:6379,state=online`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Member<'v> {
    /// Its node id.
    pub id: &'v str,
    /// Its last address, or [`Member::NO_ADDRESS`].
    pub address: &'v str,
    /// Only a primary reports it.
    pub state: Option<MemberState>,
}

impl<'v> Member<'v> {
    /// The name of such a field, before the number of the member.
    pub const FIELD: &'static str = "tanist_member";
    /// Stands for an address that is not known.
    pub const NO_ADDRESS: &'static str = "?";

    /// Parses the value of the field.
    #[must_use]
    pub fn parse(value: &'v str) -> Option<Member<'v>> {
        let (id, address) = (part(value, "id")?, part(value, "address")?);
        Some(Member { id, address, state: part(value, "state").and_then(MemberState::parse) })
    }

    /// Returns the members in the fields of a node, in order.
    pub fn all(field: impl Fn(&str) -> Option<&'v str>) -> impl Iterator<Item = Member<'v>> {
        (0..).map_while(move |i| Member::parse(field(&format!("{}{i}", Member::FIELD))?))
    }

    /// Returns its host and port, if others can connect to them.
    #[must_use]
    pub fn endpoint(&self) -> Option<(&'v str, u16)> {
        let (host, port) = self.address.rsplit_once(':')?;
        let (host, port) = (host.trim_matches(['[', ']']), port.parse().ok()?);
        (!host.is_empty() && port != 0).then_some((host, port))
    }
}

impl std::fmt::Display for Member<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "id={},address={}", self.id, self.address)?;
        self.state.map_or(Ok(()), |state| write!(f, ",state={}", state.word()))
    }
}

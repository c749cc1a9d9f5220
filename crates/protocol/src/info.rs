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

//! Reads the data that the clients have written.

use std::collections::BTreeMap;
use std::io;

use tanist_client::{Client, Value, items, text};

use super::load::{database, key_name, text_of};
use super::writes::{Data, Effect, History, Key, ORDER};

/// In place of a value that no client writes.
const CORRUPTED: u64 = u64::MAX;

/// Number of commands that are sent together.
const PIPELINE: usize = 500;

/// Reads all keys of all clients.
pub(crate) fn read(link: &mut Client, histories: &[History]) -> io::Result<Data> {
    let mut data = Data::default();
    link.call(&["SELECT", "0"])?;
    data.order = items(&link.call(&["LRANGE", ORDER.name, "0", "-1"])?).iter().map(order_element).collect();
    let mut known_keys = u64::from(!data.order.is_empty());
    for (client, history) in histories.iter().enumerate() {
        let mut keys = read_client(link, client, history)?;
        known_keys += keys.values().filter(|values| !values.is_empty()).count() as u64;
        let own = data.order.iter().filter(|(c, _)| *c == client).map(|(_, number)| *number);
        keys.insert(ORDER, own.collect());
        data.clients.push(keys);
    }
    let all_keys = count_keys(link)?;
    data.unexpected_keys = all_keys.saturating_sub(known_keys);
    Ok(data)
}

fn read_client(link: &mut Client, client: usize, history: &History) -> io::Result<BTreeMap<Key, Vec<u64>>> {
    let keys: Vec<(Key, Effect)> =
        history.keys.iter().filter(|(key, _)| **key != ORDER).map(|(k, e)| (*k, *e)).collect();
    let mut found = BTreeMap::new();
    link.call(&["SELECT", &database(client).to_string()])?;
    for part in keys.chunks(PIPELINE) {
        for &(key, effect) in part {
            let name = key_name(client, key);
            match effect {
                Effect::Append => link.queue(&[b"LRANGE", name.as_bytes(), b"0", b"-1"]),
                Effect::Set | Effect::Increment => link.queue(&[b"GET", name.as_bytes()]),
            }
        }
        link.flush()?;
        for &(key, effect) in part {
            match link.read()? {
                Value::Error(error) if !error.starts_with(b"WRONGTYPE") => {
                    let error = String::from_utf8_lossy(&error);
                    return Err(io::Error::other(format!("{key} could not be read: {error}")));
                }
                reply => found.insert(key, numbers(effect, &reply)),
            };
        }
    }
    Ok(found)
}

fn numbers(effect: Effect, reply: &Value) -> Vec<u64> {
    match (effect, reply) {
        (_, Value::Null) => Vec::new(),
        (Effect::Set, reply) => {
            let text = text(reply).unwrap_or_default();
            let number = text.trim_end_matches('-').parse().unwrap_or(CORRUPTED);
            vec![if number != CORRUPTED && text_of(number) == text { number } else { CORRUPTED }]
        }
        (Effect::Increment, reply) => vec![number(reply)],
        (Effect::Append, Value::Array(elements)) => elements.iter().map(number).collect(),
        (Effect::Append, _) => vec![CORRUPTED],
    }
}

fn number(value: &Value) -> u64 {
    text(value).and_then(|t| t.parse().ok()).unwrap_or(CORRUPTED)
}

fn order_element(value: &Value) -> (usize, u64) {
    let parse = |text: String| {
        let (client, number) = text.split_once(':')?;
        Some((client.parse().ok()?, number.parse().ok()?))
    };
    text(value).and_then(parse).unwrap_or((usize::MAX, CORRUPTED))
}

/// Returns the number of keys in all databases.
fn count_keys(link: &mut Client) -> io::Result<u64> {
    let info = link.info("keyspace")?;
    let count = |(name, value): (&String, &String)| {
        let digits = name.strip_prefix("db")?;
        digits.parse::<usize>().ok()?;
        value.strip_prefix("keys=")?.split(',').next()?.parse::<u64>().ok()
    };
    Ok(info.iter().filter_map(count).sum())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bulk(text: &str) -> Value {
        Value::Bulk(text.into())
    }

    #[test]
    fn values_are_read_as_numbers() {
        assert_eq!(numbers(Effect::Set, &bulk(&text_of(48))), [48]);
        assert_eq!(numbers(Effect::Set, &Value::Null), Vec::<u64>::new());
        assert_eq!(numbers(Effect::Append, &Value::Array(vec![bulk("1"), bulk("2")])), [1, 2]);
        assert_eq!(order_element(&bulk("2:17")), (2, 17));
    }

    #[test]
    fn damaged_values_match_no_write() {
        assert_eq!(numbers(Effect::Set, &bulk(&text_of(48)[..500])), [CORRUPTED], "cut");
        assert_eq!(numbers(Effect::Set, &bulk("4x")), [CORRUPTED]);
        assert_eq!(numbers(Effect::Append, &Value::Error(b"WRONGTYPE"[..].into())), [CORRUPTED]);
    }
}

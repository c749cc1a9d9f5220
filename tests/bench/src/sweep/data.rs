//! The data of the sweep, in two sizes.

use anyhow::Result;
use tanist_client::Client;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Size {
    pub(super) name: &'static str,
    /// Number of keys, and of elements in each collection.
    elements: usize,
    value_bytes: usize,
    bitmap_bytes: usize,
}

pub(super) const SMALL: Size = Size { name: "small", elements: 10, value_bytes: 16, bitmap_bytes: 128 };
pub(super) const LARGE: Size =
    Size { name: "large", elements: 10_000, value_bytes: 128 << 10, bitmap_bytes: 1 << 20 };

impl Size {
    /// Creates all keys. Each second collection overlaps the first one by half.
    pub(super) fn fill(self, client: &mut Client) -> Result<()> {
        for n in 0..self.elements {
            let (e, other) = (format!("e{n:05}"), format!("e{:05}", n + self.elements / 2));
            let (longitude, latitude) = (10.0 + (n % 100) as f64 / 100.0, 50.0 + (n / 100) as f64 / 100.0);
            let lines = format!(
                "SET key:{n} v; RPUSH list {e}; HSET hash {e} value; HSET expiring {e} value; SADD set {e}; SADD set-2 {other}; \
                 SADD numbers {n}; ZADD sorted {n} {e}; ZADD sorted-2 {n} {other}; ZADD words 0 {e}; PFADD sketch {e}; \
                 PFADD sketch-2 {other}; GEOADD places {longitude} {latitude} {e}; XADD stream {n}-1 field {e}"
            );
            self.send(client, &lines)?;
        }
        let bits: Vec<u8> =
            (0..self.bitmap_bytes as u32).map(|n| (n.wrapping_mul(2_654_435_761) >> 13) as u8).collect();
        client.request(&[&b"SET"[..], b"bits", &bits])?;
        let last_bit = self.bitmap_bytes * 8 - 1;
        self.send(
            client,
            &format!(
                "SET string {{v}}; SET megabyte {{mb}}; SETBIT zeros {last_bit} 1; SET text-1 a-quick-brown-fox; SET text-2 the-lazy-brown-dog; \
                 XGROUP CREATE stream group 0; XREADGROUP GROUP group worker STREAMS stream >"
            ),
        )
    }

    fn send(self, client: &mut Client, line: &str) -> Result<()> {
        let commands = self.commands(line, &[]);
        super::queue(client, &commands);
        Ok(client.complete(commands.len())?)
    }

    /// Returns the commands of a line, with the placeholders replaced. `dump` is the payload of a hash.
    pub(super) fn commands(self, line: &str, dump: &[u8]) -> Vec<super::Command> {
        let middle = self.elements / 2;
        let word = |word: &str| match word {
            "{v}" => vec![b'v'; self.value_bytes],
            "{mb}" => vec![b'v'; 1 << 20],
            "{dump}" => dump.to_vec(),
            "{json}" => {
                let item =
                    |n| format!(r#"{{"id":{n},"name":"item number {n}","price":{n}.25,"tags":["a","b"]}}"#);
                format!("[{}]", (0..=self.elements / 20).map(item).collect::<Vec<_>>().join(",")).into_bytes()
            }
            _ => {
                word.replace("{e}", &format!("e{middle:05}")).replace("{n}", &middle.to_string()).into_bytes()
            }
        };
        let words = |text: &str| match text {
            "{pairs}" => {
                (0..self.elements).flat_map(|n| [format!("key:{n}").into_bytes(), vec![b'v']]).collect()
            }
            _ => vec![word(text)],
        };
        line.split("; ").map(|command| command.split(' ').flat_map(words).collect()).collect()
    }
}

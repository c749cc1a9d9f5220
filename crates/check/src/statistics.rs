//! The output of `redis-check-rdb --stats`. Names and layout are those that scripts read from the program of Valkey 9.1.

use tanist_server::{Statistics, TypeStatistics};
use tanist_types::DbIndex;

/// The columns.
const TYPES: [&str; 7] = ["string", "list", "set", "zset", "hash", "module", "stream"];

/// The name of a row, and its value for a type.
type Row = (&'static str, fn(&TypeStatistics) -> String);

const ROWS: [Row; 17] = [
    ("keys.total", |s| s.lengths.count().to_string()),
    ("expire_keys.total", |s| s.expiring.to_string()),
    ("already_expired.total", |s| s.expired.to_string()),
    ("keys.size", |s| s.key_bytes.to_string()),
    ("keys.value_size", |s| s.sizes.sum().to_string()),
    ("elements.total", |s| s.lengths.sum().to_string()),
    ("elements.size", |s| s.sizes.sum().to_string()),
    ("elements.num.max", |s| s.lengths.percentile(100).to_string()),
    ("elements.num.avg", |s| mean(s.lengths.sum(), s.lengths.count())),
    ("elements.num.p99", |s| format!("{}.00", s.lengths.percentile(99))),
    ("elements.num.p90", |s| format!("{}.00", s.lengths.percentile(90))),
    ("elements.num.p50", |s| format!("{}.00", s.lengths.percentile(50))),
    ("elements.size.max", |s| s.sizes.percentile(100).to_string()),
    ("elements.size.avg", |s| mean(s.sizes.sum(), s.lengths.sum())),
    ("elements.size.p99", |s| format!("{}.00", s.sizes.percentile(99))),
    ("elements.size.p90", |s| format!("{}.00", s.sizes.percentile(90))),
    ("elements.size.p50", |s| format!("{}.00", s.sizes.percentile(50))),
];

fn mean(sum: u64, count: u64) -> String {
    format!("{:.2}", sum as f64 / count.max(1) as f64)
}

/// The value of `--format`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    /// Aligned columns, one for each type.
    Table,
    /// The same with commas.
    Csv,
    /// One line for each figure.
    Info,
}

impl Format {
    pub(crate) fn parse(name: &str) -> Option<Format> {
        let all = [("table", Format::Table), ("csv", Format::Csv), ("info", Format::Info)];
        all.into_iter().find(|(word, _)| word.eq_ignore_ascii_case(name)).map(|(_, format)| format)
    }

    /// Returns the lines for all databases up to the last one with keys.
    pub(crate) fn render(self, statistics: &Statistics) -> String {
        let (mut out, empty) = (String::new(), TypeStatistics::default());
        let last = statistics.types.keys().next_back().map_or(0, |(db, _)| db.0);
        for db in 0..=last {
            if self != Format::Info {
                out += &self.row(db, "type.name", TYPES.map(str::to_owned));
            }
            let columns = TYPES.map(|name| statistics.types.get(&(DbIndex(db), name)).unwrap_or(&empty));
            for (name, value) in ROWS {
                out += &self.row(db, name, columns.map(value));
            }
        }
        out
    }

    fn row(self, db: u16, name: &str, values: [String; TYPES.len()]) -> String {
        let title = format!("db.{db}.{name}");
        match self {
            Format::Table => format!("{title:30}{}\n", values.map(|value| format!("\t{value:5}")).concat()),
            Format::Csv => format!("{title},{}\n", values.join(",")),
            Format::Info => {
                let line = |(kind, value)| format!("[info] db.{db}.type.{kind}.{name}:{value}\n");
                TYPES.iter().zip(values).map(line).collect()
            }
        }
    }
}

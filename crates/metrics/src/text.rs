//! The text format: <https://prometheus.io/docs/instrumenting/exposition_formats/>.

use std::fmt::{Display, Write};

/// The description of a metric.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Metric<'a> {
    name: &'a str,
    kind: &'static str,
    /// One line without backslashes.
    help: &'static str,
}

/// Describes a metric whose value can fall.
pub(crate) fn gauge<'a>(name: &'a str, help: &'static str) -> Metric<'a> {
    Metric { name, kind: "gauge", help }
}

/// Describes a metric whose value only grows.
pub(crate) fn counter<'a>(name: &'a str, help: &'static str) -> Metric<'a> {
    Metric { name, kind: "counter", help }
}

/// Describes a metric with the label `quantile`.
pub(crate) fn summary<'a>(name: &'a str, help: &'static str) -> Metric<'a> {
    Metric { name, kind: "summary", help }
}

/// Collects metrics. All samples of a metric must follow each other.
#[derive(Default)]
pub(crate) struct Text {
    out: String,
    last: String,
}

impl Text {
    /// Adds a sample, and the description of its metric before the first one.
    pub(crate) fn put(&mut self, metric: Metric<'_>, labels: &[(&str, &str)], value: impl Display) {
        let Metric { name, kind, help } = metric;
        // Writing to a string cannot fail.
        if self.last != name {
            let _ = writeln!(self.out, "# HELP {name} {help}\n# TYPE {name} {kind}");
            name.clone_into(&mut self.last);
        }
        self.out.push_str(name);
        for (i, (label, text)) in labels.iter().enumerate() {
            let _ = write!(self.out, "{}{label}=\"", if i == 0 { '{' } else { ',' });
            for char in text.chars() {
                match char {
                    '\\' => self.out.push_str("\\\\"),
                    '"' => self.out.push_str("\\\""),
                    '\n' => self.out.push_str("\\n"),
                    other => self.out.push(other),
                }
            }
            self.out.push('"');
        }
        let _ = writeln!(self.out, "{} {value}", if labels.is_empty() { "" } else { "}" });
    }

    pub(crate) fn finish(self) -> String {
        self.out
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metrics_are_described_once_and_labels_are_quoted() {
        let mut text = Text::default();
        text.put(gauge("a", "One."), &[], 1);
        text.put(counter("b", "Two."), &[("x", "1\"\\\n"), ("y", "ü")], 2.5);
        text.put(counter("b", "Two."), &[], 3);
        let expected = "# HELP a One.\n# TYPE a gauge\na 1\n# HELP b Two.\n# TYPE b counter\n\
            b{x=\"1\\\"\\\\\\n\",y=\"ü\"} 2.5\nb 3\n";
        assert_eq!(text.finish(), expected);
    }
}

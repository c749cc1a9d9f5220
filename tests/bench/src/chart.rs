//! Draws rows of results as a bar chart in SVG, with colours for light and dark pages.

use std::fmt::Write as _;

use super::results::{Results, number};

const WIDTH: f64 = 720.0;
/// Where the bars begin, and the length of the longest one.
const LEFT: f64 = 130.0;
const MAX_LENGTH: f64 = 490.0;
const LINE_HEIGHT: f64 = 22.0;

const STYLE: &str = "<style>\
    text{font:13px sans-serif;fill:#1f2328}.bold{font-weight:600}.page{fill:#fff}.own{fill:#0969da}.peer{fill:#8c959f}\
    @media(prefers-color-scheme:dark){text{fill:#e6edf3}.page{fill:#0d1117}.own{fill:#4493f8}.peer{fill:#6e7681}}\
    </style>";

/// A chart with one scale for all of its rows.
pub(super) struct Chart {
    /// The name of the file, without its extension.
    pub(super) name: &'static str,
    pub(super) title: &'static str,
    pub(super) unit: &'static str,
    /// Names of rows and their captions.
    pub(super) rows: &'static [(&'static str, &'static str)],
}

impl Chart {
    /// Draws the median of each contender in each row. The first contender is highlighted.
    pub(super) fn draw(&self, results: &Results) -> String {
        let medians = |row| results.row(row).filter_map(|(name, summary)| Some((name, summary?.median)));
        let max = self
            .rows
            .iter()
            .flat_map(|(row, _)| medians(row))
            .map(|(_, m)| m)
            .fold(f64::MIN_POSITIVE, f64::max);
        let Chart { title, unit, .. } = self;
        let mut y = 26.0;
        let mut body =
            format!("<text x=\"16\" y=\"{y}\" class=\"bold\" style=\"font-size:15px\">{title}</text>\n");
        for (row, caption) in self.rows {
            y += LINE_HEIGHT * 1.5;
            let _ = writeln!(body, r#"<text x="16" y="{y}" class="bold">{caption}</text>"#);
            for (index, (name, median)) in medians(row).enumerate() {
                y += LINE_HEIGHT;
                let length = (MAX_LENGTH * median / max).max(1.0);
                let class = if index == 0 { "own" } else { "peer" };
                let (top, after, value) = (y - 13.0, LEFT + length + 6.0, number(median));
                let _ = writeln!(
                    body,
                    r#"<text x="16" y="{y}">{name}</text><rect x="{LEFT}" y="{top}" width="{length:.1}" height="17" class="{class}"/><text x="{after:.1}" y="{y}">{value}{unit}</text>"#
                );
            }
        }
        let height = y + 18.0;
        format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{WIDTH}\" viewBox=\"0 0 {WIDTH} {height}\" role=\"img\">\n\
             <title>{title}</title>\n{STYLE}\n<rect width=\"100%\" height=\"100%\" rx=\"8\" class=\"page\"/>\n{body}</svg>\n"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::tests::example;

    #[test]
    fn bars_of_all_rows_share_one_scale() {
        let chart = Chart { name: "", title: "", unit: " ms", rows: &[("gap-crash", ""), ("gap-hang", "")] };
        let svg = chart.draw(&example());
        for (length, class) in [("4.9", "own"), ("490.0", "peer"), ("245.0", "own")] {
            assert!(svg.contains(&format!(r#"width="{length}" height="17" class="{class}""#)), "{svg}");
        }
        assert_eq!(svg.matches(r#"height="17""#).count(), 3);
    }
}

//! Shows how far a long step is, in a terminal, and what it has done.

use std::time::Duration;

use indicatif::{MultiProgress, ProgressBar, ProgressFinish, ProgressStyle};

/// What a bar counts.
#[derive(Clone, Copy)]
pub(crate) enum Unit {
    Bytes,
    Keys,
}

/// Returns a bar that disappears when it is dropped. `total` is `None` if the end is not known.
pub(crate) fn bar(step: String, unit: Unit, total: Option<u64>) -> ProgressBar {
    static ALL: std::sync::LazyLock<MultiProgress> = std::sync::LazyLock::new(MultiProgress::new);
    let template = match (unit, total) {
        (Unit::Bytes, Some(_)) => "{msg} {bytes} of {total_bytes} {wide_bar} {eta}",
        (Unit::Bytes, None) => "{msg} {bytes} ({bytes_per_sec})",
        (Unit::Keys, Some(_)) => "{msg} {human_pos} of {human_len} keys {wide_bar} {eta}",
        (Unit::Keys, None) => "{msg} {human_pos} keys ({elapsed})",
    };
    let style = ProgressStyle::with_template(template).expect("the templates are valid");
    let bar = ALL.add(total.map_or_else(ProgressBar::no_length, ProgressBar::new));
    let bar = bar.with_style(style).with_message(step).with_finish(ProgressFinish::AndClear);
    if !bar.is_hidden() {
        bar.enable_steady_tick(Duration::from_millis(200));
    }
    bar
}

/// Returns a number of keys in words.
pub(crate) fn keys(number: u64) -> String {
    tanist_advice::units::counted(number as usize, "key")
}

//! The reference of the rules in Markdown.

use std::fmt::Write as _;

use tanist_advice::rules::{Rule, Source, TOPICS};

const INTRODUCTION: &str = "\
<!-- Generated from the program. To update it: UPDATE_MANUAL=1 cargo test -p tanist --test manual -->

# Rules of the designer and the doctor

[`tanist design`](../operate/design.md) and [`tanist doctor`](../operate/doctor.md) apply these rules, and \
[`tanist status`](../operate/maintenance.md#check-the-health-of-a-group) shows those findings that affect health. The name \
of each rule leads to the section that explains it. Rules marked *running* need the members to run, and those marked *host* also \
need the command to run on their host.
";

pub(crate) fn page() -> String {
    let mut out = INTRODUCTION.to_owned();
    for (topic, rules) in TOPICS {
        let _ = writeln!(out, "\n## {topic}\n\n| Rule | Reason | Remedy |\n|---|---|---|");
        for Rule { name, reason, remedy, manual, source, .. } in rules {
            let mark = match source {
                Source::Files => "",
                Source::Members => " (*running*)",
                Source::Host => " (*host*)",
            };
            let _ = writeln!(out, "| [`{name}`](../{manual}){mark} | {reason} | {remedy} |");
        }
    }
    out
}

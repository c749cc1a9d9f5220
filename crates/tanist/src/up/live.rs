//! Shows the state of the group until it stops: a table that is redrawn in place on a terminal, else one line per
//! change.

use std::collections::VecDeque;
use std::io::{IsTerminal, Write};
use std::os::fd::AsFd;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anstream::adapter::strip_str;
use anyhow::Result;
use rustix::termios::tcgetwinsize;
use tanist_admin::output::{coloured, print_progress, wrap};
use tanist_local::clients::events::{Event, EventLog, Listeners};
use tanist_local::group::{Layout, LocalGroup, Member, View, Watcher};

use crate::status::{table, verdict};

/// Enough for a failover with three sentinels and the discovery of its members afterwards.
const EVENTS_SHOWN: usize = 24;
const REDRAW: Duration = Duration::from_millis(500);

/// Shows the group until `stop` is set or no member is running.
pub(super) fn show(group: &mut LocalGroup, stop: &AtomicBool) -> Result<()> {
    let log = Arc::new(EventLog::default());
    let listeners = Listeners::start(&group.layout, &log);
    let result = if std::io::stdout().is_terminal() {
        show_on_terminal(group, &log, stop)
    } else {
        print_changes(group, &log, stop);
        Ok(())
    };
    listeners.finish();
    result
}

fn show_on_terminal(group: &mut LocalGroup, log: &EventLog, stop: &AtomicBool) -> Result<()> {
    let watcher = Watcher::new(Duration::from_millis(200));
    let mut recent = Recent::default();
    let mut drawn = 0;
    let mut out = std::io::stdout();
    while !stop.load(Ordering::Relaxed) && refresh(group) {
        let view = watcher.poll(&group.layout);
        recent.update(log, &group.layout);
        let size = Size::of(&out);
        let text = render(&view, &recent, size);
        if drawn > 0 {
            write!(out, "\x1b[{drawn}A")?;
        }
        let drawing = size.with_clear_codes(&coloured(&text, &out));
        write!(out, "{drawing}")?;
        out.flush()?;
        drawn = size.rows_of(&text);
        wait_or_stop(stop, REDRAW);
    }
    Ok(())
}

/// Returns the text to draw: the table, and as many of the last events as fit.
fn render(view: &View, recent: &Recent, size: Size) -> String {
    let mut text = table(view, Some(size.width)) + &wrap(&verdict(view), size.width) + "\n\n";
    // The cursor is in the row below. The terminal must not scroll, since lines that have scrolled away cannot be
    // redrawn.
    let free_rows = size.height.saturating_sub(size.rows_of(&text) + 1);
    let mut rows = 0;
    let fits = |line: &&String| {
        rows += size.rows_of(line);
        rows <= free_rows
    };
    let shown = recent.lines.iter().rev().take_while(fits).count();
    for line in recent.lines.iter().skip(recent.lines.len() - shown) {
        text.push_str(line);
        text.push('\n');
    }
    text
}

/// Size of the terminal in characters.
#[derive(Clone, Copy)]
struct Size {
    height: usize,
    width: usize,
}

impl Size {
    /// Reads the size before each drawing, since it can change. The default is 24 rows of 80 columns.
    fn of(terminal: &impl AsFd) -> Size {
        let size = tcgetwinsize(terminal).ok().filter(|s| s.ws_row > 0 && s.ws_col > 0);
        size.map_or(Size { height: 24, width: 80 }, |s| Size {
            height: s.ws_row.into(),
            width: s.ws_col.into(),
        })
    }

    /// Adds the escape codes that clear the rest of each row and all rows below the text. Clearing the whole screen
    /// would flicker, and `tmux` would add each drawing to its history.
    fn with_clear_codes(self, text: &str) -> String {
        let mut out = String::new();
        for line in text.lines() {
            out.push_str(line);
            // After a full row the cursor is still on its last character, which must not be cleared.
            let full =
                !line.is_empty() && strip_str(line).to_string().chars().count().is_multiple_of(self.width);
            out.push_str(if full { "\n" } else { "\x1b[K\n" });
        }
        out + "\x1b[J"
    }

    /// Number of rows that the lines need; long lines wrap.
    fn rows_of(self, text: &str) -> usize {
        text.lines().map(|line| line.chars().count().div_ceil(self.width).max(1)).sum()
    }
}

/// Prints a line for each event and each change of the verdict.
fn print_changes(group: &mut LocalGroup, log: &EventLog, stop: &AtomicBool) {
    let watcher = Watcher::new(Duration::from_millis(200));
    let mut seen = 0;
    let mut last = String::new();
    while !stop.load(Ordering::Relaxed) && refresh(group) {
        for event in log.since(seen) {
            seen += 1;
            print_progress(format_event(&event));
        }
        let view = watcher.poll(&group.layout);
        let now = verdict(&view);
        if now != last {
            print_progress(format_args!("{} {now}", format_time(SystemTime::now())));
            last = now;
        }
        wait_or_stop(stop, REDRAW);
    }
}

/// Reloads the layout, which a drill may have changed. Returns `false` if no member is running.
fn refresh(group: &mut LocalGroup) -> bool {
    // If it fails, the file is read again the next time.
    let _ = group.refresh();
    group.layout.running().next().is_some()
}

fn wait_or_stop(stop: &AtomicBool, time: Duration) {
    let until = Instant::now() + time;
    while !stop.load(Ordering::Relaxed) && Instant::now() < until {
        sleep(Duration::from_millis(20));
    }
}

/// The last events as lines. An event that several sentinels publish is shown once.
#[derive(Default)]
struct Recent {
    seen: usize,
    lines: VecDeque<String>,
    last: Option<(String, String)>,
    /// The sentinels that published the last event.
    last_sentinels: Vec<usize>,
}

impl Recent {
    fn update(&mut self, log: &EventLog, layout: &Layout) {
        for event in log.since(self.seen) {
            self.seen += 1;
            let content = (event.channel.clone(), event.payload.clone());
            if self.last.as_ref() == Some(&content) && !self.last_sentinels.contains(&event.sentinel) {
                self.last_sentinels.push(event.sentinel);
                if let Some(last) = self.lines.back_mut() {
                    last.push_str(&format!(" {}", event.sentinel + 1));
                }
                continue;
            }
            self.last_sentinels = vec![event.sentinel];
            self.last = Some(content);
            let payload = with_member_names(&event.payload, layout);
            self.lines.push_back(format_event(&Event { payload, ..event }));
            while self.lines.len() > EVENTS_SHOWN {
                self.lines.pop_front();
            }
        }
    }
}

/// Returns the message of an event with the members' names instead of types, group and addresses, so that it fits into
/// a row.
fn with_member_names(payload: &str, layout: &Layout) -> String {
    let member = |ip: &str, port: &str| layout.at(format!("{ip}:{port}").parse().ok()?).map(Member::label);
    let words: Vec<&str> = payload.split(' ').collect();
    let (names, rest) = match words.as_slice() {
        ["master", _, ip, port, rest @ ..] | ["slave" | "sentinel", _, ip, port, "@", _, _, _, rest @ ..] => {
            (member(ip, port), rest)
        }
        [_, from_ip, from, to_ip, to] => {
            let both = member(from_ip, from).zip(member(to_ip, to));
            (both.map(|(from, to)| format!("{from} -> {to}")), &[][..])
        }
        _ => (None, &[][..]),
    };
    names.map_or_else(|| payload.to_owned(), |names| [&[names.as_str()], rest].concat().join(" "))
}

fn format_event(event: &Event) -> String {
    format!(
        "{} {} {}  by sentinel {}",
        format_time(event.wall),
        event.channel,
        event.payload,
        event.sentinel + 1
    )
}

/// Formats the time of day in UTC with milliseconds.
fn format_time(at: SystemTime) -> String {
    let since = at.duration_since(UNIX_EPOCH).unwrap_or_default();
    let s = since.as_secs() % 86_400;
    format!("{:02}:{:02}:{:02}.{:03}", s / 3600, s / 60 % 60, s % 60, since.subsec_millis())
}

#[cfg(test)]
mod tests {
    use super::*;
    use tanist_topology::Kind;

    #[test]
    fn drawing_fits_into_the_terminal() {
        let size = |height, width| Size { height, width };
        assert_eq!(size(24, 10).rows_of("0123456789\n\n01234567890\n"), 4);
        let view = View::default();
        let bare = size(99, 80).rows_of(&render(&view, &Recent::default(), size(99, 80)));
        let lines: VecDeque<String> = (0..8).map(|i| format!("{i}").repeat(100)).collect();
        let recent = Recent { lines, ..Recent::default() };
        for height in bare + 1..40 {
            let text = render(&view, &recent, size(height, 80));
            assert!(size(height, 80).rows_of(&text) < height, "{height}: nothing scrolls");
            assert_eq!(text.contains("77"), height >= bare + 3, "{height}: the last is kept longest");
            assert_eq!(text.contains("00"), height > bare + 16, "{height}");
        }
    }

    #[test]
    fn drawing_clears_only_the_rest_of_each_row() {
        let size = Size { height: 24, width: 3 };
        assert_eq!(size.with_clear_codes("ab\n\nabc\nabcd\n"), "ab\x1b[K\n\x1b[K\nabc\nabcd\x1b[K\n\x1b[J");
    }

    #[test]
    fn events_show_the_names_of_members() {
        let layout = Layout {
            name: "g".into(),
            members: vec![
                Member::new(Kind::Node, 1, 7001),
                Member::new(Kind::Node, 2, 7002),
                Member::new(Kind::Sentinel, 1, 7101),
            ],
            ..crate::configuration::sample()
        };
        for (payload, expected) in [
            ("master g 127.0.0.1 7001 #quorum 2/2", "node-1 #quorum 2/2"),
            ("slave 127.0.0.1:7002 127.0.0.1 7002 @ g 127.0.0.1 7001", "node-2"),
            ("sentinel 5c80 127.0.0.1 7101 @ g 127.0.0.1 7001", "sentinel-1"),
            ("g 127.0.0.1 7001 127.0.0.1 7002", "node-1 -> node-2"),
            (
                "slave 10.0.0.1:1 10.0.0.1 1 @ g 127.0.0.1 7001",
                "slave 10.0.0.1:1 10.0.0.1 1 @ g 127.0.0.1 7001",
            ),
            ("5c80 4", "5c80 4"),
        ] {
            assert_eq!(with_member_names(payload, &layout), expected);
        }
    }

    #[test]
    fn time_of_day_is_formatted() {
        assert_eq!(format_time(UNIX_EPOCH + Duration::from_millis(86_400_000 + 3_723_004)), "01:02:03.004");
    }
}

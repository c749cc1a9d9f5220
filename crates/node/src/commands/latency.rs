//! `LATENCY`: latency spikes by event, and latency histograms of commands.

use crate::commands::prelude::*;
use crate::stats::latency::{Event, Spike};
use std::fmt::Write;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::container("latency", Family::Server, "Reports latency spikes and distributions.")
        .since("2.8.13"),
    TableEntry::new("latency|doctor", 2, Family::Server, doctor, &[OPERATOR, NO_DATA])
        .since("2.8.13")
        .about("Analyses the latency spikes.", "O(1)")
        .tips(REPORT_OF_NODES),
    TableEntry::new("latency|graph", 3, Family::Server, graph, &[OPERATOR, NO_DATA])
        .since("2.8.13")
        .about("Draws the latency spikes of an event.", "O(1)")
        .tips(REPORT_OF_NODES)
        .args(&[Arg::string("event")]),
    TableEntry::help("latency|help", Family::Server, help).since("2.8.13"),
    TableEntry::new("latency|histogram", -2, Family::Server, histogram, &[OPERATOR, NO_DATA])
        .since("7.0.0")
        .about("Returns the latency distribution of commands.", "O(N) for N commands in the command")
        .tips(REPORT_OF_NODES)
        .args(&[Arg::string("command").optional().multiple()]),
    TableEntry::new("latency|history", 3, Family::Server, history, &[OPERATOR, NO_DATA])
        .since("2.8.13")
        .about("Returns the latency spikes of an event.", "O(1)")
        .tips(REPORT_OF_NODES)
        .args(&[Arg::string("event")]),
    TableEntry::new("latency|latest", 2, Family::Server, latest, &[OPERATOR, NO_DATA])
        .since("2.8.13")
        .about("Returns the latest and the highest spike of each event.", "O(1)")
        .tips(REPORT_OF_NODES),
    TableEntry::new("latency|reset", -2, Family::Server, reset, &[OPERATOR, NO_DATA])
        .since("2.8.13")
        .about("Clears the latency spikes of events.", "O(1)")
        .tips(&["request_policy:all_nodes", "response_policy:agg_sum"])
        .args(&[Arg::string("event").optional().multiple()]),
];

const REPORT_OF_NODES: &[&str] =
    &["nondeterministic_output", "request_policy:all_nodes", "response_policy:special"];

/// `LATENCY LATEST`. Per event: name, time and milliseconds of the latest spike, maximum, sum and number of
/// spikes.
fn latest(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let mut reply = Reply::new(ctx.out, ctx.session.proto);
    let events = &ctx.node.stats.latency.events;
    reply.array(events.len());
    for (name, event) in events {
        let last = event.spikes.back().copied().unwrap_or(Spike { at: 0, millis: 0 });
        reply.array(6);
        reply.bulk_str(name);
        reply.int(last.at);
        reply.int(last.millis as i64);
        reply.int(event.worst as i64);
        reply.int(event.spikes.iter().map(|s| s.millis as i64).sum());
        reply.int(event.spikes.len() as i64);
    }
    Ok(())
}

/// `LATENCY HISTORY event`
fn history(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let mut reply = Reply::new(ctx.out, ctx.session.proto);
    let empty = Event::default();
    let name = String::from_utf8_lossy(args.at(2));
    let event = ctx.node.stats.latency.events.get(&*name).unwrap_or(&empty);
    reply.array(event.spikes.len());
    for spike in &event.spikes {
        reply.array(2);
        reply.int(spike.at);
        reply.int(spike.millis as i64);
    }
    Ok(())
}

/// `LATENCY RESET [event ...]`. Returns the number of cleared events.
fn reset(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let events = &mut ctx.node.stats.latency.events;
    let before = events.len();
    if args.len() == 2 {
        events.clear();
    }
    for name in args.iter().skip(2) {
        events.remove(&*String::from_utf8_lossy(name));
    }
    let cleared = before - events.len();
    ctx.reply().int(cleared as i64);
    Ok(())
}

/// `LATENCY HISTOGRAM [command ...]`. A container includes its subcommands.
fn histogram(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let node = &*ctx.node;
    let requested: Vec<String> =
        args.iter().skip(2).map(|a| String::from_utf8_lossy(a).to_ascii_lowercase()).collect();
    let is_requested = |name: &str| {
        let of_container =
            |a: &String| name.strip_prefix(a.as_str()).is_some_and(|rest| rest.starts_with('|'));
        requested.is_empty() || requested.iter().any(|a| a == name || of_container(a))
    };
    let mut reply = Reply::new(ctx.out, ctx.session.proto);
    let mark = reply.deferred();
    let mut count = 0;
    for (index, command) in node.table.all().filter(|(_, c)| is_requested(c.full_name)) {
        let Some(times) = node.stats.histogram(index) else { continue };
        count += 1;
        reply.bulk_str(command.full_name);
        reply.map(2);
        reply.bulk(b"calls");
        reply.int(times.total() as i64);
        reply.bulk(b"histogram_usec");
        let pairs = times.cumulative();
        reply.map(pairs.len());
        for (bound, calls) in pairs {
            reply.int(bound as i64);
            reply.int(calls as i64);
        }
    }
    reply.finish_map(mark, count);
    Ok(())
}

/// `LATENCY DOCTOR`
fn doctor(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let text = diagnosis(ctx);
    ctx.reply().verbatim(*b"txt", text.as_bytes());
    Ok(())
}

fn diagnosis(ctx: &Ctx<'_>) -> String {
    let threshold = ctx.node.config.latency_monitor_threshold;
    let events = &ctx.node.stats.latency.events;
    if threshold == 0 && events.is_empty() {
        return "The latency monitor is off. Turn it on with CONFIG SET latency-monitor-threshold MILLISECONDS.\n"
            .to_owned();
    }
    if events.is_empty() {
        return format!("No event has taken {threshold} ms or more since the start or the last reset.\n");
    }
    let mut text = String::from("Latency spikes by event:\n\n");
    for (name, event) in events {
        let count = event.spikes.len() as u64;
        let mean = event.spikes.iter().map(|s| s.millis).sum::<u64>() / count.max(1);
        let _ = writeln!(text, "- {name}: {count} spikes, {mean} ms on average, {} ms maximum.", event.worst);
        text.push_str(advice(name));
    }
    text
}

fn advice(event: &str) -> &'static str {
    match event {
        "command" => "  A command was slow. See SLOWLOG GET; use SCAN instead of KEYS.\n",
        "fast-command" => {
            "  An O(1) command was slow. Check the host for CPU load, swapping and other virtual machines.\n"
        }
        _ => "",
    }
}

/// `LATENCY GRAPH event`: bars of the latest spikes, newest on the right.
fn graph(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let name = String::from_utf8_lossy(args.at(2)).into_owned();
    let Some(event) = ctx.node.stats.latency.events.get(&*name) else {
        return Err(Error::new(format!("ERR No samples available for event '{name}'")));
    };
    let text = bars(&name, event, ctx.now.wall().secs());
    ctx.reply().verbatim(*b"txt", text.as_bytes());
    Ok(())
}

/// Maximum number of bars in a graph, one character each.
const GRAPH_WIDTH: usize = 80;
/// Height of a graph in lines.
const GRAPH_HEIGHT: u64 = 4;

/// Draws the latest spikes of an event as a bar graph (`LATENCY GRAPH`).
fn bars(name: &str, event: &Event, now: i64) -> String {
    let shown: Vec<Spike> = event.spikes.iter().rev().take(GRAPH_WIDTH).rev().copied().collect();
    let high = shown.iter().map(|s| s.millis).max().unwrap_or(0);
    let low = shown.iter().map(|s| s.millis).min().unwrap_or(0);
    let mut text = format!("{name} - high {high} ms, low {low} ms (all time high {} ms)\n", event.worst);
    text.push_str(&"-".repeat(GRAPH_WIDTH));
    text.push('\n');
    for row in (1..=GRAPH_HEIGHT).rev() {
        let bar = |s: &Spike| if s.millis * GRAPH_HEIGHT >= high * row { '#' } else { ' ' };
        text.extend(shown.iter().map(bar));
        text.push('\n');
    }
    if let (Some(first), Some(last)) = (shown.first(), shown.last()) {
        let _ = writeln!(text, "\nfrom {} s ago to {} s ago", now - first.at, now - last.at);
    }
    text
}

/// `LATENCY HELP`
fn help(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    reply_help(
        ctx,
        "LATENCY",
        &[
            ("DOCTOR", "Analyse the latency spikes."),
            ("GRAPH <event>", "Draw the latency spikes of an event."),
            ("HISTOGRAM [<command> ...]", "Return the cumulative latency distribution of commands."),
            ("HISTORY <event>", "Return the latency spikes of an event."),
            ("LATEST", "Return the latest and the highest spike of each event."),
            ("RESET [<event> ...]", "Clear the latency spikes of the given events, or of all."),
        ],
    )
}

//! `HOTKEYS`: finds the keys that cost the most processor time and traffic.

use crate::commands::prelude::*;
use crate::node::Node;
use crate::stats::hot_keys::{HotKeys, Ranking, Request};
use std::time::Duration;
use tanist_types::{HashSlot, SlotSet};

const OF_ONE_NODE: &[&str] = &["request_policy:special"];

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::container("hotkeys", Family::Server, "Finds the keys that cause the most load.")
        .since("8.6.0"),
    TableEntry::new("hotkeys|get", 2, Family::Server, get, &[ADMIN, NOSCRIPT, NO_DATA])
        .since("8.6.0")
        .about("Returns the result of the running or last session.", "O(1)")
        .tips(&["nondeterministic_output", "request_policy:special", "response_policy:special"]),
    TableEntry::help("hotkeys|help", Family::Server, help).since("8.6.1"),
    TableEntry::new("hotkeys|reset", 2, Family::Server, reset, &[ADMIN, NOSCRIPT, NO_DATA])
        .since("8.6.0")
        .about("Discards the result of the last session.", "O(1)")
        .tips(OF_ONE_NODE),
    TableEntry::new("hotkeys|start", -2, Family::Server, start, &[ADMIN, NOSCRIPT, NO_DATA])
        .since("8.6.0")
        .about("Starts to count the load of each key.", "O(1)")
        .tips(OF_ONE_NODE)
        .args(&[
            Arg::block("metrics", &[Arg::integer("count"), Arg::flag("CPU"), Arg::flag("NET")])
                .after("METRICS"),
            Arg::integer("k").option("COUNT"),
            Arg::integer("seconds").option("DURATION"),
            Arg::integer("ratio").option("SAMPLE"),
            Arg::block("slots", &[Arg::integer("count"), Arg::integer("slot").multiple()]).option("SLOTS"),
        ]),
    TableEntry::new("hotkeys|stop", 2, Family::Server, stop, &[ADMIN, NOSCRIPT, NO_DATA])
        .since("8.6.0")
        .about("Ends the session and keeps its result.", "O(1)")
        .tips(OF_ONE_NODE),
];

/// `HOTKEYS HELP`
fn help(ctx: &mut Ctx<'_>, _: Args<'_, '_>) -> Outcome {
    let start = "START METRICS <count> [CPU] [NET] [COUNT <keys>] [DURATION <seconds>] [SAMPLE <ratio>] [SLOTS <count> <slot> ...]";
    let lines = [
        (start, "Start to count the processor time or the traffic of each key."),
        ("STOP", "End the session and keep its result."),
        ("GET", "Return the keys with the most load."),
        ("RESET", "Discard the result."),
    ];
    reply_help(ctx, "HOTKEYS", &lines)
}

/// Returns the session if it is still running.
fn running<'a>(ctx: &'a mut Ctx<'_>) -> Option<&'a mut HotKeys> {
    let session = ctx.node.stats.hot_keys.as_deref_mut()?;
    session.continues(ctx.now.mono, ctx.node.host.cpu).then_some(session)
}

/// Parses a number from 1 to `max`.
fn positive(text: Option<&[u8]>, max: usize, error: &'static str) -> Result<usize, Error> {
    let number = parse_int(text.ok_or(Error::SYNTAX)?).ok().and_then(|number| usize::try_from(number).ok());
    number.filter(|number| (1..=max).contains(number)).ok_or(Error::fixed(error))
}

/// `HOTKEYS START METRICS count [CPU] [NET] [COUNT k] [DURATION seconds] [SAMPLE ratio] [SLOTS count slot [slot ...]]`
fn start(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if running(ctx).is_some() {
        return Err(Error::fixed("ERR hotkey tracking session already in progress"));
    } else if args.len() < 4 || !args.at(2).eq_ignore_ascii_case(b"METRICS") {
        return Err(Error::fixed("ERR METRICS parameter is required"));
    }
    let mut request =
        Request { by_cpu: None, by_net: None, count: 10, duration: None, sample_ratio: 1, slots: None };
    let mut words = args.skip(3).iter();
    for _ in 0..positive(words.next(), 2, "ERR METRICS count must be > 0 and <= 2")? {
        let word = words
            .next()
            .ok_or(Error::fixed("ERR METRICS count does not match number of metric types provided"))?;
        let (name, ranking) =
            keyword(word, [("CPU", ("CPU", &mut request.by_cpu)), ("NET", ("NET", &mut request.by_net))])
                .map_err(|_| Error::fixed("ERR METRICS no valid metrics passed. Supported: CPU|NET"))?;
        if ranking.replace(Ranking::default()).is_some() {
            return Err(Error::new(format!("ERR METRICS {name} defined more than once!")));
        }
    }
    while let Some(word) = words.next() {
        match word.to_ascii_uppercase().as_slice() {
            b"COUNT" => request.count = positive(words.next(), 64, "ERR COUNT must be between 1 and 64")?,
            b"DURATION" => {
                let seconds =
                    positive(words.next(), 1_000_000, "ERR DURATION must be between 1 and 1000000")?;
                request.duration = Some(Duration::from_secs(seconds as u64));
            }
            b"SAMPLE" => {
                request.sample_ratio =
                    positive(words.next(), i32::MAX as usize, "ERR SAMPLE ratio must be positive")? as u64
            }
            b"SLOTS" if request.slots.is_some() => {
                return Err(Error::fixed("ERR SLOTS parameter already specified"));
            }
            b"SLOTS" => request.slots = Some(parse_slots(ctx.node, &mut words)?),
            _ => return Err(Error::SYNTAX),
        }
    }
    ctx.node.stats.hot_keys = Some(Box::new(HotKeys::new(request, (ctx.now, ctx.node.host.cpu))));
    ctx.reply().ok();
    Ok(())
}

fn parse_slots<'b>(node: &Node, words: &mut impl Iterator<Item = &'b [u8]>) -> Result<SlotSet, Error> {
    let cluster = node
        .cluster
        .as_ref()
        .ok_or(Error::fixed("ERR SLOTS parameter cannot be used in non-cluster mode"))?;
    let mut slots = SlotSet::new();
    for _ in 0..positive(words.next(), HashSlot::COUNT, "ERR SLOTS count must be between 1 and 16384")? {
        let slot = super::cluster::parse_slot(
            words.next().ok_or(Error::fixed("ERR not enough slot numbers provided"))?,
        )?;
        if !cluster.core.is_in_own_shard(slot) {
            return Err(Error::new(format!("ERR slot {} not handled by this node", slot.index())));
        } else if !slots.insert(slot) {
            return Err(Error::fixed("ERR duplicate slot number"));
        }
    }
    Ok(slots)
}

/// `HOTKEYS STOP`
fn stop(ctx: &mut Ctx<'_>, _: Args<'_, '_>) -> Outcome {
    let end = Some((ctx.now.mono, ctx.node.host.cpu));
    match running(ctx).map(|session| session.end = end) {
        Some(()) => ctx.reply().ok(),
        None => ctx.reply().null(),
    }
    Ok(())
}

/// `HOTKEYS RESET`
fn reset(ctx: &mut Ctx<'_>, _: Args<'_, '_>) -> Outcome {
    if running(ctx).is_some() {
        return Err(Error::fixed("ERR hotkey tracking session in progress, stop tracking first"));
    }
    ctx.node.stats.hot_keys = None;
    ctx.reply().ok();
    Ok(())
}

/// `HOTKEYS GET`
fn get(ctx: &mut Ctx<'_>, _: Args<'_, '_>) -> Outcome {
    let is_running = running(ctx).is_some();
    let (node, mut reply) = (&*ctx.node, Reply::new(ctx.out, ctx.session.proto));
    let Some(session) = &node.stats.hot_keys else {
        reply.null();
        return Ok(());
    };
    let Request { by_cpu, by_net, count, sample_ratio, slots, .. } = &session.request;
    let ((began, cpu_before), (ended, cpu)) =
        (session.start, session.end.unwrap_or((ctx.now.mono, node.host.cpu)));
    let (is_selected, is_sampled) = (slots.is_some(), slots.is_some() && *sample_ratio > 1);
    let numbers = [
        ("sampled-commands-selected-slots-us", is_sampled, session.sampled.cpu.as_micros()),
        ("all-commands-selected-slots-us", is_selected, session.selected.cpu.as_micros()),
        ("all-commands-all-slots-us", true, session.all.cpu.as_micros()),
        ("net-bytes-sampled-commands-selected-slots", is_sampled, session.sampled.bytes.into()),
        ("net-bytes-all-commands-selected-slots", is_selected, session.selected.bytes.into()),
        ("net-bytes-all-commands-all-slots", true, session.all.bytes.into()),
        ("collection-start-time-unix-ms", true, began.wall().0.unsigned_abs().into()),
        ("collection-duration-ms", true, ended.since(began.mono).as_millis()),
        ("total-cpu-time-user-ms", by_cpu.is_some(), cpu.user.saturating_sub(cpu_before.user).as_millis()),
        ("total-cpu-time-sys-ms", by_cpu.is_some(), cpu.sys.saturating_sub(cpu_before.sys).as_millis()),
        ("total-net-bytes", by_net.is_some(), session.sampled.bytes.into()),
    ];
    let numbers = numbers.iter().filter(|(_, is_shown, _)| *is_shown);
    let rankings = [("by-cpu-time-us", by_cpu, 1000), ("by-net-bytes", by_net, 1)];
    let rankings = rankings.iter().filter_map(|(name, ranking, unit)| Some((name, ranking.as_ref()?, unit)));
    reply.array(1);
    reply.map(3 + numbers.clone().count() + rankings.clone().count());
    for (name, number) in [("tracking-active", i64::from(is_running)), ("sample-ratio", *sample_ratio as i64)]
    {
        reply.bulk_str(name);
        reply.int(number);
    }
    reply.bulk_str("selected-slots");
    let is_served =
        |slot: &HashSlot| node.cluster.as_ref().is_none_or(|cluster| cluster.core.is_in_own_shard(*slot));
    reply_ranges(&mut reply, &slots.clone().unwrap_or_else(|| HashSlot::all().filter(is_served).collect()));
    for (name, _, number) in numbers {
        reply.bulk_str(name);
        reply.int(*number as i64);
    }
    for (name, ranking, unit) in rankings {
        let keys = ranking.top(*count);
        reply.bulk_str(name);
        reply.array(2 * keys.len());
        for (key, amount) in keys {
            reply.bulk(key);
            reply.int(amount.div_ceil(*unit) as i64);
        }
    }
    Ok(())
}

fn reply_ranges(reply: &mut Reply<'_>, slots: &SlotSet) {
    reply.array(slots.ranges().count());
    for range in slots.ranges() {
        let ends = &[range.first, range.last][..range.count().min(2)];
        reply.array(ends.len());
        ends.iter().for_each(|slot| reply.int(slot.index() as i64));
    }
}

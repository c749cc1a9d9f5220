//! Runs of random steps, and how a failed run is shortened.
//!
//! Each step has its own seed, so any step can be left out: the others keep their commands, as far as these
//! do not depend on the data, and the model predicts the new replies.

use super::{
    BTreeSet, Dice, KEYS, Model, OTHER_TYPE, Rng, Step, World, config, reply_matches, round_trip, sorted,
};
use crate::SessionId;
use crate::tests::data_as_commands::rebuild;
use crate::tests::model::apply;
use std::panic::{AssertUnwindSafe, catch_unwind};
use tanist_types::DbIndex;

/// An expiry after the end of every run, in milliseconds since 1970.
const FAR: &str = "4000000000000";

/// Number of runs for each model. `MODEL_RUNS` overrides it: `.ci/run --full` has 1,000, which meet each kind of case
/// several times.
const RUNS: u64 = 300;

/// The inputs of one step.
#[derive(Clone, Copy)]
struct Plan {
    seed: u64,
    /// Milliseconds to wait before the step.
    wait: i64,
    /// Key that gets an expiry before the step.
    set_expiry: Option<&'static str>,
    /// Key whose value is dumped and restored after the step.
    restore: Option<&'static str>,
}

/// The state of a run.
struct Run<M> {
    w: World,
    model: M,
    client: SessionId,
    /// Subscribes to all events.
    subscriber: SessionId,
    /// Applies the log. Its clock is before all expiry times while fields may expire.
    replica: World,
    /// Keys with an expiry.
    timed: BTreeSet<&'static str>,
    outcome: Outcome,
}

/// The result of a run.
#[derive(Default)]
struct Outcome {
    /// The commands sent, and what happened between them.
    lines: Vec<String>,
    /// The encodings that were seen.
    encodings: BTreeSet<String>,
    /// Number of steps started.
    steps: usize,
    failure: Option<String>,
}

fn plan(seed: u64, steps: usize) -> Vec<Plan> {
    let mut dice = Dice(Rng::from_seed(seed));
    let one = |n: usize| Plan {
        wait: if dice.below(10) == 0 { [1, 20, 300][dice.below(3)] } else { 0 },
        seed: dice.0.next_u64(),
        set_expiry: dice.one_in(8).then(|| dice.key()),
        restore: (n % 20 == 19).then(|| dice.key()),
    };
    (0..steps).map(one).collect()
}

/// Runs steps on a new node and a new model.
fn attempt<M: Model>(plans: &[Plan]) -> Outcome {
    let mut run = Run::<M>::new();
    // A panic in the node counts like a wrong reply.
    let result = catch_unwind(AssertUnwindSafe(|| {
        plans.iter().try_for_each(|plan| run.run_plan(plan))?;
        run.finish()
    }));
    let mut outcome = run.outcome;
    outcome.failure = match result {
        Ok(result) => result.err(),
        Err(panic) => {
            let text = panic.downcast_ref::<String>().map(String::as_str);
            Some(text.or(panic.downcast_ref::<&str>().copied()).unwrap_or("a panic").to_owned())
        }
    };
    outcome
}

impl<M: Model> Run<M> {
    fn new() -> Run<M> {
        let mut w = World::with(config());
        w.record();
        let (client, subscriber) = (w.connect(), w.connect());
        M::SETUP.iter().for_each(|line| _ = w.run(client, line));
        w.run(subscriber, "PSUBSCRIBE *");
        let mut other = config();
        // The result of trimming must not depend on where the replica's nodes end.
        other.set("stream-node-max-entries", &["100"]).expect("a directive");
        let (model, replica) = (M::default(), World::with(other));
        Run { w, model, client, subscriber, replica, timed: BTreeSet::new(), outcome: Outcome::default() }
    }

    fn run(&mut self, line: &str) -> String {
        self.w.run(self.client, line)
    }

    fn record_line(&mut self, line: impl Into<String>) {
        self.outcome.lines.push(line.into());
    }

    /// Returns the events since the last call: event and key.
    fn events(&mut self) -> Vec<String> {
        let event = |message: String| {
            let reply = message.trim_matches(['[', ']']).split_once("__keyevent@0__:");
            reply.map_or(message.clone(), |(_, event)| event.into())
        };
        self.w.pushed(self.subscriber).into_iter().map(event).collect()
    }

    fn run_plan(&mut self, plan: &Plan) -> Result<(), String> {
        self.outcome.steps += 1;
        if plan.wait > 0 {
            self.w.now.wall_us += plan.wait * 1000;
            self.record_line(format!("({} ms)", plan.wait));
        }
        if let Some(key) = plan.set_expiry {
            self.set_expiry(key)?;
        }
        let now = self.w.now.wall().0;
        // A write would first remove such a key if it has an expiry, which the models do not have.
        for key in KEYS {
            if self.model.is_dead(key, now) && self.timed.remove(key) {
                self.record_line(format!("PERSIST {key}"));
                self.run(&format!("PERSIST {key}"));
            }
        }
        self.events();
        let step = self.model.step(&mut Dice(Rng::from_seed(plan.seed)), now);
        self.run_step(step)?;
        let Some(key) = plan.restore else { return Ok(()) };
        KEYS.into_iter()
            .flat_map(|key| self.model.read_steps(key, now))
            .collect::<Vec<_>>()
            .into_iter()
            .try_for_each(|step| self.run_step(step))?;
        self.record_line(format!("({key} is dumped and restored)"));
        round_trip(&mut self.w, self.client, key)?;
        self.compare(!M::EXPIRES)
    }

    fn run_step(&mut self, mut step: Step) -> Result<(), String> {
        self.record_line(step.line.clone());
        let mut reply = self.run(&step.line);
        if step.sorted {
            (reply, step.reply) = (sorted(&reply), sorted(&step.reply));
        }
        if !reply_matches(&reply, &step.reply) {
            return Err(format!("the reply is  {reply}\nand not       {}", step.reply));
        }
        self.check_keys(&step)
    }

    /// Sets an expiry on `key`, if it exists.
    fn set_expiry(&mut self, key: &'static str) -> Result<(), String> {
        let line = format!("PEXPIREAT {key} {FAR}");
        self.record_line(line.clone());
        let exists = self.run(&line) == ":1";
        if self.model.exists(key).is_some_and(|expected| expected != exists) {
            return Err(format!("{key} {}", if exists { "exists" } else { "does not exist" }));
        }
        if exists {
            self.timed.insert(key);
        }
        Ok(())
    }

    /// Checks existence, expiry, encoding and events of all keys.
    fn check_keys(&mut self, step: &Step) -> Result<(), String> {
        for key in KEYS {
            let data = &self.w.node.data;
            let found = data.db(DbIndex(0)).find(key.as_bytes(), data.hash(key.as_bytes()));
            let (exists, timed) = (found.is_some(), found.is_some_and(|entry| entry.expiry().is_some()));
            if self.model.exists(key).is_some_and(|expected| expected != exists) {
                return Err(format!("{key} {}", if exists { "exists" } else { "does not exist" }));
            }
            if !exists || step.replaced.contains(&key) {
                self.timed.remove(key);
            }
            if timed != self.timed.contains(key) {
                return Err(format!("{key} has {} expiry", if timed { "an" } else { "lost its" }));
            }
            if let Some(encoding) = self.model.encoding(key) {
                let reply = self.run(&format!("OBJECT ENCODING {key}"));
                if reply != encoding {
                    return Err(format!("{key} is a {reply}, not a {encoding}"));
                }
                self.outcome.encodings.insert(reply);
            }
        }
        let events = self.events();
        if events != step.events {
            return Err(format!("the events are {events:?}\nand not        {:?}", step.events));
        }
        Ok(())
    }

    fn finish(&mut self) -> Result<(), String> {
        self.w.node.data.check();
        self.compare(!M::EXPIRES)?;
        self.compare_rebuilt()?;
        if M::EXPIRES {
            self.record_line("(200 s)");
            (0..20).for_each(|_| self.w.advance_ms(10_000));
            self.compare(true)?;
        }
        Ok(())
    }

    /// Applies the log to the replica and compares the replies of both nodes. With `whole` all data must
    /// match; else the primary may still have expired data that the replica has removed.
    fn compare(&mut self, whole: bool) -> Result<(), String> {
        let log = self.w.node.log.recorded.replace(Vec::new()).ok_or("nothing is recorded")?;
        let now = self.w.now.wall_us;
        self.replica.now.wall_us = if M::EXPIRES { 0 } else { now };
        apply(&mut self.replica, &log);
        self.replica.now.wall_us = now;
        compare_nodes::<M>((&mut self.w, self.client), &mut self.replica, whole)
    }

    /// Compares the node with one that was built from its data as commands.
    fn compare_rebuilt(&mut self) -> Result<(), String> {
        self.record_line("(the data is written as commands)");
        // With this threshold, all collections that can be written in pieces are.
        let mut rebuilt = rebuild(&mut self.w, 1, config());
        compare_nodes::<M>((&mut self.w, self.client), &mut rebuilt, true)
    }
}

/// Compares the replies of two nodes. With `whole`, all data must match.
fn compare_nodes<M: Model>(
    (primary, client): (&mut World, SessionId),
    replica: &mut World,
    whole: bool,
) -> Result<(), String> {
    let c = replica.connect();
    let mut replica_reads: Vec<String> = KEYS.into_iter().flat_map(M::replica_reads).collect();
    replica_reads.push(format!("DEBUG DIGEST-VALUE {OTHER_TYPE}"));
    replica_reads.extend(whole.then(|| "DEBUG DIGEST".into()));
    for read in replica_reads {
        let (expected, reply) = (sorted(&primary.run(client, &read)), sorted(&replica.run(c, &read)));
        if expected != reply {
            return Err(format!("{read} on the primary: {expected}\non the replica: {reply}"));
        }
    }
    Ok(())
}

/// Removes steps while the rest still fails: half of them, a quarter, and so on down to single steps. Then
/// removes what happens between them.
fn shrink<M: Model>(mut plans: Vec<Plan>) -> Outcome {
    let mut shown = attempt::<M>(&plans);
    plans.truncate(shown.steps);
    let mut size = plans.len() / 2;
    while size > 0 {
        let (mut from, before) = (0, plans.len());
        while from < plans.len() {
            let mut fewer = plans.clone();
            fewer.drain(from..(from + size).min(plans.len()));
            let outcome = attempt::<M>(&fewer);
            if outcome.failure.is_some() {
                fewer.truncate(outcome.steps);
                (plans, shown) = (fewer, outcome);
            } else {
                from += size;
            }
        }
        // Another step may have become unnecessary.
        if size > 1 || plans.len() == before {
            size /= 2;
        }
    }
    for i in 0..plans.len() {
        let strip: [fn(&mut Plan); 3] =
            [|plan| plan.wait = 0, |plan| plan.set_expiry = None, |plan| plan.restore = None];
        for strip in strip {
            let mut fewer = plans.clone();
            strip(&mut fewer[i]);
            let outcome = attempt::<M>(&fewer);
            if outcome.failure.is_some() {
                (plans, shown) = (fewer, outcome);
            }
        }
    }
    shown
}

/// Runs random commands: `steps` for each of [`RUNS`] seeds.
pub(super) fn check_model<M: Model>(steps: usize) {
    let mut encodings = BTreeSet::new();
    #[allow(clippy::disallowed_methods, reason = "it only sets the length of the test")]
    let runs = std::env::var("MODEL_RUNS").map_or(RUNS, |runs| runs.parse().expect("MODEL_RUNS is a number"));
    for seed in 0..runs {
        let plans = plan(seed, steps);
        let outcome = attempt::<M>(&plans);
        if outcome.failure.is_some() {
            let Outcome { lines, failure, .. } = shrink::<M>(plans);
            panic!("seed {seed} fails, shortened:\n{}\n{}", lines.join("\n"), failure.unwrap_or_default());
        }
        encodings.extend(outcome.encodings);
    }
    assert!(encodings.len() != 1, "only {encodings:?} was seen");
}

/// A wrong model: it never counts beyond 2.
#[derive(Default)]
struct Wrong(usize);

impl Model for Wrong {
    fn step(&mut self, dice: &mut Dice, _now: i64) -> Step {
        match dice.below(4) {
            0 => {
                self.0 += 1;
                Step::new("INCR a".into(), super::int(self.0.min(2))).event("incrby", "a")
            }
            1 if self.0 == 1 => {
                self.0 = 0;
                Step::new("DEL a".into(), ":1").event("del", "a")
            }
            _ => Step::new("PING".into(), "PONG"),
        }
    }

    fn encoding(&self, _key: &str) -> Option<&'static str> {
        None
    }

    fn exists(&self, key: &str) -> Option<bool> {
        Some(key == "a" && self.0 > 0)
    }
}

#[test]
fn failed_run_is_reduced_to_its_necessary_steps() {
    for seed in 0..20 {
        let outcome = shrink::<Wrong>(plan(seed, 200));
        assert_eq!(outcome.lines, ["INCR a"; 3]);
        assert_eq!(outcome.failure.as_deref(), Some("the reply is  :3\nand not       :2"));
    }
}

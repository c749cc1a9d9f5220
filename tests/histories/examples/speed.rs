//! Measures the checkers: `cargo run --release -p histories --example speed`.

use std::time::Instant;

use histories::{Action, Operation, Outcome, Step, Workload};

/// Operations of 50 clients, each of which takes 100 µs and overlaps those of the others.
fn history(count: u64, action: impl Fn(u64) -> Action) -> Vec<Operation> {
    let operation = |i| Operation {
        client: (i % 50) as u32,
        begin: i * 2,
        end: i * 2 + 100,
        outcome: Outcome::Acked,
        action: action(i),
    };
    (0..count).map(operation).collect()
}

fn measure(name: &str, workload: Workload, history: &[Operation]) {
    let start = Instant::now();
    let findings = workload.check(history);
    let time = start.elapsed().as_secs_f64();
    println!("{name}: {} operations in {time:.2} s, valid: {}", findings.checked, findings.is_valid());
}

fn main() {
    // Values are written and read in turn, on 100 keys.
    let registers = history(100_000, |i| {
        let (key, round) = (i % 100, i / 200 + 1);
        if (i / 100).is_multiple_of(2) {
            Action::Write { key, value: round }
        } else {
            Action::Read { key, value: round }
        }
    });
    measure("registers", Workload::Register, &registers);
    // Each transaction reads one list and appends to another one.
    let transactions = |miss: u64| {
        let mut lists = vec![Vec::new(); 100];
        let mut steps = Vec::new();
        for i in 0..100_000 {
            let (from, to) = ((i % 100) as usize, (i * 7 % 100) as usize);
            let length = lists[from].len().saturating_sub(if i % 1000 < miss { 2 } else { 0 });
            let read = Step::Read { key: from as u64, elements: lists[from][..length].to_vec() };
            lists[to].push(i);
            steps.push(vec![read, Step::Append { key: to as u64, element: i }]);
        }
        history(100_000, |i| Action::Transaction { steps: steps[i as usize].clone() })
    };
    measure("transactions", Workload::ListAppend, &transactions(0));
    measure("transactions with stale reads", Workload::ListAppend, &transactions(10));
}

//! Sends the operations of all workloads as Redis commands.

use std::io;

use histories::{Action, Outcome, Step};
use tanist_client::{Client, Value, items, text};

use crate::shard;

/// Number of accounts, and what each has at first.
pub(super) const ACCOUNTS: u64 = 5;
pub(super) const BALANCE: u64 = 1000;

/// Moves money in one script, as an alternative to a transaction.
const TRANSFER: &str = "redis.call('DECRBY',KEYS[1],ARGV[1]) return redis.call('INCRBY',KEYS[2],ARGV[1])";

/// Runs an operation. Returns whether it was executed, with its results in the action.
pub(super) fn run(client: &mut Client, action: Action) -> (Outcome, Action) {
    match send(client, action.clone()) {
        Ok(Some(done)) => (Outcome::Acked, done),
        Ok(None) => (Outcome::Refused, action),
        // The connection broke, or the reply says that the command may have been executed.
        Err(_) => (Outcome::Unknown, action),
    }
}

/// Returns the action with its results; `None` if it was refused.
fn send(client: &mut Client, action: Action) -> io::Result<Option<Action>> {
    let mut call = |command: &[&str]| known(client.call(command)?);
    Ok(match action {
        Action::Add { key, element } => {
            call(&["RPUSH", &shard::key(format_args!("set:{key}")), &element.to_string()])?.map(|_| action)
        }
        Action::Remove { key, element } => {
            call(&["LREM", &shard::key(format_args!("set:{key}")), "1", &element.to_string()])?
                .map(|_| action)
        }
        Action::Elements { key, .. } => call(&["LRANGE", &shard::key(format_args!("set:{key}")), "0", "-1"])?
            .map(|reply| Action::Elements { key, elements: numbers(&reply) }),
        Action::Write { key, value } => {
            call(&["SET", &shard::key(format_args!("register:{key}")), &value.to_string()])?.map(|_| action)
        }
        Action::Read { key, .. } => call(&["GET", &shard::key(format_args!("register:{key}"))])?
            .map(|reply| Action::Read { key, value: number(&reply) }),
        Action::Increment { key, by } => {
            call(&["INCRBY", &shard::key(format_args!("counter:{key}")), &by.to_string()])?.map(|_| action)
        }
        Action::Count { key, .. } => call(&["GET", &shard::key(format_args!("counter:{key}"))])?
            .map(|reply| Action::Count { key, value: number(&reply) }),
        Action::Balances { .. } => {
            let accounts: Vec<String> =
                (0..ACCOUNTS).map(|i| shard::key(format_args!("account:{i}"))).collect();
            let command: Vec<&str> =
                ["MGET"].into_iter().chain(accounts.iter().map(String::as_str)).collect();
            call(&command)?.map(|reply| {
                let balance = |value: &Value| text(value).and_then(|text| text.parse().ok()).unwrap_or(0);
                Action::Balances { balances: items(&reply).iter().map(balance).collect() }
            })
        }
        Action::Push { key, element } => {
            call(&["RPUSH", &shard::key(format_args!("queue:{key}")), &element.to_string()])?.map(|_| action)
        }
        Action::Pop { key, .. } => call(&["BLPOP", &shard::key(format_args!("queue:{key}")), "0.2"])?
            .map(|reply| Action::Pop { key, element: items(&reply).get(1).map(number) }),
        Action::Rest { key, .. } => call(&["LRANGE", &shard::key(format_args!("queue:{key}")), "0", "-1"])?
            .map(|reply| Action::Rest { key, elements: numbers(&reply) }),
        Action::Lend { key, value, ttl } => {
            let ttl = (ttl / 1000).to_string();
            call(&["SET", &shard::key(format_args!("loan:{key}")), &value.to_string(), "PX", &ttl])?
                .map(|_| action)
        }
        Action::Look { key, .. } => call(&["GET", &shard::key(format_args!("loan:{key}"))])?
            .map(|reply| Action::Look { key, value: number(&reply) }),
        Action::Transfer { from, to, amount } => {
            let (payer, payee, sum) = (
                shard::key(format_args!("account:{from}")),
                shard::key(format_args!("account:{to}")),
                amount.to_string(),
            );
            // Each form is used for half of the transfers.
            let done = if amount % 2 == 0 {
                call(&["EVAL", TRANSFER, "2", &payer, &payee, &sum])?
            } else {
                transaction(client, &[vec!["DECRBY", &payer, &sum], vec!["INCRBY", &payee, &sum]])?
            };
            done.map(|_| action)
        }
        Action::Transaction { steps } => lists(client, steps)?.map(|steps| Action::Transaction { steps }),
    })
}

/// Runs a transaction on lists. Returns its steps with the elements that were read.
fn lists(client: &mut Client, steps: Vec<Step>) -> io::Result<Option<Vec<Step>>> {
    let texts: Vec<(String, String)> = steps
        .iter()
        .map(|step| match step {
            Step::Append { key, element } => (shard::key(format_args!("list:{key}")), element.to_string()),
            Step::Read { key, .. } => (shard::key(format_args!("list:{key}")), String::new()),
        })
        .collect();
    let command = |(step, (key, element)): (&Step, &'_ (String, String))| match step {
        Step::Append { .. } => vec!["RPUSH".to_owned(), key.clone(), element.clone()],
        Step::Read { .. } => ["LRANGE", key, "0", "-1"].map(str::to_owned).to_vec(),
    };
    let commands: Vec<Vec<String>> = steps.iter().zip(&texts).map(command).collect();
    let commands: Vec<Vec<&str>> = commands.iter().map(|c| c.iter().map(String::as_str).collect()).collect();
    let Some(replies) = transaction(client, &commands)? else { return Ok(None) };
    let done = steps.into_iter().zip(items(&replies)).map(|(step, reply)| match step {
        Step::Read { key, .. } => Step::Read { key, elements: numbers(reply) },
        append @ Step::Append { .. } => append,
    });
    Ok(Some(done.collect()))
}

pub(super) fn transaction(client: &mut Client, commands: &[Vec<&str>]) -> io::Result<Option<Value>> {
    client.queue(&[b"MULTI"]);
    for command in commands {
        client.queue(&command.iter().map(|arg| arg.as_bytes()).collect::<Vec<_>>());
    }
    client.queue(&[b"EXEC"]);
    client.flush()?;
    for _ in 0..=commands.len() {
        // If one of them is refused, `EXEC` is too.
        client.read()?;
    }
    known(client.read()?)
}

/// Returns `None` for an error that shows that the command was not executed.
pub(super) fn known(reply: Value) -> io::Result<Option<Value>> {
    match Outcome::of(&reply) {
        Outcome::Unknown => Err(io::Error::other("the outcome is not known")),
        outcome => Ok(outcome.is_acked().then_some(reply)),
    }
}

/// The number in a reply; 0 for a missing key.
fn number(reply: &Value) -> u64 {
    text(reply).and_then(|text| text.parse().ok()).unwrap_or(0)
}

pub(super) fn numbers(reply: &Value) -> Vec<u64> {
    items(reply).iter().map(number).collect()
}

//! Clients of a drill that use the proxy. Like a library, each repeats a command whose connection has failed.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::Result;
use serde::Serialize;
use tanist_client::{Client, items};

use crate::clients::writers::{Load, Plan};
use crate::{Stop, Workers};

/// Longer than the proxy holds a client.
const REPLY_TIMEOUT: Duration = Duration::from_secs(35);
const RETRY_PAUSE: Duration = Duration::from_millis(10);

/// What the clients of the proxy have seen.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct ProxiedTally {
    /// Pushes that were acknowledged.
    pub acked: u64,
    /// Error replies and closed connections.
    pub errors: u64,
    /// Pushes that took effect again.
    pub duplicates: u64,
    /// Acknowledged pushes that are missing.
    pub lost: u64,
    /// The longest time between two acknowledgements of one client.
    pub gap_ms: f64,
}

/// Running clients. Each pushes the numbers from 0 on to a list, and returns the name of that.
pub(super) struct Pushers(Workers<(String, ProxiedTally)>);

impl Pushers {
    pub(super) fn start(proxy: SocketAddr, plan: &Plan, load: Load) -> Pushers {
        let pause = load.rate.map_or(Duration::ZERO, |rate| Duration::from_secs_f64(rate.recip()));
        Pushers(Workers::start((0..load.writers).map(|id| {
            let (list, password) = (format!("drill:{}:proxy:{id}", plan.tag), plan.password.clone());
            let connect = move || Client::login(proxy, REPLY_TIMEOUT, password.as_deref());
            move |stop: &Stop| (list.clone(), push(connect, &list, pause, stop))
        })))
    }

    /// Stops the clients, and checks and deletes their lists.
    pub(super) fn finish(self, primary: SocketAddr, password: Option<&str>) -> Result<ProxiedTally> {
        let (clients, mut sum) = (self.0.finish(), ProxiedTally::default());
        let mut primary = Client::login(primary, REPLY_TIMEOUT, password)?;
        for (list, seen) in clients {
            let stored = primary.request(&["LRANGE", &list, "0", "-1"])?;
            let numbers: BTreeSet<u64> =
                items(&stored).iter().filter_map(|item| item.as_str()?.parse().ok()).collect();
            sum.acked += seen.acked;
            sum.errors += seen.errors;
            sum.duplicates += (items(&stored).len() - numbers.len()) as u64;
            sum.lost += seen.acked - numbers.range(..seen.acked).count() as u64;
            sum.gap_ms = sum.gap_ms.max(seen.gap_ms);
            primary.request(&["DEL", &list])?;
        }
        Ok(sum)
    }
}

fn push(connect: impl Fn() -> io::Result<Client>, list: &str, pause: Duration, stop: &Stop) -> ProxiedTally {
    let (mut seen, mut connection, mut last) = (ProxiedTally::default(), None, Instant::now());
    while !stop.is_set() {
        let send =
            |mut client: Client| client.request(&["RPUSH", list, &seen.acked.to_string()]).map(|_| client);
        connection = connection.map_or_else(&connect, Ok).and_then(send).ok();
        if connection.is_none() {
            seen.errors += 1;
            sleep(RETRY_PAUSE);
            continue;
        }
        seen.acked += 1;
        seen.gap_ms = seen.gap_ms.max(super::timeline::after(last, Instant::now()));
        last = Instant::now();
        sleep(pause);
    }
    seen
}

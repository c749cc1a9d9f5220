//! Asks all sentinels of the route at once, each in a thread of its own, so that a lost one delays nothing.

use std::fmt::Display;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread::{self, Thread};
use std::time::Duration;

use anyhow::{Result, bail};
use tanist_client::sentinels::{self, PASSWORD_HINT};
use tanist_client::{Account, Client, Login, fields, items};
use tanist_observation::{Listing, Monitored};
use tanist_protocol::Address;
use tanist_proxy_core::{Route, SentinelId, View};
use tanist_runtime::clock::Clock;
use tanist_topology::{DEFAULT_NAME, Endpoint, hosts};
use tanist_types::Mono;
use tokio::sync::watch;

use crate::reasons::FailureLog;
use crate::{Log, RETRY, reasons};

/// Maximum time between two requests to a sentinel.
const POLL: Duration = Duration::from_millis(50);
/// Minimum time, which applies while clients wait.
const MIN_POLL: Duration = Duration::from_millis(2);
/// Time between two requests for the other sentinels.
const LIST_POLL: Duration = Duration::from_millis(250);
/// Pause after a subscription has failed.
const LISTEN_RETRY: Duration = Duration::from_secs(1);
/// A subscription without events is renewed after this time, because its host may have been lost.
const LISTEN_TIMEOUT: Duration = Duration::from_secs(300);

/// The sentinels that name the primary.
#[derive(Debug)]
pub struct Sentinels {
    /// Their addresses as `HOST:PORT`. The proxy finds the others of their group.
    pub addresses: Vec<String>,
    /// The name of the group, if it is known.
    pub name: Option<String>,
    /// The login on them.
    pub account: Account,
    /// Reads their password again, whose file may have changed since the start.
    pub current_password: fn() -> Option<String>,
}

/// What the threads and the connections share.
pub(crate) struct Follower {
    pub(crate) route: watch::Sender<Route>,
    /// The primary of the route. Open connections watch this, because the route changes with each reply.
    pub(crate) primary: watch::Sender<Option<Address>>,
    pub(crate) clock: Clock,
    /// The name of the group: the given one, or the one that a sentinel has listed.
    name: OnceLock<String>,
    /// The sentinels that the operator has named.
    given: Sentinels,
    log: Log,
    /// The thread that asks each sentinel. It ends when the route has dropped that.
    threads: Mutex<Vec<(Address, Thread)>>,
}

impl Follower {
    pub(crate) fn start(given: Sentinels, clock: Clock, log: Log) -> Result<Arc<Follower>> {
        let sentinels = given.addresses.iter().map(|text| Endpoint::parse(text, 0).map(address));
        let follower = Arc::new(Follower {
            route: watch::Sender::new(Route::new(sentinels.collect::<Result<Vec<_>>>()?)),
            primary: watch::Sender::new(None),
            clock,
            name: given.name.clone().map_or_else(OnceLock::new, OnceLock::from),
            given,
            log,
            threads: Mutex::default(),
        });
        follower.start_threads();
        Ok(follower)
    }

    fn log(&self, message: impl Display) {
        (self.log)(&message);
    }

    /// Starts the threads for the sentinels of the route that have none.
    fn start_threads(self: &Arc<Self>) {
        let (route, mut threads) = (self.route.borrow(), self.threads());
        threads.retain(|(asked, _)| route.sentinels().any(|address| address == asked));
        for address in route.sentinels() {
            if threads.iter().all(|(asked, _)| asked != address) {
                let (follower, sentinel) = (Arc::clone(self), Endpoint::new(&address.host, address.port));
                threads
                    .push((address.clone(), thread::spawn(move || follower.run(&sentinel)).thread().clone()));
            }
        }
    }

    fn threads(&self) -> MutexGuard<'_, Vec<(Address, Thread)>> {
        self.threads.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether this thread still has a sentinel to ask.
    fn needs(&self, asker: &Thread) -> bool {
        self.threads().iter().any(|(_, thread)| thread.id() == asker.id())
    }

    /// Returns the name of the group, once a sentinel has reported on it. Without a primary, its clients wait in the proxy.
    pub(crate) fn served_group(&self) -> Option<&str> {
        self.route.borrow().has_views().then(|| self.name.get().map_or(DEFAULT_NAME, String::as_str))
    }

    pub(crate) fn sentinels(&self) -> usize {
        self.given.addresses.len().max(self.route.borrow().replying(self.clock.mono()))
    }

    /// Requests new views, because a client waits for them.
    pub(crate) fn refresh(&self) {
        self.threads().iter().for_each(|(_, thread)| thread.unpark());
    }

    /// Records an event of a connection, without a wakeup of the clients that wait.
    pub(crate) fn record(&self, event: impl FnOnce(&mut Route)) {
        self.route.send_if_modified(|route| {
            event(route);
            false
        });
    }

    /// Follows one sentinel.
    fn run(self: &Arc<Self>, sentinel: &Endpoint) {
        let (listener, address, asker) = (Arc::clone(self), sentinel.clone(), thread::current());
        thread::spawn(move || {
            while listener.needs(&asker) {
                // Without the events, the next request finds the change.
                drop(listener.listen(&address, &asker));
                thread::sleep(LISTEN_RETRY);
            }
        });
        let mut failures = FailureLog::new("sentinel", sentinel, self.log);
        while self.needs(&thread::current())
            && let Err(error) = self.follow(sentinel, &mut failures)
        {
            let failure = match error.downcast_ref::<io::Error>() {
                Some(cause) if cause.kind() == io::ErrorKind::PermissionDenied => {
                    format!("{cause} {PASSWORD_HINT}")
                }
                Some(cause) => reasons::of_failure(cause),
                None => format!("{error:#}"),
            };
            failures.note_failure(failure);
            thread::sleep(RETRY);
        }
    }

    fn connect(&self, sentinel: &Endpoint) -> Result<Client> {
        let Sentinels { account, current_password, .. } = &self.given;
        let mut client = sentinel.login(None)?;
        sentinels::log_in(&mut client, account).or_else(|error| {
            let Some(now) = current_password().filter(|now| Some(now) != account.password.as_ref()) else {
                return Err(error);
            };
            sentinels::log_in(&mut client, &Account { password: Some(now), ..account.clone() })
        })?;
        Ok(client)
    }

    /// Requests new views whenever a sentinel announces a new primary. The clients of a silent one have no other sign.
    fn listen(&self, sentinel: &Endpoint, asker: &Thread) -> Result<()> {
        let mut client = self.connect(sentinel)?;
        client.call(&["SUBSCRIBE", "+switch-master", "+promoted-slave"])?;
        client.set_timeout(Some(LISTEN_TIMEOUT))?;
        while self.needs(asker) {
            client.read()?;
            self.refresh();
        }
        Ok(())
    }

    fn follow(self: &Arc<Self>, sentinel: &Endpoint, failures: &mut FailureLog) -> Result<()> {
        let mut client = self.connect(sentinel)?;
        let (mut name, mut may_describe) = (self.choose_name(&mut client)?, true);
        let (id, mut others, mut list_at) = (sentinels::id(&mut client), Vec::new(), Some(Mono::ZERO));
        while self.needs(&thread::current()) {
            let view = ask(&mut client, &name, &mut may_describe, self.clock.mono())?;
            let (is_unknown, asked_at) = (view.primary.is_none(), view.asked_at);
            self.report(&address(sentinel.clone()), View { id: id.clone(), others: others.clone(), ..view });
            if is_unknown {
                name = self.choose_name(&mut client)?;
            }
            if may_describe && list_at.is_some_and(|at| at <= asked_at) {
                let listed = list_others(&mut client, &name)?;
                if listed.is_none() {
                    self.log(format_args!(
                        "sentinel {sentinel}: the proxy cannot find new sentinels there. Give its user +sentinel|sentinels"
                    ));
                }
                (list_at, others) =
                    (listed.as_ref().map(|_| asked_at + LIST_POLL), listed.unwrap_or_default());
            }
            failures.note_reply();
            thread::sleep(MIN_POLL);
            thread::park_timeout(POLL);
        }
        Ok(())
    }

    fn choose_name(&self, client: &mut Client) -> Result<String> {
        let known = self.name.get().map(String::as_str);
        let groups = match sentinels::groups(client) {
            // The user may have only the permission to ask for the address.
            Err(e) if e.to_string().starts_with("NOPERM") => {
                return Ok(known.unwrap_or(DEFAULT_NAME).to_owned());
            }
            groups => groups?,
        };
        let name = sentinels::choose(&groups, known, |group| group.name == DEFAULT_NAME)?;
        // `tanist join` replaces the example of the packages, possibly under another name.
        let is_example = name == DEFAULT_NAME
            && groups
                .iter()
                .any(|group| group.name == name && hosts::is_loopback(&group.primary.address.host));
        Ok(if is_example { name } else { self.name.get_or_init(|| name).clone() })
    }

    fn report(self: &Arc<Self>, sentinel: &Address, view: View) {
        self.route.send_modify(|route| {
            route.report(sentinel, view);
            if self.primary.borrow().as_ref() != route.primary() {
                let former = self.primary.send_replace(route.primary().cloned());
                match route.primary() {
                    Some(new) => self.log(reasons::of_primary("the primary", new, former.as_ref())),
                    None => self.log(
                        "no sentinel names a primary, so new clients wait. If that lasts, `tanist status` shows the reason",
                    ),
                }
            }
        });
        self.start_threads();
    }
}

fn address(Endpoint { host, port }: Endpoint) -> Address {
    Address { host, port }
}

/// Requests the other sentinels of a group. Returns `None` if the user lacks `SENTINEL SENTINELS`.
fn list_others(client: &mut Client, name: &str) -> Result<Option<Vec<(SentinelId, Address)>>> {
    let reply = client.call(&["SENTINEL", "SENTINELS", name])?;
    if reply.as_error().is_some_and(|error| error.starts_with(b"NOPERM")) {
        return Ok(None);
    }
    let listed = items(&reply).iter().filter_map(|item| Listing::read(&fields(item)).ok());
    Ok(Some(listed.filter_map(|other| Some((other.run_id?, address(other.address)))).collect()))
}

/// Requests the view of a sentinel. Clears `may_describe` if its user lacks `SENTINEL MASTER`.
fn ask(client: &mut Client, name: &str, may_describe: &mut bool, asked_at: Mono) -> Result<View> {
    // In this order, a former primary never appears with the epoch of its successor.
    let description = may_describe.then(|| client.call(&["SENTINEL", "MASTER", name])).transpose()?;
    let named = client.call(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", name])?;
    if let Some(error) = named.as_error() {
        bail!("{}", String::from_utf8_lossy(error));
    }
    *may_describe &=
        !description.iter().filter_map(|reply| reply.as_error()).any(|error| error.starts_with(b"NOPERM"));
    let group = description
        .filter(|reply| reply.as_error().is_none())
        .map(|reply| Monitored::read(&fields(&reply)))
        .transpose()?;
    let primary = sentinels::named(&named);
    let replacing =
        group.as_ref().filter(|group| group.is_failing_over()).map(|group| group.primary.address.clone());
    let [primary, replacing] = [primary, replacing].map(|node| node.map(address));
    Ok(View {
        asked_at,
        primary,
        group: group.as_ref().and_then(|group| group.id.as_ref()?.parse().ok()),
        epoch: group.map_or(0, |group| group.epoch as usize),
        replacing,
        ..View::default()
    })
}

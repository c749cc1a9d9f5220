//! Asks all sentinels at once, each in a thread of its own, so that a lost one delays nothing.

use std::convert::Infallible;
use std::io;
use std::sync::{Arc, OnceLock};
use std::thread::{self, Thread};
use std::time::Duration;

use anyhow::{Result, bail};
use tanist_observation::Monitored;
use tanist_protocol::Address;
use tanist_proxy_core::{Route, View};
use tanist_runtime::clock::Clock;
use tanist_topology::{DEFAULT_NAME, Endpoint, Kind};
use tanist_types::Mono;
use tokio::sync::watch;

use super::RETRY;
use crate::account::Account;
use crate::client::{Client, Login, fields};
use crate::environment::Group;
use crate::host;
use crate::output::print_progress;
use crate::sentinels::{self, PASSWORD_HINT};
use crate::target::Target;

/// Maximum time between two requests to a sentinel.
const POLL: Duration = Duration::from_millis(50);
/// Minimum time, which applies while clients wait.
const MIN_POLL: Duration = Duration::from_millis(2);
/// Pause after a subscription has failed.
const LISTEN_RETRY: Duration = Duration::from_secs(1);
/// A subscription without events is renewed after this time, because its host may have been lost.
const LISTEN_TIMEOUT: Duration = Duration::from_secs(300);

/// What the threads and the connections share.
pub(super) struct Follower {
    pub(super) route: watch::Sender<Route>,
    /// The primary of the route. Open connections watch this, because the route changes with each reply.
    pub(super) primary: watch::Sender<Option<Address>>,
    pub(super) clock: Clock,
    /// The name of the group: the given one, or the one that a sentinel has listed.
    name: OnceLock<String>,
    account: Account,
    threads: OnceLock<Vec<Thread>>,
}

impl Follower {
    pub(super) fn start(target: &Target) -> Result<Arc<Follower>> {
        let sentinels = target.addresses(Kind::Sentinel).map(|address| Endpoint::parse(address, 0));
        let sentinels = sentinels.collect::<Result<Vec<_>>>()?;
        let name = target.name.clone().or(target.preferred_name.clone());
        let follower = Arc::new(Follower {
            route: watch::Sender::new(Route::new(sentinels.len())),
            primary: watch::Sender::new(None),
            clock: Clock::start(),
            name: name.map_or_else(OnceLock::new, OnceLock::from),
            account: target.sentinel_account.clone(),
            threads: OnceLock::new(),
        });
        let threads = sentinels.into_iter().enumerate().map(|(index, sentinel)| {
            let (listener, address, follower) =
                (Arc::clone(&follower), sentinel.clone(), Arc::clone(&follower));
            thread::spawn(move || {
                loop {
                    // Without the events, the next request finds the change.
                    let Err(_) = listener.listen(&address);
                    thread::sleep(LISTEN_RETRY);
                }
            });
            thread::spawn(move || follower.run(index, &sentinel)).thread().clone()
        });
        follower.threads.get_or_init(|| threads.collect());
        Ok(follower)
    }

    /// Returns the name of the group, once a sentinel has reported on it. Without a primary, its clients wait in the proxy.
    pub(super) fn served_group(&self) -> Option<&str> {
        self.route.borrow().has_views().then(|| self.name.get().map_or(DEFAULT_NAME, String::as_str))
    }

    pub(super) fn sentinels(&self) -> usize {
        self.threads.get().map_or(0, Vec::len)
    }

    /// Requests new views, because a client waits for them.
    pub(super) fn refresh(&self) {
        self.threads.get().into_iter().flatten().for_each(Thread::unpark);
    }

    /// Records an event of a connection, without a wakeup of the clients that wait.
    pub(super) fn record(&self, event: impl FnOnce(&mut Route)) {
        self.route.send_if_modified(|route| {
            event(route);
            false
        });
    }

    /// Follows one sentinel. Each new failure is printed once.
    fn run(&self, index: usize, sentinel: &Endpoint) {
        let mut reported = String::new();
        loop {
            let Err(failure) =
                self.follow(index, sentinel).map_err(|error| match error.downcast_ref::<io::Error>() {
                    Some(cause) if cause.kind() == io::ErrorKind::PermissionDenied => {
                        format!("{cause} {PASSWORD_HINT}")
                    }
                    _ => format!("{error:#}"),
                });
            if failure != reported {
                print_progress(format_args!("sentinel {sentinel}: {failure}"));
            }
            reported = failure;
            thread::sleep(RETRY);
        }
    }

    fn connect(&self, sentinel: &Endpoint) -> Result<Client> {
        let mut client = sentinel.login(None)?;
        sentinels::log_in(&mut client, &self.account).or_else(|error| {
            // The file with the password may have changed since the start.
            let now = Group::for_client().ok().and_then(|group| group.sentinel_password);
            let Some(now) = now.filter(|now| Some(now) != self.account.password.as_ref()) else {
                return Err(error);
            };
            sentinels::log_in(&mut client, &Account { password: Some(now), ..self.account.clone() })
        })?;
        Ok(client)
    }

    /// Requests new views whenever a sentinel announces a new primary. The clients of a silent one have no other sign.
    fn listen(&self, sentinel: &Endpoint) -> Result<Infallible> {
        let mut client = self.connect(sentinel)?;
        client.call(&["SUBSCRIBE", "+switch-master", "+promoted-slave"])?;
        client.set_timeout(Some(LISTEN_TIMEOUT))?;
        loop {
            client.read()?;
            self.refresh();
        }
    }

    fn follow(&self, index: usize, sentinel: &Endpoint) -> Result<Infallible> {
        let mut client = self.connect(sentinel)?;
        let (mut name, mut may_describe) = (self.choose_name(&mut client)?, true);
        loop {
            let view = ask(&mut client, &name, &mut may_describe, self.clock.mono())?;
            let is_unknown = view.primary.is_none();
            self.report(index, view);
            if is_unknown {
                name = self.choose_name(&mut client)?;
            }
            thread::sleep(MIN_POLL);
            thread::park_timeout(POLL);
        }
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
                .any(|group| group.name == name && host::is_loopback(&group.primary.address.host));
        Ok(if is_example { name } else { self.name.get_or_init(|| name).clone() })
    }

    fn report(&self, index: usize, view: View) {
        self.route.send_modify(|route| {
            route.report(index, view);
            if self.primary.borrow().as_ref() != route.primary() {
                self.primary.send_replace(route.primary().cloned());
                match route.primary() {
                    Some(Address { host, port }) => {
                        print_progress(format_args!("the primary is {}", Endpoint::new(host, *port)))
                    }
                    None => print_progress("the sentinels do not know the primary"),
                }
            }
        });
    }
}

/// Requests the view of a sentinel. Clears `may_describe` if its user lacks `SENTINEL MASTER`.
fn ask(client: &mut Client, name: &str, may_describe: &mut bool, asked_at: Mono) -> Result<View> {
    // In this order, a former primary never appears with the epoch of its successor.
    let description = may_describe.then(|| client.call(&["SENTINEL", "MASTER", name])).transpose()?;
    let address = client.call(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", name])?;
    if let Some(error) = address.as_error() {
        bail!("{}", String::from_utf8_lossy(error));
    }
    *may_describe &=
        !description.iter().filter_map(|reply| reply.as_error()).any(|error| error.starts_with(b"NOPERM"));
    let group = description
        .filter(|reply| reply.as_error().is_none())
        .map(|reply| Monitored::read(&fields(&reply)))
        .transpose()?;
    let primary = sentinels::named(&address);
    let replacing =
        group.as_ref().filter(|group| group.is_failing_over()).map(|group| group.primary.address.clone());
    let [primary, replacing] =
        [primary, replacing].map(|node| node.map(|Endpoint { host, port }| Address { host, port }));
    Ok(View {
        asked_at,
        primary,
        group: group.as_ref().and_then(|group| group.id.as_ref()?.parse().ok()),
        epoch: group.map_or(0, |group| group.epoch as usize),
        replacing,
    })
}

//! Keeps the node and the sentinel of a numbered host running after SIGTERM while their group needs them for its majority.

use std::thread::sleep;
use std::time::Duration;

use anyhow::Context;
use tanist_admin::announcement::Notice;
use tanist_admin::environment::{Group, Users};
use tanist_admin::leave::stopping::Departure;
use tanist_admin::local_node;
use tanist_runtime::signals::{extend_drain, is_draining};
use tanist_topology::Kind;

use super::passwords::with_current_passwords;
use super::reconciler::Obstacle;

const INTERVAL: Duration = Duration::from_millis(100);

fn await_signal() {
    while !is_draining() {
        sleep(INTERVAL);
    }
}

/// Runs beside the node on this port, until the process ends.
pub(super) fn of_node(group: &Group, port: u16) {
    await_signal();
    let (mut departure, mut obstacle) = (Departure::default(), Obstacle::default());
    loop {
        let change = departure.advance(&with_current_passwords(group), port, extend_drain);
        let logged = change.map(|change| change.iter().for_each(|change| tracing::info!("{change}")));
        obstacle.note(logged.context("Cannot prepare the group for the end of this node"));
        sleep(INTERVAL);
    }
}

/// Runs beside the sentinel, which ends after a node that takes part in the order.
pub(super) fn of_sentinel(group: &Group) {
    await_signal();
    let account = Users::default().account(Kind::Node, &with_current_passwords(group));
    let node = || local_node::find(group.port(Kind::Node), &account).map(|(_, client)| client);
    while !node().and_then(|mut node| Notice::Stopping.is_on(&mut node)).unwrap_or(false) {
        sleep(INTERVAL);
    }
    extend_drain(true);
    while !node().is_err_and(|error| local_node::is_gone(&error)) {
        sleep(INTERVAL);
    }
    extend_drain(false);
}

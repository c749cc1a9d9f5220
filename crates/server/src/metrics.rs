//! The port for metrics and the status page.

use crate::shared_node::SharedNode;
use std::sync::Arc;
use tanist_config::ServerConfig;
use tanist_metrics::{Config, SlowLog, status};
use tanist_runtime::http::{self, Origin, Page};

/// Opens the port, if one is configured.
///
/// # Errors
/// If another program uses it.
pub(crate) fn start(shared: &Arc<SharedNode>, config: &ServerConfig) -> Result<http::Port, String> {
    let shared = shared.clone();
    http::open(config, &shared.settings().tls.clone(), move |path, origin| match path {
        _ if origin == Origin::Remote && shared.with_node(|node, _, _| node.is_protected()) => {
            Some(Page::protected())
        }
        "/" => Some(Page::html(status::PAGE.to_owned())),
        "/metrics" => Some(metrics(&shared)),
        "/status.json" => {
            let (info, refusal) = shared.with_node(|node, now, _| (node.info(now), node.refusal_of_role()));
            Some(Page::json(status::json(&status::node(&info, refusal.as_deref()))))
        }
        _ => None,
    })
}

fn metrics(shared: &SharedNode) -> Page {
    let (info, config, slow_log) = shared.with_node(|node, now, _| {
        let config = node.config();
        let values = Config {
            databases: config.databases,
            io_threads: config.io_threads.into(),
            maxclients: config.maxclients.into(),
            maxmemory: config.maxmemory,
        };
        let (length, last) = node.slow_log();
        (node.info(now) + &node.cluster_info(), values, SlowLog { length, last })
    });
    // The text is written without the node's lock.
    Page::metrics(tanist_metrics::node(&info, config, slow_log))
}

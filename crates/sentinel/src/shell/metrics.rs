//! The port for metrics and the status page.

use std::sync::{Arc, mpsc};
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_metrics::status::{self, PAGE};
use tanist_runtime::http::{self, Origin, Page};
use tanist_runtime::tls;
use tanist_sentinel_core::Sentinel;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

/// How long a request waits for the event loop.
const TIMEOUT: Duration = Duration::from_secs(2);

/// A request of an HTTP client to the event loop.
pub(super) struct MetricsRequest {
    make: fn(&Sentinel) -> Page,
    origin: Origin,
    answer: mpsc::Sender<Page>,
}

impl MetricsRequest {
    pub(super) fn answer(self, core: &Sentinel) {
        let is_refused = self.origin == Origin::Remote && core.is_protected();
        // The client may have given up.
        let _ = self.answer.send(if is_refused { Page::protected() } else { (self.make)(core) });
    }
}

/// Opens the port, if one is configured. Returns the requests of its clients.
///
/// # Errors
/// If another program uses the port.
pub(super) fn start(
    server: &ServerConfig,
    tls: &Arc<tls::Current>,
) -> Result<UnboundedReceiver<MetricsRequest>, String> {
    let (requests, receiver) = unbounded_channel();
    http::open(server, tls, move |path, origin| match path {
        "/" => Some(Page::html(PAGE.to_owned())),
        "/metrics" => ask(&requests, origin, |core| {
            Page::metrics(tanist_metrics::sentinel(&core.info(), &core.metrics()))
        }),
        "/status.json" => ask(&requests, origin, |core| Page::json(status::json(&core.status()))),
        _ => None,
    })?;
    Ok(receiver)
}

fn ask(
    requests: &UnboundedSender<MetricsRequest>,
    origin: Origin,
    make: fn(&Sentinel) -> Page,
) -> Option<Page> {
    let (answer, page) = mpsc::channel();
    requests.send(MetricsRequest { make, origin, answer }).ok()?;
    page.recv_timeout(TIMEOUT).ok()
}

//! Where a command looks for its target if no option names one.
//!
//! A command that only reads takes the first target. One that changes something never chooses between two.

use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Result, anyhow, bail};
use tanist_client::TlsOptions;
use tanist_runtime::connect::blocking::to_host;
use tanist_topology::{Endpoint, Kind};

use super::address::Addresses;
use super::{Directories, Shape};
use crate::cluster::address_of;
use crate::output::print_stderr;
use crate::sentinel_file::OwnSentinel;
use crate::suggest::{DEFAULT_DIR, command};
use crate::{environment, local_node};

/// The variable with the value of `--url`.
const URL_VARIABLE: &str = "TANIST_URL";
/// The configuration file of the sentinel that the packages install.
const PACKAGED_SENTINEL: &str = "/etc/tanist/sentinel.conf";
/// Time limit of a connection to this host.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// The target of a command without an option that names one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fallback {
    /// The first of these: the local directory, the variables, and the members on this host.
    First,
    /// The only one of these, which is then named on standard error.
    Only,
    /// This host's sentinel, or its node of a cluster, unless `TANIST_URL` is set too. If that does not run, the only other one.
    Own(Kind),
    /// The variables, or else this host's sentinel, which may start later. A service does not depend on its directory.
    Service,
}

/// A place that has a target.
#[derive(Debug)]
pub(super) enum Origin {
    Directory(PathBuf),
    /// The variables that describe a group or a cluster.
    Variables(Shape, Addresses),
    Url(Addresses),
    Host(Shape, Addresses),
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (addresses, place) = match self {
            Origin::Directory(dir) => return write!(f, "the directory ./{}", dir.display()),
            Origin::Variables(_, addresses) => (addresses, "from the TANIST variables"),
            Origin::Url(addresses) => (addresses, "from TANIST_URL"),
            Origin::Host(_, addresses) => (addresses, "on this host"),
        };
        write!(f, "{} {place}", addresses.members.join(","))
    }
}

impl Fallback {
    pub(super) fn choose(self, tls: &TlsOptions, directories: &dyn Directories) -> Result<Origin> {
        let dir = Path::new(DEFAULT_DIR);
        let of_directory = (self != Fallback::Service && directories.has_group(dir))
            .then(|| Origin::Directory(dir.to_owned()));
        let mut all = match of_directory {
            // The directory has its own TLS, and mistakes in the variables do not concern it.
            Some(origin) if self == Fallback::First => return Ok(origin),
            origin => Vec::from_iter(origin),
        };
        // The port of the sentinel on this host depends on TLS.
        let variables = environment::Group::for_command(tls)?;
        let own = |kind| match kind {
            Kind::Sentinel => (Shape::Group, address_of(&OwnSentinel::OnDefaultPort.find())),
            Kind::Node => (Shape::Cluster, format!("127.0.0.1:{}", Kind::Node.default_port())),
        };
        let on_host = |(shape, address): (Shape, String)| Origin::Host(shape, Addresses::of(&address));
        let mut of_variables = of_variables(&variables)?;
        if let Fallback::Own(kind) = self
            && listens(&own(kind).1)
        {
            // The variables of a container describe the group of its own member.
            of_variables.retain(|origin| matches!(origin, Origin::Url(_)));
            all = vec![on_host(own(kind))];
        }
        if of_variables.is_empty() && matches!(self, Fallback::First | Fallback::Only) {
            all.extend(running_member().map(on_host));
        }
        all.extend(of_variables);
        let chosen = match (self, &all[..]) {
            (Fallback::Own(kind), []) => return Ok(on_host(own(kind))),
            (Fallback::Service, []) => return Ok(on_host(own(Kind::Sentinel))),
            (_, []) => bail!(
                "there is no group in {}, and no variable names one. Name it with --url, --sentinel or --dir, or create one \
                 with `{}`",
                std::path::absolute(dir)?.display(),
                command("up", dir)
            ),
            (Fallback::First | Fallback::Service, _) => return Ok(all.remove(0)),
            (_, [_]) => all.remove(0),
            (_, [first, second, ..]) => bail!(
                "nothing was changed: the target could be {first}, or {second}. Name it with --url, --sentinel or --dir"
            ),
        };
        print_stderr(format_args!("using {chosen}"));
        if matches!(chosen, Origin::Directory(_)) {
            tanist_client::forget_tls();
        }
        Ok(chosen)
    }
}

fn of_variables(variables: &environment::Group) -> Result<Vec<Origin>> {
    let (shape, kind) =
        if variables.is_cluster() { (Shape::Cluster, Kind::Node) } else { (Shape::Group, Kind::Sentinel) };
    let members = variables.topology.members(kind).iter().map(address_of).collect();
    let described = variables
        .has_members()
        .then(|| Origin::Variables(shape, Addresses { members, ..Addresses::default() }));
    let url = std::env::var(URL_VARIABLE).ok().filter(|url| !url.is_empty());
    let url = url.map(|url| Addresses::parse(&url, Kind::Node)).transpose();
    let url = url.map_err(|why| anyhow!("{URL_VARIABLE}: {why}"))?;
    Ok(described.into_iter().chain(url.map(Origin::Url)).collect())
}

/// Returns the running sentinel or node of a host with the package, or of a container of Tanist. Elsewhere, a server on a
/// default port may belong to anything.
fn running_member() -> Option<(Shape, String)> {
    // Other users may not look into the directory of the file.
    let is_packaged = Path::new(PACKAGED_SENTINEL).try_exists().unwrap_or(true);
    let is_container = std::fs::read_to_string("/proc/1/comm").is_ok_and(|name| name.starts_with("tanist"));
    if !is_packaged && !is_container {
        return None;
    }
    let sentinel = (Shape::Group, address_of(&OwnSentinel::Packaged.find()));
    let node = (Shape::Unknown, local_node::addresses(Kind::Node.default_port())[0].to_string());
    [sentinel, node].into_iter().find(|(_, address)| listens(address))
}

/// Returns whether an address accepts a connection.
pub(super) fn listens(address: &str) -> bool {
    Endpoint::parse(address, 0).is_ok_and(|at| to_host(&at.host, at.port, CONNECT_TIMEOUT).is_ok())
}

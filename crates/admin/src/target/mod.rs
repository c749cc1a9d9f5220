//! Finds the group, cluster or node that a command works with, and the logins on its members.
//!
//! [`TargetOptions::find`] chooses a [`Target`] from the options, the local directory, the environment or this host.
//! [`Target::connect`] then asks its members what they belong to.

pub(crate) mod address;
mod connect;
mod group;
mod member;
mod origin;

use std::path::{Path, PathBuf};

use address::{Addresses, NODES, SENTINELS};
use anyhow::{Result, ensure};
use clap::Args;
use tanist_client::{Account, TlsOptions};
use tanist_topology::Kind;

use crate::environment::{self, Users};
use crate::observe::{Depth, Network, Observer};
use crate::suggest::Access;
pub use connect::Reached;
pub use group::Group;
pub(crate) use member::Member;
pub use origin::Fallback;
use origin::Origin;
use tanist_advice::deployment::Declared;
use tanist_advice::{Deployment, Invocation, for_shell};

/// The heading of the options that name a target.
pub(crate) const HEADING: &str = "Target";

/// The options with which every command names its target and logs in.
#[derive(Args, Clone, Debug, Default)]
pub struct TargetOptions {
    #[allow(missing_docs)]
    #[command(flatten)]
    pub place: Place,
    /// Name of the group, if its sentinels have several
    #[arg(long, help_heading = HEADING)]
    pub name: Option<String>,
    #[allow(missing_docs)]
    #[command(flatten)]
    pub users: Users,
    #[allow(missing_docs)]
    #[command(flatten)]
    pub tls: TlsOptions,
}

/// The options that say where the target is. At most one is given.
#[derive(Args, Clone, Debug, Default)]
#[group(multiple = false)]
pub struct Place {
    /// Any node or sentinel, as HOST:PORT or as a URL such as rediss://USER:PASSWORD@HOST:PORT
    #[arg(long, short = 'u', visible_alias = "url", value_name = "ADDRESS", value_parser = NODES, help_heading = HEADING)]
    node: Option<Addresses>,
    /// Sentinels of a group, as HOST:PORT or as URLs, with commas between them
    #[arg(long, value_name = "ADDRESSES", value_parser = SENTINELS, help_heading = HEADING)]
    sentinel: Option<Addresses>,
    /// Nodes of a cluster, as HOST:PORT or as URLs, with commas between them
    #[arg(long, value_name = "ADDRESSES", value_parser = NODES, help_heading = HEADING)]
    cluster: Option<Addresses>,
    /// Directory of a group or cluster that `tanist up` has started
    #[arg(long, help_heading = HEADING)]
    pub dir: Option<PathBuf>,
}

/// What is known about the members of a target before they are asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shape {
    /// They are sentinels.
    Group,
    /// They are nodes of a cluster.
    Cluster,
    /// They may be any nodes or sentinels.
    Unknown,
}

/// Reads the directories of `tanist up`. The crate that starts members owns their format.
pub trait Directories {
    /// Returns whether the directory has a group or a cluster, or may have one that this user cannot see.
    fn has_group(&self, dir: &Path) -> bool;

    /// Returns the target in the directory, and sets up TLS for it.
    fn read(&self, dir: &Path) -> Result<Target>;
}

/// Members of one group or cluster, and the logins on them. The process uses their TLS.
#[derive(Clone, Debug)]
pub struct Target {
    /// The directory of `tanist up` that has the members, if they were found there.
    pub dir: Option<PathBuf>,
    #[allow(missing_docs)]
    pub shape: Shape,
    /// Their addresses, in the order in which they are asked.
    pub members: Vec<(Kind, String)>,
    /// The name of the group, if it is known.
    pub name: Option<String>,
    /// `TANIST_GROUP`, which chooses among the groups of a sentinel if no name is known.
    pub preferred_name: Option<String>,
    /// The login on the nodes.
    pub node_account: Account,
    /// The login on the sentinels.
    pub sentinel_account: Account,
    /// The options that a suggested command needs. Its sentinel is empty until one has replied.
    pub access: Access,
}

impl Place {
    /// Returns the place that `--sentinel` names with this address.
    pub(crate) fn of_sentinel(address: &str) -> Place {
        Place { sentinel: Some(Addresses::of(address)), ..Place::default() }
    }

    /// Returns the place that `--cluster` names with these addresses.
    pub(crate) fn of_cluster(nodes: Addresses) -> Place {
        Place { cluster: Some(nodes), ..Place::default() }
    }

    /// Returns the option that is given, such as `--dir`.
    pub fn option(&self) -> Option<&'static str> {
        self.addresses().map(|(option, ..)| option).or(self.dir.as_ref().map(|_| "--dir"))
    }

    fn addresses(&self) -> Option<(&'static str, Shape, &Addresses)> {
        let all = [
            ("--node", Shape::Unknown, &self.node),
            ("--sentinel", Shape::Group, &self.sentinel),
            ("--cluster", Shape::Cluster, &self.cluster),
        ];
        all.into_iter().find_map(|(option, shape, addresses)| Some((option, shape, addresses.as_ref()?)))
    }
}

impl TargetOptions {
    /// Returns the target that the options name, or else that of the fallback. Sets up TLS for it.
    pub fn find(&self, fallback: Fallback, directories: &dyn Directories) -> Result<Target> {
        let origin = match (&self.place.dir, self.place.addresses()) {
            (Some(dir), _) => Origin::Directory(dir.clone()),
            (None, Some(_)) => return self.find_named(),
            (None, None) => fallback.choose(&self.tls, directories)?,
        };
        match origin {
            Origin::Directory(dir) => {
                let target = directories.read(&dir)?;
                let name = self.name.as_ref().filter(|name| target.name.as_ref() != Some(name));
                ensure!(name.is_none(), "the group in {} has another name; omit --name", dir.display());
                Ok(target)
            }
            Origin::Variables(shape, addresses) => {
                let mut target = self.at(shape, &addresses)?;
                target.name = target.name.or(target.preferred_name.clone());
                Ok(target)
            }
            Origin::Url(addresses) => self.at(Shape::Unknown, &addresses),
            Origin::Host(shape, addresses) => self.at(shape, &addresses),
        }
    }

    /// Like [`TargetOptions::find`], for options that a command has filled with addresses.
    pub(crate) fn find_named(&self) -> Result<Target> {
        let (_, shape, addresses) = self.place.addresses().expect("the caller has set addresses");
        self.at(shape, addresses)
    }

    fn at(&self, mut shape: Shape, addresses: &Addresses) -> Result<Target> {
        let variables = environment::Group::for_command(&self.tls)?;
        let mut tls = self.tls.clone();
        if addresses.has_tls && tanist_client::tls().is_none() {
            tls.tls = true;
            tls.apply()?;
        }
        let of_url = &addresses.account;
        let login = |kind| {
            let users = self.users.or(kind, of_url.user.as_deref());
            let account = users.account(kind, &variables);
            (users, Account { password: of_url.password.clone().or(account.password), ..account })
        };
        // The login in a URL is that of the member that it names, so its kind matters.
        if shape == Shape::Unknown
            && *of_url != Account::default()
            && connect::are_sentinels(&addresses.members, &login(Kind::Sentinel).1)
        {
            shape = Shape::Group;
        }
        let kind = if shape == Shape::Group { Kind::Sentinel } else { Kind::Node };
        let ((users, own), mut passwords) = (login(kind), Vec::new());
        let [node_account, sentinel_account] = [Kind::Node, Kind::Sentinel].map(|other| {
            let of_variables = users.account(other, &variables);
            let password = of_variables.password.clone().or(of_url.password.clone());
            let account =
                if other == kind { own.clone() } else { Account { password, ..of_variables.clone() } };
            passwords.extend((account != of_variables).then(|| password_variable(other)));
            account
        });
        Ok(Target {
            dir: None,
            shape,
            members: addresses.members.iter().map(|address| (kind, address.clone())).collect(),
            name: self.name.clone(),
            preferred_name: variables.given_name().map(str::to_owned),
            node_account,
            sentinel_account,
            access: Access { sentinel: String::new(), name: self.name.clone(), users, tls, passwords },
        })
    }
}

/// Returns the name of the variable with the password of this kind of member.
pub fn password_variable(kind: Kind) -> &'static str {
    match kind {
        Kind::Node => "TANIST_PASSWORD",
        Kind::Sentinel => "TANIST_SENTINEL_PASSWORD",
    }
}

impl Target {
    /// Iterates over the addresses of the known members of one kind.
    pub fn addresses(&self, kind: Kind) -> impl Iterator<Item = &String> {
        self.members.iter().filter(move |member| member.0 == kind).map(|member| &member.1)
    }

    /// Returns the first member in words, such as `the sentinel 10.0.0.1:26379`.
    pub fn source(&self) -> String {
        let (word, kind) =
            if self.shape == Shape::Group { ("sentinel", Kind::Sentinel) } else { ("node", Kind::Node) };
        format!("the {word} {}", self.addresses(kind).next().map_or("", String::as_str))
    }

    /// Returns what a command needs to reach the same target, whatever its working directory contains.
    pub fn invocation(&self) -> Invocation {
        if let Some(dir) = &self.dir {
            let dir = std::path::absolute(dir).unwrap_or(dir.clone());
            return Invocation {
                member: format!(" --dir {}", for_shell(dir.as_ref())),
                ..Access::default().invocation()
            };
        }
        let option = match self.shape {
            Shape::Group => "--sentinel",
            Shape::Cluster => "--cluster",
            Shape::Unknown => "--url",
        };
        let members = Vec::from_iter(self.members.iter().map(|(_, address)| address.as_str())).join(",");
        let access = Access { name: self.name.clone(), ..self.access.clone() };
        Invocation { member: format!(" {option} {}", for_shell(members.as_ref())), ..access.invocation() }
    }

    /// Returns the target for a command whose writing clients can log in only as the user `default`.
    pub fn with_default_user(mut self) -> Result<Target> {
        let is_default = |word: &str| word.starts_with("--") || word == "default";
        ensure!(
            self.access.users.arguments().all(is_default),
            "this command can log in only as the user 'default'"
        );
        for (kind, account) in
            [(Kind::Node, &mut self.node_account), (Kind::Sentinel, &mut self.sentinel_account)]
        {
            // The variables name a user for the other commands.
            if account.user.is_some() {
                *account = environment::Group::for_client()?.default_account(kind);
            }
        }
        Ok(self)
    }

    /// Returns the members from which a search for all others begins. An address in a list may be outdated, so one that
    /// accepts no connection counts only if a member names it.
    fn starting_points(&self) -> Vec<(Kind, String)> {
        let is_certain = self.dir.is_some() || self.members.len() == 1;
        let members = self.members.iter().filter(|(_, address)| is_certain || origin::listens(address));
        let members: Vec<_> = members.cloned().collect();
        if members.is_empty() { self.members.clone() } else { members }
    }

    /// Asks the known members, and all others that they name.
    pub fn observe(&self, depth: Depth) -> Result<Deployment> {
        Ok(self.with_invocation(self.observer().observe(&self.starting_points(), depth)?))
    }

    /// Like [`Target::observe`], if the known members are all that it must have. They have these labels, and none needs to reply.
    pub fn observe_declared(
        &self,
        net: &dyn Network,
        labels: Vec<String>,
        depth: Depth,
    ) -> Result<Deployment> {
        let all = self.observer().gather(net, &self.members, depth)?;
        let declared = |((_, address), label): (&(Kind, String), String)| Declared {
            name: all.name_at(address).to_owned(),
            label,
        };
        let declared = self.members.iter().zip(labels).map(declared).collect();
        Ok(self.with_invocation(Deployment { declared, ..all }))
    }

    fn observer(&self) -> Observer {
        let Target { node_account, sentinel_account, name, .. } = self.clone();
        Observer { node_account, sentinel_account, name }
    }

    /// Lets the commands in the fixes of a deployment use a sentinel that has replied.
    fn with_invocation(&self, all: Deployment) -> Deployment {
        let mut access = self.access.clone();
        let running = all
            .sentinels
            .iter()
            .filter(|sentinel| sentinel.member.is_up())
            .map(|sentinel| &sentinel.member.name);
        let given = all.entry.iter().filter(|(_, name)| running.clone().any(|other| other == name));
        access.sentinel =
            given.map(|(given, _)| given).chain(running.clone()).next().cloned().unwrap_or(access.sentinel);
        Deployment { invocation: access.invocation(), ..all }
    }
}

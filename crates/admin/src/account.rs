//! The users as which commands log in to the members of a running group, and their passwords.

use std::io;

use anyhow::{Context, Result};
use clap::Args;
use tanist_topology::{Endpoint, Kind};

use crate::client::{Client, LOGIN, Login};

/// Options for a group whose user `default` is switched off or lacks permissions.
#[derive(Args, Clone, Debug, Default)]
pub struct Users {
    /// Log in to the nodes as this user, which needs all permissions [default: TANIST_USER, or default]
    #[arg(long, help_heading = LOGIN)]
    pub(crate) user: Option<String>,
    /// Log in to the sentinels as this user, which needs all permissions [default: TANIST_SENTINEL_USER, or default]
    #[arg(long, value_name = "USER", help_heading = LOGIN)]
    pub(crate) sentinel_user: Option<String>,
}

/// What a command sends to log in to the nodes, or to the sentinels.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Account {
    /// `None` for the user `default`.
    pub user: Option<String>,
    /// `None` if there is none.
    pub password: Option<String>,
}

impl Users {
    /// Returns the options of a command that logs in to nodes only.
    pub(crate) fn of_nodes(user: Option<String>) -> Users {
        Users { user, sentinel_user: None }
    }

    /// Returns these options, with this user for one kind of member unless they name one.
    pub(crate) fn or(&self, kind: Kind, user: Option<&str>) -> Users {
        let mut users = self.clone();
        let option = if kind == Kind::Node { &mut users.user } else { &mut users.sentinel_user };
        *option = option.take().or(user.map(str::to_owned));
        users
    }

    /// Returns the options as arguments of a command.
    pub fn arguments(&self) -> impl Iterator<Item = &str> {
        let all = [("--user", &self.user), ("--sentinel-user", &self.sentinel_user)];
        all.into_iter().filter_map(|(option, user)| Some([option, user.as_deref()?])).flatten()
    }
}

impl Account {
    /// Returns the account of the user `default` with this password.
    pub fn with_password(password: Option<&str>) -> Account {
        Account { user: None, password: password.map(str::to_owned) }
    }

    /// Logs in. A server that needs no password accepts any for the user `default`.
    pub(crate) fn log_in(&self, server: &mut Client) -> io::Result<()> {
        let password = self.password.as_deref();
        match &self.user {
            Some(user) => server.request(&["AUTH", user, password.unwrap_or_default()]).map(drop),
            None => server.authenticate(password),
        }
    }

    /// Connects to the first address of a member that accepts, and logs in.
    pub fn reach(&self, member: &Endpoint) -> Result<Client> {
        let mut client = member.login(None)?;
        self.log_in(&mut client)?;
        Ok(client)
    }

    /// Connects to a member and logs in.
    pub fn connect(&self, address: &str) -> Result<Client> {
        let mut client = crate::client::connect(address, None)?;
        self.log_in(&mut client).with_context(|| format!("cannot connect to {address}"))?;
        Ok(client)
    }
}

//! The login on a member of a running group.

use std::io;

use anyhow::{Context, Result};
use tanist_topology::Endpoint;

use crate::{Client, Login};

/// What a command sends to log in to the nodes, or to the sentinels.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Account {
    /// `None` for the user `default`.
    pub user: Option<String>,
    /// `None` if there is none.
    pub password: Option<String>,
}

impl Account {
    /// Returns the account of the user `default` with this password.
    pub fn with_password(password: Option<&str>) -> Account {
        Account { user: None, password: password.map(str::to_owned) }
    }

    /// Logs in. A server that needs no password accepts any for the user `default`.
    pub fn log_in(&self, server: &mut Client) -> io::Result<()> {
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
        let mut client = crate::connect(address, None)?;
        self.log_in(&mut client).with_context(|| format!("cannot connect to {address}"))?;
        Ok(client)
    }
}

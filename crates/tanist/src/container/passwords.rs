//! Lets a running node or sentinel follow the files with its passwords, which an orchestrator changes on one host after another.
//!
//! A member accepts each password that it finds in its files, until its process ends. It logs in to the others with a new
//! password only when none of them refuses that. All of this needs the variable [`EXTRA`].

use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result};
use tanist_admin::announcement::{Announcement, Notice};
use tanist_admin::environment::{Group, Users};
use tanist_admin::local_node;
use tanist_client::{Account, Client, Login};
use tanist_protocol::FILE_FOLLOWER;
use tanist_runtime::durable;
use tanist_topology::{Endpoint, Kind};

use super::reconciler::Obstacle;

/// The variable with the path of a second password. The file may be missing or empty.
const EXTRA: &str = "TANIST_EXTRA_PASSWORD_FILE";
/// Pause between two reads of the files. Probes use a new password at once, so it is short.
const INTERVAL: Duration = Duration::from_millis(100);
/// The other members are asked after this many reads.
const READS_PER_QUESTION: u64 = 10;

fn path_in(variable: &str) -> Option<PathBuf> {
    std::path::absolute(std::env::var_os(variable)?).ok()
}

fn file_of(kind: Kind) -> Option<PathBuf> {
    path_in(if kind == Kind::Node { "TANIST_PASSWORD_FILE" } else { "TANIST_SENTINEL_PASSWORD_FILE" })
}

fn read(path: &Path) -> Option<String> {
    let text = std::fs::read_to_string(path).ok()?;
    Some(text.trim_end_matches(['\r', '\n']).to_owned()).filter(|password| !password.is_empty())
}

/// Returns the group with the passwords that its files have now, if the members follow these.
pub(super) fn with_current_passwords(group: &Group) -> Group {
    let now = |kind| path_in(EXTRA).and_then(|_| read(&file_of(kind)?));
    let mut group = group.clone();
    group.password = now(Kind::Node).or(group.password);
    group.sentinel_password = now(Kind::Sentinel).or(group.sentinel_password);
    group
}

/// Gives an account that has the password `old` the `new` one. Returns whether that has changed it.
pub(super) fn renew(account: &mut Account, old: &Option<String>, new: &Option<String>) -> bool {
    let is_outdated = account.password == *old && old != new;
    if is_outdated {
        account.password.clone_from(new);
    }
    is_outdated
}

/// Returns the file that shows that a [`Follower`] has changed the passwords in this configuration of a sentinel.
fn flag_file_of(config: &Path) -> PathBuf {
    config.with_extension("passwords-changed")
}

/// Removes the passwords that the last process has added to the configuration of a sentinel.
pub(super) fn forget_added(config: &Path) -> Result<()> {
    if !flag_file_of(config).exists() {
        return Ok(());
    }
    let text = durable::read_text(config)?;
    let is_added =
        |line: &&[u8]| line.starts_with(b"user default ") || line.starts_with(b"sentinel sentinel-pass ");
    let lines: Vec<&[u8]> =
        text.split_inclusive(|byte| *byte == b'\n').filter(|line| !is_added(line)).collect();
    durable::write(config, &lines.concat())?;
    Ok(std::fs::remove_file(flag_file_of(config))?)
}

/// The password with which this member logs in to the members of one kind.
struct Sent {
    kind: Kind,
    file: PathBuf,
    password: String,
}

/// The passwords of one member.
pub(super) struct Follower {
    group: Group,
    kind: Kind,
    port: u16,
    /// The login on this member. It stays valid, unless that is a sentinel with the password of its nodes.
    account: Account,
    /// The files with the passwords to accept; none if the member needs no password.
    files: Vec<PathBuf>,
    accepted: Vec<String>,
    sent: Vec<Sent>,
    /// See [`flag_file_of`]; `None` for a node, whose configuration is not rewritten by these commands.
    flag_file: Option<PathBuf>,
}

impl Follower {
    /// Returns `None` if the member on this port does not follow its files. `config` is the file of a sentinel.
    pub(super) fn new(group: &Group, port: u16, config: Option<&Path>) -> Option<Follower> {
        let (extra, kind) = (path_in(EXTRA)?, if config.is_some() { Kind::Sentinel } else { Kind::Node });
        let at_start =
            |kind| if kind == Kind::Node { &group.password } else { &group.sentinel_password }.clone();
        let sent = |kind| Some(Sent { kind, file: file_of(kind)?, password: at_start(kind)? });
        Some(Follower {
            group: group.clone(),
            kind,
            port,
            account: Users::default().account(kind, group),
            files: sent(kind).map_or_else(Vec::new, |own| vec![own.file, extra]),
            accepted: Vec::from_iter(at_start(kind)),
            sent: [Some(Kind::Node), config.map(|_| Kind::Sentinel)]
                .into_iter()
                .flatten()
                .filter_map(sent)
                .collect(),
            flag_file: config.and_then(|config| std::path::absolute(flag_file_of(config)).ok()),
        })
    }

    /// Never returns.
    pub(super) fn run(mut self) {
        let (mut of_accepting, mut of_sending) = (Obstacle::default(), Obstacle::default());
        let (mut newcomer, mut of_joining) =
            ((self.kind == Kind::Node).then(Announcement::default), Obstacle::default());
        for read in (0..READS_PER_QUESTION).cycle() {
            of_accepting.note(self.accept().context("Cannot accept the new password"));
            if let Some(announcement) = &mut newcomer {
                let joined = self.join(announcement);
                newcomer.take_if(|_| joined.is_ok());
                of_joining.note(joined.context("Not ready until all nodes accept the password of this one"));
            }
            if read == 0 {
                of_sending.note(self.send().context("Still logging in with the former password"));
            }
            sleep(INTERVAL);
        }
    }

    /// Connects to this member in order to change it.
    fn connect(&self) -> Result<Client> {
        self.flag_file.iter().try_for_each(|flag_file| durable::write(flag_file, b""))?;
        match self.kind {
            Kind::Node => {
                let (_, mut node) = local_node::find(self.port, &self.account)?;
                node.request(&["CLIENT", "SETNAME", FILE_FOLLOWER])?;
                Ok(node)
            }
            Kind::Sentinel => self.account.reach(&Endpoint::new("127.0.0.1", self.port)),
        }
    }

    /// Keeps a new node unready, and fails, while another one refuses its password. A rolling update would otherwise continue, and
    /// leave nodes that cannot log in to each other.
    fn join(&self, announcement: &mut Announcement) -> Result<()> {
        let Some(password) = self.files.first().and_then(|file| read(file)) else { return Ok(()) };
        // The node may not listen yet, or its user may lack channels. Neither matters once all accept the password.
        let _ = announcement.renew(Notice::AwaitingPassword, self.port, &self.account);
        self.require_acceptance(Kind::Node, &password)
    }

    fn accept(&mut self) -> Result<()> {
        for file in &self.files {
            if let Some(password) = read(file).filter(|password| !self.accepted.contains(password)) {
                self.connect()?.request(&["ACL", "SETUSER", "default", &format!(">{password}")])?;
                self.accepted.push(password);
                tracing::info!("Accepting the password in {} too", file.display());
            }
        }
        Ok(())
    }

    fn send(&mut self) -> Result<()> {
        for index in 0..self.sent.len() {
            let Sent { kind, file, password: old } = &self.sent[index];
            let Some(new) = read(file).filter(|new| new != old) else { continue };
            self.require_acceptance(*kind, &new)?;
            let mut own = self.connect()?;
            let (command, others): (&[&str], _) = match (self.kind, kind) {
                (Kind::Node, _) => (&["CONFIG", "SET", "masterauth"], "the nodes"),
                (_, Kind::Node) => {
                    (&["SENTINEL", "SET", &self.group.topology.name, "auth-pass"], "the nodes")
                }
                (_, Kind::Sentinel) => (&["SENTINEL", "CONFIG", "SET", "sentinel-pass"], "the sentinels"),
            };
            // The configuration of a node may name another user and its password.
            if self.kind == Kind::Sentinel || own.setting("masterauth")? == *old {
                own.request(&[command, &[&new]].concat())?;
                tracing::info!("Logging in to {others} with the new password");
            }
            if self.kind == Kind::Sentinel && self.group.sentinel_password.is_none() {
                self.account.password = Some(new.clone());
            }
            self.sent[index].password = new;
        }
        Ok(())
    }

    /// Fails if a member of this kind refuses the password.
    fn require_acceptance(&self, kind: Kind, password: &str) -> Result<()> {
        let mut group = self.group.clone();
        group.topology = group.current_topology()?;
        let member =
            |node: Endpoint| if kind == Kind::Node { node } else { Endpoint::new(&node.host, self.port) };
        require_accepted(group.all_nodes()?.into_iter().map(member), password)
    }
}

/// Fails if one of these members refuses the password. One that is down reads its files when it starts.
pub(super) fn require_accepted(members: impl IntoIterator<Item = Endpoint>, password: &str) -> Result<()> {
    for member in members {
        if let Ok(client) = member.login(None) {
            client.authenticated(Some(password)).with_context(|| member.to_string())?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sentinel_forgets_only_the_passwords_that_were_added_for_it() {
        let dir = tanist_local::Directory::new("passwords").unwrap();
        let config = dir.join("sentinel.conf");
        let text = "user default on #ab ~* +@all\nuser other on\nsentinel sentinel-pass x\nport 1\n";
        for (is_marked, left) in [(false, text), (true, "user other on\nport 1\n"), (false, text)] {
            std::fs::write(&config, text).unwrap();
            if is_marked {
                std::fs::write(flag_file_of(&config), "").unwrap();
            }
            forget_added(&config).unwrap();
            assert_eq!(std::fs::read_to_string(&config).unwrap(), left);
        }
    }
}

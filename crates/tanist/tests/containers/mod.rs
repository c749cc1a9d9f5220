//! A group whose members are started as in containers.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use tanist_client::Client;
use tanist_local::process::Process;
use tanist_local::{Directory, ports, wait_until};

use crate::support::{command, directory};

pub(crate) const PASSWORD: &str = "a \"b";

pub(crate) struct Group {
    /// Ports of three nodes, three sentinels and the proxy.
    pub(crate) ports: Vec<u16>,
    members: Vec<Process>,
    /// Environment variables of all members and commands.
    variables: Vec<(&'static str, String)>,
    pub(crate) dir: Directory,
}

impl Group {
    /// Prepares a group without starting it.
    pub(crate) fn new(name: &str) -> Group {
        let (dir, first) = (directory(name), ports::free_block(7).unwrap());
        let ports = (first..first + 7).collect();
        let variables =
            vec![("TANIST_HOST", "127.0.0.1".to_owned()), ("TANIST_SENTINEL_PASSWORD", "s".to_owned())];
        Group { dir, ports, members: Vec::new(), variables }
    }

    /// Adds environment variables.
    pub(crate) fn with(mut self, variables: Vec<(&'static str, String)>) -> Group {
        self.variables.extend(variables);
        self
    }

    /// Describes the group by variables.
    pub(crate) fn with_lists(self) -> Group {
        let list =
            |ports: &[u16]| ports.iter().map(|p| format!("127.0.0.1:{p}")).collect::<Vec<_>>().join(",");
        let (nodes, sentinels) = (list(&self.ports[..3]), list(&self.ports[3..6]));
        let password = PASSWORD.to_owned();
        self.with(vec![
            ("TANIST_NODES", nodes),
            ("TANIST_SENTINELS", sentinels),
            ("TANIST_PASSWORD", password),
        ])
    }

    pub(crate) fn started(mut self) -> Group {
        self.members = (0..7).map(|i| self.run(i)).collect();
        self
    }

    /// Removes a variable for later starts.
    #[allow(dead_code, reason = "not all test programs use it")]
    pub(crate) fn unset(&mut self, name: &str) {
        self.variables.retain(|(other, _)| *other != name);
    }

    /// Kills a member, and starts it again after `change` has run on its directory.
    #[allow(dead_code, reason = "not all test programs use it")]
    pub(crate) fn restart(&mut self, member: usize, change: impl FnOnce(PathBuf)) {
        self.members[member].kill();
        change(self.member_dir(member));
        self.members[member] = self.run(member);
    }

    #[allow(dead_code, reason = "not all test programs use it")]
    pub(crate) fn stop(&mut self, member: usize) {
        self.members[member].kill();
    }

    pub(crate) fn command(&self, args: &[&str]) -> Command {
        let mut command = command();
        command.args(args).stdout(Stdio::null()).stderr(Stdio::null()).envs(self.variables.iter().cloned());
        command
    }

    pub(crate) fn member_dir(&self, member: usize) -> PathBuf {
        self.dir.join(member.to_string())
    }

    fn run(&self, member: usize) -> Process {
        let dir = self.member_dir(member);
        fs::create_dir_all(&dir).unwrap();
        let port = self.ports[member].to_string();
        let args: &[&str] = match member {
            0..3 => &["container", "--bind", "127.0.0.1", "--logfile", "log", "--port", &port],
            3..6 => {
                &["container", "redis-sentinel", "--bind", "127.0.0.1", "--logfile", "log", "--port", &port]
            }
            _ => &["proxy", "--bind", "127.0.0.1", "--port", &port],
        };
        Process::spawn(self.command(args).current_dir(dir)).unwrap()
    }

    pub(crate) fn call(&self, member: usize, args: &[&str]) -> Option<String> {
        let address = ports::local(self.ports[member]);
        let password = if (3..6).contains(&member) { "s" } else { PASSWORD };
        let mut client = Client::login(address, Duration::from_secs(5), Some(password)).ok()?;
        client.call(args).ok().as_ref().and_then(tanist_client::text)
    }

    fn health(&self, member: usize, option: &[&str]) -> Output {
        let port = self.ports[member].to_string();
        let args = [&["health", "--port", &port], option].concat();
        self.command(&args).stderr(Stdio::piped()).output().unwrap()
    }

    pub(crate) fn wait_until_ready(&self) {
        wait_until("all members are ready", || {
            (0..6).all(|member| {
                self.health(member, if member < 3 { &["--ready"] } else { &[] }).status.success()
            }) && self.call(3, &["SENTINEL", "CKQUORUM", "mymaster"]).is_some_and(|r| r.starts_with("OK 3"))
        });
    }

    fn role(&self, member: usize) -> String {
        let info = self.call(member, &["INFO", "replication"]).unwrap_or_default();
        info.lines().find_map(|line| line.strip_prefix("role:")).unwrap_or_default().to_owned()
    }
}

/// Moves the primary, loses a disk, and restarts all members.
pub(crate) fn check_restarts(mut group: Group) {
    group.wait_until_ready();
    assert_eq!([0, 1, 2].map(|member| group.role(member)), ["master", "slave", "slave"]);
    wait_until("the proxy reaches the primary", || {
        group.call(6, &["SET", "k", "1"]).as_deref() == Some("OK")
    });

    // Before the host of the primary stops.
    let port = group.ports[0].to_string();
    assert!(group.command(&["step-down", "--port", &port]).status().unwrap().success());
    assert_eq!(group.role(0), "slave");
    wait_until("the proxy follows", || group.call(6, &["SET", "k", "2"]).as_deref() == Some("OK"));

    // The first node of the list returns without data while another one is the primary.
    group.members[0].kill();
    let output = group.health(0, &[]);
    assert!(!output.status.success() && !output.stderr.is_empty());
    let dir = group.member_dir(0);
    assert!(dir.join(format!("tanist-{port}.state")).exists());
    fs::remove_dir_all(&dir).unwrap();
    group.members[0] = group.run(0);
    wait_until("the node has the data", || {
        assert_ne!(group.role(0), "master", "it must not accept writes");
        group.call(0, &["GET", "k"]).as_deref() == Some("2")
    });

    group.members[..6].iter_mut().for_each(|member| member.kill());
    for member in 0..6 {
        group.members[member] = group.run(member);
    }
    group.wait_until_ready();
    wait_until("a primary after a restart of all", || {
        group.call(6, &["INCR", "k"]).is_some_and(|reply| reply.parse::<u32>().is_ok())
    });
}

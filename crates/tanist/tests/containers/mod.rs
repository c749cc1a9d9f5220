//! A group whose members are started as in containers.

use std::fs;
use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use tanist_admin::client::{Client, text};

/// Upper bound for each wait; only reached if a test fails.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);
pub(crate) const PASSWORD: &str = "a \"b";

pub(crate) struct Group {
    pub(crate) dir: PathBuf,
    /// Ports of three nodes, three sentinels and the proxy.
    pub(crate) ports: Vec<u16>,
    members: Vec<Child>,
    /// Environment variables of all members and commands.
    variables: Vec<(&'static str, String)>,
}

impl Group {
    /// Prepares a group without starting it.
    pub(crate) fn new(name: &str) -> Group {
        let dir = std::env::temp_dir().join(format!("tanist-containers-{name}-{}", std::process::id()));
        let reserved: Vec<TcpListener> = (0..7).map(|_| TcpListener::bind("127.0.0.1:0").unwrap()).collect();
        let ports = reserved.iter().map(|l| l.local_addr().unwrap().port()).collect();
        fs::create_dir_all(&dir).unwrap();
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

    pub(crate) fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_tanist"));
        command.args(args).stdout(Stdio::null()).stderr(Stdio::null()).envs(self.variables.iter().cloned());
        command
    }

    pub(crate) fn member_dir(&self, member: usize) -> PathBuf {
        self.dir.join(member.to_string())
    }

    fn run(&self, member: usize) -> Child {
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
        self.command(args).current_dir(dir).spawn().unwrap()
    }

    pub(crate) fn call(&self, member: usize, args: &[&str]) -> Option<String> {
        let address = SocketAddr::from(([127, 0, 0, 1], self.ports[member]));
        let password = if (3..6).contains(&member) { "s" } else { PASSWORD };
        let mut client = Client::login(address, Duration::from_secs(5), Some(password)).ok()?;
        client.call(args).ok().as_ref().and_then(text)
    }

    fn health(&self, member: usize, option: &[&str]) -> Output {
        let port = self.ports[member].to_string();
        let args = [&["health", "--port", &port], option].concat();
        self.command(&args).stderr(Stdio::piped()).output().unwrap()
    }

    pub(crate) fn wait(&self, what: &str, condition: impl Fn(&Group) -> bool) {
        let began = Instant::now();
        while !condition(self) {
            assert!(began.elapsed() < TIMEOUT, "{what}; the logs are in {}", self.dir.display());
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    pub(crate) fn wait_until_ready(&self) {
        self.wait("not all members are ready", |group| {
            (0..6).all(|member| {
                group.health(member, if member < 3 { &["--ready"] } else { &[] }).status.success()
            }) && group.call(3, &["SENTINEL", "CKQUORUM", "mymaster"]).is_some_and(|r| r.starts_with("OK 3"))
        });
    }

    fn role(&self, member: usize) -> String {
        let info = self.call(member, &["INFO", "replication"]).unwrap_or_default();
        info.lines().find_map(|line| line.strip_prefix("role:")).unwrap_or_default().to_owned()
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        for member in &mut self.members {
            let _ = member.kill();
            let _ = member.wait();
        }
        if !std::thread::panicking() {
            let _ = fs::remove_dir_all(&self.dir);
        }
    }
}

/// Moves the primary, loses a disk, and restarts all members.
pub(crate) fn check_restarts(mut group: Group) {
    group.wait_until_ready();
    assert_eq!([0, 1, 2].map(|member| group.role(member)), ["master", "slave", "slave"]);
    group.wait("the proxy reaches no primary", |group| {
        group.call(6, &["SET", "k", "1"]).as_deref() == Some("OK")
    });

    // Before the host of the primary stops.
    let port = group.ports[0].to_string();
    assert!(group.command(&["step-down", "--port", &port]).status().unwrap().success());
    assert_eq!(group.role(0), "slave");
    group.wait("the proxy does not follow", |group| {
        group.call(6, &["SET", "k", "2"]).as_deref() == Some("OK")
    });

    // The first node of the list returns without data while another one is the primary.
    group.members[0].kill().unwrap();
    group.members[0].wait().unwrap();
    let output = group.health(0, &[]);
    assert!(!output.status.success() && !output.stderr.is_empty());
    let dir = group.member_dir(0);
    assert!(dir.join(format!("tanist-{port}.state")).exists());
    fs::remove_dir_all(&dir).unwrap();
    group.members[0] = group.run(0);
    group.wait("the node has no data", |group| {
        assert_ne!(group.role(0), "master", "it must not accept writes");
        group.call(0, &["GET", "k"]).as_deref() == Some("2")
    });

    for member in 0..6 {
        group.members[member].kill().unwrap();
        group.members[member].wait().unwrap();
    }
    for member in 0..6 {
        group.members[member] = group.run(member);
    }
    group.wait_until_ready();
    group.wait("no primary after a restart of all", |group| {
        group.call(6, &["INCR", "k"]).is_some_and(|reply| reply.parse::<u32>().is_ok())
    });
}

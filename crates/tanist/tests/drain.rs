//! Tests `TANIST_DRAIN_SECONDS` with a node, a sentinel and the proxy in front of them.

use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use tanist_admin::client::{Client, Value};
use tanist_lab::ports;
use tanist_lab::process::{Identity, Signal};

/// A process that is killed when dropped.
struct Process(Child);

impl Process {
    fn terminate(&self) {
        assert!(Identity::of(self.0.id() as i32).unwrap().signal(Signal::TERM));
    }

    fn assert_clean_exit(&mut self) {
        wait_until("the exit", || self.0.try_wait().unwrap().is_some());
        assert!(self.0.wait().unwrap().success());
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn wait_until(what: &str, mut condition: impl FnMut() -> bool) {
    for _ in 0..6000 {
        if condition() {
            return;
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    panic!("never: {what}");
}

fn replies(port: u16) -> bool {
    let client = Client::connect(([127, 0, 0, 1], port).into(), Duration::from_secs(60));
    client.and_then(|mut client| client.call(&["PING"])).is_ok_and(|reply| matches!(reply, Value::Simple(_)))
}

/// Starts a node, a sentinel and a proxy. Returns them with their ports.
fn start(dir: &Path, seconds: &str) -> [(Process, u16); 3] {
    std::fs::create_dir_all(dir).unwrap();
    let port = ports::free_block(3).unwrap();
    std::fs::write(dir.join("s.conf"), format!("sentinel monitor mymaster 127.0.0.1 {port} 1\n")).unwrap();
    [(&["server"][..], port), (&["sentinel", "s.conf"], port + 1), (&["proxy"], port + 2)].map(
        |(args, own)| {
            let mut command = Command::new(env!("CARGO_BIN_EXE_tanist"));
            command.args(args).args(["--bind", "127.0.0.1", "--port", &own.to_string()]);
            command
                .env("TANIST_DRAIN_SECONDS", seconds)
                .env("TANIST_SENTINELS", format!("127.0.0.1:{}", port + 1));
            let process = Process(command.current_dir(dir).stdout(Stdio::null()).spawn().unwrap());
            wait_until("the start", || replies(own));
            (process, own)
        },
    )
}

#[test]
fn new_connections_are_served_after_sigterm_until_the_time_is_up_or_a_second_signal_arrives() {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("drain-{}", std::process::id()));
    let mut patient = start(&dir.join("patient"), "3600");
    let mut brief = start(&dir.join("brief"), "1");
    patient.iter().chain(&brief).for_each(|(process, _)| process.terminate());
    brief.iter_mut().for_each(|(process, _)| process.assert_clean_exit());
    assert!(patient.iter().all(|(_, port)| replies(*port)));
    for (process, _) in &mut patient {
        process.terminate();
        process.assert_clean_exit();
    }
    std::fs::remove_dir_all(dir).unwrap();
}

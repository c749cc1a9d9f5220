use std::net::TcpListener;
use std::sync::{Arc, Mutex};

use tanist_client::{items, text};

use super::*;

const TANIST: &str = "tanist_version:1";
const FULL: &str = "tanist_version:1\ntanist_disk_free:0";
const VALKEY: &str = "valkey_version:9";
const REDIS: &str = "redis_version:7";

fn bulk(text: &str) -> String {
    format!("${}\r\n{text}\r\n", text.len())
}

fn member(port: u16) -> String {
    let fields = format!(
        "name g ip 127.0.0.1 port {port} flags master quorum 1 num-slaves 1 num-other-sentinels 1 config-epoch 0"
    );
    let fields: Vec<String> = fields.split(' ').map(bulk).collect();
    format!("*{}\r\n{}", fields.len(), fields.concat())
}

/// Makes attempts through the first of several sentinels with these `INFO` texts, which never change the primary. Returns the
/// requests that they have accepted, each after the number of the sentinel, and the last message.
fn attempts(infos: &[&'static str], count: usize) -> (Vec<String>, String) {
    attempts_with(Request::Plain, infos, count)
}

fn attempts_with(request: Request<'_>, infos: &[&'static str], count: usize) -> (Vec<String>, String) {
    let listeners: Vec<_> = infos.iter().map(|_| TcpListener::bind("127.0.0.1:0").unwrap()).collect();
    let addresses: Vec<_> = listeners.iter().map(|listener| listener.local_addr().unwrap()).collect();
    let others: String = addresses[1..].iter().map(|address| member(address.port())).collect();
    let others = format!("*{}\r\n{others}", infos.len() - 1);
    let accepted = Arc::new(Mutex::new(Vec::new()));
    for (i, listener) in listeners.into_iter().enumerate() {
        let (info, others, accepted) = (infos[i], others.clone(), accepted.clone());
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let mut output = stream.try_clone().unwrap();
                let mut input = Client::over(stream, Duration::from_secs(60)).unwrap();
                while let Ok(command) = input.read() {
                    let words: Vec<String> = items(&command).iter().filter_map(text).collect();
                    let reply = match words[1].as_str() {
                        "MASTER" => member(1),
                        "SENTINELS" => others.clone(),
                        "FAILOVER" if info == REDIS && words.len() > 3 => {
                            "-ERR wrong number of arguments\r\n".to_owned()
                        }
                        "FAILOVER" => {
                            accepted.lock().unwrap().push(format!("{i} {}", words[2..].join(" ")));
                            "+OK\r\n".to_owned()
                        }
                        _ => bulk(&format!("run_id:{i}\nuptime_in_seconds:1\n{info}")),
                    };
                    io::Write::write_all(&mut output, reply.as_bytes()).unwrap();
                }
            }
        });
    }
    let mut first = Client::connect(addresses[0], Duration::from_secs(60)).unwrap();
    let account = Account::default();
    let mut switchover = Switchover::new(request, &account);
    let result = (0..count).try_for_each(|_| {
        switchover.attempt(("first", &mut first), "g", Instant::now(), |_| Ok(false)).map(drop)
    });
    let message = result.map_or_else(|e| e.to_string(), |()| switchover.explanation());
    (accepted.lock().unwrap().clone(), message)
}

#[test]
fn only_requests_that_lose_no_write_are_sent() {
    assert_eq!(attempts(&[VALKEY, REDIS, TANIST], 1).0, ["2 g COORDINATED"]);
    assert_eq!(attempts(&[REDIS, VALKEY], 1).0, ["1 g COORDINATED"]);
    let (accepted, message) = attempts(&[REDIS, REDIS], 1);
    assert!(accepted.is_empty() && message.contains("first would lose writes"), "{accepted:?} {message}");
}

#[test]
fn request_that_loses_writes_is_the_last_choice_and_is_sent_once() {
    assert!(attempts(&[REDIS, REDIS], 1).1.ends_with("--allow-lost-writes"));
    assert_eq!(attempts_with(Request::Lossy, &[REDIS, REDIS], 3).0, ["0 g"]);
    assert_eq!(attempts_with(Request::Lossy, &[REDIS, VALKEY], 1).0, ["1 g COORDINATED"]);
    assert_eq!(attempts_with(Request::Lossy, &[REDIS, TANIST], 1).0, ["1 g"]);
}

#[test]
fn sentinel_that_cannot_lead_is_passed_over() {
    assert_eq!(attempts(&[FULL, TANIST], 1).0, ["1 g COORDINATED"]);
    assert_eq!(attempts(&[TANIST, FULL, FULL], 3).0, ["0 g COORDINATED"; 3]);
    assert_eq!(attempts(&[TANIST, TANIST], 3).0, ["0 g COORDINATED", "1 g COORDINATED", "0 g COORDINATED"]);
    assert!(attempts(&[FULL], 1).1.ends_with("first (its disk is full)"));
}

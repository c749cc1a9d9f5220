//! A simulated data node, classic or Tanist.

use tanist_resp::Value;

#[derive(Clone, Debug)]
pub(crate) struct Node {
    pub(crate) tanist: bool,
    pub(crate) role: String,
    pub(crate) id: String,
    pub(crate) run: String,
    /// Address of its primary, `host:port`.
    pub(crate) follows: String,
    pub(crate) link: bool,
    /// Seconds since it has lost its link; `None` if it never had one.
    pub(crate) down_for: Option<u32>,
    pub(crate) offset: u64,
    pub(crate) epoch: u64,
    pub(crate) promised: u64,
    pub(crate) leader: String,
    pub(crate) priority: u32,
    pub(crate) voting: bool,
    /// Whether it requests a switchover.
    pub(crate) handover: bool,
    /// The state of its disk.
    pub(crate) disk: String,
    /// Whether it refuses writes because of its disk.
    pub(crate) misconf: bool,
    /// The ports of the nodes whose disks it lists as slow.
    pub(crate) slow_disks: Vec<String>,
    /// Whether it does not recognise its primary.
    pub(crate) foreign_primary: bool,
    pub(crate) quorum_commit: bool,
    /// The stored pick policy; `None` if it does not report one.
    pub(crate) majority: bool,
    pub(crate) paused: bool,
    /// Whether it replies `LOADING` to `PING`.
    pub(crate) loading: bool,
    /// Whether it replies `BUSY` to `PING` until its script is killed.
    pub(crate) busy: bool,
    /// Error reply to `SCRIPT KILL`.
    pub(crate) unkillable: String,
    /// Its name of the command `SCRIPT`.
    pub(crate) script: String,
    /// Error reply to every command that changes it.
    pub(crate) refuses: String,
    /// Error reply to `AUTH`; all other commands then fail, too.
    pub(crate) refuses_auth: String,
    /// Error reply to `AUTH` on connections that are logged in.
    pub(crate) refuses_login: String,
    /// Reply to `PREPARE` instead of `OK`: `PENDING`, `UNSAVED`, `OVERDUE` or an error. After `UNSAVED` and `OVERDUE`,
    /// `FENCE` fails too.
    pub(crate) prepare: String,
    /// Its reply to `FENCE` waits for its disk, and whether it does so now.
    pub(crate) has_slow_disk: bool,
    /// Whether its reply to `PROMOTE` waits in the same way.
    pub(crate) has_slow_promotion: bool,
    pub(crate) is_syncing: bool,
    /// A command that it does not know.
    pub(crate) lacks: String,
    /// It has kept running since its promotion.
    pub(crate) is_uninterrupted: bool,
    /// It has never shared a log with another node.
    pub(crate) is_newcomer: bool,
    pub(crate) is_isolated: bool,
    /// Error reply to `PROMOTE`.
    pub(crate) refuses_promote: String,
    /// Addresses of its replicas.
    pub(crate) replicas: Vec<String>,
    /// Addresses of the members of quorum commit. Their ids are those of new nodes there.
    pub(crate) members: Vec<String>,
    /// Whether it has restored a backup. It is in no group then.
    pub(crate) restored: bool,
    /// The replication id of its log, if `INFO` shows one.
    pub(crate) log: Option<String>,
    pub(crate) previous_log: Option<String>,
    /// Its error for a heartbeat, if any.
    pub(crate) heartbeat: String,
    /// Whether it reports that it has just heard its primary.
    pub(crate) hears: bool,
    /// No election has told it the name of its group.
    pub(crate) unnamed: bool,
    /// Whether its status lists the members.
    pub(crate) reports_members: bool,
    /// Replicas that connect just before a sentinel subscribes to state changes.
    pub(crate) joining: Vec<String>,
    /// Further fields of its status.
    pub(crate) more_status: Vec<(String, String)>,
    queued: Vec<Vec<String>>,
    in_multi: bool,
}

impl Node {
    pub(crate) fn new(id: &str) -> Node {
        Node {
            tanist: false,
            role: "master".into(),
            id: long_id(id),
            run: long_id(id),
            follows: String::new(),
            link: false,
            down_for: None,
            offset: 100,
            epoch: 0,
            promised: 0,
            leader: String::new(),
            priority: 100,
            voting: true,
            handover: false,
            disk: "ok".into(),
            misconf: false,
            slow_disks: Vec::new(),
            foreign_primary: false,
            quorum_commit: false,
            majority: false,
            paused: false,
            lacks: String::new(),
            is_uninterrupted: false,
            loading: false,
            busy: false,
            unkillable: String::new(),
            script: "SCRIPT".into(),
            refuses: String::new(),
            has_slow_disk: false,
            has_slow_promotion: false,
            is_syncing: false,
            is_newcomer: false,
            is_isolated: false,
            refuses_promote: String::new(),
            prepare: String::new(),
            refuses_auth: String::new(),
            refuses_login: String::new(),
            replicas: Vec::new(),
            members: Vec::new(),
            restored: false,
            log: None,
            previous_log: None,
            heartbeat: String::new(),
            hears: false,
            unnamed: false,
            reports_members: false,
            joining: Vec::new(),
            more_status: Vec::new(),
            queued: Vec::new(),
            in_multi: false,
        }
    }

    /// Returns whether the command changes the node. Only such commands are shown.
    pub(crate) fn changes_node(&self, words: &[String]) -> bool {
        match words[0].to_ascii_uppercase().as_str() {
            "CLIENT" if words[1] == "PAUSE" => !self.paused,
            "SLAVEOF" if words[2] == "-" => false,
            "SLAVEOF" | "CLIENT" => words.get(1).is_none_or(|w| w != "KILL"),
            name if name == self.script => true,
            "TANIST" if words[1] == "PREPARE" => !matches!(self.prepare.as_str(), "PENDING" | "OVERDUE"),
            "TANIST" => words[1] != "STATUS" && words[1] != "HEARTBEAT",
            _ => false,
        }
    }

    pub(crate) fn answer(&mut self, words: &[String]) -> Value {
        let ok = Value::Simple(b"OK".to_vec());
        let name = words[0].to_ascii_uppercase();
        if !self.refuses.is_empty() && self.changes_node(words) {
            return Value::Error(self.refuses.clone().into_bytes());
        }
        if name == self.lacks {
            return Value::Error(format!("ERR unknown command '{name}'").into_bytes());
        }
        if self.in_multi && name != "EXEC" {
            self.queued.push(words.to_vec());
            return Value::Simple(b"QUEUED".to_vec());
        }
        match name.as_str() {
            name if name == self.script && !self.unkillable.is_empty() => {
                Value::Error(self.unkillable.clone().into_bytes())
            }
            name if name == self.script && !self.busy => {
                Value::Error(b"NOTBUSY No scripts in execution".to_vec())
            }
            name if name == self.script => {
                self.busy = false;
                ok
            }
            "SCRIPT" => Value::Error(b"ERR unknown command 'SCRIPT'".to_vec()),
            "INFO" => Value::Bulk(self.info().into_bytes()),
            "MULTI" => {
                self.in_multi = true;
                ok
            }
            "EXEC" => {
                self.in_multi = false;
                let queued = std::mem::take(&mut self.queued);
                queued.iter().filter(|q| q[0] == "SLAVEOF").for_each(|q| self.follow(&q[1], &q[2]));
                Value::Array(vec![ok; queued.len()])
            }
            "SLAVEOF" if words[2] == "-" => Value::Error(b"ERR Invalid master port".to_vec()),
            "SLAVEOF" => {
                self.follow(&words[1], &words[2]);
                ok
            }
            "CLIENT" => {
                self.paused = words[1] == "PAUSE";
                ok
            }
            "TANIST" => self.tanist_command(words),
            _ => ok,
        }
    }

    fn follow(&mut self, host: &str, port: &str) {
        if host.eq_ignore_ascii_case("no") {
            self.role = "master".into();
            self.follows.clear();
        } else {
            self.role = "slave".into();
            self.follows = format!("{host}:{port}");
            self.link = true;
        }
    }

    fn tanist_command(&mut self, words: &[String]) -> Value {
        let ok = Value::Simple(b"OK".to_vec());
        let number = |i: usize| words[i].parse::<u64>().unwrap_or(0);
        match words[1].as_str() {
            "STATUS" => self.status(),
            "HEARTBEAT" if self.heartbeat.is_empty() => Value::Int(0),
            "HEARTBEAT" => Value::Error(self.heartbeat.clone().into_bytes()),
            "FENCE" => {
                if number(3) <= self.promised && !(number(3) == self.promised && words[4] == self.leader) {
                    return Value::Error(format!("FENCED {} {}", self.promised, self.leader).into_bytes());
                }
                self.promised = number(3);
                self.leader = words[4].clone();
                self.link = false;
                self.is_syncing = self.has_slow_disk;
                if self.role == "master" {
                    self.role = "idle".into();
                }
                if self.prepare == "UNSAVED" {
                    self.disk = "state-failed".into();
                    return Value::Error(b"ERR the state file could not be written".to_vec());
                }
                if self.prepare == "OVERDUE" {
                    return Value::Error(b"ERR the state file is not written yet".to_vec());
                }
                self.status()
            }
            "PREPARE" if matches!(self.prepare.as_str(), "PENDING" | "OVERDUE") => {
                Value::Simple(self.prepare.clone().into_bytes())
            }
            "PREPARE" if self.prepare == "UNSAVED" => {
                self.disk = "state-failed".into();
                Value::Simple(b"UNSAVED".to_vec())
            }
            "PREPARE" if !self.prepare.is_empty() => Value::Error(self.prepare.clone().into_bytes()),
            "PROMOTE" if !self.refuses_promote.is_empty() => {
                Value::Error(self.refuses_promote.clone().into_bytes())
            }
            "PROMOTE" if number(3) != self.promised => Value::Error(b"NOPROMISE".to_vec()),
            "PROMOTE" if words[6] != self.run => Value::Error(b"WRONGRUN it restarted".to_vec()),
            "PROMOTE" => {
                self.is_syncing |= self.has_slow_promotion;
                self.role = "master".into();
                self.restored = false;
                self.follows.clear();
                self.epoch = number(3);
                ok
            }
            "FOLLOW" if number(3) < self.promised => {
                Value::Error(format!("FENCED {} {}", self.promised, self.leader).into_bytes())
            }
            "FOLLOW" => {
                self.restored = false;
                self.follow(&words[4].clone(), &words[5].clone());
                ok
            }
            "POLICY" => {
                self.majority = words[3] == "majority";
                ok
            }
            "PAUSE" => {
                self.paused = true;
                ok
            }
            _ => {
                self.paused = false;
                ok
            }
        }
    }

    fn status(&self) -> Value {
        let (host, port) = self.follows.rsplit_once(':').unwrap_or(("", "0"));
        let role = match self.role.as_str() {
            "master" => "primary",
            "slave" => "replica",
            other => other,
        };
        let link = match (self.role.as_str(), self.link) {
            ("slave", true) => "up",
            ("slave", false) => "down",
            _ => "none",
        };
        let fields = [
            ("node-id", self.id.clone()),
            ("run-id", self.run.clone()),
            ("boot", "1".into()),
            ("heard-ms", if self.hears { "0" } else { "9000" }.into()),
            ("group", if self.restored || self.unnamed { "" } else { "mymaster" }.into()),
            ("restored", u8::from(self.restored).to_string()),
            ("newcomer", u8::from(self.is_newcomer).to_string()),
            ("isolated", u8::from(self.is_isolated).to_string()),
            ("starting", u8::from(self.loading).to_string()),
            ("role", role.into()),
            ("promised-epoch", self.promised.to_string()),
            ("promised-leader", self.leader.clone()),
            ("accepted-epoch", self.epoch.to_string()),
            ("last-epoch", self.epoch.to_string()),
            ("offset", self.offset.to_string()),
            ("floor-epoch", "-1".into()),
            ("floor-offset", "-1".into()),
            ("voting", u8::from(self.voting).to_string()),
            ("ex-primary-epoch", if self.is_uninterrupted { self.epoch.to_string() } else { "-1".into() }),
            ("replid", self.log.as_ref().unwrap_or(&self.id).clone()),
            ("link", link.into()),
            ("primary-host", host.into()),
            ("primary-port", port.into()),
            ("priority", self.priority.to_string()),
            ("handover", u8::from(self.handover).to_string()),
            (
                "quorum-commit",
                u8::from(self.quorum_commit || self.reports_members && !self.members.is_empty()).to_string(),
            ),
            ("foreign-primary", u8::from(self.foreign_primary).to_string()),
        ];
        let majority = [("majority", u8::from(self.majority).to_string())];
        let ids: Vec<_> =
            self.members.iter().map(|addr| long_id(addr.trim_start_matches("127.0.0.1:"))).collect();
        let majority = majority.into_iter().chain(self.reports_members.then(|| ("members", ids.join("+"))));
        let slow = Vec::from_iter(self.slow_disks.iter().map(|port| long_id(port))).join("+");
        let disk = [
            ("disk", self.disk.clone()),
            ("misconf", u8::from(self.misconf).to_string()),
            ("slow-disks", slow),
        ];
        let fields = fields.into_iter().chain(majority).chain(disk);
        let fields =
            fields.chain(self.more_status.iter().map(|(name, value)| (name.as_str(), value.clone())));
        let bulk = |s: &str| Value::Bulk(s.as_bytes().to_vec());
        Value::Array(fields.flat_map(|(k, v)| [bulk(k), bulk(&v)]).collect())
    }

    fn info(&self) -> String {
        let mut out = format!("# Server\r\nrun_id:{}\r\n", self.run);
        if self.tanist {
            out.push_str("tanist_version:0.4.0\r\n");
        }
        if self.misconf {
            out.push_str("aof_last_write_status:err\r\n");
        }
        if self.loading {
            out.push_str("loading:1\r\n");
        }
        let primary = self.role == "master";
        // An idle node has no primary, but is no replica either.
        let word = if primary || self.role == "idle" { "master" } else { "slave" };
        out.push_str(&format!("# Replication\r\nrole:{word}\r\n"));
        if let (false, Some((host, port))) = (primary, self.follows.rsplit_once(':')) {
            out.push_str(&format!(
                "master_host:{host}\r\nmaster_port:{port}\r\nmaster_link_status:{}\r\n",
                if self.link { "up" } else { "down" }
            ));
        }
        out.extend(self.down_for.map(|seconds| format!("master_link_down_since_seconds:{seconds}\r\n")));
        out.push_str(&format!("slave_repl_offset:{}\r\nslave_priority:{}\r\n", self.offset, self.priority));
        out.push_str(&format!("master_repl_offset:{}\r\n", self.offset));
        out.extend(self.log.iter().map(|id| format!("master_replid:{id}\r\n")));
        out.extend(self.previous_log.iter().map(|id| format!("master_replid2:{id}\r\n")));
        for (i, addr) in self.replicas.iter().enumerate() {
            let (host, port) = addr.rsplit_once(':').unwrap_or(("", ""));
            let offset = self.offset.min(1);
            out.push_str(&format!("slave{i}:ip={host},port={port},state=online,offset={offset},lag=0\r\n"));
        }
        for (i, addr) in self.members.iter().enumerate() {
            let id = long_id(addr.trim_start_matches("127.0.0.1:"));
            out.push_str(&format!("tanist_member{i}:id={id},address={addr}\r\n"));
        }
        if self.tanist {
            let role = if primary { "primary" } else { self.role.as_str() };
            let role = if role == "slave" { "replica" } else { role };
            out.push_str(&format!("tanist_role:{role}\r\n"));
        }
        out
    }
}

/// Extends a short id to full length.
pub(crate) fn long_id(short: &str) -> String {
    let mut id: String = short.chars().filter(char::is_ascii_hexdigit).collect();
    while id.len() < 40 {
        id.push('0');
    }
    id
}

/// Returns the words of a command, with ids shortened.
pub(crate) fn shortened(words: &[String]) -> String {
    words
        .iter()
        .map(|w| if w.len() == 40 { w[..6].to_owned() } else { w.clone() })
        .collect::<Vec<_>>()
        .join(" ")
}

/// Returns a reply as one line.
pub(crate) fn text(value: &Value) -> String {
    let join = |v: &[Value]| v.iter().map(text).collect::<Vec<_>>().join(" ");
    match value {
        Value::Null => "(nothing)".into(),
        Value::Int(n) => n.to_string(),
        Value::Error(e) => format!("-{}", String::from_utf8_lossy(e)),
        Value::Array(v) | Value::Push(v) | Value::Set(v) => format!("[{}]", join(v)),
        Value::Map(m) => {
            let fields: Vec<_> = m.iter().map(|(k, v)| format!("{}={}", text(k), text(v))).collect();
            format!("{{{}}}", fields.join(" "))
        }
        other => String::from_utf8_lossy(other.as_bytes().unwrap_or_default()).into_owned(),
    }
}

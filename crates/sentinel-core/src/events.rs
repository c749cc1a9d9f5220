//! Events, as in Redis Sentinel: each is logged and published on the channel of its name. Those of level
//! warning also run the group's notification script.

use crate::group::{Group, NodeIx, PeerIx};
use crate::links::Addr;
use crate::{Level, Output, Report, Sentinel};

/// The subject of an event.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Subject {
    /// The group, named by its primary.
    Group,
    /// A data node.
    Node(NodeIx),
    /// Another sentinel.
    Peer(PeerIx),
}

impl Sentinel {
    /// Returns an instance for a log message that is no event, such as `replica 10.0.0.2:6379 of shop`.
    pub(crate) fn name(&self, g: &Group, subject: Subject) -> String {
        let (kind, addr) = match subject {
            Subject::Node(ix) if ix != g.primary => ("replica", g.nodes.get(&ix).map(|n| &n.addr)),
            Subject::Peer(ix) => ("sentinel", g.peers.get(&ix).map(|p| &p.addr)),
            Subject::Group | Subject::Node(_) => ("primary", Some(&g.primary().addr)),
        };
        format!(
            "{kind} {} of {}",
            addr.map(|addr| self.address(addr)).unwrap_or_default(),
            self.group_name(g)
        )
    }

    /// Returns the name of a group for a log message. That of a shard is only an id.
    pub(crate) fn group_name<'g>(&self, g: &'g Group) -> &'g str {
        if self.embedded.is_some() { "a shard" } else { &g.name }
    }

    /// Returns an instance in the format of events: `<type> <name> <ip> <port> @ <group> <ip> <port>`.
    pub(crate) fn describe(&self, g: &Group, subject: Subject) -> String {
        let names = self.globals.announce_hostnames;
        let primary = &g.primary().addr;
        let at = |kind: &str, name: &str, addr: &Addr| {
            format!(
                "{kind} {name} {} {} @ {} {} {}",
                addr.shown(names),
                addr.port(),
                g.name,
                primary.shown(names),
                primary.port()
            )
        };
        match subject {
            Subject::Node(ix) if ix != g.primary => match g.nodes.get(&ix) {
                Some(n) => at("slave", &n.addr.name(names), &n.addr),
                None => String::new(),
            },
            Subject::Peer(ix) => match g.peers.get(&ix) {
                Some(p) => at("sentinel", &p.run_id.to_string(), &p.addr),
                None => String::new(),
            },
            Subject::Group | Subject::Node(_) => {
                format!("master {} {} {}", g.name, primary.shown(names), primary.port())
            }
        }
    }

    /// Emits an event about an instance, followed by `more` if that is not empty.
    pub(crate) fn event(&mut self, g: &Group, level: Level, name: &str, subject: Subject, more: &str) {
        let mut text = self.describe(g, subject);
        if !more.is_empty() {
            text.push(' ');
            text.push_str(more);
        }
        self.event_text(Some(g), level, name, &text);
    }

    /// Emits an event with its own text.
    pub(crate) fn event_text(&mut self, g: Option<&Group>, level: Level, name: &str, text: &str) {
        let line = format!("{name} {text}");
        self.out.push(match self.embedded {
            Some(_) => Output::Report(Report::Progress(level, line)),
            None => Output::Log { level, line },
        });
        if level > Level::Debug {
            self.publish(name, text);
        }
        if level == Level::Warning
            && let Some(script) = g.and_then(|g| g.settings.notification_script.clone())
        {
            self.schedule_script(script, vec![name.to_owned(), text.to_owned()]);
        }
    }

    /// Writes a line to the log only.
    pub(crate) fn log(&mut self, level: Level, line: impl Into<String>) {
        self.out.push(Output::Log { level, line: line.into() });
    }
}

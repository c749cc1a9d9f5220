//! Renders settings and state as statements of the file, in Redis' order and spelling.

use super::file::{IDENTITY, KNOWN_LOG, NOTE, REMOVAL_KEYS, REMOVALS, WITNESS, WantedStatement};
use super::{Globals, STALE_VIEW};
use crate::Sentinel;
use crate::group::Group;
use crate::links::Addr;
use crate::timing::Timing;
use tanist_protocol::PickPolicy;
use tanist_text::lossless;
use tanist_text::words::quote_if_needed;

/// Collects statements.
struct Statements(Vec<WantedStatement>);

impl Statements {
    /// Adds `sentinel <words>`. The first `identity` words identify the setting.
    fn add(&mut self, required: bool, identity: usize, words: &[&str]) {
        self.add_line("sentinel", required, identity, words);
    }

    fn add_line(&mut self, start: &str, required: bool, identity: usize, words: &[&str]) {
        let text = words.iter().fold(start.to_owned(), |mut text, w| {
            text.push(' ');
            text.push_str(&quote_if_needed(&lossless::bytes(w)));
            text
        });
        let identity = words.iter().take(identity).map(|w| (*w).to_owned()).collect();
        self.0.push(WantedStatement { identity, text, required });
    }
}

impl Sentinel {
    /// Returns the current contents of the configuration file.
    pub(crate) fn render_config(&self) -> String {
        let mut out = Statements(Vec::new());
        let g = &self.globals;
        let yes = |b: bool| if b { "yes" } else { "no" };
        out.add(true, 1, &["myid", &self.me.to_string()]);
        out.add(!g.deny_scripts_reconfig, 1, &["deny-scripts-reconfig", yes(g.deny_scripts_reconfig)]);
        out.add(g.resolve_hostnames, 1, &["resolve-hostnames", yes(g.resolve_hostnames)]);
        out.add(g.announce_hostnames, 1, &["announce-hostnames", yes(g.announce_hostnames)]);
        for group in self.groups.values() {
            self.group_statements(group, &mut out);
        }
        out.add(true, 1, &["current-epoch", &self.epoch.to_string()]);
        announcements(g, &mut out);
        out.0.extend(self.user_statements());
        self.file.render(&out.0)
    }

    fn group_statements(&self, g: &Group, out: &mut Statements) {
        let s = &g.settings;
        let name = g.name.as_str();
        let defaults = Timing::default();
        let ms = |d: std::time::Duration| d.as_millis().to_string();
        let (host, port) = self.written(&g.primary().addr);
        out.add(true, 2, &["monitor", name, &host, &port, &s.quorum.to_string()]);
        let mut setting =
            |required: bool, option: &str, value: &str| out.add(required, 2, &[option, name, value]);
        let has_timeout = s.has_chosen_timeout || s.down_after != defaults.default_down_after;
        setting(has_timeout, "down-after-milliseconds", &ms(s.down_after));
        setting(
            s.failover_timeout != defaults.default_failover_timeout,
            "failover-timeout",
            &ms(s.failover_timeout),
        );
        setting(s.parallel_syncs != 1, "parallel-syncs", &s.parallel_syncs.to_string());
        for (option, value) in [
            ("notification-script", &s.notification_script),
            ("client-reconfig-script", &s.reconfig_script),
            ("auth-pass", &s.auth_pass),
            ("auth-user", &s.auth_user),
        ] {
            if let Some(value) = value {
                setting(true, option, value);
            }
        }
        let reboot = !s.reboot_down_after.is_zero();
        setting(reboot, "master-reboot-down-after-period", &ms(s.reboot_down_after));
        setting(!s.fast_crash, "fast-crash-detection", if s.fast_crash { "yes" } else { "no" });
        setting(s.pick != PickPolicy::default(), "pick-policy", s.pick.word());
        setting(s.stale_view != STALE_VIEW, "stale-view-timeout", &ms(s.stale_view));
        // Redis refuses this line, so it is left out if it changes nothing.
        let is_needed = s.chosen_silence.is_some() && !(has_timeout && s.silent_after().is_zero());
        setting(is_needed, "silent-after-milliseconds", &ms(s.silent_after()));
        setting(true, "config-epoch", &g.config_epoch.to_string());
        setting(true, "leader-epoch", &g.ballot.vote.epoch.to_string());
        if !g.history.is_empty() {
            out.add_line(NOTE.trim_end(), true, 2, &[KNOWN_LOG, name, &g.history.to_string()]);
        }
        if let Some(identity) = g.identity.sealed() {
            let kind = if g.is_cache { "cache" } else { "stored" };
            out.add_line(NOTE.trim_end(), true, 2, &[IDENTITY, name, &identity.to_string(), kind]);
        }
        if !g.removals.is_empty() {
            out.add_line(NOTE.trim_end(), true, 2, &[REMOVALS, name, &g.removals.to_string()]);
        }
        let mut keys = Vec::new();
        for (n, key) in g.nodes.values().filter_map(|n| Some((n, n.removal_key?))) {
            let (host, port) = self.written(&n.addr);
            keys.extend([host, port, key.to_string()]);
        }
        if !keys.is_empty() {
            let words = [REMOVAL_KEYS, name].into_iter().chain(keys.iter().map(String::as_str));
            out.add_line(NOTE.trim_end(), true, 2, &Vec::from_iter(words));
        }
        if let Some(witness) = self.witnesses.get(name) {
            out.add_line(
                NOTE.trim_end(),
                true,
                2,
                &[WITNESS, name, &self.me.to_string(), &witness.record.to_string()],
            );
        }
        for n in g.replicas() {
            let (host, port) = self.written(&n.addr);
            out.add(true, 4, &["known-replica", name, &host, &port]);
        }
        for p in g.peers.values().filter(|p| p.addr.port() != 0) {
            let (host, port) = self.written(&p.addr);
            let id = p.run_id.to_string();
            out.add(true, 0, &["known-sentinel", name, &host, &port, &id]);
            if let Some(last) = out.0.last_mut() {
                last.identity = vec!["known-sentinel".to_owned(), name.to_owned(), id];
            }
        }
        for (from, to) in &s.renames {
            out.add(true, 3, &["rename-command", name, from, to]);
        }
    }

    /// Returns host and port for the file: the host name if there is one, so that it is resolved again.
    fn written(&self, addr: &Addr) -> (String, String) {
        (addr.shown(self.globals.resolve_hostnames), addr.port().to_string())
    }
}

fn announcements(g: &Globals, out: &mut Statements) {
    if let Some(ip) = &g.announce_ip {
        out.add(true, 1, &["announce-ip", ip]);
    }
    if let Some(port) = g.announce_port {
        out.add(true, 1, &["announce-port", &port.to_string()]);
    }
    if let Some(user) = &g.sentinel_user {
        out.add(true, 1, &["sentinel-user", user]);
    }
    if let Some(pass) = &g.sentinel_pass {
        out.add(true, 1, &["sentinel-pass", pass]);
    }
}

//! `SENTINEL SET`, `CONFIG` and `DEBUG`: change settings at runtime.

use super::{Call, Done, Outcome};
use crate::conf::{GROUP_OPTIONS, canonical, is_valid_in_hello, set_option, yes_or_no};
use crate::group::Group;
use crate::{Level, Sentinel, Subject, unusable_script};
use std::time::Duration;
use tanist_config::choice::{Choice, LogLevel};
use tanist_resp::Reply;
use tanist_text::{glob, lossless};

const GLOBAL: &[&str] = &[
    "resolve-hostnames",
    "announce-hostnames",
    "announce-ip",
    "announce-port",
    "sentinel-user",
    "sentinel-pass",
    "loglevel",
];

impl Sentinel {
    /// Applies options in order up to the first invalid one, as in Redis.
    pub(crate) fn cmd_set(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let id = self.named(call)?.id;
        let scripts = scripts_of(call);
        if self.unusable.is_none() && !self.globals.deny_scripts_reconfig && !scripts.is_empty() {
            self.check_scripts(call.session, scripts, call.args);
            return Ok(Done::Later);
        }
        let mut i = 3;
        while i < call.args.len() {
            let option = call.word(i);
            let takes = values_of(&option);
            if i + takes >= call.args.len() {
                return Err(format!(
                    "ERR Unknown option or number of arguments for SENTINEL SET '{}'",
                    call.text(i)
                ));
            }
            let (value, second) = (call.value(i + 1), call.value(i + 2));
            self.with_group(id, |s, g| s.set_one(g, &option, &value, &second)).transpose()?;
            if option == "auth-pass" {
                self.try_node_password(call.session, &call.args[i + 1]);
            }
            i += 1 + takes;
        }
        r.ok();
        Ok(Done::Saving)
    }

    fn set_one(&mut self, g: &mut Group, option: &str, value: &str, second: &str) -> Result<(), String> {
        let unusable = unusable_script(option);
        if unusable.is_some() && self.globals.deny_scripts_reconfig {
            return Err("ERR Reconfiguration of scripts path is denied for security reasons. Check the \
                        deny-scripts-reconfig configuration directive in your Sentinel configuration"
                .into());
        }
        if let Some(error) = unusable
            && self.unusable.iter().flatten().any(|s| s == value)
        {
            // It would be saved, and a sentinel does not start with such a file.
            return Err(format!("ERR {error}"));
        }
        if option == "rename-command" {
            if value.is_empty() || second.is_empty() {
                return Err(format!("ERR Invalid argument '' for SENTINEL SET '{option}'"));
            }
            g.settings.renames.insert(value.to_ascii_uppercase(), second.to_owned());
        } else if option == "excluded" {
            let invalid = || format!("ERR Invalid argument '{value}' for SENTINEL SET '{option}'");
            self.set_exclusions(g, &crate::removals::parse_ids(value).ok_or_else(invalid)?)?;
        } else {
            let name = canonical(option);
            let known = GROUP_OPTIONS.contains(&name.as_str());
            if option == "parallel-syncs" && value.bytes().all(|b| b == b'0') {
                // In Redis, zero would keep replicas from being moved to a new primary. Only the file may set
                // it.
                return Err(format!("ERR Invalid argument '{value}' for SENTINEL SET '{option}'"));
            }
            set_option(&mut g.settings, &name, value).map_err(|_| match known {
                true => format!("ERR Invalid argument '{value}' for SENTINEL SET '{option}'"),
                false => format!("ERR Unknown option or number of arguments for SENTINEL SET '{option}'"),
            })?;
        }
        let shown = match option {
            "auth-pass" => "******".to_owned(),
            "rename-command" => format!("{value} {second}"),
            _ => value.to_owned(),
        };
        self.event(g, Level::Warning, "+set", Subject::Group, &format!("{option} {shown}"));
        if matches!(option, "auth-pass" | "auth-user" | "rename-command") {
            self.reconnect_refusing(g);
        }
        self.update_odown(g);
        Ok(())
    }

    pub(crate) fn cmd_config(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        match call.word(2).as_str() {
            "get" => self.config_get(call, r),
            "set" if call.args.len() >= 5 => {
                self.config_set(call)?;
                r.ok();
                return Ok(Done::Saving);
            }
            _ => r.error(
                "ERR Only SENTINEL CONFIG GET <param> [<param> <param> ...] / SET <param> <value> [<param> \
                          <value> ...] are supported.",
            ),
        }
        Ok(Done::Now)
    }

    fn global(&self, name: &str) -> String {
        let g = &self.globals;
        let yes = |b: bool| if b { "yes" } else { "no" }.to_owned();
        match name {
            "resolve-hostnames" => yes(g.resolve_hostnames),
            "announce-hostnames" => yes(g.announce_hostnames),
            "announce-ip" => g.announce_ip.clone().unwrap_or_default(),
            "announce-port" => g.announce_port.unwrap_or(0).to_string(),
            "sentinel-user" => g.sentinel_user.clone().unwrap_or_default(),
            "sentinel-pass" => g.sentinel_pass.clone().unwrap_or_default(),
            _ => g.loglevel.clone(),
        }
    }

    fn config_get(&self, call: &Call<'_>, r: &mut Reply<'_>) {
        let patterns: Vec<String> = (3..call.args.len()).map(|i| call.word(i)).collect();
        let wanted = |name: &&&str| patterns.iter().any(|p| glob::matches(p.as_bytes(), name.as_bytes()));
        let names: Vec<&&str> = GLOBAL.iter().filter(wanted).collect();
        r.map(names.len());
        for name in names {
            r.bulk_str(name);
            r.bulk(&lossless::bytes(&self.global(name)));
        }
    }

    fn config_set(&mut self, call: &Call<'_>) -> Result<(), String> {
        let mut next = self.globals.clone();
        let mut seen = Vec::new();
        let mut i = 3;
        while i < call.args.len() {
            let (name, value) = (call.word(i), call.value(i + 1));
            if seen.contains(&name) {
                return Err(format!("ERR Duplicate argument '{}' to SENTINEL CONFIG SET", call.text(i)));
            }
            if GLOBAL.contains(&name.as_str()) && i + 1 == call.args.len() {
                return Err(format!("ERR Missing argument '{}' value", call.text(i)));
            }
            seen.push(name.clone());
            let bad = || format!("ERR Invalid value '{value}' to SENTINEL CONFIG SET '{name}'");
            let optional = (!value.is_empty()).then(|| value.clone());
            match name.as_str() {
                "resolve-hostnames" => next.resolve_hostnames = yes_or_no(&value).map_err(|_| bad())?,
                "announce-hostnames" => next.announce_hostnames = yes_or_no(&value).map_err(|_| bad())?,
                "announce-ip" if !value.is_empty() && !is_valid_in_hello(&value) => return Err(bad()),
                "announce-ip" => next.announce_ip = optional,
                "announce-port" => {
                    let port: u16 = value.parse().map_err(|_| bad())?;
                    next.announce_port = (port != 0).then_some(port);
                }
                "sentinel-user" => next.sentinel_user = optional,
                "sentinel-pass" => next.sentinel_pass = optional,
                "loglevel" => next.loglevel = LogLevel::from_word(&value).ok_or_else(bad)?.word().to_owned(),
                _ => return Err(format!("ERR Invalid argument '{}' to SENTINEL CONFIG SET", call.text(i))),
            }
            i += 2;
        }
        let passwords = next.sentinel_user != self.globals.sentinel_user
            || next.sentinel_pass != self.globals.sentinel_pass;
        self.globals = next;
        if passwords {
            self.reconnect_peers();
        }
        Ok(())
    }

    /// Reconnects to the nodes that rejected us, with the new settings. Other connections stay, because the
    /// nodes may be reconfigured later.
    fn reconnect_refusing(&mut self, g: &mut Group) {
        for n in g.nodes.values_mut().filter(|n| n.cmd.is_refusal_logged) {
            n.cmd.is_refusal_logged = false;
            self.reopen_link(&mut n.cmd);
            self.reopen_link(&mut n.sub.link);
        }
    }

    /// Reconnects to the other sentinels, with the new password.
    fn reconnect_peers(&mut self) {
        self.with_each_group(|s, g| {
            for p in g.peers.values_mut() {
                p.link.is_refusal_logged = false;
                s.reopen_link(&mut p.link);
            }
        });
    }

    pub(crate) fn cmd_debug(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        if call.args.len() == 2 {
            let fields = self.timing.fields();
            r.map(fields.len());
            for (name, value) in fields {
                r.bulk_str(&name.to_ascii_uppercase());
                r.bulk_str(&value.as_millis().to_string());
            }
            return Ok(Done::Now);
        }
        let mut next = self.timing.clone();
        let mut i = 2;
        while i < call.args.len() {
            let name = call.word(i);
            let known = next.fields().into_iter().find(|(n, _)| *n == name);
            let (Some((_, slot)), true) = (known, i + 1 < call.args.len()) else {
                return Err(format!(
                    "ERR Unknown option or number of arguments for SENTINEL DEBUG '{}'",
                    call.text(i)
                ));
            };
            let ms = call.number(i + 1).and_then(|n| u64::try_from(n).ok()).filter(|n| *n > 0);
            let invalid = format!("ERR Invalid argument '{}' for SENTINEL DEBUG '{name}'", call.text(i + 1));
            *slot = Duration::from_millis(ms.ok_or(invalid)?);
            i += 2;
        }
        self.timing = next;
        r.ok();
        Ok(Done::Now)
    }
}

/// Returns the number of values of an option of `SENTINEL SET`.
fn values_of(option: &str) -> usize {
    if option == "rename-command" { 2 } else { 1 }
}

/// Returns the scripts in a `SENTINEL SET`.
fn scripts_of(call: &Call<'_>) -> Vec<String> {
    let (mut scripts, mut i) = (Vec::new(), 3);
    while i + 1 < call.args.len() {
        let (option, value) = (call.word(i), call.value(i + 1));
        if unusable_script(&option).is_some() && !value.is_empty() {
            scripts.push(value);
        }
        i += 1 + values_of(&option);
    }
    scripts
}

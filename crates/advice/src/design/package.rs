//! Writes the scripts and the instructions that run a design with the Debian package.

use std::fmt::Write as _;

use tanist_topology::DEFAULT_NAME;

use super::choices::BUSY_TIMEOUT;
use super::{Design, Host, Placed, Replication};

/// Installs the package and stops its node. The settings of a design could delete the data of an earlier installation.
const INSTALL: &str = r#"set -eu
if [ -e /etc/tanist ] || [ -e /var/lib/tanist ]; then
    echo 'This script is only for a new host, but /etc/tanist or /var/lib/tanist exists.' >&2
    exit 1
fi
package=$(realpath "${1:?name the file of the package}")
apt-get install --yes "$package"
systemctl stop tanist-server
# Remove the empty files of that first start, which a node with other settings would not load.
find /var/lib/tanist -mindepth 1 -delete
cd "$(dirname "$0")"
"#;

impl Design {
    /// Whether `tanist join` can form it. That command runs one node on each host, in a group with a sentinel beside it.
    fn can_join(&self) -> bool {
        let choices = &self.choices;
        let hosts = if choices.shards > 1 { choices.nodes() } else { choices.sentinels };
        hosts > 1 && self.hosts.len() == hosts && choices.nodes_per_host() == 1
    }

    /// Returns the script that installs the package on a host, with the settings of its members.
    pub(super) fn install_script(&self, host: &Host) -> String {
        INSTALL.to_owned() + &if self.can_join() { self.settings_for_join(host) } else { instances(host) }
    }

    fn settings_for_join(&self, host: &Host) -> String {
        let append = |file: &str, mut lines: Vec<String>| {
            lines.extend((!host.zone.is_empty()).then(|| format!("availability-zone {}", host.zone)));
            format!("cat >>/etc/tanist/{file} <<'END'\n{}\nEND\n", lines.join("\n"))
        };
        let mut script = append("tanist.conf", self.choices.node_directives());
        if self.choices.sentinels > 0 {
            let timeouts = vec![
                format!("sentinel down-after-milliseconds {DEFAULT_NAME} {}", BUSY_TIMEOUT.as_millis()),
                format!("sentinel silent-after-milliseconds {DEFAULT_NAME} {}", self.choices.silent_after_ms),
            ];
            script += &append("sentinel.conf", timeouts);
        }
        script + "systemctl start tanist-server\n"
    }

    /// Returns the section of the README. `last_step` forms the deployment if `tanist join` cannot.
    pub(super) fn package_instructions(&self, last_step: &str) -> String {
        let choices = &self.choices;
        let install = "Copy the Debian package and the host's directory in `hosts` to each host, and run this there as root:\n\n\
                       ```sh\nsh install.sh ./tanist_*.deb\n```\n";
        if !self.can_join() {
            return format!(
                "{install}\nThe script starts a service for each member, because `tanist join` cannot place the members as \
                 this design does. When all of them run, set `REDISCLI_AUTH` to the password, and run this once:\n\n\
                 ```sh\n{last_step}\n```\n"
            );
        }
        let mut hosts: Vec<&Host> = self.hosts.iter().collect();
        hosts.sort_by_key(|host| host.members.iter().all(|member| member.role != "primary"));
        let mut arguments = Vec::from_iter(hosts.iter().map(|host| host.name.as_str())).join(" ");
        if choices.shards > 1 {
            _ = write!(arguments, " --shards {}", choices.shards);
        }
        arguments += if choices.replication == Replication::QuorumCommit {
            " --quorum-commit"
        } else {
            " --quorum-commit=no"
        };
        let surplus = match hosts.len() > choices.nodes() {
            true => {
                "The command runs a node beside each sentinel, so the group gets one more replica than the design needs. "
            }
            false => "",
        };
        format!(
            "{install}\nWhen the script has run on all hosts, set `TANIST_PASSWORD` to the password, and run this on each:\n\n\
             ```sh\ntanist join {arguments}\n```\n\n\
             {surplus}To replace a host, repeat both steps there, and add `--existing` to the second.\n"
        )
    }
}

/// Returns the commands that run each member of a host as an instance of the package's units, named after its port.
fn instances(host: &Host) -> String {
    let mut script = "systemctl disable tanist-server\n".to_owned();
    for Placed { role, port, .. } in &host.members {
        let (kind, file, unit, dir) = match *role {
            "sentinel" => ("sentinel", "sentinel", "sentinel", String::new()),
            _ => ("node", "tanist", "server", format!("/{port}")),
        };
        let target = format!("/etc/tanist/{file}-{port}.conf");
        _ = writeln!(
            script,
            "\ninstall -o tanist -g tanist -m 640 {kind}-{port}/{file}.conf {target}\n\
             sed -i 's|^dir .*|dir /var/lib/tanist{dir}|' {target}\n\
             echo 'logfile /var/log/tanist/{unit}-{port}.log' >>{target}\n\
             systemctl enable --now tanist-{unit}@{port}"
        );
    }
    script
}

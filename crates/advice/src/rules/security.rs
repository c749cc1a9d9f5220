//! The rules about passwords and encryption.

use std::time::Duration;

use super::Severity::{Critical, Warning};
use super::{Effect, Fix, Found, Rule};
use crate::case::Case;
use crate::deployment::{Node, listens_widely};
use crate::units::time;

/// A certificate should be renewed this long before it expires.
const RENEWAL: Duration = Duration::from_secs(14 * 86_400);

pub(super) const OPEN: &str = "open-to-the-network";

#[rustfmt::skip]
pub(super) const RULES: &[Rule] = &[
    Rule::new(
        OPEN,
        open,
        [
            "Any program that reaches the port can read and delete all data, or replace the primary.",
            "Set a password on the nodes and the sentinels.",
            "operate/security.md#passwords-and-users",
        ],
    ),
    Rule::new("partial-tls", partial_tls, [
        "Data and passwords still cross the network unencrypted, or will stop crossing it when a certificate expires.",
        "Follow the steps of the manual in their order. If you only close the plain port, the replicas lose their primary.",
        "operate/security.md#encrypt-a-running-group",
    ]),
];

fn open(case: &Case<'_>, found: &mut Found) {
    let needs_certificate = |node: &Node| node.config.port == 0 && node.setting("tls-auth-clients") == "yes";
    for node in case.configured().filter(|node| !node.config.protected_mode && listens_widely(&node.config)) {
        if node.admits_anybody() && !needs_certificate(node) {
            let evidence = format!(
                "protected-mode is no, bind is '{}', and the user default has no password",
                node.setting("bind")
            );
            let has_own_user =
                case.configured().any(|node| !["", "default"].contains(&&*node.config.masteruser));
            let fix = Fix::text(match has_own_user {
                true => {
                    "Give the user `default` of every node a password with `requirepass`, and give that to the sentinels and clients."
                }
                false => {
                    "Send every node `CONFIG SET masterauth PASSWORD requirepass PASSWORD` and `CONFIG REWRITE`, and give the password to the sentinels and clients."
                }
            });
            found.at(node, Critical, evidence, fix);
        }
    }
    for sentinel in case.sentinels().filter(|sentinel| sentinel.is_open) {
        let fix = Fix::text("Give all sentinels the same `requirepass`.");
        found.at(sentinel, Warning, "it listens to other hosts, and the user default has no password", fix);
    }
}

fn partial_tls(case: &Case<'_>, found: &mut Found) {
    for node in case.configured().filter(|node| node.config.tls_port != 0) {
        if node.config.port != 0 {
            found.at(node, Warning, "tls-port is set, but the plain port is open too", Fix::Remedy);
        }
        if case.has_replicas && !node.config.tls_replication {
            found.at(node, Warning, "tls-port is set, but tls-replication is no", Fix::Remedy);
        }
        let Some(info) = node.info() else { continue };
        if let Some(problem) = &info.tls_problem {
            let evidence = format!("other members would refuse its certificate: {problem}");
            let fix = Fix::text("Give it a valid certificate for servers and clients.");
            found.at(node, Critical, evidence, fix).causes(Effect::Defect);
        }
        let (own, others) = (
            info.server_certificate_seconds,
            [info.client_certificate_seconds, info.authority_certificate_seconds],
        );
        // Zero also stands for a certificate that is not configured.
        let left = others.into_iter().flatten().filter(|seconds| *seconds != 0).chain(own).min();
        let (severity, evidence) =
            match left.map(|seconds| Duration::from_secs(seconds.max(0).unsigned_abs())) {
                Some(Duration::ZERO) => (Critical, "a certificate that it uses has expired".to_owned()),
                Some(left) if left < RENEWAL => {
                    (Warning, format!("a certificate that it uses expires in {}", time(left)))
                }
                _ => continue,
            };
        found.at(
            node,
            severity,
            evidence,
            "Renew the certificate, and set `tls-cert-file` again with `CONFIG SET`.",
        );
    }
}

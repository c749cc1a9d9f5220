//! The directory of `tanist up` as the target of a command.

use std::io::ErrorKind;
use std::path::Path;

use anyhow::Result;
use tanist_admin::suggest::Access;
use tanist_admin::target::{Directories, Shape, Target, password_variable};
use tanist_client::{Account, TlsOptions};
use tanist_local::group::Layout;
use tanist_topology::Kind;

/// The directories on this host.
pub(crate) struct Local;

impl Directories for Local {
    fn has_group(&self, dir: &Path) -> bool {
        Layout::exists(dir) || dir.read_dir().is_err_and(|error| error.kind() == ErrorKind::PermissionDenied)
    }

    fn read(&self, dir: &Path) -> Result<Target> {
        Ok(Target { dir: Some(dir.to_owned()), ..target(&Layout::load(dir)?) })
    }
}

/// Returns the members in a directory, with the logins that it stores.
pub(crate) fn target(layout: &Layout) -> Target {
    let kinds = [Kind::Node, Kind::Sentinel];
    let [node_account, sentinel_account] =
        kinds.map(|kind| Account::with_password(layout.login_password(kind)));
    let protected = kinds.into_iter().filter(|kind| layout.password(*kind).is_some());
    Target {
        dir: Some(layout.dir.clone()),
        shape: if layout.is_cluster() { Shape::Cluster } else { Shape::Group },
        members: layout.members.iter().map(|member| (member.kind, member.addr().to_string())).collect(),
        name: Some(layout.name.clone()),
        preferred_name: None,
        node_account,
        sentinel_account,
        access: Access {
            sentinel: layout.sentinels().next().map(|first| first.addr().to_string()).unwrap_or_default(),
            tls: TlsOptions::trusting(layout.authority().as_deref()),
            passwords: protected.map(password_variable).collect(),
            ..Access::default()
        },
    }
}

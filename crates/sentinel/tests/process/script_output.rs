//! Output of scripts that run as child processes.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};

use anyhow::Result;
use tanist_local::process::Process;
use tanist_local::{Directory, ports};

use super::{PROGRAM, configure};

#[test]
fn script_output_goes_to_standard_output() -> Result<()> {
    let dir = Directory::new("script-output")?;
    let script = dir.join("notify");
    fs::write(&script, "#!/bin/sh\necho \"event $1\"\n")?;
    fs::set_permissions(&script, fs::Permissions::from_mode(0o755))?;
    let group = format!("sentinel monitor m 127.0.0.1 {} 1\n", ports::free_block(1)?);
    let down = "sentinel down-after-milliseconds m 1\n";
    let mut command = Command::new(PROGRAM);
    configure(
        &mut command,
        &dir,
        format!("{group}{down}sentinel notification-script m {}", script.display()),
    )?;
    let mut sentinel = Process::spawn(command.stdout(Stdio::piped()).stderr(Stdio::null()))?;
    // The log goes there too, and continues because the primary is down.
    assert!(sentinel.lines().take(30).any(|line| line == "event +monitor"));
    Ok(())
}

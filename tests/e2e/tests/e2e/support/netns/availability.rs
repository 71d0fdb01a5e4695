//! Checks whether tests can create networks on this machine, and runs the commands that do.

use std::io::{ErrorKind, Write as _};
use std::process::{Command, Stdio};
use std::sync::OnceLock;

use super::fault::{Fault, script};

/// Runs a command to its end with this as its input.
pub(super) fn run(args: &[&str], input: &str) -> Result<String, String> {
    let command_line = args.join(" ");
    let child = Command::new(args[0])
        .args(&args[1..])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn();
    let mut child = child.map_err(|error| match error.kind() {
        ErrorKind::NotFound => {
            format!("there is no `{}` (hint: install iproute2 and nftables)", args[0])
        }
        _ => format!("{command_line}: {error}"),
    })?;
    // It may end without reading its input. Then its exit status shows the error.
    let _ = child.stdin.take().unwrap().write_all(input.as_bytes());
    let output = child.wait_with_output().map_err(|error| format!("{command_line}: {error}"))?;
    if !output.status.success() {
        return Err(format!("{command_line}: {}", String::from_utf8_lossy(&output.stderr).trim()));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Why tests cannot create networks here, if they cannot. This is checked by creating one.
pub(super) fn why_unavailable() -> Option<&'static str> {
    static OBSTACLE: OnceLock<Option<String>> = OnceLock::new();
    let cached = OBSTACLE.get_or_init(|| {
        let name = format!("{}probe", super::lab::own_prefix());
        let created = run(&["ip", "netns", "add", &name], "").and_then(|_| {
            let link = ["ip", "-n", &name, "link", "add", "one", "type", "veth", "peer", "two"];
            run(&link, "")?;
            // This rule needs the most features of the kernel.
            let rule = script(&[Fault::Lossy("", &[""], 20)], &|_| "10.99.0.1".to_owned());
            run(&["ip", "netns", "exec", &name, "nft", "-f", "-"], &rule)?;
            let forward = "echo 1 > /proc/sys/net/ipv4/ip_forward";
            run(&["ip", "netns", "exec", &name, "sh", "-c", forward], "")
        });
        let _ = run(&["ip", "netns", "del", &name], "");
        created.err()
    });
    cached.as_deref()
}

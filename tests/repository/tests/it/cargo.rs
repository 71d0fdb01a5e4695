//! Asks Cargo about the workspace.

use std::process::Command;

use serde_json::Value;

/// Runs a Cargo command, and returns its stdout.
pub(crate) fn cargo(args: &[&str]) -> String {
    output(Command::new(env!("CARGO")).args(args).arg("--locked"))
}

/// The output of `cargo metadata` with these flags.
pub(crate) fn metadata(flags: &[&str]) -> Value {
    cargo(&[&["metadata", "--format-version=1"], flags].concat()).parse().unwrap()
}

/// The packages of the workspace.
pub(crate) fn members() -> Vec<Value> {
    let members = metadata(&["--no-deps"])["packages"].as_array().unwrap().clone();
    assert!(members.len() > 40, "{members:?}");
    members
}

/// The platform that this compiler builds for.
pub(crate) fn host() -> String {
    let version = output(Command::new("rustc").arg("-vV"));
    version.lines().find_map(|line| line.strip_prefix("host: ")).unwrap().to_owned()
}

fn output(command: &mut Command) -> String {
    let output = command.current_dir(env!("CARGO_MANIFEST_DIR")).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

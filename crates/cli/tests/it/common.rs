//! Helpers for tests that run the `multibeam` binary.

use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use multibeam_fixtures::suites;

/// A `multibeam` command that runs in `home`, with its own cache.
pub(crate) fn multibeam(home: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_multibeam"));
    command.env("XDG_CACHE_HOME", home.join("cache")).current_dir(home);
    command.env_remove("MULTIBEAM_LOG").env_remove("MULTIBEAM_RESULTS").stdin(Stdio::null());
    command
}

pub(crate) fn run(command: &mut Command) -> (i32, String, String) {
    let Output { status, stdout, stderr } = command.output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (status.code().unwrap(), text(stdout), text(stderr))
}

/// A fixture suite with the oldest Ginkgo.
pub(crate) fn suite(name: &str) -> PathBuf {
    suites::built(suites::OLDEST, name)
}

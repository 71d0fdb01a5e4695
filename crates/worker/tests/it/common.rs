//! Helpers for tests that start real processes.

pub(crate) mod session;

use std::path::Path;
use std::time::Duration;

use multibeam_worker::suite::process::GuardProgram;

/// The guard for these tests.
pub(crate) fn guard() -> GuardProgram {
    GuardProgram::at(env!("CARGO_BIN_EXE_guard-fixture"))
}

/// Whether a process exists and is not a zombie.
pub(crate) fn alive(pid: i32) -> bool {
    std::fs::read_to_string(format!("/proc/{pid}/stat"))
        .is_ok_and(|stat| !stat.rsplit(')').next().unwrap().trim_start().starts_with(['Z', 'X']))
}

/// Polls until `poll` returns a value. Panics after about a minute, which allows for a busy machine.
pub(crate) async fn eventually<T>(description: &str, mut poll: impl FnMut() -> Option<T>) -> T {
    for _ in 0..6000 {
        if let Some(value) = poll() {
            return value;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("never happened: {description}");
}

/// The number that a fixture has written to a file, followed by a line break.
pub(crate) async fn number_in(path: &Path) -> i32 {
    eventually(&format!("a number in {}", path.display()), || {
        let text = std::fs::read_to_string(path).ok()?;
        text.strip_suffix('\n')?.parse().ok()
    })
    .await
}

//! Waits for something, without requiring that it is fast.

use std::time::{Duration, Instant};

/// How long a test waits for anything. This is much longer than necessary, even on a busy machine.
pub const WAIT_TIMEOUT: Duration = Duration::from_secs(300);

/// Repeats a question until there is an answer.
pub fn wait_for<T>(what: &str, mut ask: impl FnMut() -> Option<T>) -> T {
    let begun = Instant::now();
    loop {
        let asked = Instant::now();
        if let Some(answer) = ask() {
            return answer;
        }
        assert!(begun.elapsed() < WAIT_TIMEOUT, "waited {WAIT_TIMEOUT:?} for {what}");
        // Some questions start programs. In a long wait, they may take only a tenth of the time.
        let pause = (asked.elapsed() * 9).min(begun.elapsed() / 10);
        std::thread::sleep(pause.clamp(Duration::from_millis(20), Duration::from_millis(300)));
    }
}

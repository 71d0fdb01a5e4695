//! Reads the value of `--ginkgo.flake-attempts` from a suite's arguments.

use super::parse_flag;

/// How often Ginkgo can run a failing spec, according to the arguments of the suite. The default is 1.
pub fn flake_attempts(args: &[String]) -> u32 {
    let mut attempts = 1;
    for (index, arg) in args.iter().enumerate() {
        if let Some(("ginkgo.flake-attempts" | "ginkgo.flakeAttempts", value)) = parse_flag(arg) {
            let value = value.or_else(|| args.get(index + 1).map(String::as_str));
            attempts = value.and_then(|value| value.parse().ok()).unwrap_or(1);
        }
    }
    attempts.max(1)
}

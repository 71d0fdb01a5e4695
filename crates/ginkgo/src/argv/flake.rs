//! Reads the value of `--ginkgo.flake-attempts` from a suite's arguments.

use super::parse_flag;

/// Both spellings of the flag.
pub const FLAKE_ATTEMPTS_FLAGS: [&str; 2] = ["ginkgo.flake-attempts", "ginkgo.flakeAttempts"];

/// How often Ginkgo can run a failing spec, according to the arguments of the suite. The default is 1.
pub fn flake_attempts(args: &[String]) -> u32 {
    let mut attempts = 1;
    for (index, arg) in args.iter().enumerate() {
        if let Some((name, value)) = parse_flag(arg)
            && FLAKE_ATTEMPTS_FLAGS.contains(&name)
        {
            let value = value.or_else(|| args.get(index + 1).map(String::as_str));
            attempts = value.and_then(|value| value.parse().ok()).unwrap_or(1);
        }
    }
    attempts.max(1)
}

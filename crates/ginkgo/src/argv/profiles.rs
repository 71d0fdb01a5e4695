//! Handles the profile flags of Go test binaries, so that each process writes to a separate file.

use std::path::{Path, PathBuf};

use super::{SuiteOptions, parse_flag};

const COVER_PROFILE_FLAG: &str = "test.coverprofile";

const PROFILE_FILE_FLAGS: [&str; 7] = [
    COVER_PROFILE_FLAG,
    "test.blockprofile",
    "test.cpuprofile",
    "test.memprofile",
    "test.mutexprofile",
    "test.testlogfile",
    "test.trace",
];

impl SuiteOptions {
    /// The flags that name a profile.
    pub const PROFILE_FLAGS: [&str; 7] = PROFILE_FILE_FLAGS;

    /// The same options, but with `suffix` at the end of the name of each profile.
    pub fn with_profile_suffix(&self, suffix: &str) -> Self {
        let mut options = self.clone();
        for (index, name, value) in flag_values(&self.args) {
            if PROFILE_FILE_FLAGS.contains(&name) && is_file(value) {
                options.args[index].push_str(suffix);
            }
        }
        options
    }

    /// The path of the coverage profile, if one is requested. A relative path starts in the suite's working directory.
    pub fn cover_profile(&self) -> Option<PathBuf> {
        let last_value = |flag_name: &str| {
            let values = flag_values(&self.args).filter(|(_, name, _)| *name == flag_name);
            values.last().map(|(.., value)| value)
        };
        let profile = last_value(COVER_PROFILE_FLAG).filter(|value| is_file(value))?;
        Some(Path::new(last_value("test.outputdir").unwrap_or_default()).join(profile))
    }
}

/// Yields `(index, name, value)` for each flag, where `args[index]` contains the value. A flag without `=` is assumed
/// to take the next argument as its value.
fn flag_values(args: &[String]) -> impl Iterator<Item = (usize, &str, &str)> {
    args.iter().enumerate().filter_map(|(index, arg)| match parse_flag(arg)? {
        (name, Some(value)) => Some((index, name, value)),
        (name, None) => Some((index + 1, name, args.get(index + 1)?.as_str())),
    })
}

fn is_file(value: &str) -> bool {
    let is_device = value.starts_with("/dev/") && !value.starts_with("/dev/shm/");
    !value.is_empty() && !is_device
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(args: &str) -> SuiteOptions {
        let args = args.split(' ').map(str::to_owned).collect();
        SuiteOptions { args, ..SuiteOptions::default() }
    }

    #[test]
    fn each_profile_gets_a_name_of_its_own() {
        let shared = options("-test.cpuprofile cpu --test.trace=t -test.memprofile=/dev/null -x=y");
        let suffixed =
            options("-test.cpuprofile cpu.1 --test.trace=t.1 -test.memprofile=/dev/null -x=y");
        assert_eq!(shared.with_profile_suffix(".1"), suffixed);
    }

    #[test]
    fn the_coverage_profile_is_where_go_would_write_it() {
        for (args, path) in [
            ("-test.coverprofile=a --test.coverprofile b", Some("b")),
            ("-test.coverprofile=a -test.outputdir=out", Some("out/a")),
            ("-test.coverprofile=/a -test.outputdir=out", Some("/a")),
            ("-test.coverprofile=", None),
            ("-test.outputdir=out", None),
        ] {
            assert_eq!(options(args).cover_profile(), path.map(PathBuf::from), "{args}");
        }
    }
}

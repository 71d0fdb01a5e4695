//! Parses the arguments that users pass to `e2e.test`, and extracts those that correspond to run settings.

use std::path::Path;
use std::time::Duration;

use multibeam_ginkgo::argv::given::{
    parse_go_duration, replace_values, take_flag_values, take_switch,
};
use multibeam_support::error::Error;

/// The settings in the arguments of a suite.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SuiteArguments {
    /// The patterns of `--ginkgo.focus`, including empty ones.
    pub focus: Vec<String>,
    /// The patterns of `--ginkgo.skip`, including empty ones.
    pub skip: Vec<String>,
    /// The last `--ginkgo.label-filter`, which may be empty.
    pub label_filter: Option<String>,
    /// The shorter of `--ginkgo.timeout` and `--test.timeout`. Zero means no timeout.
    pub timeout: Option<Duration>,
    /// `--ginkgo.seed`.
    pub seed: Option<i64>,
    /// `--ginkgo.fail-fast`.
    pub fail_fast: Option<bool>,
    /// All other arguments.
    pub rest: Vec<String>,
}

impl SuiteArguments {
    /// Splits a suite's arguments into run settings and the rest.
    ///
    /// # Errors
    /// When a value is invalid.
    pub fn parse(args: &[String]) -> Result<Self, Error> {
        let mut rest: Vec<String> = Vec::new();
        for arg in args {
            match rest.last_mut() {
                // Rewrite `--name ""` as `--name=`.
                Some(last) if arg.is_empty() && last.starts_with('-') && !last.contains('=') => {
                    last.push('=');
                }
                _ => rest.push(arg.clone()),
            }
        }
        // Drop flags that have no effect: suite processes never use colors, and run once.
        take_switch(&mut rest, &["ginkgo.no-color", "ginkgo.noColor"]);
        rest.retain(|arg| arg.trim_start_matches('-') != "test.count=1");
        let ginkgo_timeout = take_last_value(
            &mut rest,
            "ginkgo.timeout",
            "a duration such as 90m",
            parse_go_duration,
        )?;
        let go_timeout = take_last_value(
            &mut rest,
            "test.timeout",
            "a duration such as 90m",
            parse_go_duration,
        )?;
        let shortest =
            [ginkgo_timeout, go_timeout].into_iter().flatten().filter(|time| !time.is_zero()).min();
        Ok(Self {
            timeout: shortest.or(ginkgo_timeout),
            seed: take_last_value(&mut rest, "ginkgo.seed", "a number", |text| text.parse().ok())?,
            focus: take_flag_values(&mut rest, &["ginkgo.focus"]),
            skip: take_flag_values(&mut rest, &["ginkgo.skip"]),
            label_filter: take_flag_values(&mut rest, &["ginkgo.label-filter"]).pop(),
            fail_fast: take_switch(&mut rest, &["ginkgo.fail-fast", "ginkgo.failFast"]),
            rest,
        })
    }
}

fn take_last_value<T>(
    args: &mut Vec<String>,
    name: &str,
    expected: &str,
    parse: fn(&str) -> Option<T>,
) -> Result<Option<T>, Error> {
    let invalid = |text| Error::input(format!("expected {expected} for --{name}, got {text:?}"));
    take_flag_values(args, &[name])
        .pop()
        .map(|text| parse(&text).ok_or_else(|| invalid(text)))
        .transpose()
}

/// Calls `replace` for each flag value that names an existing file or directory, passing the value and its absolute
/// path. If `replace` returns a string, that string replaces the value. Relative paths are resolved against `base`.
pub(crate) fn replace_path_arguments(
    args: &mut [String],
    base: &Path,
    mut replace: impl FnMut(&Path, String) -> Option<String>,
) {
    replace_values(args, |name, value| {
        // Skip Ginkgo's and Go's flags, whose values are patterns or output paths, never input files. Also skip values
        // without `/` or `.`, because such a word would match a file name only by coincidence.
        let may_be_input = !name.starts_with("ginkgo.") && !name.starts_with("test.");
        let path = (may_be_input && value.contains(['/', '.'])).then(|| base.join(value))?;
        replace(Path::new(value), absolute_path_if_exists(&path)?)
    });
}

/// The absolute path of an existing file or directory. Only the parent is canonicalized, so a symlink keeps its name.
pub(crate) fn absolute_path_if_exists(path: &Path) -> Option<String> {
    let path = std::path::absolute(path).ok().filter(|path| path.exists())?;
    let resolved = match (path.parent(), path.file_name()) {
        (Some(parent), Some(name)) => parent.canonicalize().ok()?.join(name),
        _ => path.canonicalize().ok()?,
    };
    resolved.into_os_string().into_string().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn run_settings_are_extracted_from_the_arguments() {
        let line = "--ginkgo.focus=a -ginkgo.focus b --ginkgo.skip= --node-os  --ginkgo.timeout=24h \
                    -test.timeout=60m --ginkgo.no-color --ginkgo.label-filter=x --ginkgo.label-filter=";
        let parsed =
            SuiteArguments::parse(&Vec::from_iter(line.split(' ').map(str::to_owned))).unwrap();
        let expected = SuiteArguments {
            focus: vec!["a".into(), "b".into()],
            skip: vec![String::new()],
            label_filter: Some(String::new()),
            timeout: Some(Duration::from_secs(3600)),
            rest: vec!["--node-os=".into()],
            ..SuiteArguments::default()
        };
        assert_eq!(parsed, expected);
        let wrong = SuiteArguments::parse(&["--ginkgo.timeout=5".into()]).unwrap_err();
        assert!(wrong.message().contains("--ginkgo.timeout"), "{wrong}");
    }
}

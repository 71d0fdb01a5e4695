//! Builds the command lines of Ginkgo suite binaries, for running specs and for discovery. Discovery lists the specs
//! with a dry run, or with a [probe](crate::probe): a parallel run in which no spec is executed.
//!
//! If a flag is repeated, Go's flag package uses the last value, and it stops at the first word that is not a flag. So
//! Multibeam's flags come first, where they are certain to be parsed, and user arguments that would override them are
//! rejected.

mod filters;
mod flake;
pub mod given;
mod patterns;
mod profiles;

use std::time::Duration;

use multibeam_text::Hinted;
use thiserror::Error;

pub use flake::{FLAKE_ATTEMPTS_FLAGS, flake_attempts};
pub(crate) use patterns::{compact_skip_patterns, distinguishing_patterns};
pub use patterns::{exact_skip_patterns, quote_meta};

pub use self::filters::Filters;

/// Maximum length of an argument, in bytes. Linux accepts 128 KiB, including the final NUL; this leaves a margin.
pub(crate) const MAX_ARGUMENT_BYTES: usize = 100 * 1024;

/// Time limit for the whole suite. Ginkgo's own default of one hour is too short for a conformance run.
pub const DEFAULT_TIMEOUT: Duration = multibeam_model::run::DEFAULT_SUITE_TIMEOUT;

/// A pattern that matches no spec, because every spec text starts with the suite description.
const MATCHES_NOTHING: &str = "^multibeam selects nothing$";

/// Flags that only Multibeam may set, including Ginkgo's deprecated spellings.
const RESERVED_FLAGS: [&str; 18] = [
    "ginkgo.seed",
    "ginkgo.randomize-all",
    "ginkgo.randomizeAllSpecs",
    "ginkgo.dry-run",
    "ginkgo.dryRun",
    "ginkgo.timeout",
    "ginkgo.no-color",
    "ginkgo.noColor",
    "ginkgo.parallel.process",
    "ginkgo.parallel.total",
    "ginkgo.parallel.host",
    "ginkgo.json-report",
    "ginkgo.gojson-report",
    "ginkgo.junit-report",
    "ginkgo.reportFile",
    "ginkgo.teamcity-report",
    "test.count",
    "test.parallel",
];

/// Flags that select specs. A suite may add its own filters, so suite processes get the effective filters from the dry
/// run instead of the user's.
const FILTER_FLAGS: [&str; 6] = [
    "ginkgo.focus",
    "ginkgo.skip",
    "ginkgo.focus-file",
    "ginkgo.skip-file",
    "ginkgo.label-filter",
    "ginkgo.sem-ver-filter",
];

/// Flags for a directory to write to, which processes must not share.
const OUTPUT_DIRECTORY_FLAGS: [&str; 1] = ["report-dir"];

/// Other flags that make a suite write or send something. They do not influence which specs there are, so
/// discovery leaves them out.
const OUTPUT_FLAGS: [&str; 11] = [
    INTERCEPTOR_MODE_FLAG,
    "progress-report-url",
    "test.blockprofile",
    "test.coverprofile",
    "test.cpuprofile",
    "test.gocoverdir",
    "test.memprofile",
    "test.mutexprofile",
    "test.outputdir",
    "test.testlogfile",
    "test.trace",
];

const INTERCEPTOR_MODE_FLAG: &str = "ginkgo.output-interceptor-mode";

/// The user's settings for a suite.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SuiteOptions {
    /// Regular expressions for `--ginkgo.focus`.
    pub focus: Vec<String>,
    /// Regular expressions for `--ginkgo.skip`.
    pub skip: Vec<String>,
    /// The value of `--ginkgo.label-filter`.
    pub label_filter: Option<String>,
    /// The value of `--ginkgo.timeout`, which each process measures from its own start.
    pub timeout: Duration,
    /// Whether to set `--ginkgo.randomize-all`. The suite can also do that itself.
    pub randomize_all: bool,
    /// All other arguments, such as `--provider=local`.
    pub args: Vec<String>,
}

impl Default for SuiteOptions {
    fn default() -> Self {
        Self {
            focus: Vec::new(),
            skip: Vec::new(),
            label_filter: None,
            timeout: DEFAULT_TIMEOUT,
            randomize_all: false,
            args: Vec::new(),
        }
    }
}

/// Why the command line cannot be built.
#[derive(Debug, Error, PartialEq, Eq, Hinted)]
pub enum ArgvError {
    /// The user set a flag that is reserved for Multibeam.
    #[message("expected arguments of the suite without --{flag}, which is set for each process")]
    #[hint("remove it; the run file has keys for focus, skip, label filter, timeout, and seed")]
    Owned {
        /// Name of the flag.
        flag: String,
    },
    /// Go's flag package would ignore everything after this argument.
    #[message(
        "expected a flag in the arguments of the suite, got {argument:?}; the suite would ignore all flags after it"
    )]
    #[hint("write --name=value")]
    NotAFlag {
        /// The argument.
        argument: String,
    },
    /// The argument is too long for the kernel.
    #[message(
        "expected arguments shorter than {MAX_ARGUMENT_BYTES} bytes, got one of {length} bytes that begins with \
         {start:?}"
    )]
    TooLong {
        /// Length in bytes.
        length: usize,
        /// The argument's beginning.
        start: String,
    },
    /// Programs cannot have arguments with NUL bytes.
    #[message("expected arguments without NUL bytes, got {argument:?}")]
    ZeroByte {
        /// The argument.
        argument: String,
    },
}

/// How to handle a user-supplied flag.
#[derive(Clone, Copy)]
enum FlagAction<'a> {
    /// Keep the flag as it was written.
    Keep,
    /// Keep the flag, with name and value in a single argument.
    Join,
    /// Set the flag to this value.
    Set(&'a str),
    /// Leave the flag out.
    Drop,
}

/// The settings for one suite process in a parallel Ginkgo run.
#[derive(Debug, Clone)]
pub struct ProcessSettings<'a> {
    /// The process's number, from 1.
    pub process: u32,
    /// The value of `--ginkgo.parallel.total`. Below 2, Ginkgo does not use a server.
    pub total: u32,
    /// URL of the process's server, without a slash at the end.
    pub host: &'a str,
    /// The random seed, which is the same for all processes.
    pub seed: i64,
    /// Whether to shuffle all specs, according to the dry run.
    pub randomize_all: bool,
    /// The filters, according to the dry run.
    pub filters: &'a Filters,
    /// Regular expressions for specs that this process must not run, from [`exact_skip_patterns`].
    pub not_here: &'a [String],
    /// Replaces the value of flags such as `--report-dir`, if the user set them.
    pub output_directory: Option<&'a str>,
}

impl SuiteOptions {
    /// Refuses arguments with which a run would fail.
    ///
    /// # Errors
    /// [`ArgvError`] for the first mistake.
    pub fn check(&self) -> Result<(), ArgvError> {
        let mut remaining_args = self.args.iter();
        while let Some(arg) = remaining_args.next() {
            let Some((name, value)) = parse_flag(arg) else {
                return Err(ArgvError::NotAFlag { argument: arg.clone() });
            };
            if RESERVED_FLAGS.contains(&name) {
                return Err(ArgvError::Owned { flag: name.to_owned() });
            }
            // `--name value`: a filter flag always takes the next argument. The types of other flags are unknown,
            // so any following argument without a dash is assumed to be the value.
            let next_is_value =
                remaining_args.as_slice().first().is_some_and(|next| parse_flag(next).is_none());
            if value.is_none() && (FILTER_FLAGS.contains(&name) || next_is_value) {
                remaining_args.next();
            }
        }
        self.dry_run_args("", 0).iter().try_for_each(|argument| check_argument(argument))
    }

    /// The arguments of a dry run, which lists all specs in the JSON file `report`. Even in a dry run, Ginkgo runs the
    /// suite's reporting nodes, such as `ReportAfterSuite`.
    pub fn dry_run_args(&self, report: &str, seed: i64) -> Vec<String> {
        let mode_args = ["--ginkgo.dry-run".to_owned(), format!("--ginkgo.json-report={report}")];
        self.discovery_args(mode_args, seed)
    }

    /// The arguments of a quiet probe, which lists the specs without running any of the suite's nodes, not even
    /// reporting nodes. The suite runs as process 1 of 2, with the user's filters.
    pub fn quiet_probe_args(&self, host: &str, seed: i64) -> Vec<String> {
        let mode_args = [
            "--ginkgo.parallel.process=1".to_owned(),
            "--ginkgo.parallel.total=2".to_owned(),
            format!("--ginkgo.parallel.host={host}"),
        ];
        self.discovery_args(mode_args, seed)
    }

    /// The same options, but with all specs skipped, whatever the other filters are.
    pub fn with_all_specs_skipped(&self) -> Self {
        // `.` matches every spec: Ginkgo matches against the suite description, a space, and the spec's text, which
        // together are never empty.
        Self { skip: vec![".".to_owned()], ..self.clone() }
    }

    /// The user's `--ginkgo.output-interceptor-mode`, if set. Discovery drops this flag, because it needs Ginkgo's
    /// default mode to observe whether output is being captured.
    pub fn interceptor_mode(&self) -> Option<String> {
        let args = self.user_args(|name| {
            if name == INTERCEPTOR_MODE_FLAG { FlagAction::Join } else { FlagAction::Keep }
        });
        let value = |arg: &String| {
            Some(parse_flag(arg).filter(|(name, _)| *name == INTERCEPTOR_MODE_FLAG)?.1?.to_owned())
        };
        args.iter().rev().find_map(value)
    }

    /// The same options, but with `--ginkgo.randomize-all`.
    pub fn shuffled(&self) -> Self {
        Self { randomize_all: true, ..self.clone() }
    }

    /// The arguments for discovery.
    ///
    /// `--ginkgo.noColor` is deliberately the deprecated spelling: the suite warns about it at the end of
    /// its output, and that warning has its Ginkgo version (see
    /// [`Version::in_output`](crate::version::Version::in_output)). This is the only way to find the
    /// version, because test binaries do not have a list of modules.
    fn discovery_args(
        &self,
        mode_args: impl IntoIterator<Item = String>,
        seed: i64,
    ) -> Vec<String> {
        let mut args: Vec<String> = mode_args.into_iter().collect();
        args.push("--ginkgo.noColor".to_owned());
        // Discovery always passes the default timeout, so any other value in the report was set by the suite's code.
        args.push(format!("--ginkgo.timeout={}s", DEFAULT_TIMEOUT.as_secs()));
        args.extend(self.selection_args(seed, &OUTPUT_FLAGS));
        args
    }

    /// The arguments that decide, together with the binary, which specs there are, which are selected, and
    /// their order. Runs can share results only if these arguments are the same.
    pub fn identifying_args(&self, seed: i64) -> Vec<String> {
        self.selection_args(seed, &[])
    }

    /// The seed, ordering, and filter flags, followed by the user's arguments without `dropped_flags` and output
    /// directories.
    fn selection_args(&self, seed: i64, dropped_flags: &[&str]) -> Vec<String> {
        let mut args = vec![format!("--ginkgo.seed={seed}")];
        if self.randomize_all {
            args.push("--ginkgo.randomize-all".to_owned());
        }
        push_repeated_flag(&mut args, "focus", &self.focus);
        push_repeated_flag(&mut args, "skip", &self.skip);
        args.extend(
            self.label_filter.iter().map(|filter| format!("--ginkgo.label-filter={filter}")),
        );
        args.extend(self.user_args(|name| match name {
            name if FILTER_FLAGS.contains(&name) => FlagAction::Join,
            name if OUTPUT_DIRECTORY_FLAGS.contains(&name) || dropped_flags.contains(&name) => {
                FlagAction::Drop
            }
            _ => FlagAction::Keep,
        }));
        args
    }

    /// The arguments of a plain probe, the fallback if a quiet probe is impossible: process 1 of 2, with a focus that
    /// matches no spec.
    pub fn plain_probe_args(&self, host: &str, seed: i64, randomize_all: bool) -> Vec<String> {
        let filters = Filters { focus: vec![MATCHES_NOTHING.to_owned()], ..Filters::default() };
        self.process_args(&ProcessSettings {
            process: 1,
            total: 2,
            host,
            seed,
            randomize_all,
            filters: &filters,
            not_here: &[],
            output_directory: None,
        })
    }

    /// The arguments of a suite process that runs specs.
    pub fn process_args(&self, settings: &ProcessSettings<'_>) -> Vec<String> {
        let mut args = vec![
            format!("--ginkgo.parallel.process={}", settings.process),
            format!("--ginkgo.parallel.total={}", settings.total),
            format!("--ginkgo.parallel.host={}", settings.host),
            format!("--ginkgo.seed={}", settings.seed),
            format!("--ginkgo.timeout={}s", self.timeout.as_secs().max(1)),
            "--ginkgo.no-color".to_owned(),
        ];
        if settings.randomize_all {
            args.push("--ginkgo.randomize-all".to_owned());
        }
        let filters = settings.filters;
        push_repeated_flag(&mut args, "focus", &filters.focus);
        // Ginkgo joins skip patterns with `|`. An empty pattern alone skips nothing, but joined with others it skips
        // everything.
        if filters.skip != [""] || settings.not_here.is_empty() {
            push_repeated_flag(&mut args, "skip", &filters.skip);
        }
        push_repeated_flag(&mut args, "skip", settings.not_here);
        push_repeated_flag(&mut args, "focus-file", &filters.focus_files);
        push_repeated_flag(&mut args, "skip-file", &filters.skip_files);
        for (name, value) in
            [("label-filter", &filters.label_filter), ("sem-ver-filter", &filters.sem_ver_filter)]
        {
            if !value.is_empty() {
                args.push(format!("--ginkgo.{name}={value}"));
            }
        }
        args.extend(self.user_args(|name| match name {
            name if FILTER_FLAGS.contains(&name) => FlagAction::Drop,
            name if OUTPUT_DIRECTORY_FLAGS.contains(&name) => {
                settings.output_directory.map_or(FlagAction::Drop, FlagAction::Set)
            }
            _ => FlagAction::Keep,
        }));
        args
    }

    /// The user's arguments, with each flag kept, rewritten, or dropped according to what `action` returns for its
    /// name.
    fn user_args<'a>(&self, action: impl Fn(&str) -> FlagAction<'a>) -> Vec<String> {
        let mut out = Vec::new();
        let mut remaining_args = self.args.iter();
        while let Some(arg) = remaining_args.next() {
            let (name, value) = parse_flag(arg).unwrap_or_default();
            let action = action(name);
            if let FlagAction::Keep = action {
                out.push(arg.clone());
                continue;
            }
            let value =
                value.or_else(|| remaining_args.next().map(String::as_str)).unwrap_or_default();
            match action {
                FlagAction::Join => out.push(format!("--{name}={value}")),
                FlagAction::Set(value) => out.push(format!("--{name}={value}")),
                FlagAction::Keep | FlagAction::Drop => {}
            }
        }
        out
    }
}

fn push_repeated_flag(args: &mut Vec<String>, name: &str, values: &[String]) {
    args.extend(values.iter().map(|value| format!("--ginkgo.{name}={value}")));
}

fn check_argument(argument: &str) -> Result<(), ArgvError> {
    if argument.contains('\0') {
        return Err(ArgvError::ZeroByte { argument: argument.to_owned() });
    }
    if argument.len() > MAX_ARGUMENT_BYTES {
        return Err(too_long_error(argument));
    }
    Ok(())
}

fn too_long_error(argument: &str) -> ArgvError {
    ArgvError::TooLong { length: argument.len(), start: argument.chars().take(80).collect() }
}

/// Name and value of `-name`, `--name`, or `--name=value`; `None` if it is not a flag for Go.
fn parse_flag(arg: &str) -> Option<(&str, Option<&str>)> {
    let name = arg.strip_prefix("--").or_else(|| arg.strip_prefix('-'))?;
    if name.is_empty() || name.starts_with(['-', '=']) {
        return None;
    }
    Some(match name.split_once('=') {
        Some((name, value)) => (name, Some(value)),
        None => (name, None),
    })
}

#[cfg(test)]
mod tests;

//! The flags of `ginkgo run` and `ginkgo build`, read as Go's flag package reads them.

use std::path::Path;
use std::time::Duration;

use multibeam_ginkgo::argv::given::{parse_go_bool, parse_go_duration};
use multibeam_ginkgo::report::duration::format_nanos;
use multibeam_ginkgo::version::Version;
use multibeam_support::error::Error;

use self::FlagPurpose::{Build, Cli, Delegated, Ignored, Suite};
use self::ValueType::{List, Number, Switch, Text, Time};
use crate::release::{
    GinkgoRelease, PASSES_SEED_ZERO_SINCE, STRICT_ARGUMENTS_SINCE, TRIMS_SKIP_PACKAGE_SINCE,
};

/// The type of a flag's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ValueType {
    Switch,
    Number,
    Time,
    Text,
    /// A repeatable string.
    List,
}

/// Which component a flag is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FlagPurpose {
    /// `multibeam ginkgo` itself.
    Cli,
    /// The suite binary, which gets the flag as `--ginkgo.<name>`.
    Suite,
    /// `go test -c`.
    Build,
    /// No component: the flag is accepted, but has no effect.
    Ignored,
    /// The real `ginkgo`, which then gets the whole command line.
    Delegated,
}

/// All flags, grouped by purpose and value type. Spaces separate flags, and `|` separates a flag's name from its
/// aliases.
const FLAGS: &[(FlagPurpose, ValueType, &str)] = &[
    (Cli, Switch, "p r keep-going|keepGoing until-it-fails|untilItFails"),
    (Cli, Switch, "require-suite|requireSuite randomize-suites|randomizeSuites"),
    (Cli, Switch, "keep-separate-reports keep-separate-coverprofiles"),
    (Cli, Number, "procs|nodes repeat compilers"),
    (Cli, Text, "output-dir|outputdir skip-package|skipPackage coverprofile coverpkg o"),
    (Cli, Text, "json-report junit-report|reportFile"),
    (Cli, Time, "timeout"),
    (Suite, Switch, "randomize-all|randomizeAllSpecs dry-run|dryRun"),
    (Suite, Switch, "fail-fast|failFast|test.failfast fail-on-pending|failOnPending fail-on-empty"),
    (Suite, Switch, "no-color|noColor v vv succinct trace"),
    (Suite, Switch, "show-node-events github-output silence-skips force-newlines"),
    (Suite, Number, "seed flake-attempts|flakeAttempts"),
    (Suite, Time, "poll-progress-after poll-progress-interval grace-period"),
    (Suite, Text, "label-filter sem-ver-filter output-interceptor-mode"),
    (Suite, List, "focus skip focus-file skip-file source-root"),
    (Build, Switch, "race cover a buildvcs linkshared modcacherw asan msan n trimpath work x"),
    (Build, Text, "vet covermode asmflags buildmode compiler gccgoflags gcflags installsuffix"),
    (Build, Text, "ldflags mod modfile pkgdir tags toolexec"),
    // Deprecated flags, which Ginkgo also ignores.
    (Ignored, Switch, "regexScansFilePath debug progress noisyPendings noisySkippings"),
    (Ignored, Switch, "stream notify always-emit-ginkgo-writer"),
    (Ignored, Text, "slowSpecThreshold slow-spec-threshold"),
    (Delegated, Text, "blockprofile cpuprofile memprofile mutexprofile execution-trace"),
    (Delegated, Number, "blockprofilerate memprofilerate mutexprofilefraction"),
    (Delegated, Text, "gojson-report teamcity-report after-run-hook|afterSuiteHook"),
    (Delegated, Time, "sleep-on-failure"),
    (Delegated, Switch, "fd"),
];

/// The subcommands that only the real `ginkgo` has.
const DELEGATED_COMMANDS: &str =
    "watch bootstrap generate labels outline list-pending unfocus completion convert blur nodot";

/// The flags that `ginkgo build` accepts in addition to Go's build flags.
const BUILD_COMMAND_FLAGS: [&str; 6] =
    ["r", "skip-package", "require-suite", "compilers", "coverpkg", "o"];

/// A command line of `ginkgo`.
#[derive(Debug, Default)]
pub(crate) struct CommandLine {
    /// The flags that are set, in order, under their non-deprecated names. As in Ginkgo, a false, zero, or empty flag
    /// counts as unset.
    flags: Vec<(FlagPurpose, &'static str, String)>,
    /// The names of all flags, as they were given.
    given_names: Vec<String>,
    /// The Ginkgo release by whose rules the command line is interpreted.
    pub(crate) release: GinkgoRelease,
    /// Warnings about arguments that this release interprets in a surprising way.
    pub(crate) warnings: Vec<String>,
    /// Whether the command is `build`.
    pub(crate) is_build: bool,
    /// The first subcommand or flag that needs the real `ginkgo`.
    pub(crate) delegated_feature: Option<String>,
    /// Warnings about flags that Ginkgo has deprecated.
    pub(crate) deprecations: Vec<String>,
    pub(crate) packages: Vec<String>,
    /// The arguments after `--`.
    pub(crate) suite_args: Vec<String>,
}

impl CommandLine {
    /// Parses the parts that all Ginkgo releases agree on. [`Self::for_release`] does the rest.
    pub(crate) fn parse(args: &[String]) -> Result<Self, Error> {
        let ginkgo_args = args.split(|arg| arg == "--").next().unwrap_or_default();
        let suite_args = args.get(ginkgo_args.len() + 1..).unwrap_or_default().to_vec();
        let mut command_line = Self { suite_args, ..Self::default() };
        let mut remaining_args = ginkgo_args.iter().peekable();
        if let Some(command) = remaining_args
            .peek()
            .filter(|argument| DELEGATED_COMMANDS.split(' ').any(|name| name == **argument))
        {
            return Ok(Self {
                delegated_feature: Some(format!("`ginkgo {command}`")),
                ..command_line
            });
        }
        let command = remaining_args.next_if(|argument| *argument == "run" || *argument == "build");
        command_line.is_build = command.is_some_and(|command| command == "build");
        while let Some(argument) = remaining_args.next_if(|argument| is_flag(argument)) {
            let argument = argument.strip_prefix("--").unwrap_or(&argument[1..]);
            let (name, value) = argument
                .split_once('=')
                .map_or((argument, None), |(name, value)| (name, Some(value)));
            command_line.set_flag(name, value, || remaining_args.next().map(String::as_str))?;
        }
        command_line.packages = remaining_args.cloned().collect();
        Ok(command_line)
    }

    /// Applies the rules of a specific Ginkgo release.
    pub(crate) fn for_release(mut self, release: GinkgoRelease) -> Result<Self, Error> {
        self.release = release;
        if let Some(first) = self.packages.iter().position(|arg| is_flag(arg)) {
            let trailing_args = self.packages.split_off(first);
            let flag = trailing_args[0].split('=').next().unwrap_or_default();
            if release.is_at_least(STRICT_ARGUMENTS_SINCE) {
                return Err(Error::input(format!("Malformed arguments - detected a flag after the package list: expected {flag} before the packages"))
                    .hint("the order is `ginkgo FLAGS PACKAGES -- ARGUMENTS OF THE SUITE`"));
            }
            self.warnings.push(format!("{flag} has no effect after the packages"));
            self.packages.extend(trailing_args.into_iter().filter(|arg| is_suite_path(arg)));
        }
        if !release.is_at_least(TRIMS_SKIP_PACKAGE_SINCE)
            && self.skip_package_patterns().any(str::is_empty)
        {
            self.warnings.push("an empty part of --skip-package skips every package".to_owned());
        }
        self.delegated_feature =
            self.delegated_feature.take().or_else(|| self.release_dependent_feature());
        Ok(self)
    }

    /// Finds an argument whose meaning only the project's own `ginkgo` can decide. That is either a first word that may
    /// be a new subcommand, if the release is newer than any known one, or a flag that the release (or `build`) may
    /// reject.
    ///
    /// Flags are not delegated if only prebuilt binaries run, because the binaries may have been built outside the
    /// project.
    fn release_dependent_feature(&self) -> Option<String> {
        let first = self.packages.first();
        if self.release.0.is_some_and(Version::is_newer_than_known)
            && let Some(command) =
                first.filter(|arg| self.given_names.is_empty() && !is_suite_path(arg))
        {
            return Some(format!("`ginkgo {command}`"));
        }
        let has_only_binaries =
            first.is_some() && self.packages.iter().all(|arg| is_test_binary(arg));
        let is_only_for_run = |flag: &str| {
            look_up_flag(flag).is_some_and(|(purpose, _, name)| {
                purpose != Build && !BUILD_COMMAND_FLAGS.contains(&name)
            })
        };
        let flag = self
            .given_names
            .iter()
            .find(|flag| self.release.lacks_flag(flag) || self.is_build && is_only_for_run(flag))?;
        (self.release.0.is_some() && !has_only_binaries).then(|| format!("--{flag}"))
    }

    /// The comma-separated substrings of `--skip-package`.
    pub(crate) fn skip_package_patterns(&self) -> impl Iterator<Item = &str> {
        let parts = self.flag_value("skip-package").into_iter().flat_map(|parts| parts.split(','));
        parts.filter_map(|part| {
            if self.release.is_at_least(TRIMS_SKIP_PACKAGE_SINCE) {
                Some(part.trim()).filter(|part| !part.is_empty())
            } else {
                Some(part)
            }
        })
    }

    /// Validates and stores one flag, and notes if it is deprecated or needs the real `ginkgo`. `next_arg` supplies the
    /// value of a flag written without `=`.
    fn set_flag<'a>(
        &mut self,
        given_name: &str,
        value: Option<&'a str>,
        next_arg: impl FnOnce() -> Option<&'a str>,
    ) -> Result<(), Error> {
        self.given_names.push(given_name.to_owned());
        let definition =
            look_up_flag(given_name).filter(|(.., name)| *name != "o" || self.is_build);
        let unknown = || Error::input(format!("flag provided but not defined: -{given_name}"));
        let (purpose, kind, name) = definition.ok_or_else(unknown)?;
        let value = value.or_else(|| if kind == Switch { Some("true") } else { next_arg() });
        let value =
            value.ok_or_else(|| Error::input(format!("flag needs an argument: -{given_name}")))?;
        let is_set = match kind {
            Switch => parse_go_bool(value),
            Number => parse_go_integer(value).map(|number| number != 0 || name == "seed"),
            Time => parse_go_duration(value)
                .map(|time| !time.is_zero() || ["timeout", "grace-period"].contains(&name)),
            Text => Some(!value.is_empty()),
            List => Some(true),
        };
        let invalid_value =
            || Error::input(format!("invalid value {value:?} for flag -{given_name}"));
        // `--succinct=false` counts as set, because it must override the default: succinct output is on when several
        // suites run.
        let is_set = is_set.ok_or_else(invalid_value)? || name == "succinct";
        if purpose == Delegated && is_set {
            self.delegated_feature.get_or_insert_with(|| format!("--{given_name}"));
        } else if purpose == Ignored {
            self.deprecations.push(format!("--{given_name} is deprecated, and has no effect"));
        } else if given_name != name && !["nodes", "test.failfast"].contains(&given_name) {
            self.deprecations.push(format!("--{given_name} is deprecated, use --{name} instead"));
        }
        self.flags.retain(|(_, other, _)| *other != name || kind == List);
        if is_set {
            self.flags.push((purpose, name, value.to_owned()));
        }
        Ok(())
    }

    /// The value of a flag that is set.
    pub(crate) fn flag_value(&self, name: &str) -> Option<&str> {
        self.flags.iter().find(|flag| flag.1 == name).map(|flag| flag.2.as_str())
    }

    pub(crate) fn has_flag(&self, name: &str) -> bool {
        self.flag_value(name).is_some()
    }

    /// The value of a flag with a number, if it is above zero.
    pub(crate) fn numeric_flag(&self, name: &str) -> Option<u32> {
        parse_go_integer(self.flag_value(name)?)?.try_into().ok()
    }

    /// The flags with one purpose, as `name=value` arguments that start with `prefix`.
    pub(crate) fn flags_as_args(&self, purpose: FlagPurpose, prefix: &str) -> Vec<String> {
        let flags = self.flags.iter().filter(|flag| flag.0 == purpose);
        flags.map(|(_, name, value)| format!("{prefix}{name}={value}")).collect()
    }

    /// Like [`Self::flags_as_args`], but formatted as `ginkgo` forwards flags: switches have no value, and numbers and
    /// durations are normalized.
    pub(crate) fn forwarded_args(&self, purpose: FlagPurpose, prefix: &str) -> Vec<String> {
        let format_flag = |(_, name, value): &(FlagPurpose, &str, String)| {
            let value = match look_up_flag(name)?.1 {
                Switch => return parse_go_bool(value)?.then(|| format!("{prefix}{name}")),
                Number => parse_go_integer(value)
                    .filter(|number| {
                        *number != 0 || self.release.is_at_least(PASSES_SEED_ZERO_SINCE)
                    })?
                    .to_string(),
                Time => {
                    format_go_duration(parse_go_duration(value).filter(|time| !time.is_zero())?)
                }
                Text | List => value.clone(),
            };
            Some(format!("{prefix}{name}={value}"))
        };
        self.flags.iter().filter(|flag| flag.0 == purpose).filter_map(format_flag).collect()
    }
}

/// The purpose, the value type, and the current name of a flag.
fn look_up_flag(given_name: &str) -> Option<(FlagPurpose, ValueType, &'static str)> {
    FLAGS.iter().find_map(|(purpose, kind, flags)| {
        let flag = flags.split(' ').find(|flag| flag.split('|').any(|name| name == given_name))?;
        Some((*purpose, *kind, flag.split('|').next()?))
    })
}

fn is_flag(arg: &str) -> bool {
    arg.len() > 1 && arg.starts_with('-')
}

/// Whether an argument names a prebuilt test binary.
pub(crate) fn is_test_binary(arg: &str) -> bool {
    [".test", ".exe"].iter().any(|ending| arg.ends_with(ending)) && Path::new(arg).is_file()
}

fn is_suite_path(arg: &str) -> bool {
    is_test_binary(arg) || Path::new(arg.trim_end_matches("/...")).is_dir()
}

/// Parses an integer as Go does: a leading zero means octal. Rarer forms are left to the real `ginkgo`.
pub(crate) fn parse_go_integer(text: &str) -> Option<i64> {
    let is_octal = text.trim_start_matches(['+', '-']).starts_with('0');
    i64::from_str_radix(text, if is_octal { 8 } else { 10 }).ok()
}

/// A duration as Go prints it.
pub(crate) fn format_go_duration(time: Duration) -> String {
    format_nanos(i64::try_from(time.as_nanos()).unwrap_or(i64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<CommandLine, String> {
        let args: Vec<String> = line.split(' ').map(str::to_owned).collect();
        CommandLine::parse(&args)
            .and_then(|line| line.for_release(GinkgoRelease(None)))
            .map_err(|error| error.message().to_owned())
    }

    #[test]
    fn flags_are_read_as_by_go() {
        let line = "run -nodes 3 --procs=4 -focus a --focus= -flakeAttempts=2 -v -v=false --seed 0 \
                    --label-filter= -cpuprofile= -tags e2e -race -slowSpecThreshold=120 ./a b -- -v -- x";
        let line = parse(line).unwrap();
        assert_eq!((line.numeric_flag("procs"), line.has_flag("v")), (Some(4), false));
        assert_eq!(
            line.flags_as_args(Suite, "-"),
            ["-focus=a", "-focus=", "-flake-attempts=2", "-seed=0"]
        );
        assert_eq!(line.flags_as_args(Build, "-"), ["-tags=e2e", "-race=true"]);
        assert_eq!([line.packages.join(" "), line.suite_args.join(" ")], ["./a b", "-v -- x"]);
    }

    #[test]
    fn features_that_need_the_real_ginkgo_are_named() {
        for (line, named) in [
            ("watch -depth=2", Some("`ginkgo watch`")),
            ("--teamcity-report=x", Some("--teamcity-report")),
            ("-cpuprofile cpu.out", Some("--cpuprofile")),
            ("build -o x -cpuprofile=", None),
        ] {
            assert_eq!(parse(line).unwrap().delegated_feature.as_deref(), named, "{line}");
        }
    }

    #[test]
    fn interpretation_depends_on_the_ginkgo_release() {
        let read = |version, line: &str| {
            let words: Vec<String> = line.split('|').map(str::to_owned).collect();
            CommandLine::parse(&words)
                .unwrap()
                .for_release(GinkgoRelease(Version::parse(version)))
                .unwrap()
        };
        assert_eq!(read("2.23.0", "a|--focus|b|src").packages, ["a", "src"]);
        assert!(read("2.35.0", "--skip-package=a, b,").skip_package_patterns().eq(["a", " b", ""]));
        assert!(read("2.36.0", "--skip-package=a, b,").skip_package_patterns().eq(["a", "b"]));
        for (version, line, is_foreign) in [
            ("2.17.3", "--fail-on-empty", true),
            ("2.18.0", "--fail-on-empty", false),
            ("2.18.0", "build|-v", true),
            ("2.18.0", "build|-r|-race", false),
            ("2.99.0", "new-command", true),
            ("2.99.0", "src", false),
        ] {
            assert_eq!(
                read(version, line).delegated_feature.is_some(),
                is_foreign,
                "{version} {line}"
            );
        }
    }

    #[test]
    fn mistakes_are_refused_by_name() {
        for (line, named) in [
            ("-o x", "-o"),
            ("--nope", "-nope"),
            ("---v", "--v"),
            ("--timeout=5", "-timeout"),
            ("--procs", "-procs"),
            ("./a -v", "-v"),
        ] {
            assert!(parse(line).unwrap_err().contains(named), "{line}");
        }
    }
}

//! The flags of `ginkgo run` and `ginkgo build`, read as Go's flag package reads them.

use multibeam_ginkgo::argv::given::{boolean, duration};
use multibeam_runner::Error;

use self::Purpose::{Build, Foreign, Ignored, Own, Suite};
use self::Value::{List, Number, Switch, Text, Time};

/// What a flag takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Value {
    Switch,
    Number,
    Time,
    Text,
    /// A text, any number of times.
    List,
}

/// Who a flag is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// This command.
    Own,
    /// The suite, with `ginkgo.` before its name.
    Suite,
    /// `go test -c`.
    Build,
    /// Nobody: it changes neither what runs nor what is written.
    Ignored,
    /// Ginkgo's own command, which then gets the whole command line.
    Foreign,
}

/// The flags by purpose and value. Other spellings follow a name after `|`.
const TABLE: &[(Purpose, Value, &str)] = &[
    (Own, Switch, "p r keep-going|keepGoing until-it-fails|untilItFails"),
    (Own, Switch, "require-suite|requireSuite randomize-suites|randomizeSuites"),
    (Own, Switch, "keep-separate-reports keep-separate-coverprofiles"),
    (Own, Number, "procs|nodes repeat compilers"),
    (Own, Text, "output-dir|outputdir skip-package|skipPackage coverprofile coverpkg o"),
    (Own, Text, "json-report junit-report|reportFile"),
    (Own, Time, "timeout"),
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
    // Ginkgo ignores them too.
    (Ignored, Switch, "regexScansFilePath debug progress noisyPendings noisySkippings"),
    (Ignored, Switch, "stream notify always-emit-ginkgo-writer"),
    (Ignored, Text, "slowSpecThreshold slow-spec-threshold"),
    (Foreign, Text, "blockprofile cpuprofile memprofile mutexprofile execution-trace"),
    (Foreign, Number, "blockprofilerate memprofilerate mutexprofilefraction"),
    (Foreign, Text, "gojson-report teamcity-report after-run-hook|afterSuiteHook"),
    (Foreign, Time, "sleep-on-failure"),
    (Foreign, Switch, "fd"),
];

/// The commands that only Ginkgo's own program has.
const COMMANDS: &str =
    "watch bootstrap generate labels outline list-pending unfocus completion convert blur nodot";

/// A command line of `ginkgo`.
#[derive(Debug, Default)]
pub(crate) struct CommandLine {
    /// The flags by their current names, in order. As in Ginkgo, one that is false, zero, or empty is not set.
    flags: Vec<(Purpose, &'static str, String)>,
    /// Whether the command is `build`.
    pub(crate) is_build: bool,
    /// The first command or flag that needs Ginkgo's own program.
    pub(crate) foreign: Option<String>,
    /// Warnings about flags that Ginkgo has deprecated.
    pub(crate) deprecations: Vec<String>,
    pub(crate) packages: Vec<String>,
    /// All that follows `--`.
    pub(crate) passed_on: Vec<String>,
}

impl CommandLine {
    pub(crate) fn parse(args: &[String]) -> Result<Self, Error> {
        let own = args.split(|arg| arg == "--").next().unwrap_or_default();
        let passed_on = args.get(own.len() + 1..).unwrap_or_default().to_vec();
        let mut line = Self { passed_on, ..Self::default() };
        let mut words = own.iter().peekable();
        if let Some(command) =
            words.peek().filter(|word| COMMANDS.split(' ').any(|name| name == **word))
        {
            return Ok(Self { foreign: Some(format!("`ginkgo {command}`")), ..line });
        }
        let command = words.next_if(|word| *word == "run" || *word == "build");
        line.is_build = command.is_some_and(|command| command == "build");
        let is_flag = |word: &&String| word.len() > 1 && word.starts_with('-');
        while let Some(word) = words.next_if(is_flag) {
            let word = word.strip_prefix("--").unwrap_or(&word[1..]);
            let (name, value) =
                word.split_once('=').map_or((word, None), |(name, value)| (name, Some(value)));
            line.set(name, value, || words.next().map(String::as_str))?;
        }
        line.packages = words.cloned().collect();
        match line.packages.iter().find(is_flag) {
            Some(flag) => Err(Error::input(format!("Malformed arguments - detected a flag after the package list: expected {flag} before the packages"))
                .hint("the order is `ginkgo FLAGS PACKAGES -- ARGUMENTS OF THE SUITE`")),
            None => Ok(line),
        }
    }

    fn set<'a>(
        &mut self,
        given: &str,
        value: Option<&'a str>,
        next: impl FnOnce() -> Option<&'a str>,
    ) -> Result<(), Error> {
        let found = TABLE.iter().find_map(|(purpose, kind, flags)| {
            let flag = flags.split(' ').find(|flag| flag.split('|').any(|name| name == given))?;
            Some((*purpose, *kind, flag.split('|').next()?))
        });
        let found = found.filter(|(.., name)| *name != "o" || self.is_build);
        let unknown = || Error::input(format!("flag provided but not defined: -{given}"));
        let (purpose, kind, name) = found.ok_or_else(unknown)?;
        let value = value.or_else(|| if kind == Switch { Some("true") } else { next() });
        let value =
            value.ok_or_else(|| Error::input(format!("flag needs an argument: -{given}")))?;
        let is_set = match kind {
            Switch => boolean(value),
            Number => value.parse::<i64>().ok().map(|number| number != 0 || name == "seed"),
            Time => duration(value).map(|time| !time.is_zero() || purpose == Own),
            Text => Some(!value.is_empty()),
            List => Some(true),
        };
        let wrong = || Error::input(format!("invalid value {value:?} for flag -{given}"));
        // `--succinct=false` keeps several suites from being shown succinctly.
        let is_set = is_set.ok_or_else(wrong)? || name == "succinct";
        if purpose == Foreign && is_set {
            self.foreign.get_or_insert_with(|| format!("--{given}"));
        } else if purpose == Ignored {
            self.deprecations.push(format!("--{given} is deprecated, and has no effect"));
        } else if given != name && !["nodes", "test.failfast"].contains(&given) {
            self.deprecations.push(format!("--{given} is deprecated, use --{name} instead"));
        }
        self.flags.retain(|(_, other, _)| *other != name || kind == List);
        self.flags.extend(is_set.then(|| (purpose, name, value.to_owned())));
        Ok(())
    }

    /// The value of a flag that is set.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.flags.iter().find(|flag| flag.1 == name).map(|flag| flag.2.as_str())
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.get(name).is_some()
    }

    /// The value of a flag with a number, if it is above zero.
    pub(crate) fn count(&self, name: &str) -> Option<u32> {
        self.get(name)?.parse().ok()
    }

    /// The flags with one purpose, as arguments that begin with `start`.
    pub(crate) fn arguments(&self, purpose: Purpose, start: &str) -> Vec<String> {
        let flags = self.flags.iter().filter(|flag| flag.0 == purpose);
        flags.map(|(_, name, value)| format!("{start}{name}={value}")).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<CommandLine, String> {
        let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
        CommandLine::parse(&words).map_err(|error| error.message().to_owned())
    }

    #[test]
    fn flags_are_read_as_by_go() {
        let line = "run -nodes 3 --procs=4 -focus a --focus= -flakeAttempts=2 -v -v=false --seed 0 \
                    --label-filter= -cpuprofile= -tags e2e -race -slowSpecThreshold=120 ./a b -- -v -- x";
        let line = parse(line).unwrap();
        assert_eq!((line.count("procs"), line.has("v")), (Some(4), false));
        assert_eq!(
            line.arguments(Suite, "-"),
            ["-focus=a", "-focus=", "-flake-attempts=2", "-seed=0"]
        );
        assert_eq!(line.arguments(Build, "-"), ["-tags=e2e", "-race=true"]);
        assert_eq!([line.packages.join(" "), line.passed_on.join(" ")], ["./a b", "-v -- x"]);
    }

    #[test]
    fn what_needs_the_real_command_is_named() {
        for (line, named) in [
            ("watch -depth=2", Some("`ginkgo watch`")),
            ("--teamcity-report=x", Some("--teamcity-report")),
            ("-cpuprofile cpu.out", Some("--cpuprofile")),
            ("build -o x -cpuprofile=", None),
        ] {
            assert_eq!(parse(line).unwrap().foreign.as_deref(), named, "{line}");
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

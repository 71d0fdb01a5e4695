//! The table of all rules that a conformance submission is checked against.

use std::fmt;

use serde::{Serialize, Serializer};

/// How serious a broken rule is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Level {
    /// Does not change the verdict, except in strict mode.
    Warning,
    /// The submission will be rejected.
    Error,
}

/// The source of a rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "who", content = "scenario")]
pub enum Origin {
    /// The CNCF's bot that checks submissions. Its checks are written as 15 scenarios; this is the scenario's number.
    Bot(u8),
    /// The CNCF's written instructions for submissions.
    Instructions,
    /// The human reviewers of submissions, who may question a violation.
    Reviewers,
}

/// The description of a rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Info {
    /// Its stable name.
    pub id: &'static str,
    /// How serious it is.
    pub level: Level,
    /// The source of the rule.
    pub origin: Origin,
    /// The requirement, in one line.
    pub title: &'static str,
    /// How to fix a violation.
    pub advice: &'static str,
}

macro_rules! rules {
    ($($rule:ident $id:literal $level:ident $origin:expr, $title:literal, $advice:literal;)*) => {
        /// A rule.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Rule {
            $(#[doc = concat!("`", $id, "`: `` ", $title, " ``")] $rule,)*
        }

        impl Rule {
            /// All rules.
            pub const ALL: &'static [Self] = &[$(Self::$rule,)*];

            /// The description of the rule.
            pub fn info(self) -> &'static Info {
                match self {
                    $(Self::$rule => &Info {
                        id: $id,
                        level: Level::$level,
                        origin: $origin,
                        title: $title,
                        advice: $advice,
                    },)*
                }
            }
        }
    };
}

use Origin::{Bot, Instructions, Reviewers};

rules! {
    PrTitle "pr-title" Error Bot(1),
        "the pull request has a title",
        "call it `Conformance results for vX.Y/PRODUCT`";
    PrTitleFormat "pr-title-format" Error Bot(11),
        "the title is `Conformance results for vX.Y/PRODUCT`",
        "call it `Conformance results for vX.Y/PRODUCT`";
    PrTitleVersion "pr-title-version" Error Bot(6),
        "the title and the directory name the same release",
        "write the release of the directory in the title";
    PrOneProduct "pr-one-product" Error Bot(5),
        "the pull request has only one product",
        "open one pull request for each release and product";
    PrOneCommit "pr-one-commit" Error Bot(15),
        "the pull request has only one commit",
        "squash the commits into one";
    FilesPresent "files-present" Error Bot(2),
        "all required files are there",
        "add the file: a run writes e2e.log and junit_01.xml, and a submission also needs README.md and PRODUCT.yaml";
    FilesNotEmpty "files-not-empty" Error Bot(2),
        "no file is empty",
        "add the content of the file";
    FilesOnly "files-only" Error Bot(3),
        "there are no other files",
        "keep only README.md, PRODUCT.yaml, e2e.log, and junit_01.xml, with exactly these names; merge several JUnit files into one";
    FilesFolder "files-folder" Error Bot(4),
        "the files are in vX.Y/PRODUCT",
        "move the files into a directory `vX.Y/PRODUCT` at the top of the repository";
    FilesPlain "files-plain" Error Instructions,
        "the files are regular files",
        "replace it with a regular file: git adds a link as a link, and cannot add pipes and devices";
    ReleaseSupported "release-supported" Error Bot(12),
        "the release can still be certified",
        "certify the newest release or one of the two before it";
    ProductMapping "product-mapping" Error Bot(2),
        "PRODUCT.yaml is a YAML mapping",
        "write a line `field: value` for each field";
    ProductScalars "product-scalars" Error Bot(8),
        "every field of PRODUCT.yaml is a string",
        "write the value as one string, not as a list or mapping";
    ProductFields "product-fields" Error Bot(7),
        "PRODUCT.yaml has all required fields",
        "add the field with its value";
    ProductBlank "product-blank" Error Instructions,
        "no required field is blank",
        "fill in the field";
    ProductUrls "product-urls" Error Bot(8),
        "the URLs are valid",
        "write the full address, such as `https://example.com/product`";
    ProductEmail "product-email" Error Bot(8),
        "the contact is an e-mail address",
        "write an address such as `kubernetes@example.com`";
    ProductType "product-type" Warning Instructions,
        "the type is one of the three in the instructions",
        "write `distribution`, `hosted platform`, or `installer`";
    ProductLogo "product-logo" Warning Instructions,
        "the logo is a vector graphic",
        "link an SVG, AI, or EPS file that shows the product's name";
    ProductQuoted "product-quoted" Warning Reviewers,
        "strings that look like numbers are in quotes",
        "put the value in quotes: without them, YAML turns 1.30 into 1.3";
    ProductKnown "product-known" Warning Reviewers,
        "every field is known, and occurs only once",
        "correct the name, or remove the field";
    ProductContentType "product-content-type" Error Bot(9),
        "website, repository, and documentation are web pages",
        "link a page that is served as text/html";
    ProductReachable "product-reachable" Warning Reviewers,
        "the URLs can be reached",
        "check the address: the bot accepts it, but people may not";
    ReadmeSteps "readme-steps" Warning Reviewers,
        "README.md says how to reproduce the results",
        "write the steps themselves into README.md, with the commands; a link alone is not enough";
    JunitReadable "junit-readable" Error Bot(13),
        "junit_01.xml is a JUnit file with the root <testsuites>",
        "submit the file as the run wrote it: XML in UTF-8 with the root <testsuites>";
    JunitCounters "junit-counters" Warning Reviewers,
        "the counters in junit_01.xml match its cases",
        "do not edit the file; the counters and the cases must be from the same run";
    TestsRequired "tests-required" Error Bot(13),
        "every required test is in junit_01.xml",
        "run all conformance tests, with a suite that has those of the claimed release: focus `\\[Conformance\\]`, and no skip";
    TestsSkipped "tests-skipped" Error Bot(13),
        "no required test was skipped",
        "run all conformance tests of the claimed release: focus `\\[Conformance\\]`, and no skip";
    TestsDropped "tests-dropped" Warning Reviewers,
        "tests that a later patch release has dropped passed as well",
        "the bot no longer requires them; if the log lacks the suite's patch release, set it with --release vX.Y.Z";
    TestsPassed "tests-passed" Error Bot(14),
        "every conformance test passed",
        "find out why it failed, and run the suite again";
    TestsOnce "tests-once" Warning Reviewers,
        "no test is listed twice",
        "submit the results of a single run; do not merge those of several";
    TestsOther "tests-other" Warning Reviewers,
        "nothing else failed in the same run",
        "find out why it failed: a suite with a failure does not end with SUCCESS";
    RunSkip "run-skip" Warning Instructions,
        "the suite was started without a skip",
        "run without a skip: required tests must not be skipped, and other tests need not be";
    RunDry "run-dry" Error Instructions,
        "the results are those of one real and complete run",
        "run all tests to their end, without --skip-idle-waits";
    RunShard "run-shard" Error Instructions,
        "the results are not those of a single shard",
        "merge all shards of the run";
    RunRepeat "run-repeat" Error Instructions,
        "the run started each test once, and is no rerun of failures",
        "run all tests, without --repeat and --rerun-failed";
    RunBuilds "run-builds" Error Instructions,
        "all tests ran on one build of Kubernetes",
        "run all tests again, and do not upgrade or replace the cluster meanwhile";
    LogReadable "log-readable" Error Instructions,
        "e2e.log is a text file",
        "submit the log as the run wrote it, in UTF-8";
    LogSummary "log-summary" Error Instructions,
        "the log ends with SUCCESS, without failed or pending tests",
        "submit the log of a run that reached its end";
    LogAfterSummary "log-after-summary" Warning Reviewers,
        "no spec runs after the last summary",
        "submit the complete log of a single run";
    LogVersion "log-version" Error Instructions,
        "the API server and the suite were of the claimed release",
        "run the suite of the claimed release against a cluster of that release";
    LogVersionLines "log-version-lines" Warning Reviewers,
        "the log has the versions of the API server and the suite",
        "submit the complete log: e2e.test prints both versions at the beginning";
    LogFlakes "log-flakes" Warning Reviewers,
        "no test needed a second attempt",
        "find out why the test is flaky; submissions with flakes have been accepted";
    LogVerbose "log-verbose" Warning Reviewers,
        "the log names the specs that ran",
        "run the suite with --ginkgo.v";
    JunitInLog "junit-in-log" Error Instructions,
        "every test that ran according to junit_01.xml is in e2e.log",
        "submit e2e.log and junit_01.xml from the same run";
    LogInJunit "log-in-junit" Error Instructions,
        "every test in e2e.log is also in junit_01.xml",
        "submit e2e.log and junit_01.xml from the same run";
    LogOutcomes "log-outcomes" Error Instructions,
        "e2e.log and junit_01.xml have the same results",
        "submit e2e.log and junit_01.xml from the same run";
}

impl Rule {
    /// The rule with this name.
    #[cfg(test)]
    pub(crate) fn from_id(id: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|rule| rule.info().id == id)
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.info().id)
    }
}

impl Serialize for Rule {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.info().id)
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Bot(scenario) => write!(f, "bot, scenario {scenario}"),
            Instructions => f.write_str("instructions"),
            Reviewers => f.write_str("reviewers"),
        }
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Error => "error",
            Self::Warning => "warning",
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_scenario_of_the_bot_has_a_rule_and_every_rule_has_its_own_name() {
        let scenario = |rule: &Rule| match rule.info().origin {
            Bot(scenario) => Some(scenario),
            _ => None,
        };
        // The bot does not enforce scenario 10, because it does not recognise one of its steps. That requirement is
        // attributed to the instructions instead.
        let expected: BTreeSet<u8> = (1..=15).filter(|scenario| *scenario != 10).collect();
        assert_eq!(Rule::ALL.iter().filter_map(scenario).collect::<BTreeSet<_>>(), expected);
        let ids: BTreeSet<&str> = Rule::ALL.iter().map(|rule| rule.info().id).collect();
        assert_eq!(ids.len(), Rule::ALL.len());
        assert!(Rule::ALL.iter().all(|rule| Rule::from_id(rule.info().id) == Some(*rule)));
    }

    #[test]
    fn what_the_bot_rejects_is_an_error() {
        let of_bot = |rule: &&Rule| matches!(rule.info().origin, Bot(_));
        for rule in Rule::ALL.iter().filter(of_bot) {
            assert_eq!(rule.info().level, Level::Error, "{rule}");
        }
    }
}

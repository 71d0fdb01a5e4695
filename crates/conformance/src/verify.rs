//! Checks the results in one place, such as a directory, against the rules for conformance, and gives a verdict.

use std::fmt;

use serde::Serialize;

use crate::catalog::{Catalog, Lists, Origin, Outdated};
use crate::evidence::{Evidence, Kind};
use crate::log::Component;
use crate::request::{Claim, ClaimSource, Request};
use crate::rules::{self, Context, Finding, Level, Outcome, Rule, Status};
use crate::{Minor, Release};

/// The result of a verification.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// No rule that counts is broken.
    Verified,
    /// Some information is missing, and no rule that could be checked is broken.
    CouldNotTell,
    /// At least one rule that counts is broken.
    NotVerified,
}

/// A place that was checked against the rules.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checked {
    /// The place, as the user named it.
    pub place: String,
    /// Whether it is a submission.
    pub submission: bool,
    /// The product, from the name of the directory.
    pub product: Option<String>,
    /// The release that it was checked for.
    pub claim: Option<Claim>,
    /// Where the list of required tests comes from.
    pub origin: Option<Origin>,
    /// Set if the verdict depends on built-in lists that lack a release.
    pub outdated: Option<Outdated>,
    /// How many tests the release requires.
    pub required: usize,
    /// How many required tests passed, or how many conformance tests if the required ones are unknown. `None` without a
    /// JUnit file that can be read.
    pub passed: Option<usize>,
    /// Whether warnings counted.
    pub strict: bool,
    /// An outcome for each rule.
    pub outcomes: Vec<Outcome>,
    /// The verdict that follows from them.
    pub verdict: Verdict,
}

/// Checks a place against all rules, with the built-in lists.
#[must_use]
pub fn verify(evidence: &Evidence, request: &Request) -> Checked {
    verify_with(evidence, request, &Lists::default())
}

/// Checks a place against all rules. `lists` tell what the request and the place do not: the required tests, and
/// the newest release.
#[must_use]
pub fn verify_with(evidence: &Evidence, request: &Request, lists: &Lists) -> Checked {
    let claim = claim(evidence, request);
    let minor = claim.map(|claim| claim.minor);
    let required = lists.choose(minor, request.catalog.as_ref(), evidence.read_required());
    let catalog = required.as_ref().map(|required| &required.catalog);
    let release = minor.map(|minor| release(evidence, request, minor));
    let context = Context::new(evidence, request, release, required.as_ref(), lists.newest());
    let outcomes = rules::check(&context);
    Checked {
        place: evidence.place.clone(),
        submission: evidence.kind == Kind::Submission,
        product: evidence.folder.as_ref().map(|(_, product)| product.clone()),
        claim,
        origin: catalog.map(|catalog| match (&catalog.origin, release) {
            // The patch release decides about the warning `tests-dropped`.
            (Origin::BuiltIn(own), Some(release)) if *own == release.minor.into() => {
                Origin::BuiltIn(release)
            }
            (origin, _) => origin.clone(),
        }),
        outdated: rests_on_lists(request, catalog)
            .then(|| lists.outdated(request.today?, request.latest))
            .flatten(),
        required: context.required().map_or(0, Iterator::count),
        passed: passed_of_required(&context),
        strict: request.strict,
        verdict: verdict(&outcomes, request.strict),
        outcomes,
    }
}

/// The release whose list a place needs, unless the request has a list that takes its place.
#[must_use]
pub fn lacking_list(evidence: &Evidence, request: &Request) -> Option<Release> {
    let lacks = request.catalog.as_ref().is_none_or(Catalog::is_of_binary);
    claim(evidence, request).filter(|_| lacks).map(|claim| release(evidence, request, claim.minor))
}

/// The release, with the patch release of the suite in the log, or else of the request.
fn release(evidence: &Evidence, request: &Request, minor: Minor) -> Release {
    let logged = evidence.read_log().into_iter().flat_map(|(_, log)| &log.versions);
    let mut suites = logged
        .filter(|line| line.component == Component::Suite)
        .filter_map(|line| Release::parse(&line.version))
        .filter(|suite| suite.minor == minor && suite.patch.is_some());
    // If the log has several patch releases, none of them is used.
    let suite = suites.next().filter(|first| suites.all(|other| other == *first));
    suite.or(request.version.filter(|asked| asked.minor == minor)).unwrap_or(minor.into())
}

/// Whether the qualifying releases or the required tests come from the built-in lists.
fn rests_on_lists(request: &Request, catalog: Option<&Catalog>) -> bool {
    request.latest.is_none() && request.qualifying.is_empty()
        || catalog.is_none_or(|catalog| matches!(catalog.origin, Origin::BuiltIn(_)))
}

fn passed_of_required(context: &Context<'_>) -> Option<usize> {
    context.evidence.read_junit()?;
    let passed = context.passed();
    Some(match context.required() {
        None => passed.len(),
        Some(required) => required.filter(|test| passed.contains(test.text.as_str())).count(),
    })
}

/// The URLs of a place whose answers belong into [`Request::online`].
#[must_use]
pub fn urls(evidence: &Evidence) -> Vec<&str> {
    evidence.read_product().map_or_else(Vec::new, |(_, product)| rules::urls(product).collect())
}

/// The release that a place is claimed for, and where that comes from; `None` if it is unknown.
#[must_use]
pub fn claim(evidence: &Evidence, request: &Request) -> Option<Claim> {
    let asked = request.version;
    let asked = asked.map(|asked| Claim { minor: asked.minor, by: ClaimSource::Request });
    let changed = || {
        let files = request.pull_request.files.as_ref()?;
        let (minor, _) = files.iter().find_map(|file| Minor::of_path(file))?;
        Some(Claim { minor, by: ClaimSource::Directory })
    };
    let folder = || {
        let (minor, _) = evidence.folder.as_ref()?;
        Some(Claim { minor: *minor, by: ClaimSource::Directory })
    };
    let logged = || {
        let (_, log) = evidence.read_log()?;
        let suite = log.versions.iter().find(|line| line.component == Component::Suite)?;
        Some(Claim { minor: Minor::parse(&suite.version)?, by: ClaimSource::Log })
    };
    asked.or_else(changed).or_else(folder).or_else(logged)
}

fn verdict(outcomes: &[Outcome], strict: bool) -> Verdict {
    let of = |outcome: &Outcome| match &outcome.status {
        Status::Broken(_) if outcome.counts(strict) => Verdict::NotVerified,
        Status::CouldNotTell(_) => Verdict::CouldNotTell,
        _ => Verdict::Verified,
    };
    outcomes.iter().map(of).max().unwrap_or(Verdict::CouldNotTell)
}

impl Checked {
    /// How many findings of a level there are.
    #[must_use]
    pub fn count(&self, level: Level) -> usize {
        let of_level = self.outcomes.iter().filter(|outcome| outcome.rule.info().level == level);
        of_level.map(|outcome| outcome.findings().len()).sum()
    }

    /// Whether the required tests are only those of the suite's own list. Nothing then shows which tests it has dropped.
    #[doc(hidden)]
    #[must_use]
    pub fn rests_on_suite(&self) -> bool {
        let is_open = |outcome: &Outcome| {
            outcome.rule == Rule::TestsDropped && matches!(outcome.status, Status::NotChecked(_))
        };
        self.origin.is_some() && self.passed.is_some() && self.outcomes.iter().any(is_open)
    }

    /// The list of required tests and its source, for people.
    #[doc(hidden)]
    #[must_use]
    pub fn list(&self) -> Option<String> {
        match self.origin.as_ref()? {
            Origin::BuiltIn(of) => return Some(Origin::BuiltIn(of.minor.into()).to_string()),
            origin if !self.rests_on_suite() => return Some(origin.to_string()),
            _ => {}
        }
        let release = self.claim.map_or("its release".to_owned(), |claim| claim.minor.to_string());
        Some(format!("the suite's own list, because that of {release} is not known"))
    }

    /// How many of the required tests passed, and according to which list.
    #[doc(hidden)]
    #[must_use]
    pub fn tests_passed(&self) -> String {
        let Some(list) = self.list() else { return "the required tests are unknown".to_owned() };
        let passed = self.passed.map_or("unknown how many".to_owned(), |passed| passed.to_string());
        format!("{passed} of {} required tests passed, according to {list}", self.required)
    }

    /// Why the verdict is not `verified`: one line for each rule, with its first finding.
    #[doc(hidden)]
    #[must_use]
    pub fn reasons(&self) -> Vec<String> {
        let reason = |outcome: &Outcome| match &outcome.status {
            Status::Broken(found) if outcome.counts(self.strict) => {
                let more = found.len().checked_sub(1).filter(|more| *more > 0);
                let more = more.map(|more| format!(", and {more} more")).unwrap_or_default();
                Some(format!("{}{more} (rule {})", found.first()?.message, outcome.rule))
            }
            Status::CouldNotTell(reason) if self.verdict == Verdict::CouldNotTell => {
                Some(reason.clone())
            }
            _ => None,
        };
        let mut reasons = Vec::from_iter(self.outcomes.iter().filter_map(reason));
        reasons.dedup();
        reasons
    }

    /// Breaks a rule for a reason from outside the files, unless they already do.
    #[doc(hidden)]
    pub fn break_rule(&mut self, rule: Rule, message: String) {
        let status = Status::Broken(vec![Finding { file: None, line: None, message }]);
        let is_open =
            |outcome: &&mut Outcome| outcome.rule == rule && outcome.findings().is_empty();
        if let Some(outcome) = self.outcomes.iter_mut().find(is_open) {
            outcome.status = status;
        }
        self.verdict = verdict(&self.outcomes, self.strict);
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Verified => "verified",
            Self::CouldNotTell => "could not tell",
            Self::NotVerified => "not verified",
        })
    }
}

//! Checks one submission or set of results against the conformance rules, and computes a verdict.

use std::fmt;

use multibeam_text::with_hint;
use serde::Serialize;

use crate::catalog::{Catalog, CatalogOrigin, KnownCatalogs, OFFICIAL_LIST_HINT, OutdatedLists};
use crate::evidence::{Evidence, EvidenceKind};
use crate::log::Component;
use crate::request::{ClaimSource, ClaimedRelease, Request};
use crate::rules::{self, Finding, Level, Outcome, Rule, RuleContext, Status};
use crate::{MinorRelease, Release};

/// The result of a verification.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// There are no errors and, in strict mode, no warnings.
    Verified,
    /// Some information is missing, and no rule that could be checked is broken.
    CouldNotTell,
    /// There is an error or, in strict mode, a warning.
    NotVerified,
}

/// The result of verifying one submission or set of results.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerificationReport {
    /// The path of the verified directory, as the user wrote it.
    pub place: String,
    /// Whether the directory is a complete CNCF submission, and not only test results.
    pub submission: bool,
    /// The product, from the name of the directory.
    pub product: Option<String>,
    /// The Kubernetes release that the results were checked against.
    pub claim: Option<ClaimedRelease>,
    /// Where the list of required tests comes from.
    pub origin: Option<CatalogOrigin>,
    /// Set if the verdict depends on the built-in test lists, and Kubernetes has, or is due to have, a newer release
    /// than they cover.
    pub outdated: Option<OutdatedLists>,
    /// How many tests the release requires.
    pub required: usize,
    /// How many required tests passed. If the required tests are unknown, all passed conformance tests are counted.
    /// `None` without a readable JUnit file.
    pub passed: Option<usize>,
    /// Whether warnings were treated as errors.
    pub strict: bool,
    /// An outcome for each rule.
    pub outcomes: Vec<Outcome>,
    /// The overall verdict.
    pub verdict: Verdict,
}

/// Checks evidence against all rules, with the built-in lists of required tests.
pub fn verify(evidence: &Evidence, request: &Request) -> VerificationReport {
    verify_with(evidence, request, &KnownCatalogs::default())
}

/// Checks evidence against all rules. `lists` supplies the required tests and the newest release, unless the request
/// sets them.
pub fn verify_with(
    evidence: &Evidence,
    request: &Request,
    lists: &KnownCatalogs,
) -> VerificationReport {
    let claim = claimed_release(evidence, request);
    let minor = claim.map(|claim| claim.minor);
    let required = lists.choose_authoritative(
        minor,
        request.catalog.as_ref(),
        evidence.parsed_required_tests(),
    );
    let catalog = required.as_ref().map(|required| &required.catalog);
    let release = minor.map(|minor| with_patch_release(evidence, request, minor));
    let context =
        RuleContext::new(evidence, request, release, required.as_ref(), lists.newest_release());
    let outcomes = rules::check(&context);
    VerificationReport {
        place: evidence.place.clone(),
        submission: evidence.kind == EvidenceKind::Submission,
        product: evidence.folder.as_ref().map(|(_, product)| product.clone()),
        claim,
        origin: catalog.map(|catalog| match (&catalog.origin, release) {
            // Record the suite's patch release in the origin, because the findings of the rule `tests-dropped` depend
            // on it.
            (CatalogOrigin::BuiltIn(list_release), Some(release))
                if *list_release == release.minor.into() =>
            {
                CatalogOrigin::BuiltIn(release)
            }
            (origin, _) => origin.clone(),
        }),
        outdated: depends_on_built_in_lists(request, catalog)
            .then(|| lists.outdated(request.today?, request.latest))
            .flatten(),
        required: context.required_tests().map_or(0, Iterator::count),
        passed: count_passed_required_tests(&context),
        strict: request.strict,
        verdict: verdict(&outcomes, request.strict),
        outcomes,
    }
}

/// The release whose list of required tests the verification needs. `None` if the request supplies an overriding list.
pub fn release_needing_list(evidence: &Evidence, request: &Request) -> Option<Release> {
    let needs_list = request.catalog.as_ref().is_none_or(Catalog::is_from_binary);
    if !needs_list {
        return None;
    }
    claimed_release(evidence, request)
        .map(|claim| with_patch_release(evidence, request, claim.minor))
}

/// Adds a patch number to `minor`: from the suite version in the log, or else from the request.
fn with_patch_release(evidence: &Evidence, request: &Request, minor: MinorRelease) -> Release {
    let logged = evidence.parsed_log().into_iter().flat_map(|(_, log)| &log.versions);
    let mut suites = logged
        .filter(|line| line.component == Component::Suite)
        .filter_map(|line| Release::parse(&line.version))
        .filter(|suite| suite.minor == minor && suite.patch.is_some());
    // If the log has several patch releases, none of them is used.
    let suite = suites.next().filter(|first| suites.all(|other| other == *first));
    suite.or(request.version.filter(|requested| requested.minor == minor)).unwrap_or(minor.into())
}

/// Whether the set of certifiable releases, or the list of required tests, comes from built-in data.
fn depends_on_built_in_lists(request: &Request, catalog: Option<&Catalog>) -> bool {
    request.latest.is_none() && request.qualifying.is_empty()
        || catalog.is_none_or(|catalog| matches!(catalog.origin, CatalogOrigin::BuiltIn(_)))
}

fn count_passed_required_tests(context: &RuleContext<'_>) -> Option<usize> {
    context.evidence.parsed_junit()?;
    let passed = context.passed_tests();
    Some(match context.required_tests() {
        None => passed.len(),
        Some(required) => required.filter(|test| passed.contains(test.text.as_str())).count(),
    })
}

/// The URLs in PRODUCT.yaml. To check links, the caller requests each URL and puts the responses in
/// [`Request::online`].
pub fn urls_to_check(evidence: &Evidence) -> Vec<&str> {
    evidence
        .parsed_product()
        .map_or_else(Vec::new, |(_, product)| rules::product_urls(product).collect())
}

/// The release that the results are claimed for, and how it was determined; `None` if it is unknown.
pub fn claimed_release(evidence: &Evidence, request: &Request) -> Option<ClaimedRelease> {
    let requested = request.version;
    let requested = requested
        .map(|requested| ClaimedRelease { minor: requested.minor, by: ClaimSource::Request });
    let from_pull_request = || {
        let files = request.pull_request.files.as_ref()?;
        let (minor, _) = files.iter().find_map(|file| MinorRelease::parse_submission_path(file))?;
        Some(ClaimedRelease { minor, by: ClaimSource::Directory })
    };
    let from_directory = || {
        let (minor, _) = evidence.folder.as_ref()?;
        Some(ClaimedRelease { minor: *minor, by: ClaimSource::Directory })
    };
    let from_log = || {
        let (_, log) = evidence.parsed_log()?;
        let suite = log.versions.iter().find(|line| line.component == Component::Suite)?;
        Some(ClaimedRelease { minor: MinorRelease::parse(&suite.version)?, by: ClaimSource::Log })
    };
    requested.or_else(from_pull_request).or_else(from_directory).or_else(from_log)
}

fn verdict(outcomes: &[Outcome], strict: bool) -> Verdict {
    let verdict_of = |outcome: &Outcome| match &outcome.status {
        Status::Broken(_) if outcome.affects_verdict(strict) => Verdict::NotVerified,
        Status::CouldNotTell(_) => Verdict::CouldNotTell,
        _ => Verdict::Verified,
    };
    outcomes.iter().map(verdict_of).max().unwrap_or(Verdict::CouldNotTell)
}

impl VerificationReport {
    /// How many findings of a level there are.
    pub fn count(&self, level: Level) -> usize {
        let of_level = self.outcomes.iter().filter(|outcome| outcome.rule.info().level == level);
        of_level.map(|outcome| outcome.findings().len()).sum()
    }

    /// Whether the required tests come from a suite that is not known to be official, and may omit tests.
    pub fn uses_suite_list(&self) -> bool {
        let is_dropped_rule_skipped = |outcome: &Outcome| {
            outcome.rule == Rule::TestsDropped
                && matches!(outcome.status, Status::NotChecked(_) | Status::CouldNotTell(_))
        };
        self.origin.is_some()
            && self.passed.is_some()
            && self.outcomes.iter().any(is_dropped_rule_skipped)
    }

    /// A human-readable description of where the list of required tests comes from.
    pub fn describe_test_list(&self) -> Option<String> {
        let release = self.claim.map_or("its release".to_owned(), |claim| claim.minor.to_string());
        let list = match self.origin.as_ref()? {
            CatalogOrigin::BuiltIn(list_release) => {
                return Some(CatalogOrigin::BuiltIn(list_release.minor.into()).to_string());
            }
            origin if !self.uses_suite_list() => return Some(origin.to_string()),
            origin @ CatalogOrigin::Binary(version)
                if Release::parse(version)
                    .is_some_and(|release| release.to_string() == *version) =>
            {
                format!("{origin}, which is not known to be official")
            }
            _ => format!("the suite's own list, because that of {release} is not known"),
        };
        Some(with_hint(list, OFFICIAL_LIST_HINT))
    }

    /// How many of the required tests passed, and according to which list.
    pub fn describe_passed_tests(&self) -> String {
        let Some(list) = self.describe_test_list() else {
            return "the required tests are unknown".to_owned();
        };
        let passed = self.passed.map_or("unknown how many".to_owned(), |passed| passed.to_string());
        format!("{passed} of {} required tests passed, according to {list}", self.required)
    }

    /// Why the verdict is not `verified`: one line for each rule, with its first finding.
    pub fn rejection_reasons(&self) -> Vec<String> {
        let reason = |outcome: &Outcome| match &outcome.status {
            Status::Broken(findings) if outcome.affects_verdict(self.strict) => {
                let more = findings.len().checked_sub(1).filter(|more| *more > 0);
                let more = more.map(|more| format!(", and {more} more")).unwrap_or_default();
                Some(format!("{}{more} (rule {})", findings.first()?.message, outcome.rule))
            }
            Status::CouldNotTell(reason) if self.verdict == Verdict::CouldNotTell => {
                Some(reason.clone())
            }
            _ => None,
        };
        let mut reasons: Vec<_> = self.outcomes.iter().filter_map(reason).collect();
        reasons.dedup();
        reasons
    }

    /// Records a violation that the caller detected by other means than reading the files, and updates the verdict. The
    /// violation is ignored if the rule already has findings.
    pub fn add_violation(&mut self, rule: Rule, message: String) {
        let status = Status::Broken(vec![Finding { file: None, line: None, message, test: None }]);
        let is_rule_without_findings =
            |outcome: &&mut Outcome| outcome.rule == rule && outcome.findings().is_empty();
        if let Some(outcome) = self.outcomes.iter_mut().find(is_rule_without_findings) {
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

//! What the page of another tool's results shows.

use std::collections::BTreeMap;
use std::path::Path;

use multibeam_conformance::log::Component;
use multibeam_conformance::{Evidence, input};
use multibeam_images::release_of;
use multibeam_model::timeline::Timeline;
use multibeam_report::foreign::{reported, summary};
use multibeam_report::input::{Run, Target};
use multibeam_report::junit::add_details;
use multibeam_report::reading::Reported;

use super::certificate::verified;
use crate::error::CliError;
use crate::results::cases;
use crate::results::foreign;
use crate::results::outcomes::is_foreign;

/// Whether a path exists and is not a run of Multibeam.
pub(super) fn is_other(results: &Path, path: &Path) -> bool {
    is_foreign(results, path)
}

/// Reads Ginkgo's JSON report, or whatever `multibeam compare` can read.
///
/// # Errors
/// When there are no results, or they cannot be read.
pub(super) fn input(path: &Path) -> Result<Run, CliError> {
    let name = path.to_string_lossy().into_owned();
    if let Some(one) = foreign::report(path)? {
        let all = vec![one];
        let summary = summary(&name, 0, &all);
        let targets = all.into_iter().map(|reported| Target { reported, ..Target::default() });
        return Ok(Run {
            summary,
            timeline: Timeline::default(),
            targets: targets.collect(),
            earlier: Vec::new(),
            commands: None,
        });
    }
    let (found, evidence) = foreign::with_evidence(path)?;
    // Whether results prove conformance depends on how `multibeam verify` reads them.
    let proofs = match evidence.iter().any(has_conformance_tests) {
        true => input::collect(&[path.to_owned()]).unwrap_or_default(),
        false => Vec::new(),
    };
    let all: Vec<_> = found.targets.into_iter().map(reported).collect();
    let summary = summary(&name, found.started, &all);
    let targets =
        all.into_iter().zip(&evidence).map(|(reported, it)| target(reported, it, &proofs));
    Ok(Run {
        targets: targets.collect(),
        summary,
        timeline: Timeline::default(),
        earlier: Vec::new(),
        commands: None,
    })
}

fn has_conformance_tests(evidence: &Evidence) -> bool {
    foreign::cases(evidence).iter().any(|case| case.is_conformance() && case.state.ran())
}

/// A target with what its files say beyond the outcomes.
fn target(mut reported: Reported, evidence: &Evidence, proofs: &[Evidence]) -> Target {
    let cases = foreign::cases(evidence).into_iter().filter(|case| case.state.ran());
    let printed = cases.filter_map(|case| case.printed.as_ref().map(|it| (cases::name(case), it)));
    let printed: BTreeMap<_, _> = printed.collect();
    for failure in &mut reported.failures {
        if let Some(it) = printed.get(&failure.name) {
            add_details(failure, &it.failure.text, &it.output.text, it.output.left_out);
        }
    }
    let version = foreign::version(evidence, Component::Suite);
    let proof = proofs.iter().find(|it| it.place == evidence.place);
    Target {
        reported,
        certificate: proof.filter(|_| has_conformance_tests(evidence)).map(verified),
        version: version.map(str::to_owned),
        tag: version.and_then(release_of),
    }
}

//! What the page of another tool's results shows.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::BufReader;
use std::path::Path;

use multibeam_conformance::Evidence;
use multibeam_conformance::log::Component;
use multibeam_images::release_of;
use multibeam_model::timeline::Timeline;
use multibeam_report::foreign::{reported, summary};
use multibeam_report::input::{Run, Target};
use multibeam_report::junit::add_details;
use multibeam_report::reading::{Reported, read};

use super::certificate::proven;
use crate::error::{CliError, Exit};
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
    if path.extension().is_some_and(|end| end == "json") && path.is_file() {
        let file = File::open(path)
            .map_err(|error| CliError::input(format!("cannot read {name}: {error}")))?;
        let mut one = read(BufReader::new(file))
            .map_err(|error| CliError::of(Exit::INPUT, &error).within(format!("in {name}")))?;
        let suite = one.suite.as_ref().map_or("", |suite| suite.suite_description.as_str());
        one.outcomes.name = if suite.is_empty() { name.clone() } else { suite.to_owned() };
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
    let all: Vec<_> = found.targets.into_iter().map(reported).collect();
    let summary = summary(&name, found.started, &all);
    let targets = all.into_iter().zip(&evidence).map(|(reported, it)| target(reported, it));
    Ok(Run {
        targets: targets.collect(),
        summary,
        timeline: Timeline::default(),
        earlier: Vec::new(),
        commands: None,
    })
}

/// A target with what its files say beyond the outcomes.
fn target(mut reported: Reported, evidence: &Evidence) -> Target {
    let cases = evidence.read_junit().into_iter().flat_map(|(_, junit)| &junit.cases);
    let printed = cases.filter_map(|case| Some((foreign::name(case), case.printed.as_ref()?)));
    let printed: BTreeMap<_, _> = printed.collect();
    for failure in &mut reported.failures {
        if let Some(it) = printed.get(&failure.name) {
            add_details(failure, &it.failure.text, &it.output.text, it.output.left_out);
        }
    }
    let version = foreign::version(evidence, Component::Suite);
    Target {
        reported,
        certificate: proven(evidence),
        version: version.map(str::to_owned),
        tag: version.and_then(release_of),
    }
}

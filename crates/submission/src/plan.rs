//! Plans one CNCF conformance submission for each target of the given runs.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_conformance::MinorRelease;
use multibeam_run_format::{RunJson, TargetJson};
use multibeam_text::Hinted;

use crate::product_file::{EXAMPLE, Product, ProductFile, parse};

/// A submission to write.
#[derive(Debug, Clone)]
pub struct Submission<'a> {
    /// Index of the run that it comes from.
    pub run: usize,
    /// The target that it comes from.
    pub target: &'a TargetJson,
    /// The release that it is for.
    pub release: MinorRelease,
    /// The product.
    pub product: Product,
}

/// Why targets cannot become submissions.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Hinted)]
#[non_exhaustive]
pub enum PlanError {
    /// There is no such target.
    #[message("expected one of the targets of the runs, got {name:?}")]
    #[hint("the targets are {known}")]
    Unknown {
        /// The requested target.
        name: String,
        /// The existing targets, separated by commas.
        known: String,
    },
    /// A target has no results, because its test suite was never prepared.
    #[message("target {target} of run {run} has no results, because it was never prepared")]
    #[hint("choose other targets with --target")]
    NoSuite {
        /// Its run.
        run: String,
        /// Its name.
        target: String,
    },
    /// A target's suite binary reports no Kubernetes version.
    #[message(
        "expected a version such as v1.36.0 from the suite of target {target}, but it reports none"
    )]
    #[hint("only Kubernetes' own e2e.test can be used for certification")]
    NoRelease {
        /// The name of the target.
        target: String,
    },
    /// Two targets would be written to the same submission directory.
    #[message("two targets for {directory}: {first} and {second}")]
    #[hint(
        "choose one with --target, or set another directory for one of them under `targets` in the product file"
    )]
    Twice {
        /// The directory.
        directory: String,
        /// The name and run of the first target.
        first: String,
        /// The name and run of the second target.
        second: String,
    },
}

/// Plans a submission for each target in `selected_targets`, or for all targets if it is empty, in the order of the
/// runs and their targets.
///
/// # Errors
/// When a target cannot become a submission, or two targets map to the same directory.
pub fn plan<'a>(
    runs: &'a [RunJson],
    file: &ProductFile,
    selected_targets: &[String],
) -> Result<Vec<Submission<'a>>, PlanError> {
    let target_names =
        || runs.iter().flat_map(|run| &run.targets).map(|target| target.name.as_str());
    if let Some(name) = selected_targets
        .iter()
        .find(|name| !target_names().any(|existing| existing == name.as_str()))
    {
        let existing = target_names().collect::<Vec<_>>().join(", ");
        return Err(PlanError::Unknown { name: name.clone(), known: existing });
    }
    let mut submissions = Vec::new();
    let mut target_by_directory: BTreeMap<String, String> = BTreeMap::new();
    for (index, run) in runs.iter().enumerate() {
        let is_selected = |target: &&TargetJson| {
            selected_targets.is_empty() || selected_targets.contains(&target.name)
        };
        for target in run.targets.iter().filter(is_selected) {
            let submission = submission(index, run, target, file)?;
            let target_label = format!("{} of run {}", target.name, run.run);
            if let Some(first) =
                target_by_directory.insert(submission.directory(), target_label.clone())
            {
                let directory = submission.directory();
                return Err(PlanError::Twice { directory, first, second: target_label });
            }
            submissions.push(submission);
        }
    }
    Ok(submissions)
}

fn submission<'a>(
    index: usize,
    run: &RunJson,
    target: &'a TargetJson,
    file: &ProductFile,
) -> Result<Submission<'a>, PlanError> {
    let name = || target.name.clone();
    let no_suite = || PlanError::NoSuite { run: run.run.clone(), target: name() };
    let suite = target.suite.as_ref().ok_or_else(no_suite)?;
    let release = suite.version.as_deref().and_then(MinorRelease::parse);
    let release = release.ok_or_else(|| PlanError::NoRelease { target: name() })?;
    Ok(Submission { run: index, target, release, product: file.product(release, &target.name) })
}

/// Targets in the product file that are not in any of the runs.
pub fn unused_targets<'a>(runs: &[RunJson], file: &'a ProductFile) -> Vec<&'a str> {
    let targets = runs.iter().flat_map(|run| &run.targets);
    let run_targets: BTreeSet<&str> = targets.map(|target| target.name.as_str()).collect();
    file.targets().filter(|name| !run_targets.contains(name)).collect()
}

/// The keys of the product file that the user left at their placeholder value from [`EXAMPLE`], in any of the
/// submissions. `type` and `version` are never reported, because a real product can have the example's values for them.
///
/// # Panics
/// If the built-in example is invalid, which a test rules out.
pub fn placeholder_keys(submissions: &[Submission<'_>]) -> Vec<&'static str> {
    let example = parse("", EXAMPLE.as_bytes()).expect("the example is good").file;
    let mut keys = Vec::new();
    for submission in submissions {
        let example_product = example.product(submission.release, &submission.target.name);
        for key in submission.product.keys_with_same_value(&example_product) {
            if !keys.contains(&key) {
                keys.push(key);
            }
        }
    }
    keys
}

/// Like [`placeholder_keys`], but needs no submissions: it checks only the product file's top-level values, and ignores
/// overrides for releases and targets.
///
/// # Panics
/// If the built-in example is invalid, which a test rules out.
pub fn example_keys(file: &ProductFile) -> Vec<&'static str> {
    let example = parse("", EXAMPLE.as_bytes()).expect("the example is good").file;
    file.common.clone().into_product().keys_with_same_value(&example.common.into_product())
}

impl Submission<'_> {
    /// The submission's directory in the repository of the CNCF: `vX.Y/PRODUCT`.
    pub fn directory(&self) -> String {
        format!("{}/{}", self.release, self.product.directory)
    }

    /// `vX.Y-PRODUCT`: the base name of files that are written next to the submission, such as its archive.
    pub fn name(&self) -> String {
        format!("{}-{}", self.release, self.product.directory)
    }
}

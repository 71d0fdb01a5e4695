//! Which targets become which submissions.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_conformance::Minor;
use multibeam_results::{RunJson, TargetJson};

use crate::product_file::{EXAMPLE, Product, ProductFile, parse};

/// A submission to write.
#[derive(Debug, Clone)]
pub struct Submission<'a> {
    /// Index of the run that it comes from.
    pub run: usize,
    /// The target that it comes from.
    pub target: &'a TargetJson,
    /// The release that it is for.
    pub release: Minor,
    /// The product.
    pub product: Product,
}

/// Why targets cannot become submissions.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum PlanError {
    /// There is no such target.
    #[error(
        "expected one of the targets of the runs, got {name:?} (hint: the targets are {known})"
    )]
    Unknown {
        /// What was asked for.
        name: String,
        /// What there is.
        known: String,
    },
    /// A target without results.
    #[error(
        "target {target} of run {run} has no results, because it was never prepared (hint: choose other targets with --target)"
    )]
    NoSuite {
        /// Its run.
        run: String,
        /// Its name.
        target: String,
    },
    /// A suite without a version.
    #[error(
        "expected a version such as v1.36.0 from the suite of target {target}, but it reports none (hint: only Kubernetes' own e2e.test can be used for certification)"
    )]
    NoRelease {
        /// Its name.
        target: String,
    },
    /// Two targets for one directory.
    #[error(
        "two targets for {directory}: {first} and {second} (hint: choose one with --target, or set another directory for one of them under `targets` in the product file)"
    )]
    Twice {
        /// The directory.
        directory: String,
        /// Run and name of one.
        first: String,
        /// Run and name of the other.
        second: String,
    },
}

/// Plans a submission for each target, or only for those in `only` if there are any. The order is that of the
/// runs and their targets.
///
/// # Errors
/// When a target cannot become a submission, or two would be the same.
pub fn plan<'a>(
    runs: &'a [RunJson],
    file: &ProductFile,
    only: &[String],
) -> Result<Vec<Submission<'a>>, PlanError> {
    let all = || runs.iter().flat_map(|run| &run.targets).map(|target| target.name.as_str());
    if let Some(name) = only.iter().find(|name| !all().any(|known| known == name.as_str())) {
        let known = all().collect::<Vec<_>>().join(", ");
        return Err(PlanError::Unknown { name: name.clone(), known });
    }
    let mut submissions = Vec::new();
    let mut taken: BTreeMap<String, String> = BTreeMap::new();
    for (index, run) in runs.iter().enumerate() {
        let wanted = |target: &&TargetJson| only.is_empty() || only.contains(&target.name);
        for target in run.targets.iter().filter(wanted) {
            let submission = submission(index, run, target, file)?;
            let place = format!("{} of run {}", target.name, run.run);
            if let Some(first) = taken.insert(submission.directory(), place.clone()) {
                let directory = submission.directory();
                return Err(PlanError::Twice { directory, first, second: place });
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
    let release = suite.version.as_deref().and_then(Minor::parse);
    let release = release.ok_or_else(|| PlanError::NoRelease { target: name() })?;
    Ok(Submission { run: index, target, release, product: file.product(release, &target.name) })
}

/// Targets in the product file that are not in any of the runs.
#[must_use]
pub fn unused<'a>(runs: &[RunJson], file: &'a ProductFile) -> Vec<&'a str> {
    let all = runs.iter().flat_map(|run| &run.targets);
    let known: BTreeSet<&str> = all.map(|target| target.name.as_str()).collect();
    file.targets().filter(|name| !known.contains(name)).collect()
}

/// Keys of the product file for which submissions still have the value of [`EXAMPLE`], each once. Keys that
/// other products may share with the example are left out.
///
/// # Panics
/// When the example is invalid, which a test would have found.
#[must_use]
pub fn of_the_example(submissions: &[Submission<'_>]) -> Vec<&'static str> {
    let example = parse("", EXAMPLE.as_bytes()).expect("the example is good").file;
    let mut keys = Vec::new();
    for submission in submissions {
        let like = example.product(submission.release, &submission.target.name);
        for key in submission.product.in_common(&like) {
            if !keys.contains(&key) {
                keys.push(key);
            }
        }
    }
    keys
}

/// The keys for all releases and targets that still have the value of the example product file.
///
/// # Panics
/// When the example is invalid, which a test would have found.
#[must_use]
pub fn example_keys(file: &ProductFile) -> Vec<&'static str> {
    let example = parse("", EXAMPLE.as_bytes()).expect("the example is good").file;
    file.common.clone().into_product().in_common(&example.common.into_product())
}

impl Submission<'_> {
    /// The submission's directory in the repository of the CNCF: `vX.Y/PRODUCT`.
    #[must_use]
    pub fn directory(&self) -> String {
        format!("{}/{}", self.release, self.product.directory)
    }

    /// A name for files that go with it: `vX.Y-PRODUCT`.
    #[must_use]
    pub fn name(&self) -> String {
        format!("{}-{}", self.release, self.product.directory)
    }
}

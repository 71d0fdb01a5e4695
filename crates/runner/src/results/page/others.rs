//! Collects the input of the HTML page for another tool's results, such as a Sonobuoy archive.

use std::path::Path;

use multibeam_conformance::input;
use multibeam_images::release_of;
use multibeam_report::foreign;
use multibeam_report::input::{Run, Target};
use multibeam_report::page::Details;

use super::certificate::verified;
use crate::results::runs::read::warn_of;
use crate::support::clock::now;
use crate::support::error::Error;
use crate::support::notice::Notices;

/// Reads whatever `multibeam compare` can read.
///
/// # Errors
/// When there are no results, or they cannot be read.
pub(super) fn input(path: &Path, notices: &Notices) -> Result<(Run, Details), Error> {
    let foreign::Read { mut run, directories, warnings, omissions, .. } =
        foreign::read(path, now())?;
    warn_of(&warnings, notices);
    // Whether results prove conformance depends on how `multibeam verify` reads them.
    let proofs = if run.targets.iter().any(has_conformance_tests) {
        input::collect(&[path.to_owned()]).unwrap_or_default()
    } else {
        Vec::new()
    };
    let is_alone = proofs.len() == 1 && run.targets.len() == 1;
    let mut lists = Vec::new();
    for (target, directories) in run.targets.iter_mut().zip(directories) {
        let is_own = |place: &str| {
            is_alone || directories.iter().any(|dir| path.join(dir) == Path::new(place))
        };
        let proof = proofs.iter().find(|proof| proof.junit.is_some() && is_own(&proof.place));
        let (certificate, list) =
            proof.filter(|_| has_conformance_tests(target)).map(verified).unzip();
        target.certificate = certificate;
        lists.push(list.unwrap_or_default());
        target.tag = target.version.as_deref().and_then(release_of);
    }
    Ok((run, Details { omissions, lists }))
}

fn has_conformance_tests(target: &Target) -> bool {
    let mut specs = target.reported.outcomes.specs.iter();
    specs.any(|(name, outcome)| name.contains("[Conformance]") && outcome.failed().is_some())
}

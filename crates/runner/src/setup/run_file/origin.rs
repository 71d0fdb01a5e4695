//! Attaches run file positions to findings (errors and warnings) about suites and kubeconfigs, if the run comes from a
//! run file.

use multibeam_runfile::{
    Code, Diagnostic, Diagnostics, MentionedResource, Severity, SourcePosition,
};
use multibeam_support::error::{Error, Findings};
use multibeam_support::notice::{Notice, Notices};
use multibeam_text::HintedText;

use super::findings::diagnostic_from_text;
use super::load::LoadedRunFile;

/// Where a run comes from.
#[derive(Clone, Copy, Debug)]
pub enum RunOrigin<'a> {
    /// A run file that was just read.
    RunFile(&'a LoadedRunFile),
    /// An earlier run, whose run file may no longer exist, or a specification built in code.
    EarlierRun,
}

/// A finding, and its position in the run file if there is one.
type Finding<'a> = (Option<&'a SourcePosition>, HintedText);

impl<'a> RunOrigin<'a> {
    /// The position of a cluster's kubeconfig.
    pub(crate) fn kubeconfig_position(self, name: &str) -> Option<&'a SourcePosition> {
        self.find_position(
            |kind| matches!(kind, MentionedResource::Kubeconfig { cluster, .. } if cluster == name),
        )
    }

    /// The position of a target's suite.
    pub(crate) fn suite_position(self, name: &str) -> Option<&'a SourcePosition> {
        self.find_position(|kind| match kind {
            MentionedResource::Binary { target, .. }
            | MentionedResource::SuiteOfClusters { target }
            | MentionedResource::Release { target, .. } => target == name,
            _ => false,
        })
    }

    fn find_position(
        self,
        predicate: impl Fn(&MentionedResource) -> bool,
    ) -> Option<&'a SourcePosition> {
        let Self::RunFile(run_file) = self else { return None };
        let mention = run_file.mentioned_paths.iter().find(|mention| predicate(&mention.what));
        mention.map(|mention| &mention.place).filter(|place| place.flag.is_none())
    }

    /// Fails unless `errors` is empty.
    ///
    /// # Errors
    /// One error that contains all of `errors`.
    pub(crate) fn fail_if_any(
        self,
        code: Code,
        errors: impl IntoIterator<Item = Finding<'a>>,
    ) -> Result<(), Error> {
        let errors: Vec<_> = errors.into_iter().collect();
        if errors.is_empty() {
            return Ok(());
        }
        Err(self.collect_findings(Severity::Error, code, errors).into())
    }

    /// Sends warnings.
    pub fn warn(
        self,
        code: Code,
        warnings: impl IntoIterator<Item = Finding<'a>>,
        notices: &Notices,
    ) {
        notices.send(Notice::Findings(&self.collect_findings(Severity::Warning, code, warnings)));
    }

    /// Sorts findings into those with a position in the run file and those without (`unplaced`), and removes
    /// duplicates.
    fn collect_findings(
        self,
        severity: Severity,
        code: Code,
        findings: impl IntoIterator<Item = Finding<'a>>,
    ) -> Findings {
        let mut with_position: Vec<Diagnostic> = Vec::new();
        let mut without_position = Vec::new();
        for (position, text) in findings {
            match position {
                Some(position) => {
                    with_position.push(diagnostic_from_text(position, severity, code, &text))
                }
                None => {
                    let finding = (severity, text.to_string());
                    if !without_position.contains(&finding) {
                        without_position.push(finding);
                    }
                }
            }
        }
        let in_file = match self {
            Self::RunFile(run_file) => Some(Diagnostics::new(&run_file.name, with_position)),
            Self::EarlierRun => None,
        };
        Findings { unplaced: without_position, in_file }
    }
}

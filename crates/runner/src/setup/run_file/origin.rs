//! Where a run comes from. If that is a run file, findings about the suites and kubeconfigs that it names are
//! shown with their lines.

use multibeam_runfile::{Code, Diagnostic, Diagnostics, Mentioned, Place, Severity};

use super::findings::finding;
use super::load::Loaded;
use crate::support::error::{Error, Findings};
use crate::support::notice::{Notice, Notices};

/// Where a run comes from.
#[derive(Clone, Copy, Debug)]
pub enum Origin<'a> {
    /// A run file that was just read.
    RunFile(&'a Loaded),
    /// An earlier run, whose run file may be gone, or code.
    EarlierRun,
}

/// A finding, and its position in the run file if there is one.
type Finding<'a> = (Option<&'a Place>, String);

// === impl Origin ===

impl<'a> Origin<'a> {
    /// The position of a cluster's kubeconfig.
    pub fn kubeconfig(self, wanted: &str) -> Option<&'a Place> {
        self.place(
            |what| matches!(what, Mentioned::Kubeconfig { cluster, .. } if cluster == wanted),
        )
    }

    /// The position of a target's suite.
    pub fn binary(self, wanted: &str) -> Option<&'a Place> {
        self.place(|what| match what {
            Mentioned::Binary { target, .. } | Mentioned::Release { target, .. } => {
                target == wanted
            }
            _ => false,
        })
    }

    fn place(self, is_wanted: impl Fn(&Mentioned) -> bool) -> Option<&'a Place> {
        let Self::RunFile(loaded) = self else { return None };
        let mention = loaded.mentions.iter().find(|mention| is_wanted(&mention.what));
        mention.map(|mention| &mention.place)
    }

    /// Fails if there are mistakes.
    ///
    /// # Errors
    /// With all mistakes.
    pub(crate) fn refuse(
        self,
        code: Code,
        mistakes: impl IntoIterator<Item = Finding<'a>>,
    ) -> Result<(), Error> {
        let mistakes = Vec::from_iter(mistakes);
        if mistakes.is_empty() {
            return Ok(());
        }
        Err(self.findings(Severity::Error, code, mistakes).into())
    }

    /// Sends warnings.
    pub fn warn(
        self,
        code: Code,
        warnings: impl IntoIterator<Item = Finding<'a>>,
        notices: &Notices,
    ) {
        notices.send(Notice::Findings(&self.findings(Severity::Warning, code, warnings)));
    }

    /// Equal findings about the same position count once.
    fn findings(
        self,
        severity: Severity,
        code: Code,
        findings: impl IntoIterator<Item = Finding<'a>>,
    ) -> Findings {
        let (mut placed, mut unplaced): (Vec<Diagnostic>, Vec<_>) = Default::default();
        for (place, text) in findings {
            match place {
                Some(place) => placed.push(finding(place, severity, code, &text)),
                None if unplaced.iter().any(|(_, known)| *known == text) => {}
                None => unplaced.push((severity, text)),
            }
        }
        let in_file = match self {
            Self::RunFile(loaded) => Some(Diagnostics::new(&loaded.name, placed)),
            Self::EarlierRun => None,
        };
        Findings { unplaced, in_file }
    }
}

//! Functions, a field, and words of earlier releases.

use std::ops::Deref;
use std::sync::LazyLock;

use multibeam_evidence::signs;
use multibeam_results::plugins::PluginJson;

use crate::causes::Cause;
use crate::input::Run;
use crate::page::{Details, render_alone};
use crate::signs::Sign;

/// The whole page. It stays below some megabytes, however much the specs have printed.
#[must_use]
pub fn page(run: &Run) -> String {
    page_with_plugins(run, &[])
}

/// Like [`page`], for a run with these plugins in each of its targets.
#[must_use]
pub fn page_with_plugins(run: &Run, plugins: &[Vec<PluginJson>]) -> String {
    render_alone(run, plugins, &Details::default())
}

/// The sentence about a cancel. A program that does not know its user stores "somebody".
pub(crate) fn cancelled(by: &str) -> String {
    match by {
        "" | "somebody" => "Cancelled.".to_owned(),
        "somebody in a browser" => "Cancelled in a browser.".to_owned(),
        by => format!("Cancelled by {by}."),
    }
}

/// The field that a [`Cause`] had before 0.3.0. A cause dereferences to this, so `cause.sign` can still be read.
#[derive(Debug)]
#[non_exhaustive]
pub struct Signed {
    /// The sign of [`Cause::known`]. A cause that only the evidence of a cluster can show has none.
    pub sign: Option<&'static Sign>,
}

// Another field would break the programs that write a `Cause` as a literal.
impl Deref for Cause<'_> {
    type Target = Signed;

    fn deref(&self) -> &Signed {
        static ALL: LazyLock<Vec<Signed>> =
            LazyLock::new(|| signs::all().map(|sign| Signed { sign: Some(sign) }).collect());
        let title = self.known.as_ref().map(|known| known.title.as_str());
        let found = ALL.iter().find(|signed| signed.sign.map(|sign| sign.title) == title);
        found.unwrap_or(&Signed { sign: None })
    }
}

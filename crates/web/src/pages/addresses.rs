//! Builds the URL paths of the web UI. `routes.rs` serves them.

use multibeam_text::percent_encode;

/// Builds absolute URL paths for all pages.
#[derive(Clone, Debug, Default)]
pub struct PageUrls {
    /// The prefix of all paths: `/TOKEN`, or empty.
    pub base: String,
}

impl PageUrls {
    /// The list of runs.
    pub fn runs(&self) -> String {
        format!("{}/", self.base)
    }

    /// The history of tests.
    pub fn grid(&self) -> String {
        format!("{}/grid", self.base)
    }

    /// The page of a run.
    pub fn run(&self, run: &str) -> String {
        format!("{}/runs/{}", self.base, percent_encode(run))
    }

    /// The report of a run that has ended.
    pub fn report(&self, run: &str) -> String {
        self.run(run) + "/report"
    }

    /// The page that cancels a run.
    pub fn cancel(&self, run: &str) -> String {
        self.run(run) + "/cancel"
    }

    /// The log of a run.
    pub fn log(&self, run: &str) -> String {
        self.run(run) + "/log"
    }

    /// The log of one spec. A long name is truncated, because servers reject long URLs. The truncated name still
    /// matches the spec.
    pub fn spec_log(&self, run: &str, target: usize, spec: &str) -> String {
        let spec = &spec[..spec.floor_char_boundary(1_000)];
        format!("{}?target={target}&spec={}", self.log(run), percent_encode(spec))
    }

    /// The entries of a target's log that have these words.
    pub fn log_search(&self, run: &str, target: usize, words: &str) -> String {
        format!("{}?target={target}&find={}", self.log(run), percent_encode(words))
    }

    /// A file of a target.
    pub fn file(&self, run: &str, target: usize, name: &str) -> String {
        format!("{}/files/{target}/{name}", self.run(run))
    }
}

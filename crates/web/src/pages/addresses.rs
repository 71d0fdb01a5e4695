//! Where the pages are. `routes.rs` answers at these addresses.

use multibeam_grid::show::html::encoded;

/// The addresses of all pages, from the root of the server.
#[derive(Clone, Debug, Default)]
pub struct Addresses {
    /// What all addresses begin with: `/TOKEN`, or nothing.
    pub base: String,
}

impl Addresses {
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
        format!("{}/runs/{}", self.base, encoded(run))
    }

    /// The report of a run that has ended.
    pub fn report(&self, run: &str) -> String {
        self.run(run) + "/report"
    }

    /// Where a run is cancelled.
    pub fn cancel(&self, run: &str) -> String {
        self.run(run) + "/cancel"
    }

    /// The log of a run.
    pub fn log(&self, run: &str) -> String {
        self.run(run) + "/log"
    }

    /// The log of one spec. Servers refuse long addresses, and the beginning of a long name finds it as well.
    pub fn log_of(&self, run: &str, target: usize, spec: &str) -> String {
        let spec = &spec[..spec.floor_char_boundary(1_000)];
        format!("{}?target={target}&spec={}", self.log(run), encoded(spec))
    }

    /// A file of a target.
    pub fn file(&self, run: &str, target: usize, name: &str) -> String {
        format!("{}/files/{target}/{name}", self.run(run))
    }
}

//! Where the pages are. `web/routes.rs` answers at these addresses.

use multibeam_grid::show::html::encoded;

/// The addresses of all pages, from the root of the server.
#[derive(Clone, Debug, Default)]
pub(crate) struct Addresses {
    /// What they all begin with: `/TOKEN`, or nothing.
    pub(crate) base: String,
}

impl Addresses {
    pub(crate) fn runs(&self) -> String {
        format!("{}/", self.base)
    }

    pub(crate) fn grid(&self) -> String {
        format!("{}/grid", self.base)
    }

    pub(crate) fn run(&self, run: &str) -> String {
        format!("{}/runs/{}", self.base, encoded(run))
    }

    pub(crate) fn report(&self, run: &str) -> String {
        self.run(run) + "/report"
    }

    pub(crate) fn cancel(&self, run: &str) -> String {
        self.run(run) + "/cancel"
    }

    pub(crate) fn log(&self, run: &str) -> String {
        self.run(run) + "/log"
    }

    /// The log of one spec. Servers refuse long addresses, and the beginning of a long name finds it as well.
    pub(crate) fn log_of(&self, run: &str, target: usize, spec: &str) -> String {
        let spec = &spec[..spec.floor_char_boundary(1_000)];
        format!("{}?target={target}&spec={}", self.log(run), encoded(spec))
    }

    pub(crate) fn file(&self, run: &str, target: usize, name: &str) -> String {
        format!("{}/files/{target}/{name}", self.run(run))
    }
}

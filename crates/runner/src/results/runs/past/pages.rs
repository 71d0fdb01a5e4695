//! Links from the page of a history to the pages of its runs.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use multibeam_grid::show::html::address;
use multibeam_grid::{Column, Results};
use multibeam_results::layout::PAGE;

use super::shown::link;
use crate::results::page::beside;

/// The pages of runs that exist, as the page of the grid links to them.
#[derive(Debug)]
pub struct Pages(BTreeMap<String, String>);

impl Pages {
    /// Looks for the page of each run; `page` is where the grid's own will be. Runs from a ledger have one if
    /// their files were written to `fetched`.
    #[must_use]
    pub fn of(results: &Results, fetched: &Path, page: &Path) -> Self {
        let from =
            page.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let from = fs::canonicalize(from).unwrap_or_default();
        let mut pages = BTreeMap::new();
        let fetched = fs::canonicalize(fetched).unwrap_or_else(|_| fetched.to_owned());
        for place in results.columns().map(Self::place) {
            let path = fetched.join(place);
            // `multibeam report` writes the page of another tool's results beside them.
            if !pages.contains_key(place)
                && let Some(page) =
                    [beside(&path), path.join(PAGE)].iter().find(|page| page.is_file())
            {
                let address = address(&from.to_string_lossy(), &page.to_string_lossy());
                pages.insert(place.clone(), address);
            }
        }
        Self(pages)
    }

    /// The absolute directory of a run, or its name in the results directory.
    fn place(column: &Column) -> &String {
        if column.place.is_empty() { &column.run } else { &column.place }
    }

    /// The page of a run, where only the failure of this test is shown.
    #[must_use]
    pub fn link(&self, column: &Column, test: Option<&str>) -> Option<String> {
        Some(link(self.0.get(Self::place(column))?, test))
    }
}

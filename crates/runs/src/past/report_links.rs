//! Links from the test history grid to the HTML reports of its runs.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use multibeam_grid::show::html::relative_url;
use multibeam_grid::{Column, Results};
use multibeam_run_format::layout::HTML_REPORT;

use crate::page::foreign_report_path;

/// The URLs of the runs' HTML reports, relative to the grid's HTML file.
#[derive(Debug)]
pub struct ReportLinks(BTreeMap<String, String>);

impl ReportLinks {
    /// Finds the HTML report of each run. `html_path` is the grid's HTML file. A run on a coordinator service has a
    /// report only if its files were fetched to `fetch_dir`.
    pub fn of(results: &Results, fetch_dir: &Path, html_path: &Path) -> Self {
        let base_dir =
            html_path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let base_dir = fs::canonicalize(base_dir).unwrap_or_default();
        let mut report_urls = BTreeMap::new();
        let fetch_dir = fs::canonicalize(fetch_dir).unwrap_or_else(|_| fetch_dir.to_owned());
        for run_path in results.columns().map(Self::run_path) {
            let path = fetch_dir.join(run_path);
            // `multibeam report` writes the report for another tool's results next to them.
            if !report_urls.contains_key(run_path)
                && let Some(html_path) = [foreign_report_path(&path), path.join(HTML_REPORT)]
                    .iter()
                    .find(|html_path| html_path.is_file())
            {
                let address =
                    relative_url(&base_dir.to_string_lossy(), &html_path.to_string_lossy());
                report_urls.insert(run_path.clone(), address);
            }
        }
        Self(report_urls)
    }

    /// The path of a column's run: its absolute directory (`place`) if it was read from disk, or else its id, which is
    /// its directory name in `fetch_dir`.
    fn run_path(column: &Column) -> &String {
        if column.place.is_empty() { &column.run } else { &column.place }
    }

    /// The URL of a run's HTML report.
    pub fn link(&self, column: &Column) -> Option<String> {
        self.0.get(Self::run_path(column)).cloned()
    }
}

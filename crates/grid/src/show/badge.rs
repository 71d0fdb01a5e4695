//! Writes the status of targets as a badge for a README.

use maud::html;
use multibeam_model::judgement::Evidence;
use multibeam_text::count;

use crate::digest::{Digest, TestClassification};
use crate::gate_report::GateReport;
use crate::grid::Grid;
use crate::series::Status;

/// The width of a character, in tenths of a pixel. Text is stretched to fit, whatever the font.
const CHAR_WIDTH: usize = 65;

/// The padding on each side of a text, in pixels.
const MARGIN: usize = 6;

/// An SVG badge. Its left half has the target's name, or the number of targets if there are several. Its right half has
/// the worst status among them.
pub fn write(grid: &Grid<'_>, digest: &Digest) -> String {
    // Targets that are no longer run do not count.
    let fresh = grid.series.iter().filter(|series| !series.is_stale);
    let status = fresh.map(|series| series.status).min().unwrap_or(Status::Stale);
    let failing = digest.tests(TestClassification::Failing).count()
        + digest.tests(TestClassification::Old).count();
    let message = match status {
        Status::Failing => format!("{failing} failing"),
        other => other.to_string(),
    };
    draw(grid, status, &message)
}

impl GateReport {
    /// A badge with the verdict of the CI gate (`multibeam grid --gate`).
    pub fn render_badge(&self, grid: &Grid<'_>) -> String {
        let failing: usize = self.blockers.iter().map(|blocker| blocker.tests.len()).sum();
        match self.digest.verdict.worst() {
            Evidence::Good => draw(grid, Status::Passing, "passing"),
            Evidence::Failure => draw(grid, Status::Failing, &format!("{failing} failing")),
            _ => draw(grid, Status::Broken, "inconclusive"),
        }
    }
}

fn draw(grid: &Grid<'_>, status: Status, message: &str) -> String {
    let name = match grid.series.as_slice() {
        [only_series] => only_series.name.clone(),
        all => count(all.len(), "target"),
    };
    // Each color has a contrast ratio of at least 4.5 with the white text.
    let color = match status {
        Status::Passing => "#1a7f37",
        Status::Flaky => "#9a6700",
        Status::Failing | Status::Broken => "#cf222e",
        Status::Stale | Status::Unknown => "#59636e",
    };
    let name: String = multibeam_text::sanitize_line(&name).chars().take(60).collect();
    let width = |text: &str| text.chars().count() * CHAR_WIDTH / 10;
    let left = width(&name) + 2 * MARGIN;
    let right = width(message) + 2 * MARGIN;
    let title = format!("{name}: {message}");
    let text = |text: &str, offset: usize| {
        html! {
            text x=(offset + MARGIN) y="14" textLength=(width(text)) lengthAdjust="spacingAndGlyphs" {
                (text)
            }
        }
    };
    let badge = html! {
        svg xmlns="http://www.w3.org/2000/svg" width=(left + right) height="20" role="img"
            aria-label=(title)
        {
            title { (title) }
            rect width=(left + right) height="20" rx="3" fill="#3d444d" {}
            rect x=(left) width=(right) height="20" rx="3" fill=(color) {}
            rect x=(left) width="3" height="20" fill=(color) {}
            g fill="#fff" font-family="Verdana,DejaVu Sans,sans-serif" font-size="11" {
                (text(&name, 0)) (text(message, left))
            }
        }
    };
    badge.into_string() + "\n"
}

//! Writes the newest run of each target as JUnit, which GitLab, Jenkins, and others show. Only tests that have
//! begun to fail steadily fail there. An inconclusive run is an error.

use multibeam_text::junit::{self, Case, Outcome, Suite};

use super::words;
use crate::digest::{Digest, Kind, TargetNews};
use crate::grid::Grid;
use crate::results::Sign;
use crate::series::Series;

/// A suite for each target, with a case for each of its tests. It is green only if the gate is.
#[must_use]
pub fn write(grid: &Grid<'_>, digest: &Digest) -> String {
    let suites = grid.series.iter().zip(&digest.targets).map(|(series, news)| {
        let decides = digest.deciding().any(|target| target.name == news.name);
        Suite { name: series.name.clone(), cases: cases(series, news, decides), ..Suite::default() }
    });
    junit::write(&Vec::from_iter(suites))
}

fn cases(series: &Series<'_>, news: &TargetNews, decides: bool) -> Vec<Case> {
    let case = |name: &str, seconds: Option<f32>, outcome, said: Option<(String, &str)>| {
        let (message, text) = match (said, outcome) {
            (None, _) => Default::default(),
            (Some((said, text)), Outcome::Failed | Outcome::Error) => (said, text.to_owned()),
            (Some((said, text)), _) => (String::new(), format!("{said}\n{text}")),
        };
        let (classname, seconds) = (series.name.clone(), seconds.or(Some(0.0)));
        Case { classname, name: name.to_owned(), seconds, outcome, message, text }
    };
    let whole = news.unclear.as_ref().map(|why| {
        let outcome = if decides { Outcome::Error } else { Outcome::Skipped };
        case("the newest run", None, outcome, Some((why.clone(), "")))
    });
    let tests = series.tests.iter().filter_map(|row| {
        let newest = series.newest()?;
        let entry = news.tests.iter().find(|entry| entry.test == row.name);
        let outcome = match row.sign(newest) {
            _ if !news.stale && entry.is_some_and(|entry| entry.kind == Kind::Failing) => {
                Outcome::Failed
            }
            Sign::Nothing => return None,
            sign if sign < Sign::Passed || news.unclear.is_some() => Outcome::Skipped,
            _ => Outcome::Passed,
        };
        let said = entry.map(|entry| (words::test(entry), entry.message.as_str()));
        Some(case(row.name, row.seconds(newest), outcome, said))
    });
    whole.into_iter().chain(tests).collect()
}

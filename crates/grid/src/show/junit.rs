//! Writes the newest run of each target as JUnit, which GitLab, Jenkins, and others show. Only tests that have
//! begun to fail steadily fail there. An inconclusive run is an error.

use maud::{Markup, PreEscaped, html};

use super::words;
use crate::digest::{Digest, Kind, TargetNews, TestNews};
use crate::grid::Grid;
use crate::results::Sign;
use crate::series::Series;

/// A test, or the run as a whole.
struct Case<'a> {
    name: &'a str,
    seconds: f32,
    end: End,
    /// What its results say, and its newest message.
    said: Option<(String, &'a str)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum End {
    Passed,
    Skipped,
    Failed,
    Error,
}

/// A suite for each target, with a case for each of its tests. It is green only if the gate is.
#[must_use]
pub fn write(grid: &Grid<'_>, digest: &Digest) -> String {
    let suites = html! {
        testsuites {
            @for (series, news) in grid.series.iter().zip(&digest.targets) {
                @let decides = digest.deciding().any(|it| it.name == news.name);
                (suite(&series.name, &cases(series, news, decides)))
            }
        }
    };
    format!("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n{}\n", suites.into_string())
}

fn cases<'a>(series: &Series<'a>, news: &'a TargetNews, decides: bool) -> Vec<Case<'a>> {
    let whole = news.unclear.as_ref().map(|why| Case {
        name: "the newest run",
        seconds: 0.0,
        end: if decides { End::Error } else { End::Skipped },
        said: Some((why.clone(), "")),
    });
    let tests = series.tests.iter().filter_map(|row| {
        let newest = series.newest()?;
        let told: Option<&TestNews> = news.tests.iter().find(|it| it.test == row.name);
        let end = match row.sign(newest) {
            _ if !news.stale && told.is_some_and(|it| it.kind == Kind::Failing) => End::Failed,
            Sign::Nothing => return None,
            sign if sign < Sign::Passed || news.unclear.is_some() => End::Skipped,
            _ => End::Passed,
        };
        let said = told.map(|it| (words::test(it), it.message.as_str()));
        Some(Case { name: row.name, seconds: row.seconds(newest).unwrap_or_default(), end, said })
    });
    whole.into_iter().chain(tests).collect()
}

fn suite(name: &str, cases: &[Case<'_>]) -> Markup {
    let count = |end| cases.iter().filter(|case| case.end == end).count();
    html! {
        testsuite name=(xml(name)) tests=(cases.len()) failures=(count(End::Failed))
            skipped=(count(End::Skipped)) errors=(count(End::Error))
        {
            @for case in cases {
                (PreEscaped("\n"))
                testcase classname=(xml(name)) name=(xml(case.name)) time=(case.seconds) {
                    @if case.end == End::Skipped { skipped {} }
                    @if let Some((said, message)) = &case.said {
                        @match case.end {
                            End::Failed => failure message=(xml(said)) { (xml(message)) },
                            End::Error => error message=(xml(said)) {},
                            End::Passed | End::Skipped => system-out { (xml(said)) "\n" (xml(message)) },
                        }
                    }
                }
            }
        }
    }
}

/// The text without characters that XML does not have.
fn xml(text: &str) -> String {
    let is_char = |c: &char| !c.is_control() && !matches!(c, '\u{fffe}' | '\u{ffff}') || *c == '\n';
    text.chars().filter(is_char).collect()
}

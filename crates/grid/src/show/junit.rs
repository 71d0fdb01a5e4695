//! Writes the newest run of each target as JUnit, which GitLab, Jenkins, and others show. Only tests that fail the
//! gate fail there. An inconclusive run is an error.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_compare::show::gaps::cause;
use multibeam_text::junit::{self, Case, Outcome, Suite};

use super::words;
pub use crate::compat::junit as write;
use crate::digest::{Kind, TargetNews, Verdict};
use crate::gate::Objection;
use crate::grid::Grid;
use crate::news::News;
use crate::results::Sign;
use crate::series::Series;

impl News {
    /// A suite for each target, with a case for each of its tests. It is green only if the gate is.
    #[must_use]
    pub fn junit(&self, grid: &Grid<'_>) -> String {
        let (digest, old) = (&self.digest, self.old_failures());
        let suites = grid.series.iter().zip(&digest.targets).map(|(series, news)| {
            let decides = digest.deciding().any(|target| target.name == news.name);
            let old = old.iter().filter(|(target, _)| target.name == news.name);
            let mut cases =
                cases(series, news, decides, &old.map(|(_, test)| test.test.as_str()).collect());
            let lost = self.losses().filter(|group| group.targets.contains(&series.name));
            let lost = lost
                .flat_map(|group| group.specs.iter().map(move |spec| (spec.spec.as_str(), group)));
            let lost = BTreeMap::from_iter(lost);
            cases.retain(|case| !lost.contains_key(case.name.as_str()));
            cases.extend(lost.into_iter().map(|(name, group)| Case {
                classname: series.name.clone(),
                name: name.to_owned(),
                seconds: Some(0.0),
                outcome: Outcome::Failed,
                message: "stopped running".to_owned(),
                text: cause(group),
            }));
            Suite { name: series.name.clone(), cases, ..Suite::default() }
        });
        let mut suites = Vec::from_iter(suites);
        self.objections.iter().for_each(|objection| add(&mut suites, objection));
        junit::write(&suites)
    }
}

/// Adds the hint of an objection to its cases. If there are none, it becomes a case itself.
fn add(suites: &mut Vec<Suite>, objection: &Objection) {
    let Objection { verdict, target, message, hint, tests } = objection;
    let outcome = if *verdict == Verdict::Failed { Outcome::Failed } else { Outcome::Error };
    let tests = BTreeSet::from_iter(tests);
    let cases =
        suites.iter_mut().filter(|suite| suite.name == *target).flat_map(|suite| &mut suite.cases);
    let own = Vec::from_iter(cases.filter(|case| {
        case.outcome == outcome && (tests.is_empty() || tests.contains(&case.name))
    }));
    let text = format!("hint: {hint}");
    if own.is_empty() {
        let case = Case {
            classname: target.clone(),
            name: "the gate".to_owned(),
            seconds: Some(0.0),
            outcome,
            message: message.clone(),
            text,
        };
        suites.push(Suite { name: target.clone(), cases: vec![case], ..Suite::default() });
    } else {
        own.into_iter()
            .for_each(|case| case.text = format!("{}\n{text}", case.text).trim_start().to_owned());
    }
}

fn cases(series: &Series<'_>, news: &TargetNews, decides: bool, old: &BTreeSet<&str>) -> Vec<Case> {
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
            _ if old.contains(row.name) => Outcome::Failed,
            Sign::Nothing => return None,
            sign if sign < Sign::Passed || news.unclear.is_some() => Outcome::Skipped,
            _ => Outcome::Passed,
        };
        let said = entry.map(|entry| (words::test(entry), entry.message.as_str()));
        Some(case(row.name, row.seconds(newest), outcome, said))
    });
    whole.into_iter().chain(tests).collect()
}

//! What `multibeam clean` has found and removed, as text and as JSON.

use std::io::{self, Write};

use jiff::Timestamp;
use multibeam_kubernetes::CleanupReport;
use multibeam_kubernetes::clean::{Leftover, Survey};
use multibeam_kubernetes::cleanup::{Entry, Kind};
use multibeam_kubernetes::{ClusterError, LockError};
use multibeam_runner::run_file::clusters::without_cluster;
use serde::Serialize;

use crate::terminal::{Line, Role, Style, count, short, write_json};

/// Version of the JSON. New keys do not change it.
const FORMAT: u32 = 1;

/// A cluster, and what became of its leftovers.
#[derive(Debug)]
pub(crate) struct Cleaned {
    /// The name of the cluster.
    pub(crate) name: String,
    /// What was found, or why nothing was seen.
    pub(crate) survey: Result<Survey, ClusterError>,
    /// What was removed, or why nothing could be. `None` if it was not tried.
    pub(crate) report: Option<Result<CleanupReport, LockError>>,
}

#[derive(Serialize)]
struct Document<'a> {
    format: u32,
    clusters: Vec<Cluster<'a>>,
}

#[derive(Serialize)]
struct Cluster<'a> {
    name: &'a str,
    error: Option<String>,
    busy: &'a [String],
    leftovers: Vec<Found>,
    kept: &'a [Entry],
    removed: &'a [Entry],
    failed: &'a [Entry],
}

#[derive(Serialize)]
struct Found {
    kind: Kind,
    name: String,
    why: String,
    made: Option<Timestamp>,
}

impl Cleaned {
    /// How many things can be removed. With `force`, also if a run may need them.
    pub(crate) fn removable(&self, force: bool) -> usize {
        let survey = self.survey.as_ref().ok().filter(|survey| force || survey.busy.is_empty());
        survey.map_or(0, |survey| survey.leftovers.len())
    }

    /// The text of an error without the cluster's name, which is shown beside it.
    fn explain(&self, error: &dyn std::error::Error) -> String {
        without_cluster(error, &self.name)
    }

    /// Whether nothing is left that should go.
    pub(crate) fn is_clean(&self) -> bool {
        match (&self.survey, &self.report) {
            (Ok(survey), None) => survey.leftovers.is_empty(),
            (Ok(_), Some(Ok(report))) => report.is_clean(),
            _ => false,
        }
    }
}

/// Writes everything as JSON.
pub(crate) fn json(out: &mut impl Write, all: &[Cleaned]) -> io::Result<()> {
    let found = |object: &Leftover| Found {
        kind: object.kind(),
        name: object.name(),
        why: object.why(),
        made: object.made,
    };
    let clusters = all.iter().map(|cluster| {
        let survey = cluster.survey.as_ref().ok();
        let report = cluster.report.as_ref().and_then(|report| report.as_ref().ok());
        let unseen = cluster.survey.as_ref().err().map(|error| cluster.explain(error));
        let refused = cluster.report.as_ref().and_then(|report| report.as_ref().err());
        Cluster {
            name: &cluster.name,
            error: unseen.or(refused.map(|error| cluster.explain(error))),
            busy: survey.map(|survey| &*survey.busy).unwrap_or_default(),
            leftovers: survey.into_iter().flat_map(|survey| &survey.leftovers).map(found).collect(),
            kept: survey.map(|survey| &*survey.kept).unwrap_or_default(),
            removed: report.map(|report| &*report.removed).unwrap_or_default(),
            failed: report.map(|report| &*report.failed).unwrap_or_default(),
        }
    });
    write_json(out, &Document { format: FORMAT, clusters: clusters.collect() })
}

/// Writes what was found: age, kind, name, and what shows that a run has left it.
pub(crate) fn found(
    out: &mut impl Write,
    all: &[Cleaned],
    force: bool,
    style: Style,
) -> io::Result<()> {
    let mut print = |line: Line| writeln!(out, "{}", line.paint(style));
    for cluster in all {
        let survey = match &cluster.survey {
            Ok(survey) => survey,
            Err(error) => {
                print(headed(&cluster.name, Role::Bad, &cluster.explain(error)))?;
                continue;
            }
        };
        let number = survey.leftovers.len();
        if number == 0 {
            print(headed(&cluster.name, Role::Good, "no leftovers from earlier runs"))?;
        } else {
            let text = format!("{} left", count(number, "object"));
            print(headed(&cluster.name, Role::Plain, &text))?;
        }
        for leftover in &survey.leftovers {
            let age = leftover.made.map(|made| survey.now.duration_since(made));
            let age = age.map(|age| short(age.try_into().unwrap_or_default()));
            let margin = format!("  {:>6}  {} ", age.unwrap_or_default(), leftover.kind());
            let mut line = Line::of(Role::Plain, &margin);
            line.push(Role::Bold, &leftover.name());
            line.push(Role::Dim, &format!("  {}", leftover.why()));
            print(line)?;
        }
        for entry in &survey.kept {
            print(entry_line("left alone", Role::Dim, entry))?;
        }
        for busy in survey.busy.iter().filter(|_| number > 0) {
            let end = if force { "" } else { ", so nothing is removed (hint: --force)" };
            let text = format!("this may be in use by {busy}{end}");
            print(Line::of(Role::Warn, &format!("  {text}")))?;
        }
        for error in &survey.unseen {
            print(Line::of(Role::Warn, &format!("  not checked: {error}")))?;
        }
    }
    Ok(())
}

/// Writes what was removed, and what is still there.
pub(crate) fn removed(out: &mut impl Write, all: &[Cleaned], style: Style) -> io::Result<()> {
    let mut print = |line: Line| writeln!(out, "{}", line.paint(style));
    for cluster in all {
        match &cluster.report {
            Some(Ok(report)) => {
                let text = format!("removed {}", count(report.removed.len(), "object"));
                print(headed(&cluster.name, Role::Good, &text))?;
                for entry in &report.failed {
                    print(entry_line("not removed", Role::Bad, entry))?;
                }
            }
            Some(Err(error)) => print(headed(&cluster.name, Role::Bad, &cluster.explain(error)))?,
            None => {}
        }
    }
    Ok(())
}

fn headed(name: &str, role: Role, text: &str) -> Line {
    Line::of(Role::Bold, &format!("{name}: ")).with(role, text)
}

fn entry_line(word: &str, role: Role, entry: &Entry) -> Line {
    Line::of(role, &format!("  {word}: "))
        .with(Role::Plain, &format!("{} {}: {}", entry.kind, entry.name, entry.why))
}

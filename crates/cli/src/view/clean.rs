//! The output of `multibeam clean`, as text and as JSON.

use std::io::{self, Write};

use jiff::Timestamp;
use multibeam_kubernetes::CleanupReport;
use multibeam_kubernetes::clean::{Leftover, LeftoverScan};
use multibeam_kubernetes::cleanup::{CleanupEntry, LeftoverKind};
use multibeam_kubernetes::{ClusterError, LockError};
use multibeam_model::judgement::Evidence;
use multibeam_runner::run_file::clusters::strip_cluster_prefix;
use multibeam_text::with_hint;
use serde::Serialize;

use crate::terminal::{Line, Role, Style, count, short_duration, write_json};

/// Version of the JSON. New keys do not change it.
const JSON_FORMAT_VERSION: u32 = 1;

/// The leftover resources of one cluster, and the outcome of removing them.
#[derive(Debug)]
pub(crate) struct ClusterCleanup {
    /// The name of the cluster.
    pub(crate) name: String,
    /// The leftovers, or the error from listing them.
    pub(crate) survey: Result<LeftoverScan, ClusterError>,
    /// The outcome of the removal. `None` if it was not attempted.
    pub(crate) removal: Option<Result<CleanupReport, LockError>>,
}

#[derive(Serialize)]
struct CleanJson<'a> {
    format: u32,
    clusters: Vec<ClusterJson<'a>>,
}

#[derive(Serialize)]
struct ClusterJson<'a> {
    name: &'a str,
    error: Option<String>,
    /// Runs or tools that may still be using the leftovers.
    #[serde(rename = "busy")]
    in_use_by: &'a [String],
    leftovers: Vec<LeftoverJson>,
    /// Objects that are deliberately not removed.
    kept: &'a [CleanupEntry],
    removed: &'a [CleanupEntry],
    failed: &'a [CleanupEntry],
}

#[derive(Serialize)]
struct LeftoverJson {
    kind: LeftoverKind,
    name: String,
    /// The evidence that a run created the object.
    #[serde(rename = "why")]
    evidence: String,
    /// When the object was created.
    #[serde(rename = "made")]
    created: Option<Timestamp>,
}

impl ClusterCleanup {
    /// Whether the cluster is known to be clean. In a dry run, leftovers are no failure.
    pub(crate) fn evidence(&self, is_dry_run: bool) -> Evidence {
        let Ok(survey) = &self.survey else { return Evidence::BrokenEnvironment };
        if !is_dry_run && !self.is_clean() {
            Evidence::Failure
        } else if survey.unseen.iter().any(|error| !error.is_denied_by_policy()) {
            Evidence::Gap
        } else {
            Evidence::Good
        }
    }

    /// The number of removable objects. Without `force`, this is 0 if a run or tool may still be using them (`busy`
    /// lists those).
    pub(crate) fn removable_count(&self, force: bool) -> usize {
        let survey = self.survey.as_ref().ok().filter(|survey| force || survey.busy.is_empty());
        survey.map_or(0, |survey| survey.leftovers.len())
    }

    /// The text of an error without the cluster's name, which is shown beside it.
    fn error_text(&self, error: &dyn std::error::Error) -> String {
        strip_cluster_prefix(error, &self.name)
    }

    /// Whether no leftovers remain.
    pub(crate) fn is_clean(&self) -> bool {
        match (&self.survey, &self.removal) {
            (Ok(survey), None) => survey.leftovers.is_empty(),
            (Ok(_), Some(Ok(report))) => report.is_clean(),
            _ => false,
        }
    }
}

/// Writes each cluster's leftovers and removal results as JSON.
pub(crate) fn write_cleanups_json(
    out: &mut impl Write,
    cleanups: &[ClusterCleanup],
) -> io::Result<()> {
    let to_json = |object: &Leftover| LeftoverJson {
        kind: object.kind(),
        name: object.name(),
        evidence: object.reason(),
        created: object.made,
    };
    let clusters = cleanups.iter().map(|cluster| {
        let survey = cluster.survey.as_ref().ok();
        let report = cluster.removal.as_ref().and_then(|report| report.as_ref().ok());
        let survey_error = cluster.survey.as_ref().err().map(|error| cluster.error_text(error));
        let lock_error = cluster.removal.as_ref().and_then(|report| report.as_ref().err());
        ClusterJson {
            name: &cluster.name,
            error: survey_error.or(lock_error.map(|error| cluster.error_text(error))),
            in_use_by: survey.map(|survey| &*survey.busy).unwrap_or_default(),
            leftovers: survey
                .into_iter()
                .flat_map(|survey| &survey.leftovers)
                .map(to_json)
                .collect(),
            kept: survey.map(|survey| &*survey.kept).unwrap_or_default(),
            removed: report.map(|report| &*report.removed).unwrap_or_default(),
            failed: report.map(|report| &*report.failed).unwrap_or_default(),
        }
    });
    write_json(out, &CleanJson { format: JSON_FORMAT_VERSION, clusters: clusters.collect() })
}

/// Writes each leftover: its age, kind, name, and the evidence that a run created it. Then lists the objects that are
/// deliberately kept, the runs or tools that may still use the leftovers, and the resources that could not be checked.
pub(crate) fn write_leftovers(
    out: &mut impl Write,
    cleanups: &[ClusterCleanup],
    force: bool,
    style: Style,
) -> io::Result<()> {
    let mut print = |line: Line| writeln!(out, "{}", line.paint(style));
    for cluster in cleanups {
        let survey = match &cluster.survey {
            Ok(survey) => survey,
            Err(error) => {
                print(cluster_line(&cluster.name, Role::Bad, &cluster.error_text(error)))?;
                continue;
            }
        };
        let leftover_count = survey.leftovers.len();
        if leftover_count == 0 && !survey.unseen.is_empty() {
            print(cluster_line(&cluster.name, Role::Warn, "no leftovers in what could be read"))?;
        } else if leftover_count == 0 {
            print(cluster_line(&cluster.name, Role::Good, "no leftovers from earlier runs"))?;
        } else {
            let text = format!("{} left", count(leftover_count, "object"));
            print(cluster_line(&cluster.name, Role::Plain, &text))?;
        }
        for leftover in &survey.leftovers {
            let age = leftover.made.map(|created| survey.now.duration_since(created));
            let age = age.map(|age| short_duration(age.try_into().unwrap_or_default()));
            let margin = format!("  {:>6}  {} ", age.unwrap_or_default(), leftover.kind());
            let mut line = Line::styled(Role::Plain, &margin);
            line.push(Role::Bold, &leftover.name());
            line.push(Role::Dim, &format!("  {}", leftover.reason()));
            print(line)?;
        }
        for entry in &survey.kept {
            print(entry_line("left alone", Role::Dim, entry))?;
        }
        if leftover_count > 0 {
            for run_or_tool in &survey.busy {
                let suffix = if force {
                    String::new()
                } else {
                    with_hint(", so nothing is removed", "--force")
                };
                let text = format!("this may be in use by {run_or_tool}{suffix}");
                print(Line::styled(Role::Warn, &format!("  {text}")))?;
            }
        }
        for error in &survey.unseen {
            print(Line::styled(Role::Warn, &format!("  not checked: {error}")))?;
        }
    }
    Ok(())
}

/// Writes how many objects were removed, and which could not be.
pub(crate) fn write_removals(
    out: &mut impl Write,
    cleanups: &[ClusterCleanup],
    style: Style,
) -> io::Result<()> {
    let mut print = |line: Line| writeln!(out, "{}", line.paint(style));
    for cluster in cleanups {
        match &cluster.removal {
            Some(Ok(report)) => {
                let text = format!("removed {}", count(report.removed.len(), "object"));
                print(cluster_line(&cluster.name, Role::Good, &text))?;
                for entry in &report.failed {
                    print(entry_line("not removed", Role::Bad, entry))?;
                }
            }
            Some(Err(error)) => {
                print(cluster_line(&cluster.name, Role::Bad, &cluster.error_text(error)))?
            }
            None => {}
        }
    }
    Ok(())
}

fn cluster_line(name: &str, role: Role, text: &str) -> Line {
    Line::styled(Role::Bold, &format!("{name}: ")).with(role, text)
}

fn entry_line(label: &str, role: Role, entry: &CleanupEntry) -> Line {
    Line::styled(role, &format!("  {label}: "))
        .with(Role::Plain, &format!("{} {}: {}", entry.kind, entry.name, entry.why))
}

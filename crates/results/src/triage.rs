//! `triage.json`: whether the failures of a run repeat, and which of them were known. No verdict depends on it.

use serde::{Deserialize, Serialize};

use crate::RunJson;

/// The name of the file in the directory of a run.
pub const TRIAGE_JSON: &str = "triage.json";

/// The version of the file.
pub const TRIAGE_FORMAT: u32 = 1;

/// The folder of a run with the logs and evidence of specs that failed alone. No target has such a name.
pub const CONFIRMED: &str = "_confirm";

/// The mode of a run of `--repeat`. Such a run has a target for each round of each of the user's targets.
pub const REPEAT_MODE: &str = "repeat";

/// What is known about the failures of a run, beside its results.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Triage {
    /// The failed specs, and how each fared alone.
    pub alone: Vec<Tally>,
    /// All specs of a repeated run, the highest rate of failure first.
    pub repeated: Vec<Tally>,
    /// What the user's notes say, if there are any.
    pub notes: Option<Noted>,
}

/// How often a spec has passed and failed in a target.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Tally {
    /// The target's name, without a round.
    pub target: String,
    /// The spec's full text.
    pub spec: String,
    /// The result in words, such as `fails alone, 3 of 3`.
    pub finding: String,
    /// How often the spec passed.
    pub passed: usize,
    /// Each time that it failed.
    pub failures: Vec<FailedRound>,
}

/// One failure of a spec that ran several times.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedRound {
    /// The round, from 1.
    pub round: u32,
    /// The beginning of the failure's message.
    pub message: String,
    /// The directory with the log and the evidence, relative to the run.
    pub dir: String,
}

/// The failures of a run, compared with the user's notes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Noted {
    /// Whether the job passes although the run has failed.
    pub only_known_failures: bool,
    /// Why the job fails in spite of the notes.
    pub not_covered: Vec<String>,
    /// The failures that a note covers.
    pub known: Vec<NotedSpec>,
    /// The notes whose specs have all passed, each with one of its specs.
    pub passing: Vec<NotedSpec>,
}

/// A spec, and the note about it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NotedSpec {
    /// The target's name, without a round.
    pub target: String,
    /// The spec's full text.
    pub spec: String,
    /// The note's line, from 1.
    pub line: usize,
    /// The comment above the note.
    pub reason: String,
}

/// A part of the triage in words, which the terminal, the page, and the summary of a job all show.
#[derive(Debug)]
pub struct Section<'a> {
    /// The heading.
    pub title: String,
    /// The specs.
    pub rows: Vec<Row<'a>>,
    /// Sentences that follow the specs.
    pub remarks: Vec<String>,
}

/// A spec in a [`Section`].
#[derive(Debug)]
pub struct Row<'a> {
    /// What was found.
    pub finding: String,
    /// The spec, with its target if the run has several.
    pub subject: String,
    /// The reason of a note; may be empty.
    pub reason: &'a str,
    /// The failures behind the finding.
    pub failures: &'a [FailedRound],
}

impl Triage {
    /// Whether the job passes although the run has failed.
    #[must_use]
    pub fn has_only_known_failures(&self) -> bool {
        self.notes.as_ref().is_some_and(|notes| notes.only_known_failures)
    }

    /// The sections that have something to say.
    #[must_use]
    pub fn sections<'a>(&'a self, run: &RunJson) -> Vec<Section<'a>> {
        let subject = |spec: &str, target: &str| {
            if run.targets.iter().all(|other| run.round_of(&other.name).0 == target) {
                return spec.to_owned();
            }
            format!("{spec} (in {target})")
        };
        let counted = |tally: &'a Tally| Row {
            finding: tally.finding.clone(),
            subject: subject(&tally.spec, &tally.target),
            reason: "",
            failures: &tally.failures,
        };
        let noted = |note: &'a NotedSpec| Row {
            finding: format!("line {}", note.line),
            subject: subject(&note.spec, &note.target),
            reason: &note.reason,
            failures: &[],
        };
        let section =
            |title: &str, rows, remarks| Section { title: title.to_owned(), rows, remarks };
        let mut sections = vec![
            section(
                "Failed specs, run again alone",
                self.alone.iter().map(counted).collect(),
                vec![],
            ),
            section("Rates of failure", self.repeated.iter().map(counted).collect(), vec![]),
        ];
        if let Some(notes) = &self.notes {
            let fails = notes.not_covered.iter().map(|why| format!("The job fails: {why}."));
            let passes =
                notes.only_known_failures.then_some("The job passes: all failures are known.");
            let remarks = fails.chain(passes.map(str::to_owned)).collect();
            sections.extend([
                section(
                    "Noted as known, but passing",
                    notes.passing.iter().map(noted).collect(),
                    vec![],
                ),
                section("Known failures", notes.known.iter().map(noted).collect(), remarks),
            ]);
        }
        sections.retain(|section| !section.rows.is_empty() || !section.remarks.is_empty());
        sections
    }
}

/// The name of the target that is one round of another.
#[must_use]
pub fn round_name(target: &str, round: u32) -> String {
    format!("{target}#{round}")
}

impl RunJson {
    /// Whether this is a run of `--repeat`.
    #[doc(hidden)]
    #[must_use]
    pub fn is_repeated(&self) -> bool {
        self.mode.as_ref().is_some_and(|mode| mode.name == REPEAT_MODE)
    }

    /// Whether a target of the run had `--skip-idle-waits`.
    #[doc(hidden)]
    #[must_use]
    pub fn skips_idle_waits(&self) -> bool {
        self.not_certifiable
            .iter()
            .any(|why| why.ends_with(multibeam_model::idle_waits::NOT_CERTIFIABLE))
    }

    /// Whether the run only looks into failures. Histories and merges leave such runs out.
    #[doc(hidden)]
    #[must_use]
    pub fn is_extra(&self) -> bool {
        self.rerun_of.is_some() || self.is_repeated()
    }

    /// The user's name of a target, and its round.
    #[doc(hidden)]
    #[must_use]
    pub fn round_of<'a>(&self, target: &'a str) -> (&'a str, u32) {
        let parts = target.rsplit_once('#').filter(|_| self.is_repeated());
        parts.and_then(|(name, round)| Some((name, round.parse().ok()?))).unwrap_or((target, 1))
    }
}

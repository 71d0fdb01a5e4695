//! Notes which inherited variables a redactor has hidden. Nobody chose them for the run, so users could not tell
//! otherwise why a text is missing.

use std::collections::BTreeSet;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use multibeam_text::{join_with_and, with_hint};

use super::{InheritedSecrets, RedactionContext, Redactor};

/// The inherited variables with secrets, and whether each has been redacted.
pub(super) struct RedactedVariables(Vec<Variable>);

struct Variable {
    name: String,
    secrets: Vec<String>,
    /// Finds only this variable's secrets. Most runs redact nothing, and never build it.
    redactor: OnceLock<Redactor>,
    is_redacted: AtomicBool,
}

impl RedactedVariables {
    pub(super) fn new(inherited: &InheritedSecrets) -> Self {
        let variables = inherited.variables.iter().map(|variable| Variable {
            name: variable.name.clone(),
            secrets: variable.all(),
            redactor: OnceLock::new(),
            is_redacted: AtomicBool::new(false),
        });
        Self(variables.collect())
    }

    /// Notes the variables that these redacted pieces of text came from.
    pub(super) fn note(&self, pieces: &BTreeSet<&[u8]>) {
        for variable in &self.0 {
            let is_from_variable = |piece: &&[u8]| {
                let build = || Redactor::of_values(variable.secrets.clone());
                let redactor = variable.redactor.get_or_init(build);
                !redactor.find(piece, RedactionContext::Text).is_empty()
            };
            if !variable.is_redacted.load(Ordering::Relaxed) && pieces.iter().any(is_from_variable)
            {
                variable.is_redacted.store(true, Ordering::Relaxed);
            }
        }
    }

    /// The names of the variables that have been redacted.
    pub(super) fn names(&self) -> BTreeSet<String> {
        let redacted =
            self.0.iter().filter(|variable| variable.is_redacted.load(Ordering::Relaxed));
        redacted.map(|variable| variable.name.clone()).collect()
    }
}

/// The warning that names the inherited variables which were redacted from a suite's output, if there are any.
pub fn describe_redacted_variables(names: &BTreeSet<String>) -> Option<String> {
    if names.is_empty() {
        return None;
    }
    let names: Vec<&String> = names.iter().collect();
    Some(with_hint(
        format!("the suite has printed secrets from {}, which are redacted", join_with_and(&names)),
        "unset or rename a variable that has no secret",
    ))
}

//! The commands that outputs suggest for the failures of a run.

use multibeam_text::shell::flag_with_value;

/// The parts of the commands for one run, quoted for a shell.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Commands {
    /// The command that runs the failed specs again.
    pub rerun: String,
    /// The command that prints the log.
    pub logs: String,
    /// The flags that say where the run is, each after a space.
    pub location: String,
}

impl Commands {
    /// Runs all failed specs again.
    pub fn rerun_all(&self) -> String {
        format!("{}{}", self.rerun, self.location)
    }

    /// Runs the failed specs again that `spec` names.
    pub fn rerun_spec(&self, spec: &str) -> String {
        format!("{} {}{}", self.rerun, flag_with_value("--spec", spec), self.location)
    }

    /// Prints the logs of all failed specs.
    pub fn logs_of_failed(&self) -> String {
        format!("{} --failed{}", self.logs, self.location)
    }

    /// Prints the whole log of a spec.
    pub fn log_of(&self, spec: &str) -> String {
        format!("{} {}{}", self.logs, flag_with_value("--spec", spec), self.location)
    }
}

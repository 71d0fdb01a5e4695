//! The flags of Ginkgo that change what its console shows.

/// How much is shown of specs that do not fail.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verbosity {
    /// `--succinct`.
    Succinct,
    /// A dot for each spec.
    #[default]
    Normal,
    /// `-v`.
    Verbose,
    /// `-vv`.
    VeryVerbose,
}

/// Console output settings, with Ginkgo's defaults.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ConsoleSettings {
    /// How much is shown.
    pub verbosity: Verbosity,
    /// `--silence-skips`.
    pub silence_skips: bool,
    /// `--force-newlines`.
    pub force_newlines: bool,
    /// `--github-output`.
    pub github_output: bool,
    /// `--trace`.
    pub full_trace: bool,
    /// `--show-node-events`.
    pub node_events: bool,
}

//! Backward compatibility: a deprecated function and an environment variable from earlier releases.

use std::collections::BTreeMap;

use crate::mode::Mode;
use crate::settings::plugins::PluginList;
use crate::{RunFileAnalysis, RunFileContents, read};

/// Parses and validates a run file like [`examine`](crate::examine), and also returns the plugins that it configures.
#[must_use]
#[deprecated(note = "use `examine`")]
pub fn examine_with_plugins(
    file_name: &str,
    bytes: &[u8],
    mode: Option<Mode>,
) -> (RunFileAnalysis, PluginList) {
    let RunFileContents { analysis, plugins, .. } = read(file_name, bytes, mode);
    (analysis, plugins)
}

/// Records the run file's `skipIdleWaits` key, which cuts short a fixed wait in some Kubernetes specs, in the suite's
/// environment. [`RunFile`](crate::RunFile) has no field for that key.
pub(crate) fn set_skip_idle_waits_variable(env: &mut BTreeMap<String, String>) {
    env.insert("MULTIBEAM_SKIP_IDLE_WAITS".to_owned(), "1".to_owned());
}

// Released names of renamed items, grouped by the module that exports them.

pub(crate) mod root_names {
    pub use crate::mention::MentionedResource as Mentioned;
    pub use crate::{ParsedRunFile as Parsed, RunFileAnalysis as Examined};
}

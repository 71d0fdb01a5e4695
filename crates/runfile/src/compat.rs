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

/// Records the run file's `skipIdleWaits` key as a variable in the suite's environment, because
/// [`RunFile`](crate::RunFile) has no field for it. The key shortens a fixed wait in some Kubernetes specs.
pub(crate) fn set_skip_idle_waits_variable(env: &mut BTreeMap<String, String>) {
    env.insert("MULTIBEAM_SKIP_IDLE_WAITS".to_owned(), "1".to_owned());
}

// Released names of renamed items, grouped by the module that exports them.

pub(crate) mod root_names {
    pub use crate::example::example_text as template;
    pub use crate::mention::MentionedResource as Mentioned;
    pub use crate::mention::ResourceMention as Mention;
    pub use crate::name::MAX_RUN_OR_CLUSTER_NAME as MAX_PLAIN_NAME;
    pub use crate::settings::coverage::CLUSTER_NAME_PLACEHOLDER as CLUSTER_NAME;
    pub use crate::{ParsedRunFile as Parsed, RunFileAnalysis as Examined};
    pub use crate::{
        SourcePosition as Place, parse_bytes_with_mode as parse_bytes_as,
        parse_with_mode as parse_as,
    };
}

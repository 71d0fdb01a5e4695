//! A function and a variable of earlier releases.

use std::collections::BTreeMap;

use crate::mode::Mode;
use crate::settings::plugins::PluginList;
use crate::{Contents, Examined, read};

/// Does the same as [`examine`](crate::examine), and also returns what the file says about plugins.
#[must_use]
#[deprecated(note = "use `examine`")]
pub fn examine_with_plugins(
    file_name: &str,
    bytes: &[u8],
    mode: Option<Mode>,
) -> (Examined, PluginList) {
    let Contents { examined, plugins, .. } = read(file_name, bytes, mode);
    (examined, plugins)
}

/// Writes `skipIdleWaits` where callers find it who have only a [`RunFile`](crate::RunFile).
pub(crate) fn skip_idle_waits(env: &mut BTreeMap<String, String>) {
    env.insert("MULTIBEAM_SKIP_IDLE_WAITS".to_owned(), "1".to_owned());
}

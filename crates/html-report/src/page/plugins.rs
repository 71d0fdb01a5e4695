//! The section of the HTML report that lists each plugin's results and the location of its files.

use multibeam_html::{Column, Markup, State, badge, html, table};
use multibeam_run_format::TargetJson;
use multibeam_run_format::plugins::{PLUGINS, PluginJson};
use multibeam_text::escape_unprintable;

use super::verdict_badge_state;
use crate::input::ReportInput;

/// Lists the plugins of each target. Without any, the section is empty.
pub(super) fn section(run: &ReportInput, plugins: &[Vec<PluginJson>]) -> Markup {
    if plugins.iter().all(Vec::is_empty) {
        return html! {};
    }
    let row = |target: &TargetJson, plugin: &PluginJson| {
        html! {
            tr {
                th.short scope="row" { (escape_unprintable(&plugin.name)) }
                td { (escape_unprintable(&target.name)) }
                td {
                    @if let Some(verdict) = plugin.verdict { (badge(verdict_badge_state(Some(verdict)), &verdict.to_string())) }
                    @else { (badge(State::Missing, "unfinished")) }
                }
                td.number { (plugin.passed) }
                td.number { (plugin.failed) }
                td.number { (plugin.skipped) }
                td { code { (escape_unprintable(&format!("{}/{PLUGINS}/{}", target.dir, plugin.name))) } }
            }
        }
    };
    let rows = html! {
        @for (target, plugins) in run.recorded_targets().iter().zip(plugins) {
            @for plugin in plugins { (row(target, plugin)) }
        }
    };
    let columns = [
        Column::Text("Plugin"),
        Column::Text("Target"),
        Column::Text("Verdict"),
        Column::Number("Passed"),
        Column::Number("Failed"),
        Column::Number("Skipped"),
        Column::Text("Results and logs"),
    ];
    table("Results by plugin", &columns, &rows)
}

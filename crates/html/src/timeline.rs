//! An SVG timeline chart of a run: a time axis, and a row for each suite process with a bar for each spec.
//!
//! A run can have ten thousand bars, so the markup is compact: about thirty bytes per bar, with each distinct label
//! stored once in a hidden list. A script shows the label of the bar that the pointer or the arrow keys select. Without
//! scripts, the chart is a static image with links.

mod ticks;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::ops::Range;
use std::time::Duration;

use maud::{Markup, PreEscaped, Render, html};
use multibeam_text::escape_unprintable;

use crate::state::State;
use crate::text::{short_duration, single_line};

/// The script of timelines.
pub(crate) const SCRIPT: &str = include_str!("script/timeline.js");

/// The height of a row, in pixels.
const ROW_HEIGHT: usize = 14;

/// The height of a row with a plan line below its bars, and that line's vertical offset, in pixels.
const ROW_HEIGHT_WITH_PLAN: usize = 22;
const PLAN_LINE_Y: usize = 16;

const MAX_LABEL_CHARS: usize = 500;

/// A chart of what ran when. In markup, `(timeline)` draws it.
#[derive(Clone, Debug, Default)]
pub struct Timeline<'a> {
    /// The HTML id.
    pub id: &'a str,
    /// A short description for screen readers.
    pub label: &'a str,
    /// The end of the time axis, which starts at zero.
    pub end: Duration,
    /// The clusters.
    pub lanes: Vec<Lane<'a>>,
}

/// The processes of a cluster.
#[derive(Clone, Debug, Default)]
pub struct Lane<'a> {
    /// The cluster.
    pub name: &'a str,
    /// Details shown after the name, such as the number of processes.
    pub note: String,
    /// The processes.
    pub rows: Vec<Row<'a>>,
    /// Incidents that affected the whole cluster. They are drawn behind the bars, and listed below the chart.
    pub marks: Vec<IncidentMark<'a>>,
}

/// The activity of one process.
#[derive(Clone, Debug, Default)]
pub struct Row<'a> {
    /// The number of the process, or another short name.
    pub name: String,
    /// The bars, in any order.
    pub bars: Vec<Bar<'a>>,
    /// The planned time spans, in order. They are drawn as a thin line below the bars.
    pub planned: Vec<Range<Duration>>,
}

/// The execution of one spec or set-up step.
#[derive(Clone, Debug)]
pub struct Bar<'a> {
    /// The start time.
    pub from: Duration,
    /// The end time.
    pub to: Duration,
    /// How it is drawn.
    pub kind: BarKind,
    /// Whether the bar is on the critical path.
    pub is_critical: bool,
    /// The label.
    pub text: Cow<'a, str>,
    /// The link target, such as `#failure-3`.
    pub link: Option<String>,
}

/// How a bar is drawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BarKind {
    /// A spec that ran, with its outcome.
    Spec(State),
    /// A planned spec that runs in parallel with others.
    Parallel,
    /// A planned spec that runs alone on its cluster.
    Serial,
    /// A process's set-up or teardown.
    Setup,
}

/// A cluster incident, at a point in time or over a time span.
#[derive(Clone, Debug)]
pub struct IncidentMark<'a> {
    /// The start time.
    pub from: Duration,
    /// The end time, for a span.
    pub to: Option<Duration>,
    /// The state that sets the colour.
    pub state: State,
    /// The description.
    pub text: Cow<'a, str>,
}

impl BarKind {
    /// The CSS class. It has one letter, or none for the most common kind, to keep the page small.
    fn class(self) -> &'static str {
        match self {
            Self::Spec(State::Passed) => "",
            Self::Spec(State::Failed) => "f",
            Self::Spec(State::Flaky) => "k",
            Self::Spec(State::Skipped) => "s",
            Self::Spec(State::Running) => "r",
            Self::Spec(State::Lost) => "l",
            Self::Spec(State::Interrupted) => "i",
            Self::Spec(State::Missing) => "m",
            Self::Parallel => "p",
            Self::Serial => "a",
            Self::Setup => "u",
        }
    }

    fn label(self) -> &'static str {
        match self {
            Self::Spec(state) => state.label(),
            Self::Parallel => "parallel",
            Self::Serial => "serial, alone on its cluster",
            Self::Setup => "set-up",
        }
    }
}

impl Render for Timeline<'_> {
    fn render(&self) -> Markup {
        let width = tenths_of_second(self.end).max(1);
        let mut labels = BarLabels::default();
        let lanes: Vec<Markup> =
            self.lanes.iter().map(|lane| lane.draw(self.end, width, &mut labels)).collect();
        html! {
            div.timeline id=(self.id) {
                (self.legend())
                div.scroll role="group" aria-label=(escape_unprintable(self.label)) tabindex="0" {
                    div.chart { (ticks::axis(self.end)) @for lane in &lanes { (lane) } }
                }
                output aria-live="polite" {}
                (self.marks())
                div hidden[true] data-order=(labels.order) { (labels.list) }
            }
        }
    }
}

impl Timeline<'_> {
    /// Renders the legend for the kinds of bars in the chart, and the zoom selector.
    fn legend(&self) -> Markup {
        let bars = || self.lanes.iter().flat_map(|lane| &lane.rows).flat_map(|row| &row.bars);
        let mut kinds: Vec<BarKind> = bars().map(|bar| bar.kind).collect();
        kinds.sort_unstable();
        kinds.dedup();
        let mut entries: Vec<_> = kinds.iter().map(|kind| (kind.class(), kind.label())).collect();
        if bars().any(|bar| bar.is_critical) {
            entries.push(("c", "on the critical path"));
        }
        html! {
            div.legend {
                ul {
                    @for (class, word) in entries {
                        li {
                            svg aria-hidden="true" { g.bars { rect class=(class) width="22" {} } }
                            span data-kind=(class) { (word) }
                        }
                    }
                    @if self.lanes.iter().any(Lane::has_plan) {
                        li { svg aria-hidden="true" { g.bars { path d="M0 7h22" {} } } "planned" }
                    }
                    @if let Some(mark) = self.lanes.iter().flat_map(|lane| &lane.marks).next() {
                        li {
                            svg aria-hidden="true" { rect.mark.(mark.state.class()) width="22" height="14" {} }
                            "cluster incident"
                        }
                    }
                }
                fieldset.zoom {
                    legend { "Scale" }
                    @for scale in ["1", "4", "16"] {
                        label {
                            input type="radio" name={ (self.id) "-scale" } value=(scale) checked[scale == "1"];
                            (scale) "×"
                        }
                    }
                }
            }
        }
    }

    /// Lists the incidents as text.
    fn marks(&self) -> Markup {
        let marks =
            self.lanes.iter().flat_map(|lane| lane.marks.iter().map(move |mark| (lane, mark)));
        let marks: Vec<_> = marks.collect();
        if marks.is_empty() {
            return html! {};
        }
        html! {
            ul.marks {
                @for (lane, mark) in marks {
                    li { (escape_unprintable(lane.name)) ", " (mark.time_text()) ": " (escape_unprintable(&mark.text)) }
                }
            }
        }
    }
}

impl IncidentMark<'_> {
    fn time_text(&self) -> String {
        match self.to {
            Some(to) => format!("{} to {}", short_duration(self.from), short_duration(to)),
            None => short_duration(self.from),
        }
    }

    fn draw(&self, width: u64) -> Markup {
        let from = tenths_of_second(self.from).min(width);
        let class = format!("mark {}", self.state.class());
        html! {
            @match self.to {
                Some(to) => {
                    rect class=(class) x=(from) width=(tenths_of_second(to).min(width).saturating_sub(from).max(1))
                        height="100%" {}
                }
                None => line class=(class) x1=(from) x2=(from) y2="100%" {},
            }
        }
    }
}

impl Lane<'_> {
    fn has_plan(&self) -> bool {
        self.rows.iter().any(|row| !row.planned.is_empty())
    }

    fn draw(&self, end: Duration, width: u64, labels: &mut BarLabels) -> Markup {
        let row_height = if self.has_plan() { ROW_HEIGHT_WITH_PLAN } else { ROW_HEIGHT };
        let height = self.rows.len() * row_height;
        let names: Vec<String> = self.rows.iter().map(|row| single_line(&row.name, 12)).collect();
        html! {
            p.lane { span { (escape_unprintable(self.name)) " " span.muted { (escape_unprintable(&self.note)) } } }
            div.names.with-plan[self.has_plan()] aria-hidden="true" { (names.join("\n")) }
            svg.rows viewBox={ "0 0 " (width) " " (height) } height=(height) preserveAspectRatio="none"
                role="group" aria-label=(escape_unprintable(self.name))
            {
                (ticks::lines(end))
                @for mark in &self.marks { (mark.draw(width)) }
                @for (index, row) in self.rows.iter().enumerate() {
                    g.bars transform={ "translate(0 " (index * row_height) ")" }
                        data-name={ (escape_unprintable(self.name)) ", process " (names[index]) }
                    { (row.draw(width, labels)) (row.draw_plan(width)) }
                }
            }
        }
    }
}

impl Row<'_> {
    /// Draws the planned spans, alternating between two paths so that adjacent spans have different shades.
    fn draw_plan(&self, width: u64) -> Markup {
        let mut paths = [String::new(), String::new()];
        for (index, planned) in self.planned.iter().enumerate() {
            let from = tenths_of_second(planned.start);
            let to = tenths_of_second(planned.end).min(width);
            if from < to {
                let _ = write!(paths[index % 2], "M{from} {PLAN_LINE_Y}h{}", to - from);
            }
        }
        html! { @for steps in paths.iter().filter(|path| !path.is_empty()) { path d=(steps) {} } }
    }

    fn draw(&self, width: u64, labels: &mut BarLabels) -> Markup {
        let mut bars: Vec<&Bar<'_>> = self.bars.iter().collect();
        bars.sort_by_key(|bar| (bar.from, bar.to));
        let mut out = String::with_capacity(bars.len() * 40);
        for bar in bars {
            labels.add(&bar.text);
            let from = tenths_of_second(bar.from).min(width - 1);
            let length = tenths_of_second(bar.to).min(width).saturating_sub(from).max(1);
            let mut rect = format!("<rect x={from} width={length}");
            let class = match (bar.kind.class(), bar.is_critical) {
                (class, false) => class.to_owned(),
                ("", true) => "c".to_owned(),
                (class, true) => format!("\"{class} c\""),
            };
            if !class.is_empty() {
                let _ = write!(rect, " class={class}");
            }
            rect.push_str(" />");
            match &bar.link {
                None => out.push_str(&rect),
                Some(link) => {
                    let title = single_line(&bar.text, MAX_LABEL_CHARS);
                    let rect = PreEscaped(rect);
                    let linked = html! { a href=(link) tabindex="-1" { title { (title) } (rect) } };
                    out.push_str(&linked.0);
                }
            }
        }
        PreEscaped(out)
    }
}

/// The labels of all bars, encoded for the script.
#[derive(Debug, Default)]
struct BarLabels {
    indices: BTreeMap<String, usize>,
    /// The distinct labels, one per line.
    list: String,
    /// For each bar in drawing order, the index of its label in `list`, separated by spaces.
    order: String,
}

impl BarLabels {
    fn add(&mut self, text: &str) {
        let text = single_line(text, MAX_LABEL_CHARS);
        let next = self.indices.len();
        let index = *self.indices.entry(text.clone()).or_insert(next);
        if index == next {
            let separator = if next == 0 { "" } else { "\n" };
            self.list.push_str(separator);
            self.list.push_str(&text);
        }
        let separator = if self.order.is_empty() { "" } else { " " };
        let _ = write!(self.order, "{separator}{index}");
    }
}

/// The unit of the chart: tenths of a second.
fn tenths_of_second(time: Duration) -> u64 {
    u64::try_from(time.as_millis() / 100).unwrap_or(u64::MAX)
}

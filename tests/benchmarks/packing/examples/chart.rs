//! Draws the chart of the project's README.md from the tables of docs/performance.md:
//! `cargo run -p multibeam-packing --features benchmarks --example chart`.

use std::error::Error;
use std::path::Path;

use multibeam_packing::plot::COLOURS;
use plotters::prelude::{
    ChartBuilder, Circle, Color as _, DashedLineSeries, EmptyElement, IntoDrawingArea as _,
    IntoFont as _, LineSeries, PathElement, SVGBackend, SeriesLabelPosition, Text, WHITE,
};

/// For each series: the heading of its table, the end of its rows, its kind, and a description.
const SERIES: [(&str, &str, &str, &str); 3] = [
    ("## Conformance runs", "faster |", "faster host", "real clusters on its 2 CPUs"),
    ("## Scaling", "|", "replayed", "as if each cluster had its own CPUs"),
    ("## Conformance runs", "slower |", "slower host", "real clusters on its 2 CPUs"),
];

/// The clusters and the minutes of each row of a runner that has this end, in the section with this heading.
fn rows(page: &str, heading: &str, end: &str, runner: &str) -> Vec<(f64, f64)> {
    let section = page.lines().skip_while(|line| *line != heading).skip(1);
    let point = |line: &str| {
        let cells = Vec::from_iter(line.split('|').map(|cell| cell.trim_matches([' ', '*', '`'])));
        let [_, name, clusters, time, ..] = cells[..] else { return None };
        let minutes =
            time.strip_suffix(" min").filter(|_| name == runner && line.ends_with(end))?;
        Some((clusters.parse().ok()?, minutes.parse().ok()?))
    };
    section.take_while(|line| !line.starts_with('#')).filter_map(point).collect()
}

fn main() -> Result<(), Box<dyn Error>> {
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs");
    let page = std::fs::read_to_string(docs.join("performance.md"))?;
    let file = docs.join("pictures/scaling.svg");
    let area = SVGBackend::new(&file, (820, 460)).into_drawing_area();
    area.fill(&WHITE)?;
    let font = ("sans-serif", 16).into_font();
    let mut chart = ChartBuilder::on(&area)
        .caption("Time of a Kubernetes conformance run (each point is one run)", ("sans-serif", 22))
        .margin(12)
        .x_label_area_size(44)
        .y_label_area_size(52)
        .build_cartesian_2d(0.7..8.7, 0.0..31.0)?;
    let format_integer = |value: &f64| format!("{value:.0}");
    let mut mesh = chart.configure_mesh();
    mesh.x_desc("clusters").y_desc("minutes").x_labels(8).y_labels(8).label_style(font.clone());
    mesh.x_label_formatter(&format_integer).y_label_formatter(&format_integer);
    mesh.max_light_lines(0).disable_x_mesh().draw()?;
    for ((heading, end, kind, name), color) in SERIES.into_iter().zip(COLOURS) {
        let minutes = |runner: &str| rows(&page, heading, end, runner);
        let (_, baseline) = *minutes("ginkgo --procs=16").first().ok_or("no row of ginkgo")?;
        let (line, text) = (color.stroke_width(2), font.color(&color));
        chart.draw_series(DashedLineSeries::new([(0.7, baseline), (8.7, baseline)], 6, 5, line))?;
        let label = format!("ginkgo --procs=16 on one cluster, {kind}: {baseline:.1} min");
        let at_baseline = EmptyElement::at((4.4, baseline));
        chart.draw_series([at_baseline + Text::new(label, (0, -17), text.clone())])?;
        let points = minutes("multibeam run");
        chart
            .draw_series(LineSeries::new(points.clone(), line))?
            .label(format!("Multibeam, {kind}: {name}"))
            .legend(move |(x, y)| PathElement::new([(x, y), (x + 20, y)], line));
        chart.draw_series(points.into_iter().map(|point| {
            EmptyElement::at(point)
                + Circle::new((0, 0), 4, color.filled())
                + Text::new(format!("{:.1}", point.1), (8, -16), text.clone())
        }))?;
    }
    let mut legend = chart.configure_series_labels();
    legend.position(SeriesLabelPosition::Coordinate(300, 165)).label_font(font);
    legend.background_style(WHITE).draw()?;
    area.present()?;
    Ok(())
}

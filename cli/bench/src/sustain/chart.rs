//! Draws throughput and the 99th percentile over time.

use super::{Interval, Rate};
use plotters::coord::Shift;
use plotters::prelude::*;
use std::error::Error;
use std::path::Path;

const SIZE: (u32, u32) = (880, 520);
const FONT: (&str, u32) = ("sans-serif", 17);
/// The two kinds of operations, in colours that colour-blind readers can tell apart.
const KINDS: [(&str, RGBColor); 2] =
    [("reads", RGBColor(0, 102, 168)), ("updates", RGBColor(213, 94, 0))];

pub(super) fn draw(path: &Path, intervals: &[Interval]) -> Result<(), Box<dyn Error>> {
    let mut svg = String::new();
    {
        let page = SVGBackend::with_string(&mut svg, SIZE).into_drawing_area();
        page.fill(&WHITE)?;
        let (upper, lower) = page.split_vertically(SIZE.1 / 2);
        panel(&upper, "operations per second", intervals, |rate| rate.per_second)?;
        panel(&lower, "99th percentile, ms", intervals, |rate| rate.p99_ms)?;
        page.present()?;
    }
    Ok(std::fs::write(path, svg)?)
}

fn panel(
    area: &DrawingArea<SVGBackend<'_>, Shift>,
    title: &str,
    intervals: &[Interval],
    value: fn(&Rate) -> f64,
) -> Result<(), Box<dyn Error>> {
    let end = intervals.last().map_or(1.0, |(second, _)| f64::from(*second));
    let top = intervals.iter().flat_map(|(_, rates)| rates).map(value).fold(1.0, f64::max);
    let mut chart = ChartBuilder::on(area)
        .margin(16)
        .x_label_area_size(40)
        .y_label_area_size(70)
        .build_cartesian_2d(0.0..end, 0.0..1.35 * top)?;
    chart
        .configure_mesh()
        .max_light_lines(0)
        .y_labels(5)
        .y_label_formatter(&|value| format!("{value}"))
        .x_label_formatter(&|value| format!("{value}"))
        .label_style(FONT)
        .x_desc("seconds")
        .y_desc(title)
        .draw()?;
    for (kind, (name, colour)) in KINDS.into_iter().enumerate() {
        let style = colour.stroke_width(2);
        let points =
            intervals.iter().map(|(second, rates)| (f64::from(*second), value(&rates[kind])));
        let line = chart.draw_series([PathElement::new(points.collect::<Vec<_>>(), style)])?;
        line.label(name).legend(move |(x, y)| PathElement::new([(x, y), (x + 20, y)], style));
    }
    let mut legend = chart.configure_series_labels();
    legend.position(SeriesLabelPosition::UpperRight).label_font(FONT).background_style(WHITE);
    Ok(legend.draw()?)
}

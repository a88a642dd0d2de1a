//! Draws charts as SVG.
//!
//! Each chart is drawn for two [`Frame`]s, a wide page and a phone, and the style sheet shows the
//! one that fits. Scaling a single drawing down for a phone would make its text too small. The page
//! renders the legend as text above the drawing.

use super::downsample::{thin_line, thin_points};
use super::html::{escape, printable};
use super::marker::{self, Shape};
use super::palette::{self, AXIS, GRID, INK, MARK};
use super::{Axis, Chart, Mark, Series, Style, number};
use crate::study::Scale;
use plotters::coord::Shift;
use plotters::coord::ranged1d::Ranged;
use plotters::coord::types::RangedCoordf64;
use plotters::prelude::*;
use plotters::style::text_anchor::{HPos, Pos, VPos};
use std::borrow::Cow;
use std::error::Error;
use std::ops::Range;

/// Drawing units per displayed pixel. The plotting crate rounds to whole units.
pub const SCALE: u32 = 4;

/// The size of a drawing, in pixels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Frame {
    /// A wide page.
    Wide,
    /// A phone.
    Narrow,
}

impl Frame {
    /// Both sizes.
    pub const ALL: [Frame; 2] = [Frame::Wide, Frame::Narrow];

    /// The drawing's CSS class.
    pub fn class(self) -> &'static str {
        match self {
            Frame::Wide => "wide",
            Frame::Narrow => "narrow",
        }
    }

    /// The width and height in pixels, excluding the mark labels above the plot.
    pub fn size(self) -> (u32, u32) {
        match self {
            Frame::Wide => (880, 380),
            Frame::Narrow => (370, 290),
        }
    }

    /// The approximate number of labels on each axis.
    fn ticks(self) -> (usize, usize) {
        match self {
            Frame::Wide => (10, 8),
            Frame::Narrow => (5, 6),
        }
    }
}

/// The text height, in pixels.
const TEXT: u32 = 13;
/// The estimated average character width in pixels, since no font is available to measure.
const LETTER: f64 = 6.8;
/// The line height.
const LINE: u32 = 18;

/// Draws a chart as an SVG element. `label` describes it for screen readers.
pub fn svg(chart: &Chart, frame: Frame, label: &str, scale: &Scale) -> String {
    let (drawing, height) = drawing(chart, frame, scale);
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" class=\"{}\" role=\"img\" aria-label=\"{}\" \
         viewBox=\"0 0 {} {height}\">{drawing}</svg>\n",
        frame.class(),
        escape(label),
        frame.size().0 * SCALE,
    )
}

/// The shapes of a chart, and their height.
pub fn drawing(chart: &Chart, frame: Frame, scale: &Scale) -> (String, u32) {
    let chart = &*on_scale(chart, scale);
    let mut extent = Extent::of(chart);
    match scale {
        Scale::Linear => {}
        Scale::Named(names) => {
            extent.x = 0.5..names.len() as f64 + 0.5;
            extent.ticks = (1..).map(f64::from).zip(names.iter().cloned()).collect();
        }
        Scale::Logarithmic => {
            extent.x = extent.x.start - 0.05..extent.x.end + 0.05;
            extent.ticks = powers(&extent.x, frame.ticks().0);
        }
    }
    let label_rows = label_rows(&chart.marks, frame, &extent);
    let (width, mut height) = frame.size();
    height += LINE * label_rows.height;
    let mut drawn = String::new();
    let root = SVGBackend::with_string(&mut drawn, (width * SCALE, height * SCALE));
    // Drawing into a string can fail only because of a bug.
    draw(chart, frame, &extent, &label_rows, root).expect("drawing into a string");
    let inside = drawn.find('>').map_or("", |end| &drawn[end + 1..]);
    (inside.trim_end().trim_end_matches("</svg>").into(), height * SCALE)
}

/// A logarithmic chart is drawn as a linear one of the exponents.
fn on_scale<'c>(chart: &'c Chart, scale: &Scale) -> Cow<'c, Chart> {
    let mut chart = Cow::Borrowed(chart);
    if *scale == Scale::Logarithmic {
        let Chart { series, x, .. } = chart.to_mut();
        series.iter_mut().flat_map(|it| &mut it.points).for_each(|point| point.0 = point.0.log10());
        x.label += ", logarithmic";
    }
    chart
}

/// The round numbers in a range of exponents, with their labels.
fn powers(exponents: &Range<f64>, most: usize) -> Vec<(f64, String)> {
    let decades = exponents.start.floor() as i32..=exponents.end.ceil() as i32;
    let has_room = 3.0 * (exponents.end - exponents.start) <= most as f64;
    let factors: &[f64] = if has_room { &[1.0, 2.0, 5.0] } else { &[1.0] };
    let ticks = decades.flat_map(|power| {
        let label = move |value| number(value, power.min(0).unsigned_abs() as usize);
        factors.iter().map(move |it| it * 10_f64.powi(power)).map(move |it| (it.log10(), label(it)))
    });
    ticks.filter(|(exponent, _)| exponents.contains(exponent)).collect()
}

/// The axis ranges. They are always finite and never empty.
#[derive(Clone, Debug)]
struct Extent {
    x: Range<f64>,
    y: Range<f64>,
    /// The labels of x, unless it is linear.
    ticks: Vec<(f64, String)>,
}

impl Extent {
    fn of(chart: &Chart) -> Extent {
        let points = || {
            let points = chart.series.iter().flat_map(|series| &series.points);
            points.filter(|(x, y)| x.is_finite() && y.is_finite())
        };
        let marks = chart.marks.iter().map(|mark| mark.x).filter(|x| x.is_finite());
        let x = span(points().map(|point| point.0).chain(marks));
        let y = span(points().map(|point| point.1));
        // Zero is always shown, so that heights can be compared.
        let low = y.0.min(0.0);
        let high = y.1.max(0.0);
        let room = 0.06 * (high - low);
        let low = if low < 0.0 { low - room } else { low };
        Extent { x: widened(x.0, x.1), y: widened(low, high + room), ticks: Vec::new() }
    }
}

/// The minimum and the maximum, or zeros if there are no values.
fn span(values: impl Iterator<Item = f64>) -> (f64, f64) {
    let (low, high) =
        values.fold((f64::MAX, f64::MIN), |(low, high), value| (low.min(value), high.max(value)));
    if low <= high { (low, high) } else { (0.0, 0.0) }
}

fn widened(low: f64, high: f64) -> Range<f64> {
    if high > low { low..high } else { low..low + low.abs().max(1.0) }
}

fn draw(
    chart: &Chart,
    frame: Frame,
    extent: &Extent,
    label_rows: &LabelRows<'_>,
    backend: SVGBackend<'_>,
) -> Result<(), Box<dyn Error>> {
    let root = backend.into_drawing_area();
    let text = ("sans-serif", f64::from(TEXT * SCALE) * 1.24).into_text_style(&root);
    let ink = text.color(&INK);
    let heading = LINE + 8 + LINE * label_rows.height;
    let mut context = ChartBuilder::on(&root)
        .margin_top(heading * SCALE)
        .margin_right(margin_right(frame) * SCALE)
        .margin_left(MARGIN_LEFT * SCALE)
        .x_label_area_size((LINE * 2 + 6) * SCALE)
        .y_label_area_size(label_width(frame, extent) * SCALE)
        .build_cartesian_2d(extent.x.clone(), extent.y.clone())?;
    let (columns, rows) = frame.ticks();
    let places = decimals(&extent.x, columns);
    let x_number = |value: &f64| number(*value, places);
    let places = decimals(&extent.y, rows);
    let y_number = |value: &f64| number(*value, places);
    context
        .configure_mesh()
        .x_labels(if extent.ticks.is_empty() { columns } else { 0 })
        .y_labels(rows)
        .max_light_lines(0)
        .disable_x_mesh()
        .bold_line_style(GRID.stroke_width(SCALE))
        .axis_style(AXIS.stroke_width(SCALE))
        .set_all_tick_mark_size(4 * SCALE)
        .label_style(ink.clone())
        .x_label_formatter(&x_number)
        .y_label_formatter(&y_number)
        .draw()?;
    let (width, height) = root.dim_in_pixel();
    let plot = context.plotting_area().get_pixel_range();
    let at = |x: i32, y: i32, horizontal: HPos, words: String| {
        let style = ink.pos(Pos::new(horizontal, VPos::Bottom));
        root.draw(&Text::new(printable(&words), (x, y), style))
    };
    at((MARGIN_LEFT * SCALE) as i32, (LINE * SCALE) as i32, HPos::Left, described(&chart.y))?;
    let middle = (plot.0.start + plot.0.end) / 2;
    at(middle.min(width as i32), (height - 4 * SCALE) as i32, HPos::Center, described(&chart.x))?;
    for (position, name) in &extent.ticks {
        let (x, y) = context.backend_coord(&(*position, extent.y.start));
        root.draw(&PathElement::new(
            vec![(x, y), (x, y + 4 * SCALE as i32)],
            AXIS.stroke_width(SCALE),
        ))?;
        at(x, y + ((LINE + 3) * SCALE) as i32, HPos::Center, name.clone())?;
    }
    draw_marks(&root, &context, label_rows, extent, &ink)?;
    let shapes = marker::shapes(&chart.series);
    let looks = palette::colours(&chart.series).into_iter().zip(shapes);
    for (index, (series, (colour, shape))) in chart.series.iter().zip(looks).enumerate() {
        let marked = if series.style == Style::Points {
            all_points(series, extent, frame)
        } else {
            draw_line(&mut context, series, extent, frame, colour)?;
            // Each series gets a different phase, so that the shapes on overlapping lines do not
            // hide each other.
            let phase = (index as f64 + 0.5) / chart.series.len() as f64;
            let x = (extent.x.start, extent.x.end);
            marker::along(&series.points, x, frame.ticks().1, phase)
        };
        if let Some(shape) = shape {
            draw_shapes(&mut context, &marked, shape, colour)?;
        }
    }
    root.present()?;
    Ok(())
}

type Context<'a, 'b> =
    ChartContext<'a, SVGBackend<'b>, Cartesian2d<RangedCoordf64, RangedCoordf64>>;

fn draw_line(
    context: &mut Context<'_, '_>,
    series: &Series,
    extent: &Extent,
    frame: Frame,
    colour: RGBColor,
) -> Result<(), Box<dyn Error>> {
    let stairs = if series.style == Style::Step { stairs(&series.points) } else { Vec::new() };
    let points = if series.style == Style::Step { &stairs } else { &series.points };
    // Thin the line to two columns per pixel, because the drawing may be enlarged.
    let columns = 2 * frame.size().0 as usize;
    let thinned = thin_line(points, (extent.x.start, extent.x.end), columns);
    let stroke = colour.stroke_width(2 * SCALE);
    for piece in thinned.split(|(x, y)| !x.is_finite() || !y.is_finite()) {
        match piece {
            [] => {}
            [alone] => {
                let dot = Circle::new(*alone, (2 * SCALE) as i32, colour.filled());
                context.draw_series([dot])?;
            }
            _ if series.style == Style::Area => {
                let area = AreaSeries::new(piece.iter().copied(), 0.0, colour.mix(0.18));
                context.draw_series(area.border_style(stroke))?;
            }
            _ => {
                context.draw_series([PathElement::new(piece.to_vec(), stroke)])?;
            }
        }
    }
    Ok(())
}

/// The points to draw for a scatter series. A long series keeps one point per pixel.
fn all_points(series: &Series, extent: &Extent, frame: Frame) -> Vec<(f64, f64)> {
    let (width, height) = frame.size();
    let x = (extent.x.start, extent.x.end);
    let y = (extent.y.start, extent.y.end);
    let mut points = thin_points(&series.points, x, y, width as usize, height as usize);
    points.retain(|(x, y)| x.is_finite() && y.is_finite());
    points
}

fn draw_shapes(
    context: &mut Context<'_, '_>,
    points: &[(f64, f64)],
    shape: Shape,
    colour: RGBColor,
) -> Result<(), Box<dyn Error>> {
    let radius = 4 * SCALE as i32;
    let unit = |part: f64| (part * f64::from(radius)).round() as i32;
    let corners: Vec<(i32, i32)> =
        shape.corners().iter().map(|(x, y)| (unit(*x), unit(*y))).collect();
    let stroke = colour.stroke_width(2 * SCALE);
    for at in points {
        match (shape, corners.as_slice()) {
            (Shape::Cross, [a, b, c, d]) => {
                let strokes = [vec![*a, *b], vec![*c, *d]];
                let strokes =
                    strokes.map(|ends| EmptyElement::at(*at) + PathElement::new(ends, stroke));
                context.draw_series(strokes)?;
            }
            (_, []) => {
                context.draw_series([Circle::new(*at, radius, colour.filled())])?;
            }
            _ => {
                let filled = Polygon::new(corners.clone(), colour.filled());
                context.draw_series([EmptyElement::at(*at) + filled])?;
            }
        }
    }
    Ok(())
}

fn draw_marks(
    root: &DrawingArea<SVGBackend<'_>, Shift>,
    context: &Context<'_, '_>,
    label_rows: &LabelRows<'_>,
    extent: &Extent,
    ink: &TextStyle<'_>,
) -> Result<(), Box<dyn Error>> {
    for placed in &label_rows.marks {
        let (x, bottom) = context.backend_coord(&(placed.mark.x, extent.y.start));
        // `top` is the top of the plot, and `y` is the label's position. Label rows are counted
        // upwards from the plot.
        let top = context.plotting_area().get_pixel_range().1.start;
        let y = top - ((4 + LINE * placed.row) * SCALE) as i32;
        root.draw(&PathElement::new(vec![(x, y), (x, bottom)], MARK.stroke_width(SCALE)))?;
        let (horizontal, aside) = if placed.to_the_left {
            (HPos::Right, -((4 * SCALE) as i32))
        } else {
            (HPos::Left, (4 * SCALE) as i32)
        };
        let style = ink.pos(Pos::new(horizontal, VPos::Bottom));
        root.draw(&Text::new(printable(&placed.mark.label), (x + aside, y), style))?;
    }
    Ok(())
}

/// A chart's marks and their label positions. The labels are arranged in rows above the plot so
/// that they do not overlap.
struct LabelRows<'c> {
    marks: Vec<Placed<'c>>,
    height: u32,
}

struct Placed<'c> {
    mark: &'c Mark,
    row: u32,
    to_the_left: bool,
}

fn label_rows<'c>(marks: &'c [Mark], frame: Frame, extent: &Extent) -> LabelRows<'c> {
    let left = f64::from(MARGIN_LEFT + label_width(frame, extent));
    let right = f64::from(frame.size().0 - margin_right(frame));
    let mut sorted: Vec<&Mark> = marks.iter().filter(|mark| mark.x.is_finite()).collect();
    sorted.sort_by(|a, b| a.x.total_cmp(&b.x));
    // For each row of labels, the horizontal ranges that labels already occupy.
    let mut taken: Vec<Vec<(f64, f64)>> = Vec::new();
    let mut placed = Vec::new();
    for mark in sorted {
        let part = (mark.x - extent.x.start) / (extent.x.end - extent.x.start);
        let at = left + part * (right - left);
        let width = LETTER * mark.label.chars().count() as f64 + 10.0;
        let to_the_left = at + width > f64::from(frame.size().0) && at > width;
        let desired = if to_the_left { (at - width, at) } else { (at, at + width) };
        let free = |row: &Vec<(f64, f64)>| {
            row.iter().all(|(from, to)| desired.1 < *from || *to < desired.0)
        };
        let row = taken.iter().position(free).unwrap_or(taken.len());
        if row == taken.len() {
            taken.push(Vec::new());
        }
        taken[row].push(desired);
        placed.push(Placed { mark, row: row as u32, to_the_left });
    }
    LabelRows { marks: placed, height: taken.len() as u32 }
}

const MARGIN_LEFT: u32 = 4;

/// The space to the right of the plot. The last number on the x axis extends into it.
fn margin_right(frame: Frame) -> u32 {
    match frame {
        Frame::Wide => 28,
        Frame::Narrow => 20,
    }
}

/// The width of the longest y-axis label.
fn label_width(frame: Frame, extent: &Extent) -> u32 {
    let rows = frame.ticks().1;
    let places = decimals(&extent.y, rows);
    let ticks = RangedCoordf64::from(extent.y.clone()).key_points(rows);
    let letters = ticks.iter().map(|tick| number(*tick, places).chars().count()).max();
    (LETTER * 1.15 * letters.unwrap_or(1) as f64) as u32 + 14
}

/// The points of a step line, in which each value is held until the next point. A gap ends the
/// line.
fn stairs(points: &[(f64, f64)]) -> Vec<(f64, f64)> {
    let mut stairs: Vec<(f64, f64)> = Vec::with_capacity(2 * points.len());
    for (x, y) in points {
        if let Some((_, before)) = stairs.last().copied().filter(|(_, before)| before.is_finite()) {
            stairs.push((*x, before));
        }
        stairs.push((*x, *y));
    }
    stairs
}

/// The number of decimal places needed to print an axis's tick labels exactly.
fn decimals(range: &Range<f64>, ticks: usize) -> usize {
    let points = RangedCoordf64::from(range.clone()).key_points(ticks);
    let step = points.windows(2).map(|pair| pair[1] - pair[0]).fold(f64::MAX, f64::min);
    let enough = |places: &usize| {
        let scaled = step * 10f64.powi(*places as i32);
        (scaled - scaled.round()).abs() < 1e-6 * scaled.abs().max(1e-9)
    };
    (0..9).find(enough).unwrap_or(3)
}

/// An axis label, including its unit.
pub fn described(axis: &Axis) -> String {
    match (axis.label.is_empty(), axis.unit.is_empty()) {
        (true, _) => axis.unit.clone(),
        (_, true) => axis.label.clone(),
        _ => format!("{} ({})", axis.label, axis.unit),
    }
}

#[cfg(test)]
mod tests {
    use super::super::html::check;
    use super::*;

    fn chart() -> Chart {
        let wave: Vec<(f64, f64)> =
            (0..5_000).map(|n| (f64::from(n), f64::from(n % 300) / 50.0)).collect();
        Chart::new("ε < 7 & \"more\"", Axis::new("time", "s"), Axis::new("ε", "ms"))
            .series("measured", Style::Line, wave.clone())
            .series("predicted", Style::Dashed, wave.clone())
            .series("steps", Style::Step, wave[..50].to_vec())
            .series("filled", Style::Area, wave[..50].to_vec())
            .series("seen", Style::Points, vec![(1.0, 2.0), (3.0, f64::NAN)])
            .series("heard", Style::Points, vec![(100.0, 3.0)])
            .series("felt", Style::Points, vec![(100.0, 4.0)])
            .mark(1_000.0, "masters <lost>")
            .mark(1_010.0, "& back")
    }

    #[test]
    fn drawings_are_well_formed() {
        for frame in Frame::ALL {
            let drawn = svg(&chart(), frame, "a \"label\" <b>", &Scale::Linear);
            check::well_formed(&drawn).unwrap();
            check::no_reference(&drawn).unwrap();
            assert!(drawn.contains("aria-label=\"a &quot;label&quot; &lt;b&gt;\""));
            assert!(drawn.contains("masters &lt;lost&gt;") && drawn.contains("&amp; back"));
            assert!(drawn.contains("time (s)") && drawn.contains("ε (ms)"));
            assert!(drawn.contains("<polygon") && drawn.contains("<circle"));
            assert!(!drawn.contains("NaN") && !drawn.contains("inf"));
            // Each of the two long lines has at most 4 points per column, at 10 characters per
            // point.
            assert!(drawn.len() < 200_000, "{}", drawn.len());
        }
    }

    #[test]
    fn charts_of_nothing_are_drawn() {
        let axis = || Axis::new("", "");
        let empty = Chart::new("empty", axis(), axis());
        let never = vec![(f64::NAN, 1.0), (1.0, f64::INFINITY)];
        let alone = vec![(5.0, 0.0)];
        let charts = [
            empty.clone(),
            empty.clone().series("gaps", Style::Line, never),
            empty.clone().series("alone", Style::Line, alone.clone()),
            empty.clone().series("alone", Style::Area, alone),
            empty.series("flat", Style::Step, vec![(0.0, -3.0), (1e9, -3.0)]),
        ];
        for chart in charts {
            for frame in Frame::ALL {
                check::well_formed(&svg(&chart, frame, "", &Scale::Linear)).unwrap();
            }
        }
    }

    #[test]
    fn axes_span_what_is_drawn_and_zero() {
        let axis = || Axis::new("", "");
        let extent = Extent::of(&chart());
        assert_eq!((extent.x, extent.y.start), (0.0..4_999.0, 0.0));
        assert!(extent.y.end > 5.98 && extent.y.end < 7.0);
        let below = Chart::new("", axis(), axis()).series("", Style::Line, vec![(2.0, -4.0)]);
        let extent = Extent::of(&below.mark(9.0, "later"));
        assert_eq!(extent.x, 2.0..9.0);
        assert!(extent.y.start < -4.0 && extent.y.contains(&0.0));
    }

    #[test]
    fn labels_of_marks_do_not_overlap() {
        let chart = chart();
        let extent = Extent::of(&chart);
        let placed = label_rows(&chart.marks, Frame::Wide, &extent);
        assert_eq!(placed.height, 2);
        assert_eq!(placed.marks.iter().map(|mark| mark.row).collect::<Vec<_>>(), [0, 1]);
        let apart = [Mark { x: 0.0, label: "a".into() }, Mark { x: 4_999.0, label: "b".into() }];
        let placed = label_rows(&apart, Frame::Narrow, &extent);
        assert_eq!(placed.height, 1);
        let long = [Mark { x: 4_999.0, label: "the very end".into() }];
        assert!(label_rows(&long, Frame::Narrow, &extent).marks[0].to_the_left);
    }

    #[test]
    fn steps_are_stairs() {
        let points = [(0.0, 1.0), (2.0, 3.0), (4.0, f64::NAN), (5.0, 1.0)];
        let stairs = stairs(&points);
        assert_eq!(stairs[..4], [(0.0, 1.0), (2.0, 1.0), (2.0, 3.0), (4.0, 3.0)]);
        assert!(stairs[4].1.is_nan());
        assert_eq!(stairs[5..], [(5.0, 1.0)]);
    }

    #[test]
    fn axes_are_described() {
        let described = |label, unit| described(&Axis::new(label, unit));
        assert_eq!(described("ε", "ms"), "ε (ms)");
        assert_eq!((described("ε", "").as_str(), described("", "ms").as_str()), ("ε", "ms"));
    }

    #[test]
    fn numbers_along_an_axis_differ() {
        assert_eq!(decimals(&(0.0..7.0), 6), 0);
        assert_eq!(decimals(&(0.0..0.7), 6), 1);
        assert_eq!(decimals(&(0.0..0.001), 5), 4);
    }
}

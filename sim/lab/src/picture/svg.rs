//! Draws a picture as SVG. In a page it takes the page's colours; as a file it has its own.

use super::decisions::Decision;
use super::{Lane, Picture, Thread};
use crate::report::html::escape;
use plotters::coord::ranged1d::Ranged;
use plotters::coord::types::RangedCoordf64;
use sim::Party;
use sim::Sample;

const WIDTH: f64 = 920.0;
/// The ends of the time axis.
const LEFT: f64 = 112.0;
const RIGHT: f64 = WIDTH - 24.0;
const TOP: f64 = 8.0;
const LANE: f64 = 84.0;
/// How far the band with the largest error reaches from its line.
const BAND: f64 = 22.0;
/// The height of a line of text, and the estimated width of a letter.
const LINE: f64 = 16.0;
const LETTER: f64 = 7.2;
const REGION_LETTERS_MAX: usize = 12;

const PAGE: &str = "var(--page,#fff)";
const INK: &str = "var(--ink,#1c1f24)";
const SOFT: &str = "var(--soft,#4a5059)";
const GRID: &str = "var(--line,#d5d9e0)";
const MISS: &str = "var(--fails,#a81e1e)";
const THREADS: [&str; 4] = [
    "var(--series-0,#0066a8)",
    "var(--series-2,#007d5a)",
    "var(--series-3,#9e3d78)",
    "var(--series-4,#866900)",
];

type Point = (f64, f64);

impl Picture {
    /// The picture as an SVG element, which is also a complete file.
    pub fn svg(&self) -> String {
        let mut canvas = Canvas::default();
        let axis_y = self.timestamp_y(self.threads.len());
        self.draw_axis(&mut canvas, axis_y);
        self.lanes.iter().for_each(|lane| self.draw_lane(&mut canvas, lane));
        let coloured = || self.threads.iter().zip(THREADS.into_iter().cycle());
        for (index, (thread, colour)) in coloured().enumerate() {
            self.draw_thread(&mut canvas, thread, colour);
            self.draw_timestamp(&mut canvas, thread, self.timestamp_y(index), colour);
        }
        coloured().for_each(|(thread, colour)| self.draw_intervals(&mut canvas, thread, colour));
        // Messages come last, because their labels give way to all others.
        coloured().for_each(|(thread, colour)| self.draw_messages(&mut canvas, thread, colour));
        let legend = self.legend(axis_y + 3.8 * LINE);
        let height = axis_y + 4.8 * LINE;
        let label = escape(&format!("{}. {}", self.title, self.caption)).into_owned();
        format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" role=\"img\" aria-label=\"{label}\" \
             viewBox=\"0 0 {WIDTH} {height:.0}\" font-family=\"sans-serif\" font-size=\"12\">\n\
             <rect width=\"100%\" height=\"100%\" rx=\"8\" style=\"fill:{PAGE}\"/>\n{}{}\
             <g class=\"legend\">\n{}{}</g>\n\
             </svg>\n",
            canvas.shapes, canvas.texts, legend.shapes, legend.texts,
        )
    }

    /// The horizontal position of a time. Times outside of the picture lie on its edge.
    pub(crate) fn x(&self, at_ns: u64) -> f64 {
        let part = at_ns.saturating_sub(self.window.start) as f64
            / (self.window.end - self.window.start) as f64;
        LEFT + part.min(1.0) * (RIGHT - LEFT)
    }

    fn y(&self, party: Party) -> f64 {
        TOP + LANE * (self.lanes.partition_point(|lane| lane.party < party) as f64 + 0.5)
    }

    fn timestamp_y(&self, index: usize) -> f64 {
        TOP + LANE * self.lanes.len() as f64 + (LINE + 2.0) * (index + 1) as f64
    }

    fn draw_axis(&self, canvas: &mut Canvas, y: f64) {
        let ticks = RangedCoordf64::from(self.ms(self.window.start)..self.ms(self.window.end));
        for tick in ticks.key_points(12) {
            let ns = (tick * 1e6).round() as i64;
            let x = self.x(self.zero_ns.saturating_add_signed(ns));
            canvas.line((x, TOP), (x, y + 4.0), GRID, "opacity=\".6\"");
            canvas.centred((x, y + LINE), &(ns as f64 / 1e6).to_string(), INK);
        }
        canvas.line((LEFT, y), (RIGHT, y), SOFT, "");
        canvas.centred(((LEFT + RIGHT) / 2.0, y + 2.2 * LINE), "true time (ms)", INK);
        canvas.text((8.0, self.timestamp_y(0) + 4.0), "timestamps", INK);
    }

    fn draw_lane(&self, canvas: &mut Canvas, lane: &Lane) {
        let y = self.y(lane.party);
        let name = match lane.party {
            Party::Client(_) => format!("client {}", lane.party),
            Party::Server(_) => format!("server {}", lane.party),
            Party::Oracle => lane.party.to_string(),
        };
        canvas.text((8.0, y), &name, INK);
        if let Some(region) = self.regions.get(&lane.party) {
            let short: String = region.chars().take(REGION_LETTERS_MAX).collect();
            let cut = if short == *region { "" } else { "…" };
            canvas.text((8.0, y + LINE), &format!("{short}{cut}"), SOFT);
        }
        self.draw_band(canvas, &lane.samples, y);
        canvas.line((LEFT, y), (RIGHT, y), SOFT, "");
        // Of the readings that are nearly the worst, the first is marked.
        let most = lane.samples.iter().map(|sample| sample.miss_ns().abs()).max().unwrap_or(0);
        let worst = lane.samples.iter().find(|sample| sample.miss_ns().abs() >= most - most / 10);
        if let Some(worst) = worst.filter(|worst| self.misses(worst)) {
            let x = self.x(worst.at_ns);
            let gap = self.height(worst.miss_ns());
            canvas.line((x, y), (x, y - gap), MISS, "stroke-width=\"3\"");
            let text =
                format!("✗ misses true time by {:.2} ms", worst.miss_ns().abs() as f64 / 1e6);
            canvas.text((x, y + 4.0 + 14.0 * gap.signum()), &text, MISS);
        }
    }

    fn misses(&self, sample: &Sample) -> bool {
        self.has_bounds && sample.miss_ns() != 0
    }

    /// The height of a clock's error. All lanes have the same scale.
    fn height(&self, error_ns: i64) -> f64 {
        let samples = self.lanes.iter().flat_map(|lane| &lane.samples);
        let largest = samples.map(|s| s.latest_ns.max(-s.earliest_ns)).fold(100_000, i64::max);
        BAND * error_ns as f64 / largest as f64
    }

    /// Draws the band through the readings, and continues it to both edges.
    fn draw_band(&self, canvas: &mut Canvas, samples: &[Sample], y: f64) {
        let scale = self.height(1);
        let mut runs = samples.chunk_by(|a, b| self.misses(a) == self.misses(b)).peekable();
        let mut left = LEFT;
        while let Some(run) = runs.next() {
            let right = runs.peek().map_or(RIGHT, |next| self.x(next[0].at_ns));
            let mut columns = vec![(left, &run[0])];
            columns.extend(run.iter().map(|sample| (self.x(sample.at_ns), sample)));
            columns.push((right, &run[run.len() - 1]));
            columns.dedup_by_key(|(x, _)| x.round());
            let upper = columns.iter().map(|(x, s)| (*x, y - scale * s.latest_ns as f64 - 0.7));
            let lower = columns.iter().map(|(x, s)| (*x, y - scale * s.earliest_ns as f64 + 0.7));
            let outline: Vec<Point> = upper.chain(lower.rev()).collect();
            canvas.band(&outline, self.misses(&run[0]));
            left = right;
        }
    }

    fn draw_thread(&self, canvas: &mut Canvas, thread: &Thread, colour: &str) {
        let subject = &thread.subject;
        let y = self.y(Party::Client(subject.client));
        let start = self.x(subject.began_ns);
        canvas.line((start, y), (self.x(thread.end_ns()), y), colour, "stroke-width=\"5\"");
        let verb = if subject.txn.is_some() { "writes" } else { "reads" };
        canvas.beside((start, y), &format!("{} {verb}", subject.name), colour);
        if let Some((node, during)) = thread.commit_wait() {
            let from = (self.x(during.start), self.y(*node));
            canvas.wait(from, self.x(during.end), colour);
            canvas.beside((from.0 + 6.0, from.1), "commit wait", colour);
        }
    }

    fn draw_intervals(&self, canvas: &mut Canvas, thread: &Thread, colour: &str) {
        let decisions = thread.decisions.iter().map(|it| it.hastened(self.is_hasty));
        for Decision { party, at_ns, ends_ns, by_latest, label } in
            decisions.filter(|_| self.has_bounds)
        {
            let ([left, right], line) = (ends_ns.map(|ns| self.x(ns)), self.y(party));
            let y = line + if by_latest { -BAND - 6.0 } else { BAND + 6.0 };
            canvas.line((left, y), (right, y), colour, "stroke-width=\"2\"");
            canvas.line((self.x(at_ns), y), (left, y), colour, "stroke-dasharray=\"1 2\"");
            for (x, decides) in [(left, !by_latest), (right, by_latest)] {
                let width = if decides { "stroke-width=\"5\"" } else { "stroke-width=\"2\"" };
                canvas.line((x, y - 5.0), (x, y + 5.0), colour, width);
            }
            canvas.line(
                (self.x(at_ns), line),
                (self.x(at_ns), y),
                colour,
                "stroke-dasharray=\"1 2\"",
            );
            let text = format!("[{:.1}, {:.1}] {label}", self.ms(ends_ns[0]), self.ms(ends_ns[1]));
            canvas.text((left + 4.0, y + if by_latest { -6.0 } else { 14.0 }), &text, colour);
        }
    }

    fn draw_timestamp(&self, canvas: &mut Canvas, thread: &Thread, y: f64, colour: &str) {
        let Some(at_ns) = thread.stamp_ns else { return };
        let x = self.x(at_ns);
        canvas.line((x, TOP), (x, y), colour, "stroke-dasharray=\"2 4\"");
        canvas.diamond((x, y), colour);
        let before = if at_ns < self.window.start { "← " } else { "" };
        let after = if at_ns > self.window.end { " →" } else { "" };
        let text = format!("{before}{} at {:.3} ms{after}", thread.subject.name, self.ms(at_ns));
        let fits = x + 10.0 + width(&text) < WIDTH;
        canvas.text((if fits { x + 10.0 } else { x - 6.0 - width(&text) }, y + 4.0), &text, colour);
    }

    fn draw_messages(&self, canvas: &mut Canvas, thread: &Thread, colour: &str) {
        for hop in &thread.hops {
            let from = (self.x(hop.during.start), self.y(hop.from));
            // A message that arrives outside of the picture ends on its way.
            let shown_ns = hop.during.end.min(self.window.end).saturating_sub(hop.during.start);
            let part = shown_ns as f64 / (hop.during.end - hop.during.start).max(1) as f64;
            let to = (self.x(hop.during.end), from.1 + part * (self.y(hop.to) - from.1));
            canvas.arrow(from, to, colour);
            let along = (LANE / 2.0 / (to.1 - from.1).abs()).min(1.0);
            let x = from.0 + along * (to.0 - from.0);
            // The last answer's label stays clear of the transaction that follows.
            let x = if hop.label == "committed" { x - width(hop.label) - 6.0 } else { x };
            canvas.text((x + 4.0, from.1 + along * (to.1 - from.1) + 4.0), hop.label, colour);
        }
    }

    fn legend(&self, y: f64) -> Canvas {
        let mut canvas = Canvas::default();
        let middle = y - 4.0;
        let bar = |x: f64| [(x, y - 10.0), (x + 22.0, y - 10.0), (x + 22.0, y + 2.0), (x, y + 2.0)];
        let mut x = 8.0;
        let mut entry = |text: &str, symbol: &dyn Fn(&mut Canvas, f64)| {
            symbol(&mut canvas, x);
            canvas.text((x + 27.0, y), text, INK);
            x += 50.0 + 0.92 * width(text);
        };
        entry("true time", &|canvas, x| canvas.line((x, middle), (x + 22.0, middle), SOFT, ""));
        let clock =
            if self.has_bounds { "clock's interval (up is ahead)" } else { "clock (up is ahead)" };
        entry(clock, &|canvas, x| canvas.band(&bar(x), false));
        if self.has_bounds {
            entry("wrong interval", &|canvas, x| canvas.band(&bar(x), true));
            entry("commit wait", &|canvas, x| canvas.wait((x, middle), x + 22.0, SOFT));
        }
        entry("message", &|canvas, x| canvas.arrow((x, middle), (x + 22.0, middle), SOFT));
        entry("timestamp", &|canvas, x| canvas.diamond((x + 14.0, middle), SOFT));
        canvas
    }
}

fn width(text: &str) -> f64 {
    LETTER * text.chars().count() as f64 + 4.0
}

/// Shapes, and texts above them.
#[derive(Default)]
struct Canvas {
    shapes: String,
    texts: String,
    /// The start and the width of each text.
    taken: Vec<(Point, f64)>,
}

impl Canvas {
    fn line(&mut self, (x1, y1): Point, (x2, y2): Point, colour: &str, attributes: &str) {
        self.shapes += &format!(
            "<line x1=\"{x1:.1}\" y1=\"{y1:.1}\" x2=\"{x2:.1}\" y2=\"{y2:.1}\" \
             style=\"stroke:{colour}\" {attributes}/>\n"
        );
    }

    fn polygon(&mut self, points: &[Point], colour: &str, opacity: f64) {
        let points: Vec<String> = points.iter().map(|(x, y)| format!("{x:.1},{y:.1}")).collect();
        self.shapes += &format!(
            "<polygon points=\"{}\" style=\"fill:{colour}\" opacity=\"{opacity}\"/>\n",
            points.join(" ")
        );
    }

    fn band(&mut self, outline: &[Point], is_wrong: bool) {
        if is_wrong { self.polygon(outline, MISS, 0.35) } else { self.polygon(outline, SOFT, 0.2) }
    }

    fn wait(&mut self, from: Point, end: f64, colour: &str) {
        self.line(from, (end, from.1), colour, "stroke-width=\"9\" stroke-dasharray=\"3 1.5\"");
    }

    fn diamond(&mut self, (x, y): Point, colour: &str) {
        self.polygon(&[(x - 6.0, y), (x, y - 6.0), (x + 6.0, y), (x, y + 6.0)], colour, 1.0);
    }

    fn arrow(&mut self, from: Point, to: Point, colour: &str) {
        self.line(from, to, colour, "stroke-width=\"1.2\"");
        let length = (to.0 - from.0).hypot(to.1 - from.1).max(1.0);
        let dx = (to.0 - from.0) / length;
        let dy = (to.1 - from.1) / length;
        let corner = |side: f64| (to.0 - 8.0 * dx - side * dy, to.1 - 8.0 * dy + side * dx);
        self.polygon(&[to, corner(3.0), corner(-3.0)], colour, 1.0);
    }

    /// Writes a text, unless it would cover another. Returns whether it did.
    fn text(&mut self, (x, y): Point, text: &str, colour: &str) -> bool {
        let width = width(text);
        let x = x.min(WIDTH - width);
        let covers = |((left, base), other): &(Point, f64)| {
            (y - base).abs() < LINE - 3.0 && x < left + other && *left < x + width
        };
        if self.taken.iter().any(covers) {
            return false;
        }
        self.taken.push(((x, y), width));
        self.texts += &format!(
            "<text x=\"{x:.1}\" y=\"{y:.1}\" paint-order=\"stroke\" stroke-width=\"3\" \
             stroke-linejoin=\"round\" style=\"fill:{colour};stroke:{PAGE}\">{}</text>\n",
            escape(text)
        );
        true
    }

    fn centred(&mut self, (x, y): Point, text: &str, colour: &str) {
        self.text(((x + 2.0 - width(text) / 2.0).max(LEFT - 4.0), y), text, colour);
    }

    /// Writes a text above a point, or below it if there is no room.
    fn beside(&mut self, (x, y): Point, text: &str, colour: &str) {
        let _ = [-9.0, 18.0, -23.0].iter().any(|shift| self.text((x, y + shift), text, colour));
    }
}

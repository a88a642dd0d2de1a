//! Lays the steps of a plan out as the lines of `EXPLAIN`.

use engine::{Figures, Step};
use std::time::Duration;

/// The most characters in a line, unless its step lies very deep.
const WIDTH: usize = 100;
/// Begins a line that continues the fields of a step.
pub const CONTINUATION: &str = "· ";

/// Returns the lines of steps that begin at `depth`. With `is_measured`, each has its figures.
pub(crate) fn of_steps(steps: Vec<Step>, depth: usize, is_measured: bool) -> Vec<String> {
    let mut lines = Vec::new();
    for mut step in steps {
        if is_measured && step.name != "Subquery" {
            step.fields.extend(figures(&step.figures));
        }
        wrap(&mut lines, depth + step.depth, step.name, &step.fields);
    }
    lines
}

/// `waited` is the time in requests, which under locks includes the waits for them.
fn figures(of: &Figures) -> Vec<String> {
    let mut fields = vec![format!("rows={}", of.rows), format!("time={}", milliseconds(of.busy))];
    if of.requests > 0 {
        fields.extend([
            format!("requests={}", of.requests),
            format!("waited={}", milliseconds(of.waited)),
        ]);
    }
    fields
}

pub(super) fn milliseconds(time: Duration) -> String {
    format!("{:.2}ms", time.as_secs_f64() * 1e3)
}

fn wrap(lines: &mut Vec<String>, depth: usize, name: &str, fields: &[String]) {
    let indent = "  ".repeat(depth);
    let width = WIDTH.max(indent.len() + WIDTH / 2);
    let mut line = format!("{indent}{name}");
    let mut separator = ": ";
    for field in fields {
        if line.chars().count() + separator.len() + field.chars().count() > width
            && separator != ": "
        {
            lines.push(std::mem::replace(&mut line, format!("{indent}  {CONTINUATION}")));
            separator = "";
        }
        line.extend([separator, field]);
        if line.chars().count() > width {
            line = line.chars().take(width - 1).chain(['…']).collect();
        }
        separator = ", ";
    }
    lines.push(line);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_steps_continue_on_more_lines() {
        let mut lines = Vec::new();
        wrap(&mut lines, 1, "Scan", &["a".repeat(80), "b".repeat(20), "c".repeat(200)]);
        let widths: Vec<usize> = lines.iter().map(|line| line.chars().count()).collect();
        assert_eq!(widths, [88, 26, 100], "{lines:?}");
        assert!(lines[1].starts_with("    · b") && lines[2].ends_with("c…"), "{lines:?}");
    }
}

//! Generates the steps and the sort keys of sorted queries.

use super::kinds::Kind;
use crate::random::Random;

/// The columns of the kind's type. The only other column is the BOOL `f`.
pub(super) const COLUMNS: [&str; 4] = ["id", "x", "y", "n"];
/// Expressions that keep any type.
const ALTERNATIVES: [&str; 4] =
    ["COALESCE({A}, {B})", "NULLIF({A}, {B})", "GREATEST({A}, {B})", "IF(t.f, {A}, {B})"];
const FRAMES: [&str; 9] = [
    "",
    " ROWS UNBOUNDED PRECEDING",
    " ROWS 1 PRECEDING",
    " ROWS BETWEEN 1 PRECEDING AND 1 FOLLOWING",
    " ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING",
    " ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING",
    " ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING",
    " ROWS BETWEEN 1 FOLLOWING AND UNBOUNDED FOLLOWING",
    " RANGE BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING",
];

pub(super) struct Generator<'r> {
    pub kind: &'static Kind,
    pub random: &'r mut Random,
}

impl Generator<'_> {
    /// Generates an expression of any type.
    pub fn key(&mut self) -> String {
        match self.random.below(6) {
            0 => self.condition(),
            1 => self.window(true),
            2 => self.one_of(self.kind.other),
            _ => self.value(),
        }
    }

    /// Generates a query with the same column names and types as its input. `{input}` stands for
    /// that input, and `{table}` for the input of the first step.
    pub fn step(&mut self) -> String {
        match self.random.below(9) {
            0 | 1 => format!("SELECT * FROM {{input}} AS t ORDER BY {} LIMIT 6", self.order()),
            2 | 3 => format!("SELECT * FROM {{input}} AS t WHERE {}", self.condition()),
            4 => {
                let x = self.value();
                let y = self.window(self.kind.conversion.is_none());
                let f = self.condition();
                format!("SELECT t.id, {x} AS x, {y} AS y, t.n, {f} AS f FROM {{input}} AS t")
            }
            5 => {
                let by = self.column();
                let others = "MIN(t.x) AS x, MIN(t.y) AS y, MAX(t.n) AS n, LOGICAL_OR(t.f) AS f";
                format!("SELECT {by} AS id, {others} FROM {{input}} AS t GROUP BY {by}")
            }
            6 => "SELECT DISTINCT * FROM {input} AS t".to_owned(),
            7 => {
                let other = format!("SELECT * FROM {{table}} AS t WHERE {}", self.condition());
                format!("SELECT * FROM {{input}} AS t UNION ALL {other}")
            }
            _ => {
                let kind = self.random.pick(&["INNER", "LEFT", "RIGHT", "FULL"]);
                let on = format!("{} = u.{}", self.column(), self.random.pick(&COLUMNS));
                let from = format!("{{input}} AS t {kind} JOIN {{table}} AS u ON {on}");
                format!("SELECT t.id, u.x, t.y, u.n, t.f FROM {from}")
            }
        }
    }

    fn column(&mut self) -> String {
        format!("t.{}", self.random.pick(&COLUMNS))
    }

    fn order(&mut self) -> String {
        let mut key = || self.value() + if self.random.percent(35) { " DESC" } else { "" };
        format!("{}, {}", key(), key())
    }

    fn operand(&mut self) -> String {
        if self.random.percent(45) {
            (*self.random.pick(self.kind.constants)).to_owned()
        } else {
            self.column()
        }
    }

    fn one_of(&mut self, expressions: &[&str]) -> String {
        let expression = self.random.pick(expressions);
        expression.replace("{A}", &self.column()).replace("{B}", &self.operand())
    }

    /// Generates an expression of the kind's type.
    fn value(&mut self) -> String {
        match self.random.below(10) {
            0..=3 => self.one_of(self.kind.same),
            4 => self.one_of(&ALTERNATIVES),
            _ => self.column(),
        }
    }

    fn condition(&mut self) -> String {
        match self.random.below(10) {
            0 => self.one_of(&["t.f", "{A} IS NULL", "{A} IS NOT NULL", "{A} IN ({B})"]),
            1 => format!("NOT ({})", self.condition()),
            2 | 3 => {
                let one = self.condition();
                let operator = self.random.pick(&["AND", "OR", "="]);
                format!("({one}) {operator} ({})", self.condition())
            }
            4 | 5 => self.one_of(self.kind.conditions),
            _ => {
                let one = self.value();
                let operator = self.random.pick(&["=", "=", "!=", "<", ">="]);
                format!("{one} {operator} {}", self.operand())
            }
        }
    }

    /// Generates a call of a window function. It has the kind's type, or INT64 if it `may_count`.
    fn window(&mut self, may_count: bool) -> String {
        let of = self.column();
        let frame = *self.random.pick(&FRAMES);
        let (call, frame) = match self.random.below(6) {
            0 if may_count => (self.one_of(&["ROW_NUMBER()", "RANK()", "DENSE_RANK()"]), ""),
            1 if may_count => (format!("COUNT({of})"), frame),
            2 => (self.one_of(&["LAG({A})", "LEAD({A})"]), ""),
            _ => {
                let name = self.random.pick(&["MIN", "MAX", "FIRST_VALUE", "LAST_VALUE"]);
                (format!("{name}({of})"), frame)
            }
        };
        let partition = match self.random.below(10) {
            0 | 1 => format!("PARTITION BY {} ", self.value()),
            2 | 3 => format!("PARTITION BY {}, {} ", self.value(), self.value()),
            _ => String::new(),
        };
        let by = if self.random.percent(50) { self.column() } else { self.order() };
        format!("{call} OVER ({partition}ORDER BY {by}{frame})")
    }
}

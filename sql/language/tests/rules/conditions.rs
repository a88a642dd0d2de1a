//! Random conditions. Most name the leading parts of a key, so that they can become spans.

use crate::queries::{Generator, Source};
use crate::values::{COLUMNS, is_number, type_of};
use language::googlesql::parse::Literal;
use tables::{Type, Value};

const COMPARISONS: [&str; 8] = ["=", "=", "<", "<=", ">", ">=", ">=", "!="];
const NUMBERS: [Type; 4] = [Type::Int64, Type::Float64, Type::Float64, Type::Numeric];

impl Generator<'_> {
    /// A condition on `own`, whose values may come from `others`.
    pub fn condition(&mut self, own: &Source, others: &[Source]) -> String {
        match self.random.below(20) {
            0..=2 => {
                let branches = self.several(2..4, " OR ", |of| of.on_key(own, others));
                format!("({branches})")
            }
            3 => self.with_common_part(own, others),
            4 => format!("NOT ({})", self.on_key(own, others)),
            5 => self.division(own),
            6..=9 if self.depth > 0 => self.deeper(|of| of.with_subquery(own, others)),
            10 | 11 => format!("({})", self.several(2..3, " OR ", |of| of.wide_range(own))),
            12..=14 => {
                let column = self.any_column();
                self.on_column(own, column, others)
            }
            15 | 16 => self.membership(own),
            17 => self.optional(own, others),
            _ => self.on_key(own, others),
        }
    }

    /// An equality between a column of `own` and one of `other`.
    pub fn link(&mut self, own: &Source, other: &Source) -> String {
        let column = if self.random.percent(70) { self.path(own)[0].0 } else { self.any_column() };
        let partner = self.comparable(column);
        let (key, value) = (own.column(column), other.column(partner));
        match self.random.below(12) {
            0 => format!("({key} IS NOT DISTINCT FROM {value})"),
            1 => format!("{key} {} {value}", self.random.pick(&COMPARISONS)),
            2 | 3 => format!("{key} IN ({value}, {})", self.constant(type_of(column))),
            4 if is_number(type_of(column)) => format!("{key} = {value} + 1"),
            5 if is_number(type_of(column)) => {
                let divisor = other.column("x");
                format!("{divisor} != 0 AND {key} = DIV(2, {divisor})")
            }
            6 | 7 => format!("{value} = {key}"),
            _ => format!("{key} = {value}"),
        }
    }

    /// Equalities on the first parts of a key, and any condition on the next.
    fn on_key(&mut self, own: &Source, others: &[Source]) -> String {
        let path = self.path(own);
        let count = if self.random.percent(60) { 1 } else { 1 + self.random.below(path.len()) };
        let columns: Vec<&str> = path[..count].iter().map(|(column, _)| *column).collect();
        if count > 1 && self.random.percent(40) {
            return self.on_row(own, &columns, others);
        }
        let mut all = Vec::new();
        for column in &columns[..count - 1] {
            all.push(format!("{} = {}", own.column(column), self.operand(column, others)));
        }
        all.push(self.on_column(own, columns[count - 1], others));
        all.join(" AND ")
    }

    /// A condition that a parameter switches off (O7).
    fn optional(&mut self, own: &Source, others: &[Source]) -> String {
        let switch = self.random.pick(&[Value::Null, Value::Int64(1)]);
        format!("({} IS NULL OR {})", self.parameter(switch), self.on_key(own, others))
    }

    /// A range that has many rows, so that two indexes find some of the same ones (O9).
    fn wide_range(&mut self, own: &Source) -> String {
        let column = self.path(own)[0].0;
        let comparison = self.random.pick(&["<=", ">="]);
        format!("{} {comparison} {}", own.column(column), self.constant(type_of(column)))
    }

    fn on_row(&mut self, own: &Source, columns: &[&str], others: &[Source]) -> String {
        let key: Vec<String> = columns.iter().map(|column| own.column(column)).collect();
        let key = key.join(", ");
        let row = |of: &mut Self| {
            let row: Vec<String> = columns.iter().map(|own| of.operand(own, others)).collect();
            format!("({})", row.join(", "))
        };
        if self.random.percent(40) {
            format!("({key}) IN ({})", self.several(2..5, ", ", row))
        } else {
            format!("({key}) {} {}", self.random.pick(&COMPARISONS), row(self))
        }
    }

    fn on_column(&mut self, own: &Source, column: &str, others: &[Source]) -> String {
        let key = own.column(column);
        let of = type_of(column);
        let not = self.random.pick(&["", "", "", "NOT "]);
        let comparison = self.random.pick(&COMPARISONS);
        let value = self.operand(column, others);
        match (self.random.below(14), of) {
            (0 | 1, _) => format!("{key} IS {}NULL", self.random.pick(&["", "NOT "])),
            (2, _) => format!("({key} IS NOT DISTINCT FROM {value})"),
            (3, _) => format!("{key} {not}BETWEEN {value} AND {}", self.operand(column, others)),
            (4 | 5, _) => {
                let more = self.random.pick(&[1..3, 1..3, 9..11]);
                let more = self.several(more, ", ", |of| of.operand(column, others));
                format!("{key} {not}IN ({value}, {more})")
            }
            (6, _) => {
                let values = (0..self.random.below(4)).map(|_| self.random.value(of)).collect();
                format!("{key} {not}IN UNNEST({})", self.parameter(Value::Array(values)))
            }
            (7 | 8, Type::String(_)) => {
                let pattern = self.random.pick(&["a%", "ab%", "a_", "%b", "a", "%", "é%"]);
                format!("{key} {not}LIKE {}", self.written(pattern.into()))
            }
            (9, Type::String(_)) => format!("STARTS_WITH({key}, {value})"),
            (7..=9, Type::Bool) => format!("{not}{key}"),
            (7..=9, Type::Date) => {
                let micros = self.random.pick(&[-1, 0, 1, 86_400_000_000]);
                let time = self.written(Value::from_micros(micros));
                format!("CAST({key} AS TIMESTAMP) {comparison} {time}")
            }
            (10, _) => format!("{value} {comparison} {key}"),
            _ => format!("{key} {comparison} {value}"),
        }
    }

    /// An `OR` whose branches usually share an equality (O5).
    fn with_common_part(&mut self, own: &Source, others: &[Source]) -> String {
        let column = self.path(own)[0].0;
        let common = format!("{} = {}", own.column(column), self.operand(column, others));
        let branches = self.several(2..4, " OR ", |of| {
            let rest = of.on_key(own, others);
            if of.random.percent(80) { format!("{common} AND {rest}") } else { rest }
        });
        format!("({branches})")
    }

    /// A division that only its guard keeps from failing (O3). It can never become a key.
    fn division(&mut self, own: &Source) -> String {
        let x = own.column("x");
        let quotient = format!("DIV(6, {x}) > 2");
        match self.random.below(4) {
            _ if own.is_guarded => quotient,
            0 => format!("({x} = 0 OR {quotient})"),
            1 => format!("{x} IN (SELECT y FROM triples WHERE y != 0) AND {quotient}"),
            _ => format!("{x} != 0 AND {quotient}"),
        }
    }

    /// An `IN` or `NOT IN` subquery. If a key condition leaves few rows, each looks up its value
    /// (O13). Otherwise the subquery is read into a set (O12).
    pub fn membership(&mut self, own: &Source) -> String {
        let column = self.path(own)[0].0;
        let keys = self.several(8..16, ", ", |of| of.constant(type_of(column)));
        let (table, inner) = self.table();
        // Only NULL tells `NOT IN` from `NOT EXISTS`, and `id` has none in most tables.
        let found = (0..3).map(|_| self.path(&inner)[0].0).find(|of| *of != "id").unwrap_or("id");
        let not = self.random.pick(&["", "NOT ", "NOT "]);
        let (value, element) = (own.column(found), inner.column(found));
        if self.random.percent(35) {
            return format!("{not}EXISTS (SELECT 1 FROM {table} WHERE {element} = {value})");
        }
        let test = format!("{value} {not}IN (SELECT {element}");
        format!("{} IN ({keys}) AND {test} FROM {table})", own.column(column))
    }

    fn with_subquery(&mut self, own: &Source, others: &[Source]) -> String {
        let not = self.random.pick(&["", "", "NOT "]);
        let column = self.path(own)[0].0;
        let key = own.column(column);
        let outer = [others, std::slice::from_ref(own)].concat();
        match self.random.below(5) {
            0 => {
                format!("{key} {} {}", self.random.pick(&COMPARISONS), self.scalar(column, &outer))
            }
            1 => {
                let outer = if self.random.percent(70) { &[] } else { &outer[..] };
                let (sources, rows) = self.rows(outer);
                let value = sources[0].column(self.comparable(column));
                format!("{key} {not}IN (SELECT {value} {rows})")
            }
            2 => {
                let (sources, rows) = self.rows(&outer);
                format!("{not}EXISTS (SELECT {} {rows})", sources[0].column("x"))
            }
            // Only an equality has outer columns, so the subquery can supply keys (O12).
            _ => {
                let (table, inner) = self.table();
                let link = self.link(own, &inner);
                let filter = self.on_key(&inner, &[]);
                format!("{not}EXISTS (SELECT 1 FROM {table} WHERE {link} AND {filter})")
            }
        }
    }

    /// A subquery with one value that can be compared with `column`.
    pub fn scalar(&mut self, column: &str, outer: &[Source]) -> String {
        let (sources, rows) = self.rows(outer);
        let value = sources[0].column(column);
        match self.random.pick(&["MIN", "MAX", "", " DESC"]) {
            function @ ("MIN" | "MAX") => format!("(SELECT {function}({value}) {rows})"),
            order => format!("(SELECT {value} {rows} ORDER BY {value}{order} LIMIT 1)"),
        }
    }

    /// A value that can be compared with a column.
    fn operand(&mut self, column: &str, others: &[Source]) -> String {
        let of = type_of(column);
        if !others.is_empty() && self.random.percent(35) {
            return self.random.pick(others).column(self.comparable(column));
        }
        let is_mixed = is_number(of) && self.random.percent(25);
        let of = if is_mixed { self.random.pick(&NUMBERS) } else { of };
        self.constant(of)
    }

    /// Draws a column. Integer columns are preferred, because their values match most often.
    pub fn any_column(&mut self) -> &'static str {
        let columns = if self.random.percent(50) { &COLUMNS[..3] } else { &COLUMNS[..] };
        self.random.pick(columns).0
    }

    fn comparable(&mut self, column: &str) -> &'static str {
        let of = type_of(column);
        let is_mixed = is_number(of) && self.random.percent(15);
        let fits = |(_, own): &(&str, Type)| *own == of || is_mixed && is_number(*own);
        self.random.pick(&COLUMNS.into_iter().filter(fits).collect::<Vec<_>>()).0
    }

    pub fn constant(&mut self, of: Type) -> String {
        let value = if self.random.percent(5) { Value::Null } else { self.random.value(of) };
        self.written(value)
    }

    /// Writes a value as a literal or as a parameter.
    pub fn written(&mut self, value: Value) -> String {
        if self.random.percent(30) { self.parameter(value) } else { Literal(&value).to_string() }
    }

    fn parameter(&mut self, value: Value) -> String {
        let name = format!("p{}", self.params.len());
        self.params.insert(name.clone(), value);
        format!("@{name}")
    }
}

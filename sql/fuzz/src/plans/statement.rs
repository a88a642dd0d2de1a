//! Statements like those of an ORM: filters, pages, joins, subqueries and changes.

use crate::random::Random;

/// A condition on the table `@`, with a common, a rare and an absent value for its `?`.
type Condition = (&'static str, [&'static str; 3]);

const CONDITIONS: [Condition; 19] = [
    ("@.parent = ?", ["1", "8", "0"]),
    ("@.parent = ANY(?)", ["{1,2}", "{8,15,22}", "{}"]),
    ("@.kind = ?", ["1", "3", "9"]),
    ("@.state = ?", ["done", "open", "lost"]),
    ("@.state = ?", ["done", "failed", "lost"]),
    ("@.state <> ?", ["open", "done", "done"]),
    ("@.zone = ?", ["1", "5", "99"]),
    ("@.amount = ?", ["31", "62", "-1"]),
    ("@.amount < ?", ["900", "20", "0"]),
    ("@.made >= ?", ["2025-01-01 00:30", "LATE", "2026-01-01"]),
    ("@.made BETWEEN '2025-01-01 01:00' AND ?", ["2026-01-01", "2025-01-01 01:20", "2024-01-01"]),
    ("@.id > ?", ["10", "LAST", "999999"]),
    ("lower(@.name) = ?", ["name1", "name41", "name"]),
    ("(@.parent = ? OR @.id = 77)", ["1", "8", "0"]),
    ("@.gone IS NULL", [""; 3]),
    ("@.gone IS NOT NULL", [""; 3]),
    ("@.state = 'open'", [""; 3]),
    ("@.state IN ('open', 'failed')", [""; 3]),
    ("@.amount < 50", [""; 3]),
];
/// Each order ends in a unique key.
const ORDERS: [&str; 6] = [
    "a.id",
    "a.id DESC",
    "a.made, a.id",
    "a.made DESC, a.id DESC",
    "a.amount, a.id",
    "a.parent, a.made, a.id",
];
const LIMITS: [&str; 6] = ["", "", " LIMIT 1", " LIMIT 1", " LIMIT 20", " LIMIT 20 OFFSET 20"];

/// A statement, and three sets of values for its parameters.
pub(super) struct Statement {
    pub text: String,
    pub values: [Vec<String>; 3],
    pub is_join: bool,
    /// The table that it changes.
    pub target: Option<usize>,
}

struct Generator<'g> {
    random: &'g mut Random,
    sizes: [usize; 3],
    values: [Vec<String>; 3],
}

impl Statement {
    pub fn random(random: &mut Random, sizes: [usize; 3]) -> Statement {
        let table = 1 + usize::from(random.percent(75));
        let (is_join, is_change) = (random.percent(35), random.percent(15));
        let mut generator = Generator { random, sizes, values: Default::default() };
        let text = match (is_change, is_join) {
            (true, _) => generator.change(table, is_join),
            (false, true) => generator.join(table),
            (false, false) => generator.query(table),
        };
        Statement { text, values: generator.values, is_join, target: is_change.then_some(table) }
    }
}

impl Generator<'_> {
    /// Up to `most` conditions on a table.
    fn filter(&mut self, alias: &str, table: usize, most: usize) -> String {
        let count = 1 + self.random.below(most);
        Vec::from_iter((0..count).map(|_| self.condition(alias, table))).join(" AND ")
    }

    fn condition(&mut self, alias: &str, table: usize) -> String {
        let (text, values) = *self.random.pick(&CONDITIONS);
        if text.contains('?') {
            let shift = self.random.pick(&[0, 0, 0, 1, 2]);
            let last = self.sizes[table] - 30;
            for (run, all) in self.values.iter_mut().enumerate() {
                all.push(match values[(run + shift) % 3] {
                    "LAST" => last.to_string(),
                    "LATE" => format!("2025-01-{:02} {:02}:00", 1 + last / 1_440, last / 60 % 24),
                    value => value.to_owned(),
                });
            }
        }
        text.replace('@', alias).replace('?', &format!("${}", self.values[0].len()))
    }

    fn page(&mut self) -> String {
        format!("ORDER BY {}{}", self.random.pick(&ORDERS), self.random.pick(&LIMITS))
    }

    fn query(&mut self, table: usize) -> String {
        let rows = format!("FROM t{table} a WHERE {}", self.filter("a", table, 3));
        match self.random.below(8) {
            0 => format!("SELECT count(*), sum(a.amount) {rows}"),
            1 => format!("SELECT {} {rows}", self.random.pick(&["min(a.id)", "max(a.made)"])),
            2 => format!("SELECT EXISTS (SELECT 1 {rows})"),
            _ => format!("SELECT a.id, a.name {rows} {}", self.page()),
        }
    }

    fn join(&mut self, table: usize) -> String {
        let (above, page) = (table - 1, self.page());
        let (own, other) = (self.filter("a", table, 2), self.filter("b", above, 2));
        let joined = format!("t{table} a JOIN t{above} b ON b.id = a.parent");
        match self.random.below(7) {
            0 => format!(
                "SELECT a.id FROM t{table} a WHERE {own} \
                AND a.parent IN (SELECT b.id FROM t{above} b WHERE {other}) {page}"
            ),
            1 => format!(
                "SELECT b.id FROM t{above} b WHERE {other} AND {}EXISTS \
                (SELECT 1 FROM t{table} a WHERE a.parent = b.id AND {own}) ORDER BY b.id{}",
                self.random.pick(&["", "", "NOT "]),
                self.random.pick(&LIMITS)
            ),
            2 => format!(
                "SELECT b.id, count(a.id) FROM t{above} b LEFT JOIN t{table} a \
                ON a.parent = b.id AND {own} WHERE {other} GROUP BY b.id ORDER BY b.id{}",
                self.random.pick(&LIMITS)
            ),
            3 if above > 0 => format!(
                "SELECT a.id, c.name FROM {joined} JOIN t0 c ON c.id = b.parent \
                WHERE {own} AND {other} AND {} {page}",
                self.filter("c", 0, 1)
            ),
            _ => format!("SELECT a.id, b.name FROM {joined} WHERE {own} AND {other} {page}"),
        }
    }

    fn change(&mut self, table: usize, is_join: bool) -> String {
        let (mut filter, mut from) = (self.filter("a", table, 2), String::new());
        let deletes = self.random.percent(30);
        if is_join {
            filter += &format!(" AND b.id = a.parent AND {}", self.filter("b", table - 1, 1));
            from = format!(" {} t{} b", if deletes { "USING" } else { "FROM" }, table - 1);
        }
        if deletes {
            return format!("DELETE FROM t{table} a{from} WHERE {filter} RETURNING a.id");
        }
        let set = self.random.pick(&["state = 'open'", "amount = a.amount - 40", "gone = NULL"]);
        format!("UPDATE t{table} a SET {set}{from} WHERE {filter} RETURNING a.id")
    }
}

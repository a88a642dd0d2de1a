//! Random queries that aim at the rules of the planner.
//!
//! Each query has one right answer: a `LIMIT` follows only an order in which equal rows look the
//! same. No query fails without the rules, because each division has a guard.

use crate::database::CATALOG;
use crate::values::{COLUMNS, Random, type_of};
use language::bind::Params;
use std::ops::Range;
use tables::Value;
use tables::catalog::{Path, Table};

const TABLES: [&str; 5] = ["a", "a", "child", "pairs", "triples"];
const JOINS: [&str; 8] =
    ["JOIN", "JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"];
const JOIN_HINTS: [&str; 3] =
    ["@{JOIN_METHOD=HASH_JOIN}", "@{JOIN_METHOD=APPLY_JOIN}", "@{FORCE_JOIN_ORDER=TRUE}"];

pub struct Query {
    pub sql: String,
    pub params: Params,
    /// Whether the order of the rows is part of the answer.
    pub is_sorted: bool,
}

/// An item of a `FROM` clause.
#[derive(Clone)]
pub struct Source {
    alias: String,
    /// The table whose keys the conditions aim at.
    table: &'static Table,
    /// Whether `x` is never zero.
    pub is_guarded: bool,
}

/// Columns, and whether each is descending.
type Order = Vec<(&'static str, bool)>;

pub struct Generator<'r> {
    pub random: &'r mut Random,
    pub params: Params,
    /// The levels of subqueries that may still follow.
    pub depth: usize,
    aliases: usize,
}

impl Query {
    pub fn random(random: &mut Random) -> Query {
        let depth = random.pick(&[0, 1, 1, 1, 2]);
        let mut generator = Generator { random, params: Params::new(), depth, aliases: 0 };
        let (sql, is_sorted) = generator.query();
        Query { sql, params: generator.params, is_sorted }
    }
}

impl Source {
    pub fn column(&self, name: &str) -> String {
        format!("{}.{name}", self.alias)
    }
}

impl Generator<'_> {
    /// Returns a query, and whether it has `ORDER BY`.
    fn query(&mut self) -> (String, bool) {
        if self.random.percent(25) {
            return (self.aimed(), false);
        }
        let (sources, rows) = self.rows(&[]);
        let source =
            if self.random.percent(70) { &sources[0] } else { &sources[sources.len() - 1] };
        let mut order = self.order(source);
        let keys = |of: &Source| order.iter().map(|(key, _)| of.column(key)).collect::<Vec<_>>();
        let mut columns = keys(source);
        let list = columns.join(", ");
        let mut sql = match self.random.below(14) {
            0 | 1 => {
                let calls = self.several(1..3, ", ", |of| {
                    let column = of.path(source)[0].0;
                    format!("{}({})", of.random.pick(&["MIN", "MAX"]), source.column(column))
                });
                let rows = if self.random.percent(50) { rows } else { self.whole(source) };
                return (format!("SELECT {calls} {rows}"), false);
            }
            2 => format!("SELECT DISTINCT {list} {rows}"),
            3 => {
                let y = self.random.pick(&sources).column("y");
                format!("SELECT {list}, COUNT(*), SUM({y}), MIN({y}) {rows} GROUP BY {list}")
            }
            4 => {
                let (others, more) = self.rows(&[]);
                let quantifier = self.random.pick(&["ALL", "DISTINCT"]);
                let others = keys(&others[0]).join(", ");
                let operator = self.random.pick(&["UNION", "UNION", "INTERSECT", "EXCEPT"]);
                format!("SELECT {list} {rows} {operator} {quantifier} SELECT {others} {more}")
            }
            5 | 6 => return (self.first_of_each(), false),
            _ => {
                for _ in 0..self.random.below(3) {
                    columns.push(self.item(&sources));
                    order.push(("", self.random.percent(30)));
                }
                format!("SELECT {} {rows}", columns.join(", "))
            }
        };
        let is_sorted = self.random.percent(55);
        if is_sorted {
            let keys = (1..).zip(order).map(|(place, (_, down))| self.sort_key(place, down));
            sql += &format!(" ORDER BY {}", keys.collect::<Vec<_>>().join(", "));
            if self.random.percent(65) {
                sql += &self.limit();
            }
        }
        (sql, is_sorted)
    }

    /// The first rows of each partition of a join. Rows that tie look the same.
    fn first_of_each(&mut self) -> String {
        if self.random.percent(50) {
            // These keys make a limited lookup the cheapest plan, if it is allowed.
            let partition = self.random.pick(&["t.x", "a.y", "t.b", "t.s"]);
            return format!(
                "SELECT {partition}, t.y FROM a JOIN triples AS t ON t.x = a.x \
                 WHERE a.id IN (0, 1, 2, 3) \
                 QUALIFY ROW_NUMBER() OVER (PARTITION BY {partition} ORDER BY t.y DESC) = 1"
            );
        }
        let (left, one) = self.table();
        let (right, many) = self.table();
        let path = self.path(&many);
        let key = many.column(path[0].0);
        let mut conditions = vec![format!("{key} = {}", one.column(path[0].0))];
        let narrow = self.path(&one)[0].0;
        conditions.push(format!("{} = {}", one.column(narrow), self.constant(type_of(narrow))));
        if self.random.percent(30) {
            conditions.push(self.condition(&many, std::slice::from_ref(&one)));
        }
        let partition = self.random.pick(&[key, one.column("y"), many.column("b")]);
        let order = many.column(path[1.min(path.len() - 1)].0);
        let direction = self.random.pick(&["", " DESC"]);
        let most = Value::Int64(self.random.pick(&[0, 1, 1, 1, 2]));
        format!(
            "SELECT {partition}, {order} FROM {left}, {right} WHERE {} \
             QUALIFY ROW_NUMBER() OVER (PARTITION BY {partition} ORDER BY {order}{direction}) <= {}",
            conditions.join(" AND "),
            self.written(most)
        )
    }

    /// A query for one of the rules that the other queries seldom put to the test.
    fn aimed(&mut self) -> String {
        let number = self.random.below(3);
        let all = "SELECT * FROM";
        match self.random.below(12) {
            0 => format!("{all} child@{{FORCE_INDEX=_BASE_TABLE}} WHERE y >= {number}"),
            1 => "SELECT MAX(g) FROM triples".to_owned(),
            2 => {
                format!("{all} a WHERE NOT EXISTS ({all} triples WHERE y = a.id AND x = {number})")
            }
            3 => format!(
                "{all} a JOIN@{{JOIN_METHOD=HASH_JOIN}} pairs ON a.x = pairs.x AND a.y < pairs.y"
            ),
            4 => format!("{all} ({all} a ORDER BY id LIMIT 3) WHERE x >= {number}"),
            5 => format!(
                "{all} a JOIN@{{JOIN_METHOD=APPLY_JOIN}} triples AS t ON t.x IN (a.x, {number})"
            ),
            _ => {
                let (table, source) = self.table();
                format!("{all} {table} WHERE {}", self.membership(&source))
            }
        }
    }

    fn whole(&self, source: &Source) -> String {
        format!("FROM {} AS {}", source.table.name(), source.alias)
    }

    fn item(&mut self, sources: &[Source]) -> String {
        let column = self.any_column();
        if self.depth > 0 && self.random.percent(25) {
            return self.deeper(|of| of.scalar(column, sources));
        }
        self.random.pick(sources).column(column)
    }

    /// Returns the sources of a `FROM` clause, and its text with a `WHERE` clause.
    pub fn rows(&mut self, outer: &[Source]) -> (Vec<Source>, String) {
        let (mut text, first) = self.source();
        let mut sources = vec![first];
        let is_nested = self.aliases > 2 || !outer.is_empty();
        for _ in 0..self.random.pick(if is_nested { &[0, 0, 0, 1] } else { &[0, 0, 1, 1, 2][..] }) {
            text += &self.join(&mut sources, outer);
        }
        let mut conditions = Vec::new();
        if !outer.is_empty() {
            let other = self.random.pick(outer);
            conditions.push(self.link(&sources[0], &other));
        }
        for _ in 0..self.random.pick(&[0, 0, 1, 1, 1, 1, 2]) {
            let mut others = [&sources[..], outer].concat();
            let own = others.remove(self.random.below(sources.len()));
            conditions.push(self.condition(&own, &others));
        }
        if !conditions.is_empty() {
            text += &format!(" WHERE {}", conditions.join(" AND "));
        }
        (sources, format!("FROM {text}"))
    }

    fn join(&mut self, sources: &mut Vec<Source>, outer: &[Source]) -> String {
        let left = self.random.pick(sources);
        let (text, right) = self.source();
        let mut on = self.link(&right, &left);
        if self.random.percent(35) {
            let (own, other) =
                if self.random.percent(70) { (&right, &left) } else { (&left, &right) };
            let others = [outer, std::slice::from_ref(other)].concat();
            on += &format!(" AND {}", self.condition(own, &others));
        }
        sources.push(right);
        let hint = if self.random.percent(20) { self.random.pick(&JOIN_HINTS) } else { "" };
        let join = format!(" {}{hint} {text} ON {on}", self.random.pick(&JOINS));
        match self.random.below(20) {
            0 => format!(" CROSS JOIN {text}"),
            1 => {
                let elements = format!("[{}, 1]", left.column("y"));
                format!("{join} CROSS JOIN UNNEST({elements}) AS e{}", self.aliases)
            }
            _ => join,
        }
    }

    fn source(&mut self) -> (String, Source) {
        if self.depth > 0 && self.random.percent(25) {
            return self.deeper(Self::derived);
        }
        let (text, source) = self.table();
        let alias = &source.alias;
        let name = source.table.name();
        let indexes = source.table.indexes().iter();
        let whole: Vec<_> = indexes.filter(|of| !of.definition().null_filtered).collect();
        let text = match self.random.below(20) {
            0 if name == "a" => format!("parents AS {alias}"),
            1 => format!("{name}@{{FORCE_INDEX={}}} AS {alias}", self.random.pick(&whole).name()),
            _ => text,
        };
        (text, source)
    }

    pub fn table(&mut self) -> (String, Source) {
        let table = CATALOG.table(self.random.pick(&TABLES)).unwrap();
        self.aliases += 1;
        let alias = format!("t{}", self.aliases);
        (format!("{} AS {alias}", table.name()), Source { alias, table, is_guarded: false })
    }

    /// A subquery in `FROM`.
    fn derived(&mut self) -> (String, Source) {
        let (table, mut source) = self.table();
        let mut rows = format!("FROM {table}");
        if self.random.percent(30) {
            source.is_guarded = true;
            rows += " WHERE x != 0";
        } else if self.random.percent(40) {
            rows += &format!(" WHERE {}", self.condition(&source, &[]));
        }
        let query = match self.random.below(8) {
            0 | 1 => {
                let order = [self.order(&source), order_of(source.table, source.table.path())];
                let keys = order.concat().into_iter().map(|(key, down)| self.sort_key(key, down));
                let keys = keys.collect::<Vec<_>>().join(", ");
                format!("SELECT * {rows} ORDER BY {keys}{}", self.limit())
            }
            2 => {
                let other = self.random.pick(&TABLES);
                format!("SELECT * {rows} UNION ALL SELECT * FROM {other} WHERE x != 0")
            }
            3 => {
                let keys: Vec<&str> = self.order(&source).iter().map(|(key, _)| *key).collect();
                let item = |(name, _)| match source.column(name) {
                    key if keys.contains(&name) => key,
                    other => format!("MAX({other}) AS {name}"),
                };
                format!(
                    "SELECT {} {rows} GROUP BY {}",
                    COLUMNS.map(item).join(", "),
                    keys.join(", ")
                )
            }
            4 => format!("SELECT id, x, IFNULL(y, 1) AS y, f, g, n, s, b, d {rows}"),
            5 => {
                let key = self.path(&source)[0].0;
                let call = self.random.pick(&["RANK()", "SUM(y)", "COUNT(DISTINCT x)"]);
                let over = format!("PARTITION BY {key} ORDER BY {}", self.any_column());
                format!("SELECT * REPLACE ({call} OVER ({over}) AS y) {rows}")
            }
            6 => {
                let twice = "SELECT * FROM w UNION ALL SELECT * FROM w";
                format!(
                    "WITH w AS (SELECT {}* {rows}) {twice}",
                    self.random.pick(&["", "DISTINCT "])
                )
            }
            _ => format!("SELECT {}* {rows}", self.random.pick(&["", "DISTINCT "])),
        };
        (format!("({query}) AS {}", source.alias), source)
    }

    /// The columns of the primary key or of an index.
    pub fn path(&mut self, source: &Source) -> Order {
        let table = source.table;
        let index = table.indexes().get(self.random.below(table.indexes().len() + 2));
        order_of(table, index.map_or(table.path(), |index| index.path()))
    }

    /// An order that a key usually has, forwards or backwards.
    fn order(&mut self, source: &Source) -> Order {
        let mut order = self.path(source);
        order.truncate(1 + self.random.below(3));
        if order.len() > 1 && self.random.percent(20) {
            order.remove(0);
        }
        let is_backward = self.random.percent(50);
        order.iter_mut().for_each(|(_, down)| *down ^= is_backward ^ self.random.percent(10));
        order
    }

    fn sort_key(&mut self, key: impl std::fmt::Display, is_descending: bool) -> String {
        let nulls = self.random.pick(&[" NULLS FIRST", " NULLS LAST", "", "", "", "", "", ""]);
        format!("{key}{}{nulls}", if is_descending { " DESC" } else { "" })
    }

    fn limit(&mut self) -> String {
        let rows = self.random.pick(&[0, 1, 1, 1, 2, 2, 3, 3, 5, 5]);
        let offset = self.random.pick(&["", "", "", " OFFSET 1"]);
        format!(" LIMIT {}{offset}", self.written(Value::Int64(rows)))
    }

    pub fn deeper<T>(&mut self, generate: impl FnOnce(&mut Self) -> T) -> T {
        self.depth -= 1;
        let generated = generate(self);
        self.depth += 1;
        generated
    }

    pub fn several(
        &mut self,
        count: Range<usize>,
        separator: &str,
        generate: impl Fn(&mut Self) -> String,
    ) -> String {
        let count = count.start + self.random.below(count.len());
        (0..count).map(|_| generate(self)).collect::<Vec<_>>().join(separator)
    }
}

fn order_of(table: &'static Table, path: &Path) -> Order {
    let name = |column: usize| &table.columns()[column].name[..];
    let parts = path.parts().iter().enumerate();
    parts.map(|(part, column)| (name(*column), path.layout().is_desc(part))).collect()
}

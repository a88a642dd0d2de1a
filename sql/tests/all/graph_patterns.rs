//! Compares random graph patterns with an enumerator that tries every path. The graphs have loops,
//! parallel edges and dangling edges. `GRAPH_SEEDS=100..900` chooses other seeds.

use crate::universe::{Rng, database, result_text, run_script};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

pub const SEEDS: Range<u64> = 0..6;
const PATTERNS_PER_GRAPH: usize = 40;
/// The few patterns with more paths would take most of the time, and are left out.
const PATHS_MAX: usize = 1_500;

/// The property `n` numbers all elements. Its tens are the position of the table.
const SCHEMA: &str = "
    CREATE TABLE t0 (id INT64, n INT64, w INT64) PRIMARY KEY (id);
    CREATE TABLE t1 (id INT64 NOT NULL, n INT64, w INT64) PRIMARY KEY (id);
    CREATE TABLE t2 (n INT64, a INT64, b INT64, w INT64) PRIMARY KEY (a, n);
    CREATE TABLE t3 (n INT64, a INT64, b INT64, w INT64) PRIMARY KEY (n);
    CREATE TABLE t4 (n INT64, a INT64, b INT64, w INT64) PRIMARY KEY (n);
    CREATE INDEX t2_b ON t2 (b);
    CREATE INDEX t3_a ON t3 (a);
    CREATE PROPERTY GRAPH g NODE TABLES (t0, t1) EDGE TABLES (
      t2 SOURCE KEY (a) REFERENCES t0 DESTINATION KEY (b) REFERENCES t0,
      t3 SOURCE KEY (a) REFERENCES t0 DESTINATION KEY (b) REFERENCES t1,
      t4 SOURCE KEY (a) REFERENCES t1 DESTINATION KEY (b) REFERENCES t0)";
const NODES_PER_TABLE: u64 = 3;
/// Each edge table, its number of rows, and the tables of its ends.
const EDGE_TABLES: [(u64, u64, [u64; 2]); 3] = [(2, 6, [0, 0]), (3, 3, [0, 1]), (4, 3, [1, 0])];

/// A row. A node has no ends.
struct Element {
    n: u64,
    w: u64,
    ends: Option<[u64; 2]>,
}

/// What a pattern demands of one element.
#[derive(Clone, Copy)]
struct Test {
    table: Option<u64>,
    /// `w > 0`.
    is_heavy: bool,
}

#[derive(Clone, Copy)]
struct Hop {
    edge: Test,
    /// Right, left, or any.
    direction: u64,
    node: Test,
}

/// Hops, how often they repeat, and the node after them.
struct Link {
    hops: Vec<Hop>,
    bounds: Option<(u64, u64)>,
    after: Test,
}

struct Pattern {
    first: Test,
    links: Vec<Link>,
    mode: &'static str,
    /// The selector, and the number of paths that it takes. 0 stands for all the best.
    selector: Option<(&'static str, usize)>,
    /// Whether `CHEAPEST` stands for `SHORTEST`. The first edge of each link costs `3 * w + 1`.
    is_cheapest: bool,
    /// Conditions of the whole `MATCH`: the `id` of the first and of the last node.
    keys: [Option<u64>; 2],
    is_cycle: bool,
    /// Whether the result lists the elements, or only counts them.
    shows_path: bool,
}

impl Test {
    fn draw(rng: &mut Rng, tables: Range<u64>) -> Test {
        let table = tables.start + rng.below(tables.end - tables.start);
        Test { table: (rng.below(5) == 0).then_some(table), is_heavy: rng.below(6) == 0 }
    }

    fn passes(self, element: &Element) -> bool {
        self.table.is_none_or(|table| element.n / 10 == table) && (!self.is_heavy || element.w > 0)
    }

    /// The text inside the brackets. Without a condition, only a needed variable is named.
    fn text(self, name: &str, is_needed: bool) -> String {
        let label = self.table.map_or(String::new(), |table| format!(":t{table}"));
        match (self.is_heavy, is_needed) {
            (true, _) => format!("{name}{label} WHERE {name}.w > 0"),
            (_, true) => format!("{name}{label}"),
            _ => label,
        }
    }
}

impl Pattern {
    fn draw(rng: &mut Rng) -> Pattern {
        let count = 1 + rng.below(3);
        let link = |_| {
            let lower = rng.below(3);
            let bounds =
                (rng.below(count + 1) < 2).then(|| (lower, (lower + rng.below(4 - count)).max(1)));
            let length = if bounds.is_some() && count == 1 { 1 + rng.below(4) / 3 } else { 1 };
            let hop = |_| Hop {
                edge: Test::draw(rng, 2..5),
                direction: rng.below(5) % 3,
                node: Test::draw(rng, 0..2),
            };
            Link { hops: (0..length).map(hop).collect(), bounds, after: Test::draw(rng, 0..2) }
        };
        let links = (0..count).map(link).collect();
        let selectors = [("ANY", 1), ("ANY SHORTEST", 1), ("SHORTEST 2", 2), ("ALL SHORTEST", 0)];
        let selector = selectors.get(rng.below(8) as usize).copied();
        Pattern {
            first: Test::draw(rng, 0..2),
            links,
            mode: ["TRAIL", "ACYCLIC", "SIMPLE"].get(rng.below(8) as usize).unwrap_or(&""),
            selector,
            is_cheapest: selector.is_some_and(|(words, _)| words != "ANY") && rng.below(2) == 0,
            keys: [(); 2].map(|()| (rng.below(5) < 2).then(|| rng.below(NODES_PER_TABLE))),
            is_cycle: rng.below(8) == 0,
            shows_path: selector.is_none_or(|(_, count)| count == 0) && rng.below(2) == 0,
        }
    }

    fn query(&self) -> String {
        let (mut text, mut lengths) = (format!("({})", self.first.text("x", true)), Vec::new());
        for (at, Link { hops, bounds, after }) in self.links.iter().enumerate() {
            let hop = |(part, Hop { edge, direction, node }): (usize, &Hop)| {
                let [left, right] = [["-", "->"], ["<-", "-"], ["-", "-"]][*direction as usize];
                let mut edge = edge.text(&format!("e{at}{part}"), part == 0);
                edge.extend(
                    (self.is_cheapest && part == 0).then(|| format!(" COST 3 * e{at}0.w + 1")),
                );
                format!("{left}[{edge}]{right}({})", node.text(&format!("v{at}{part}"), false))
            };
            let body = String::from_iter(hops.iter().enumerate().map(hop));
            text += &bounds
                .map_or(body.clone(), |(lower, upper)| format!("({body}){{{lower},{upper}}}"));
            text += &format!("({})", after.text(&format!("u{at}"), false));
            lengths.push(match (self.is_cheapest, bounds) {
                (false, None) => "1".to_owned(),
                (false, _) => format!("{} * ARRAY_LENGTH(e{at}0)", hops.len()),
                (true, None) => format!("3 * e{at}0.w + 1"),
                (true, _) => {
                    format!("(SELECT COALESCE(SUM(3 * e.w + 1), 0) FROM UNNEST(e{at}0) e)")
                }
            });
        }
        let list = |of| {
            format!("ARRAY_TO_STRING(ARRAY_TRANSFORM({of}(p), i -> CAST(i.n AS STRING)), ',')")
        };
        let (variable, shown) = if self.shows_path {
            ("p = ", format!("{}, {}", list("NODES"), list("EDGES")))
        } else {
            ("", lengths.join(" + "))
        };
        let (selector, mode) = (self.selector.map_or("", |(words, _)| words), self.mode);
        let selector =
            selector.replace("SHORTEST", if self.is_cheapest { "CHEAPEST" } else { "SHORTEST" });
        let cycle = if self.is_cycle { "(x)" } else { "" };
        let keys = ["x", "y"].iter().zip(self.keys);
        let key = String::from_iter(
            keys.filter_map(|(end, id)| Some(format!(" AND {end}.id = {}", id?))),
        );
        format!(
            "GRAPH g MATCH {variable}{selector} {mode} {text}(y){cycle} WHERE TRUE{key} RETURN x.n, y.n, {shown}"
        )
    }

    /// The expected rows. A path is the numbers of its nodes and edges in turn.
    fn rows(&self, graph: &[Element]) -> Option<Vec<String>> {
        let nodes = graph.iter().filter(|element| element.ends.is_none());
        let mut paths =
            Vec::from_iter(nodes.filter(|node| self.first.passes(node)).map(|node| vec![node.n]));
        for Link { hops, bounds, after } in &self.links {
            let ((lower, upper), mut found) = (bounds.unwrap_or((1, 1)), Vec::new());
            for count in 0..=upper {
                found.extend(paths.iter().filter(|_| count >= lower).cloned());
                for hop in hops.iter().filter(|_| count < upper) {
                    paths = paths.iter().flat_map(|path| longer(graph, path, *hop)).collect();
                }
            }
            if found.len() > PATHS_MAX {
                return None;
            }
            found.retain(|path| ends_at(graph, path, *after));
            paths = found;
        }
        let mut pairs: BTreeMap<[u64; 2], Vec<Vec<u64>>> = BTreeMap::new();
        for path in paths.into_iter().filter(|path| self.has_mode(path)) {
            pairs.entry([path[0], path[path.len() - 1]]).or_default().push(path);
        }
        pairs.retain(|ends, _| {
            (!self.is_cycle || ends[0] == ends[1])
                && self.keys.iter().zip(ends).all(|(key, end)| key.is_none_or(|id| end % 10 == id))
        });
        let mut rows = Vec::new();
        for ([x, y], mut paths) in pairs {
            let rank = |path: &Vec<u64>| self.rank(graph, path);
            paths.sort_by_key(rank);
            let shortest = paths.iter().filter(|path| rank(path) == rank(&paths[0])).count();
            paths.truncate(
                self.selector
                    .map_or(usize::MAX, |(_, count)| if count == 0 { shortest } else { count }),
            );
            rows.extend(paths.iter().map(|path| {
                let list = |skipped| {
                    Vec::from_iter(path.iter().skip(skipped).step_by(2).map(u64::to_string))
                        .join(",")
                };
                let shown = if self.shows_path {
                    format!("{}|{}", list(0), list(1))
                } else {
                    rank(path).to_string()
                };
                format!("{x}|{y}|{shown}")
            }));
        }
        Some(rows)
    }

    /// The cost or the length of a path. Only a pattern with one link has two hops in it.
    fn rank(&self, graph: &[Element], path: &[u64]) -> u64 {
        let edges = path.iter().skip(1).step_by(2);
        let cost =
            |n: &u64| graph.iter().find(|edge| edge.n == *n).map_or(0, |edge| 3 * edge.w + 1);
        if self.is_cheapest {
            edges.step_by(self.links[0].hops.len()).map(cost).sum()
        } else {
            edges.count() as u64
        }
    }

    fn has_mode(&self, path: &[u64]) -> bool {
        let [nodes, edges] =
            [0, 1].map(|skipped| Vec::from_iter(path.iter().skip(skipped).step_by(2)));
        let differ = |all: &[&u64]| BTreeSet::from_iter(all).len() == all.len();
        match self.mode {
            "TRAIL" => differ(&edges),
            "SIMPLE" if nodes.first() == nodes.last() => differ(&nodes[1..]),
            "SIMPLE" | "ACYCLIC" => differ(&nodes),
            _ => true,
        }
    }
}

/// The paths that one more hop makes of a path.
fn longer(graph: &[Element], path: &[u64], hop: Hop) -> Vec<Vec<u64>> {
    let mut all = Vec::new();
    for edge in graph.iter().filter(|edge| hop.edge.passes(edge)) {
        let Some([source, destination]) = edge.ends else { continue };
        let ways =
            [(hop.direction != 1, source, destination), (hop.direction != 0, destination, source)];
        let ways = ways
            .into_iter()
            .filter(|(is_allowed, from, _)| *is_allowed && path.ends_with(&[*from]));
        let ends = BTreeSet::from_iter(ways.map(|(.., to)| to));
        all.extend(ends.into_iter().map(|to| [path, &[edge.n, to]].concat()));
    }
    all.retain(|path| ends_at(graph, path, hop.node));
    all
}

fn ends_at(graph: &[Element], path: &[u64], test: Test) -> bool {
    graph.iter().any(|node| path.ends_with(&[node.n]) && test.passes(node))
}

/// Draws a graph, and returns the statements that store it too.
fn draw_graph(rng: &mut Rng) -> (Vec<Element>, String) {
    let (mut graph, mut script) = (Vec::new(), String::new());
    for (table, id) in (0..2).flat_map(|table| (0..NODES_PER_TABLE).map(move |id| (table, id))) {
        let (n, w) = (table * 10 + id, rng.below(3));
        script += &format!("INSERT t{table} (id, n, w) VALUES ({id}, {n}, {w});");
        graph.push(Element { n, w, ends: None });
    }
    for (table, rows, ends) in EDGE_TABLES {
        for n in table * 10..table * 10 + rows {
            // Now and then an end has the number that no node has.
            let [a, b] = ends.map(|_| rng.below(NODES_PER_TABLE * 4 + 1) / 4);
            let w = rng.below(3);
            script += &format!("INSERT t{table} (n, a, b, w) VALUES ({n}, {a}, {b}, {w});");
            graph.push(Element { n, w, ends: Some([ends[0] * 10 + a, ends[1] * 10 + b]) });
        }
    }
    (graph, script)
}

/// Returns the first seed with a wrong result, and its description.
pub async fn first_difference(seeds: Range<u64>) -> Option<(u64, String)> {
    let mut session = database().await.1.session();
    run_script(&mut session, SCHEMA).await;
    let (mut with_rows, all) = (0, seeds.clone().count() * PATTERNS_PER_GRAPH);
    for seed in seeds {
        let mut rng = Rng::new(seed);
        let (graph, script) = draw_graph(&mut rng);
        let clear = String::from_iter((0..5).map(|table| format!("DELETE t{table} WHERE true;")));
        run_script(&mut session, &(clear + &script)).await;
        for _ in 0..PATTERNS_PER_GRAPH {
            let pattern = Pattern::draw(&mut rng);
            let Some(mut expected) = pattern.rows(&graph) else { continue };
            let query = pattern.query();
            let answer = result_text(&mut session, &query).await;
            let mut found = Vec::from_iter(answer.lines());
            found.sort_unstable();
            expected.sort();
            if found != expected {
                return Some((
                    seed,
                    format!(
                        "seed {seed}: {script}\n{query}\nfound {found:?}\nexpected {expected:?}"
                    ),
                ));
            }
            with_rows += usize::from(!expected.is_empty());
        }
    }
    assert!(3 * with_rows >= all, "only {with_rows} of {all} patterns match");
    None
}

#[tokio::test]
async fn random_patterns_match_what_an_enumerator_finds() {
    let seeds = std::env::var("GRAPH_SEEDS").map_or(SEEDS, |text| {
        let (start, end) = text.split_once("..").expect("GRAPH_SEEDS is a range such as 0..100");
        start.parse().expect("a number")..end.parse().expect("a number")
    });
    if let Some((_, difference)) = first_difference(seeds).await {
        panic!("{difference}");
    }
}

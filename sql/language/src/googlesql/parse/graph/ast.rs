//! The tree of a graph query.

use scalar::graph::Kind;
use sqlparser::ast::{Expr, Ident, OrderByExpr, SelectItem, SetOperator};
use std::ops::Range;

/// The first character in the name of an element that has a condition, but no variable.
pub const ANONYMOUS: char = '\u{1}';

pub struct Query {
    /// The parts of the graph's name. A subquery can leave it out.
    pub graph: Vec<Ident>,
    /// Whether the query is in braces. Its patterns then see the variables around it.
    pub is_subquery: bool,
    /// What `NEXT` separates.
    pub stages: Vec<Stage>,
}

impl Query {
    /// The statements of all its stages and branches, each `CALL` before its own.
    pub fn statements(&self) -> Vec<&Statement> {
        let mut all = Vec::new();
        for statement in self.stages.iter().flat_map(|stage| &stage.branches).flatten() {
            all.push(statement);
            if let Statement::Call { query, .. } = statement {
                all.extend(query.statements());
            }
        }
        all
    }

    /// The names that its statements define.
    pub fn variables(&self) -> Vec<&Ident> {
        let mut all = Vec::new();
        for statement in self.statements() {
            match statement {
                Statement::Match { paths, .. } => {
                    all.extend(paths.iter().flat_map(|path| path.chain.variables()))
                }
                Statement::Let(definitions) => all.extend(definitions.iter().map(|(name, _)| name)),
                Statement::For { name, .. } => all.push(name),
                Statement::Return(own) => {
                    all.extend(own.items.iter().filter_map(|item| match item {
                        SelectItem::ExprWithAlias { alias, .. } => Some(alias),
                        _ => None,
                    }))
                }
                Statement::Call { .. }
                | Statement::Filter(_)
                | Statement::Order(_)
                | Statement::Page(_) => {}
            }
        }
        all
    }
}

pub struct Stage {
    /// What the operator combines. Each has the rows of the stage before as its input.
    pub branches: Vec<Vec<Statement>>,
    /// The operator, whether it has `ALL`, and the columns of its result.
    pub operator: Option<(SetOperator, bool, Columns)>,
}

/// Which names of its branches a set operation returns. A branch has NULL for those that it lacks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Columns {
    /// All branches must have the same.
    Same,
    Full,
    Left,
    Inner,
}

pub enum Statement {
    Match {
        is_optional: bool,
        paths: Vec<Path>,
        filter: Option<Expr>,
    },
    /// A query that runs for each row, and sees only these variables of it.
    Call {
        is_optional: bool,
        variables: Vec<Ident>,
        query: Box<Query>,
    },
    Filter(Expr),
    Let(Vec<(Ident, Expr)>),
    For {
        name: Ident,
        array: Expr,
        offset: Option<Ident>,
    },
    Order(Vec<OrderByExpr>),
    Page(Box<Page>),
    /// `RETURN`, `WITH` or `COLUMNS`.
    Return(Box<Projection>),
}

#[derive(Default)]
pub struct Page {
    pub offset: Option<Expr>,
    pub limit: Option<Expr>,
}

#[derive(Default)]
pub struct Projection {
    pub is_distinct: bool,
    pub items: Vec<SelectItem>,
    /// The keys of `GROUP BY`. They are empty for `GROUP BY ALL`.
    pub group_by: Option<Vec<Expr>>,
    pub order: Vec<OrderByExpr>,
    pub page: Page,
}

pub struct Path {
    pub variable: Option<Ident>,
    pub selector: Option<Selector>,
    pub chain: Chain,
}

/// Which of the paths between two nodes count. `ANY` takes the shortest too.
pub struct Selector {
    /// The number of the best paths. `None` stands for all that are as good as the first.
    pub count: Option<Box<Expr>>,
    /// Whether the costs of the edges rank them, and not their number.
    pub is_cheapest: bool,
}

/// A path pattern without its parentheses. Stops and links alternate, and stops are at both ends.
pub struct Chain {
    /// The node patterns at each stop. There may be none, and all of them are one node.
    pub stops: Vec<Vec<Filler>>,
    pub links: Vec<Link>,
    /// The conditions of its elements and its subpaths.
    pub conditions: Vec<Condition>,
    /// Each mode, with the links to which it applies.
    pub modes: Vec<(Mode, Range<usize>)>,
}

impl Chain {
    /// Its node and edge patterns from left to right, also those of quantified patterns. Each comes
    /// with the position of the link that repeats it.
    pub fn fillers(&self) -> Vec<(&Filler, Kind, Option<usize>)> {
        let mut all = Vec::new();
        for (at, stop) in self.stops.iter().enumerate() {
            all.extend(stop.iter().map(|node| (node, Kind::Node, None)));
            match self.links.get(at) {
                Some(Link::Edge(edge, _)) => all.push((edge, Kind::Edge, None)),
                Some(Link::Repeat(repeat)) => {
                    all.extend(
                        repeat.body.fillers().into_iter().map(|(of, kind, _)| (of, kind, Some(at))),
                    );
                }
                None => {}
            }
        }
        all
    }

    /// The variables of those patterns.
    pub fn variables(&self) -> impl Iterator<Item = &Ident> {
        self.fillers().into_iter().flat_map(|(filler, ..)| &filler.variable)
    }
}

/// A condition inside a path.
pub struct Condition {
    pub expr: Expr,
    /// The variables of the element or the subpath that has it.
    pub home: Vec<Ident>,
}

pub enum Link {
    Edge(Filler, Direction),
    Repeat(Box<Repeat>),
}

/// A quantified pattern. Its body has no other.
pub struct Repeat {
    pub body: Chain,
    pub lower: Expr,
    pub upper: Option<Expr>,
}

/// What a pattern says about one node or edge.
#[derive(Default)]
pub struct Filler {
    pub variable: Option<Ident>,
    pub labels: Option<Labels>,
    /// The index of `FORCE_INDEX`.
    pub index: Option<String>,
    /// `COST`, which only an edge has.
    pub cost: Option<Box<Expr>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    Right,
    Left,
    Any,
}

#[derive(Clone, Copy)]
pub enum Mode {
    Trail,
    Acyclic,
    Simple,
}

pub enum Labels {
    Name(Ident),
    /// `%`.
    Any,
    Not(Box<Labels>),
    And(Vec<Labels>),
    Or(Vec<Labels>),
}

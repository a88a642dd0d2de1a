//! Generates random queries with joins, subqueries, groups, window functions and `LIMIT`.
//!
//! Every query has exactly one correct result, because scalar subqueries return at most one row,
//! and `LIMIT` always follows a sort on the primary key or on all columns.

use super::random::Random;
use super::statement::{
    Aggregate, Expr, Function, JoinKind, Page, Quantifier, Query, SetOperation, Source,
};
use super::tables::SCHEMAS;
use ::tables::{Type, Value};

/// The maximum nesting depth of subqueries and derived tables.
const DEPTH_MAX: usize = 2;

/// A column that is in scope for expressions.
#[derive(Clone, Debug)]
struct Known {
    table: String,
    column: String,
    data_type: Type,
}

/// Generates queries from random numbers.
pub struct Generator<'r> {
    random: &'r mut Random,
    /// The columns of each enclosing query, innermost last.
    scopes: Vec<Vec<Known>>,
    /// The number of aliases used so far.
    named: usize,
}

impl<'r> Generator<'r> {
    /// Creates a generator.
    pub fn new(random: &'r mut Random) -> Generator<'r> {
        Generator { random, scopes: Vec::new(), named: 0 }
    }

    /// Generates a query of any kind.
    pub fn query(&mut self) -> Query {
        if self.random.percent(5) {
            return self.paged();
        }
        let width = 1 + self.random.below(3);
        let types: Vec<Type> = (0..width).map(|_| self.data_type()).collect();
        self.select(&types, 0)
    }

    /// Generates `SELECT … FROM … WHERE …` without grouping, to test
    /// [`Relation::Partition`](super::relations::Relation::Partition).
    pub fn filtered(&mut self) -> Query {
        let from = self.enter(0);
        let columns = (0..2).map(|_| self.any_column()).collect();
        let mut query = Query::of(columns, from);
        query.filter = Some(self.condition(0, 2));
        self.scopes.pop();
        query
    }

    /// Generates `SELECT key FROM table WHERE …`, to test
    /// [`Relation::Changes`](super::relations::Relation::Changes) and
    /// [`Relation::Paths`](super::relations::Relation::Paths).
    pub fn touched(&mut self) -> Query {
        let mut query = self.keys();
        query.filter = Some(self.condition(0, 2));
        self.scopes.pop();
        query
    }

    /// Generates `SELECT key, ARRAY(SELECT … ORDER BY 1) FROM table`, to test
    /// [`Relation::Children`](super::relations::Relation::Children).
    pub fn with_children(&mut self) -> Query {
        let mut query = self.keys();
        let mut children = self.select(&[Type::Int64], 1);
        as_texts(&mut children);
        // Without ORDER BY, the order of the elements would be undefined.
        children.page.get_or_insert(Page { limit: usize::MAX, offset: 0, key: None });
        query.columns.push(Expr::Subquery(Quantifier::Array, Vec::new(), Box::new(children)));
        query.filter = self.random.percent(30).then(|| self.condition(DEPTH_MAX, 1));
        self.scopes.pop();
        query
    }

    /// Generates `SELECT key FROM table WHERE x NOT IN (SELECT key …)`. A planner may treat
    /// a subquery differently if it cannot return NULL, and other generated queries seldom have such a
    /// subquery.
    pub fn not_in(&mut self) -> Query {
        let mut query = self.keys();
        let outer = of_type(&self.scopes.last().cloned().unwrap_or_default(), Type::Int64);
        let value = if self.random.percent(50) {
            self.literal(Type::Int64)
        } else {
            self.int(DEPTH_MAX, 1)
        };
        let schema = self.random.pick(&SCHEMAS);
        let name = self.new_name();
        let key = Expr::Column(name.clone(), schema.key[0].to_owned());
        let mut keys = Query::of(vec![key], self.table(name, schema.name));
        let inner = of_type(&self.scopes.pop().unwrap_or_default(), Type::Int64);
        if self.random.percent(60) {
            let sides = vec![column(self.random.pick(&inner)), column(self.random.pick(&outer))];
            keys.filter = Some(Expr::Call(Function::Equal, sides));
        }
        query.filter = Some(Expr::Subquery(Quantifier::NotIn, vec![value], Box::new(keys)));
        self.scopes.pop();
        query
    }

    /// Generates `SELECT key, window FROM table ORDER BY key LIMIT …`. The window function covers
    /// all rows, including the rows that `LIMIT` removes.
    fn paged(&mut self) -> Query {
        let mut query = self.keys();
        let key = Some(query.columns.len());
        query.columns.push(self.window());
        query.filter = self.random.percent(30).then(|| self.condition(DEPTH_MAX, 1));
        self.scopes.pop();
        let limit = 1 + self.random.below(3);
        let offset = self.random.below(3);
        query.page = Some(Page { limit, offset, key });
        query
    }

    /// Opens a scope for one table and generates `SELECT key FROM table`.
    fn keys(&mut self) -> Query {
        let schema = self.random.pick(&SCHEMAS);
        let from = self.table(schema.name.to_owned(), schema.name);
        let column = |name: &&str| Expr::Column(schema.name.to_owned(), (*name).to_owned());
        Query::of(schema.key.iter().map(column).collect(), from)
    }

    fn data_type(&mut self) -> Type {
        if self.random.percent(75) { Type::Int64 } else { Type::Bool }
    }

    /// Generates a query with the given column types.
    fn select(&mut self, types: &[Type], depth: usize) -> Query {
        let from = self.enter(depth);
        let filter = self.random.percent(65).then(|| self.filter(&from, depth));
        let mut query = match self.random.below(100) {
            0..20 => self.grouped(types, from, depth),
            20..32 => self.aggregated(types, from, depth),
            _ => {
                let windows = self.random.percent(12);
                let column = |of: &Type| match of {
                    Type::Int64 if windows => self.window(),
                    Type::Bool if depth < DEPTH_MAX && self.random.percent(25) => {
                        self.subquery_condition(depth)
                    }
                    _ => self.expr(*of, depth, 1),
                };
                let columns = types.iter().map(column).collect();
                Query::of(columns, from)
            }
        };
        query.filter = filter;
        self.scopes.pop();
        query.distinct = query.groups.is_empty() && self.random.percent(10);
        if self.random.percent(8) {
            let operations = [
                SetOperation::UnionAll,
                SetOperation::Union,
                SetOperation::Intersect,
                SetOperation::Except,
            ];
            let operation = *self.random.pick(&operations);
            let mut other = self.select(types, DEPTH_MAX);
            (other.page, other.set) = (None, None);
            query.set = Some((operation, Box::new(other)));
        }
        if self.random.percent(10) {
            let limit = self.random.below(4);
            let offset = self.random.below(3);
            query.page = Some(Page { limit, offset, key: None });
        }
        query
    }

    /// Generates a query with `GROUP BY`. Its output is built from grouping columns and aggregates.
    fn grouped(&mut self, types: &[Type], from: Source, depth: usize) -> Query {
        let inner = self.scopes.last().cloned().unwrap_or_default();
        let keys: Vec<Known> =
            (0..=self.random.below(2)).map(|_| self.random.pick(&inner).clone()).collect();
        let mut query = Query::of(Vec::new(), from);
        for key in &keys {
            let key = Expr::Column(key.table.clone(), key.column.clone());
            if !query.groups.contains(&key) {
                query.groups.push(key);
            }
        }
        query.columns = types.iter().map(|of| self.over_group(*of, &keys, &inner)).collect();
        if self.random.percent(45) {
            query.having = Some(self.having(&keys, &inner, depth));
        }
        query
    }

    /// Generates a query with aggregates and no `GROUP BY`. It returns one row, unless `HAVING`
    /// removes that row.
    fn aggregated(&mut self, types: &[Type], from: Source, depth: usize) -> Query {
        let inner = self.scopes.last().cloned().unwrap_or_default();
        let mut query = Query::of(Vec::new(), from);
        query.columns = types.iter().map(|of| self.over_group(*of, &[], &inner)).collect();
        if !query.columns.iter().any(Expr::has_aggregate) {
            query.columns[0] = match types[0] {
                Type::Bool => self.compared(&[], &inner),
                _ => self.aggregate(&inner),
            };
        }
        if self.random.percent(25) {
            query.having = Some(self.having(&[], &inner, depth));
        }
        query
    }

    fn having(&mut self, keys: &[Known], inner: &[Known], depth: usize) -> Expr {
        let condition = self.compared(keys, inner);
        if depth >= DEPTH_MAX || self.random.percent(50) {
            return condition;
        }
        // `HAVING` can only use the `GROUP BY` columns, but the query's other columns still shadow
        // outer columns with the same name. Keep them in scope with the type DATE, which the
        // generator never picks.
        let all = self.scopes.pop();
        let hiding = inner.iter().map(|one| Known { data_type: Type::Date, ..one.clone() });
        self.scopes.push(hiding.chain(keys.iter().cloned()).collect());
        let other = self.subquery_condition(depth);
        self.scopes.pop();
        self.scopes.extend(all);
        let join = *self.random.pick(&[Function::And, Function::Or]);
        Expr::Call(join, vec![condition, other])
    }

    fn over_group(&mut self, of: Type, keys: &[Known], inner: &[Known]) -> Expr {
        let fitting = of_type(keys, of);
        if !fitting.is_empty() && self.random.percent(55) {
            return column(self.random.pick(&fitting));
        }
        match of {
            Type::Bool => self.compared(keys, inner),
            _ => self.aggregate(inner),
        }
    }

    fn compared(&mut self, keys: &[Known], inner: &[Known]) -> Expr {
        let operand = if self.random.percent(70) {
            self.aggregate(inner)
        } else {
            self.over_group(Type::Int64, keys, inner)
        };
        let operator = *self.random.pick(&COMPARISONS);
        Expr::Call(operator, vec![operand, self.literal(Type::Int64)])
    }

    fn aggregate(&mut self, inner: &[Known]) -> Expr {
        use Aggregate::{Count, CountAll, CountDistinct, Max, Min, Sum};
        let ints = of_type(inner, Type::Int64);
        let aggregate = if ints.is_empty() {
            CountAll
        } else {
            *self.random.pick(&[CountAll, Count, CountDistinct, Sum, Min, Max])
        };
        let of = match aggregate {
            CountAll => Expr::Literal(Value::Int64(1)),
            _ => column(self.random.pick(&ints)),
        };
        Expr::Aggregate(aggregate, Box::new(of), None)
    }

    fn window(&mut self) -> Expr {
        let inner = self.scopes.last().cloned().unwrap_or_default();
        let by = (0..self.random.below(3)).map(|_| column(self.random.pick(&inner))).collect();
        match self.aggregate(&inner) {
            // The checker does not test window functions with DISTINCT.
            Expr::Aggregate(Aggregate::CountDistinct, of, _) => {
                Expr::Aggregate(Aggregate::Count, of, Some(by))
            }
            Expr::Aggregate(aggregate, of, _) => Expr::Aggregate(aggregate, of, Some(by)),
            other => other,
        }
    }

    /// Opens a scope for a new query and generates its `FROM` clause.
    fn enter(&mut self, depth: usize) -> Source {
        self.scopes.push(Vec::new());
        let mut from = self.item(depth);
        let more = if depth == 0 { [45, 25] } else { [20, 5] };
        for chance in more {
            if !self.random.percent(chance) {
                break;
            }
            let right = self.item(depth);
            let kinds = [JoinKind::Inner, JoinKind::Left, JoinKind::Right, JoinKind::Full];
            let kind = *self.random.pick(&kinds);
            let on = if kind == JoinKind::Inner && self.random.percent(35) {
                None
            } else {
                Some(self.join_condition(&from, &right))
            };
            from = Source::Join(kind, Box::new(from), Box::new(right), on);
        }
        from
    }

    /// Generates a table or a derived table, and adds its columns to the scope.
    fn item(&mut self, depth: usize) -> Source {
        if self.random.percent([18, 8, 0][depth]) {
            let types: Vec<Type> = (0..2).map(|_| self.data_type()).collect();
            // A derived table cannot refer to other tables in the same FROM clause.
            let siblings = self.scopes.pop();
            let query = self.select(&types, depth + 1);
            self.scopes.extend(siblings);
            let name = self.new_name();
            for (index, data_type) in types.into_iter().enumerate() {
                self.know(&name, &format!("c{index}"), data_type);
            }
            return Source::Derived(Box::new(query), name);
        }
        let schema = self.random.pick(&SCHEMAS);
        let scope = self.scopes.last();
        let taken = scope.is_some_and(|all| all.iter().any(|one| one.table == schema.name));
        // A table without an alias can shadow an outer table with the same name.
        let name =
            if taken || self.random.percent(30) { self.new_name() } else { schema.name.to_owned() };
        for column in schema.columns {
            self.know(&name, column.name, column.data_type);
        }
        Source::Table(schema.name.to_owned(), name)
    }

    fn table(&mut self, name: String, table: &str) -> Source {
        self.scopes.push(Vec::new());
        for column in SCHEMAS.iter().filter(|one| one.name == table).flat_map(|one| one.columns) {
            self.know(&name, column.name, column.data_type);
        }
        Source::Table(table.to_owned(), name)
    }

    fn new_name(&mut self) -> String {
        self.named += 1;
        format!("t{}", self.named)
    }

    fn know(&mut self, table: &str, column: &str, data_type: Type) {
        // Queries can use NUMERIC wherever they can use INT64.
        let data_type = if data_type == Type::Numeric { Type::Int64 } else { data_type };
        let known = Known { table: table.to_owned(), column: column.to_owned(), data_type };
        self.scopes.last_mut().expect("a query is open").push(known);
    }

    /// Generates a join condition: usually an equality, sometimes combined with a second condition.
    fn join_condition(&mut self, left: &Source, right: &Source) -> Expr {
        let scope = self.scopes.last().cloned().unwrap_or_default();
        let of = |source: &Source| -> Vec<Known> {
            let names = source.names();
            let is_here =
                |one: &&Known| one.data_type == Type::Int64 && names.contains(&&one.table[..]);
            scope.iter().filter(is_here).cloned().collect()
        };
        let left = of(left);
        let right = of(right);
        if left.is_empty() || right.is_empty() || self.random.percent(20) {
            return self.condition(DEPTH_MAX, 1);
        }
        let operator = match self.random.below(100) {
            0..70 => Function::Equal,
            70..85 => Function::NotDistinct,
            _ => *self.random.pick(&COMPARISONS),
        };
        let mut sides = vec![column(self.random.pick(&left)), column(self.random.pick(&right))];
        if self.random.percent(15) {
            // Use the sum of two columns from the left side, which may come from different tables.
            let other = column(self.random.pick(&left));
            sides[0] = Expr::Call(Function::Add, vec![sides[0].clone(), other]);
        }
        let equality = Expr::Call(operator, sides);
        if self.random.percent(25) {
            Expr::Call(Function::And, vec![equality, self.condition(DEPTH_MAX, 1)])
        } else {
            equality
        }
    }

    /// Generates a `WHERE` condition. For a join, it may compare columns from several tables.
    fn filter(&mut self, from: &Source, depth: usize) -> Expr {
        let levels = self.random.below(3);
        let condition = self.condition(depth, levels);
        let ints = of_type(&self.scopes.last().cloned().unwrap_or_default(), Type::Int64);
        if !matches!(from, Source::Join(..)) || ints.is_empty() || self.random.percent(80) {
            return condition;
        }
        let sides = vec![column(self.random.pick(&ints)), column(self.random.pick(&ints))];
        Expr::Call(Function::And, vec![condition, Expr::Call(Function::Equal, sides)])
    }

    /// Generates a condition in which `AND`, `OR`, `NOT` and the like nest at most `levels` deep.
    fn condition(&mut self, depth: usize, levels: usize) -> Expr {
        use Function as F;
        if self.random.percent([28, 10, 0][depth]) {
            return self.subquery_condition(depth);
        }
        if levels > 0 && self.random.percent(50) {
            let mut inner = || self.condition(depth, levels - 1);
            let one = inner();
            let other = inner();
            return match self.random.below(100) {
                0..35 => Expr::Call(F::And, vec![one, other]),
                35..65 => Expr::Call(F::Or, vec![one, other]),
                65..85 => Expr::Call(F::Not, vec![one]),
                _ => {
                    let tests = [F::IsNull, F::IsNotNull, F::IsTrue, F::IsNotTrue];
                    Expr::Call(*self.random.pick(&tests), vec![one])
                }
            };
        }
        match self.random.below(100) {
            0..55 => {
                let operator = *self.random.pick(&COMPARISONS);
                Expr::Call(operator, vec![self.int(depth, 1), self.int(depth, 1)])
            }
            55..68 => {
                let test = *self.random.pick(&[F::IsNull, F::IsNotNull]);
                Expr::Call(test, vec![self.int(depth, 1)])
            }
            68..82 => {
                let operator = *self.random.pick(&[F::In, F::NotIn]);
                let count = 2 + self.random.below(3);
                // Keep subqueries out of the list, because the parser reads `IN ((SELECT …), x)` as
                // a subquery.
                Expr::Call(operator, (0..count).map(|_| self.int(DEPTH_MAX, 0)).collect())
            }
            82..90 => Expr::Call(F::Between, (0..3).map(|_| self.int(depth, 0)).collect()),
            _ => self.expr(Type::Bool, DEPTH_MAX, 0),
        }
    }

    fn subquery_condition(&mut self, depth: usize) -> Expr {
        let quantifier = match self.random.below(100) {
            0..40 => Quantifier::In,
            40..70 => Quantifier::NotIn,
            70..90 => Quantifier::Exists,
            _ => {
                let operator = *self.random.pick(&COMPARISONS);
                let sides = vec![self.int(depth, 0), self.scalar(depth)];
                return Expr::Call(operator, sides);
            }
        };
        let arguments = match quantifier {
            Quantifier::Exists => Vec::new(),
            _ => vec![self.int(DEPTH_MAX, 1)],
        };
        let query = Box::new(self.select(&[Type::Int64], depth + 1));
        Expr::Subquery(quantifier, arguments, query)
    }

    /// Generates an aggregate subquery without `GROUP BY`, which returns at most one row.
    fn scalar(&mut self, depth: usize) -> Expr {
        let from = self.enter(depth + 1);
        let filter = self.random.percent(75).then(|| self.condition(depth + 1, 1));
        let mut query = self.aggregated(&[Type::Int64], from, DEPTH_MAX);
        query.filter = filter;
        self.scopes.pop();
        Expr::Subquery(Quantifier::Scalar, Vec::new(), Box::new(query))
    }

    fn expr(&mut self, of: Type, depth: usize, levels: usize) -> Expr {
        match of {
            Type::Bool if levels > 0 => self.condition(DEPTH_MAX, levels),
            Type::Bool => {
                let fitting = self.visible(Type::Bool);
                if fitting.is_empty() || self.random.percent(30) {
                    self.literal(Type::Bool)
                } else {
                    column(self.random.pick(&fitting))
                }
            }
            _ => self.int(depth, levels),
        }
    }

    fn int(&mut self, depth: usize, levels: usize) -> Expr {
        use Function as F;
        if self.random.percent([5, 2, 0][depth]) {
            return self.scalar(depth);
        }
        if levels > 0 && self.random.percent(25) {
            let mut inner = || self.int(DEPTH_MAX, levels - 1);
            let two = vec![inner(), inner()];
            let function = *self.random.pick(&[
                F::Add,
                F::Subtract,
                F::Multiply,
                F::Coalesce,
                F::NullIf,
                F::If,
                F::If,
            ]);
            return match function {
                F::If => {
                    let condition = self.condition(DEPTH_MAX, 0);
                    Expr::Call(F::If, [vec![condition], two].concat())
                }
                other => Expr::Call(other, two),
            };
        }
        let fitting = self.visible(Type::Int64);
        if fitting.is_empty() || self.random.percent(25) {
            self.literal(Type::Int64)
        } else {
            column(self.random.pick(&fitting))
        }
    }

    fn any_column(&mut self) -> Expr {
        let scope = self.scopes.last().cloned().unwrap_or_default();
        column(self.random.pick(&scope))
    }

    /// Returns the visible columns of type `of`. They usually come from the innermost query, and
    /// sometimes from an enclosing one. Tables shadowed by the innermost query are excluded.
    fn visible(&mut self, of: Type) -> Vec<Known> {
        let outer = self.scopes.len() > 1 && self.random.percent(30);
        let depth = self.scopes.len() - usize::from(outer);
        let hidden = |one: &Known| {
            self.scopes[depth..].iter().flatten().any(|inner| inner.table == one.table)
        };
        let scope = depth.checked_sub(1).map(|index| &self.scopes[index]);
        let fits = |one: &&Known| one.data_type == of && !hidden(one);
        scope.into_iter().flatten().filter(fits).cloned().collect()
    }

    fn literal(&mut self, of: Type) -> Expr {
        match of {
            _ if self.random.percent(12) => Expr::Null(of),
            Type::Bool => Expr::Literal(Value::Bool(self.random.percent(50))),
            _ => Expr::Literal(Value::Int64(self.random.below(6) as i64 - 1)),
        }
    }
}

const COMPARISONS: [Function; 8] = [
    Function::Equal,
    Function::Equal,
    Function::NotEqual,
    Function::Less,
    Function::LessOrEqual,
    Function::Greater,
    Function::GreaterOrEqual,
    Function::NotDistinct,
];

/// Converts the first column of a query to STRING.
fn as_texts(query: &mut Query) {
    let number = query.columns.remove(0);
    query.columns.insert(0, Expr::Call(Function::Text, vec![number]));
    if let Some((_, other)) = &mut query.set {
        as_texts(other);
    }
}

fn column(of: &Known) -> Expr {
    Expr::Column(of.table.clone(), of.column.clone())
}

fn of_type(all: &[Known], data_type: Type) -> Vec<Known> {
    all.iter().filter(|one| one.data_type == data_type).cloned().collect()
}

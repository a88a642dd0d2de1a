//! The binder, which resolves the names of a statement and types its expressions.
//!
//! | file | job |
//! |---|---|
//! | `scope` | finds what a name means (B2) |
//! | `from`, `join`, `sample`, `series`, `repeats` | tables, views, arrays and joins |
//! | `select`, `items` | the clauses of one `SELECT`, in their order (B3) |
//! | `aggregate`, `window`, `frame` | aggregate and window functions |
//! | `files` | `FROM 'sales.csv'` |
//! | `quotes` | strings in double quotes that look like columns |
//! | `graph` | property graphs |
//! | `grouping_sets` | `ROLLUP`, `CUBE` and `GROUPING SETS` |
//! | `query`, `with`, `sets`, `pipes`, `pivot` | what surrounds a `SELECT` |
//! | `dialect` | what a dialect decides: types, calls and the syntax of expressions |
//! | `expr`, `paths`, `parts` | names, subqueries, and the parts of rows |
//! | `functions`, `encoded` | declared functions; protocol buffer fields and lists of tokens |
//! | `change` | the rows of a change, and expressions over given rows (B10) |
//! | `indexes` | expressions that an index has |
//! | `collations` | texts that come from a column with the collation C |
//! | `precision` | parameters that meet a column with microseconds |
//! | `nested` | statements that change an array |
//! | `uses` | what a view or a function of the schema depends on |
//! | `parameters`, `privileges` | what a bound statement needs from each run |
//!
//! The binder takes every field of a syntax node apart, and refuses what it does not implement
//! (B8). `syntax::no_effect` lists the fields that it may discard.

pub(crate) mod aggregate;
mod change;
mod collations;
pub(crate) mod dialect;
mod digits;
mod encoded;
mod expr;
pub(crate) mod files;
mod frame;
pub(crate) mod from;
mod functions;
pub(crate) mod graph;
mod grouping_sets;
pub(crate) mod indexes;
pub(crate) mod items;
mod join;
mod nested;
mod operand;
mod parameters;
mod parts;
mod paths;
mod pipes;
mod pivot;
mod precision;
mod privileges;
mod query;
mod quotes;
mod repeats;
mod row_locks;
mod sample;
pub(crate) mod scope;
mod select;
pub(crate) mod sequences;
pub(crate) mod series;
mod sets;
mod strict;
mod uses;
pub(crate) mod window;
mod with;

pub use change::{
    Given, Receiver, Target, changed_rows, formulas, inserted, over_rows, proto_names, values,
};
pub use dialect::deparsed;
pub(crate) use encoded::plain;
pub use files::Files;
pub use graph::Element;
pub use items::implicit_name;
pub use operand::{Form, Operand};
pub use parameters::{Declared, Parameters, Params, parameter_name, parameter_uses};
pub(crate) use parts::{construct, field};
pub use privileges::Privileges;
pub use quotes::{Place, QuoteJudge, Quotes};
pub use sequences::refuse_sequences;
pub use uses::declared;

use crate::googlesql::parse::hints::StatementHints;
use dialect::Dialect;
use engine::tree::{Col, Expr, ExprKind, Rel, Tree};
use scalar::{Type, Zone};
use scope::{Level, Named};
use sqlparser::ast;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::Result;
use tables::catalog::{Catalog, Column, Dialect as DatabaseDialect, Table};
use tables::{Code, Error, Field};

/// The most uses of tables inside views and copies of `WITH` queries. Nesting can multiply them.
const COPIES_MAX: usize = 1_000;
/// The most `WITH` queries, windows, set operations and pipe operators. Each deepens the tree.
const LAYERS_MAX: usize = 1_000;
/// The deepest nesting of subqueries in expressions, as in Cloud Spanner.
const SUBQUERY_DEPTH_MAX: usize = 25;
/// The most parts in the type of a column. STRUCTs of STRUCTs can double them with each subquery.
pub(crate) const TYPE_PARTS_MAX: usize = 10_000;

/// What a statement is bound against.
#[derive(Clone, Copy)]
pub struct Environment<'e> {
    /// The schema. Its rights are not checked here; see [`Bound::privileges`].
    pub catalog: &'e Catalog,
    /// The database's default time zone, or `None` for UTC.
    pub zone: Option<&'e Zone>,
    /// The types of the parameters.
    pub parameters: &'e Parameters,
    /// The hints of the statement.
    pub hints: &'e StatementHints,
    /// Finds the columns of a system table, by its schema and its name.
    pub system: fn(&str, &str) -> Result<&'static [Column]>,
    /// The `WITH` queries that stand for the rows of steps (G7).
    pub steps: &'e [crate::postgres::parse::StepMark],
    /// Set if the statement may read files.
    pub files: Option<&'e dyn Files>,
    /// Set if strings that look like columns are reported.
    pub quotes: Option<&'e Quotes>,
    /// Set if the statement is in PostgreSQL's dialect.
    pub postgres: Option<&'e crate::postgres::Options>,
}

/// A bound statement.
#[derive(Debug)]
pub struct Bound {
    /// What the engine plans.
    pub tree: Tree,
    /// The columns of the result.
    pub columns: Vec<ResultColumn>,
    /// What a session with a role must be allowed to read (B7).
    pub privileges: Privileges,
    /// The ids of the tables and objects that the statement relies on, also through views (G31).
    pub uses: Vec<u32>,
    /// Whether the statement has `FOR UPDATE`.
    pub is_for_update: bool,
    /// Whether it calls `SEARCH` or a relative, without the hint that allows that under locks.
    pub searches_unhinted: bool,
    /// The schema and the name of each system table that a run needs in [`engine::Inputs::system`].
    pub system: Vec<[String; 2]>,
}

/// A column of a result.
#[derive(Clone, Debug)]
pub struct ResultColumn {
    /// Its name as it was written (B12), and its type.
    pub field: Field,
    /// False if the name is only the text of the expression.
    pub is_named: bool,
    /// The table and the position of the column, if the result returns one unchanged.
    pub origin: Option<(Arc<Table>, usize)>,
    /// The digits that a column or a cast declares in GoogleSQL.
    pub precision: Option<tables::Precision>,
    /// Whether it is a text with the collation C.
    pub has_collation_c: bool,
}

/// Binds a query.
///
/// # Errors
/// The query is invalid, or has a part that the binder does not implement.
pub fn query(environment: Environment<'_>, query: &ast::Query) -> Result<Bound> {
    let mut binder = Binder::new(environment);
    let relation = binder.result(query)?;
    Ok(binder.finish(relation))
}

/// An [`Environment::system`] for statements that may read no system table.
///
/// # Errors
/// Always `UnknownTable`.
pub fn no_system_tables(schema: &str, name: &str) -> Result<&'static [Column]> {
    let name = format!("{schema}.{name}");
    Err(Error::new(Code::UnknownTable, format!("table `{name}` does not exist")).with_table(&name))
}

/// Binds one statement.
pub(crate) struct Binder<'b> {
    pub(crate) environment: Environment<'b>,
    /// The dialect of the current text.
    pub(crate) dialect: &'static dyn Dialect,
    /// One for each scan so far.
    dependencies: Vec<Dependency>,
    /// The name of each column so far.
    names: Vec<String>,
    /// The enclosing `SELECT`s, the innermost last.
    pub(crate) levels: Vec<Level>,
    /// The `WITH` queries that are visible.
    with_queries: Vec<with::WithQuery>,
    /// The view that is being bound, if any.
    pub(crate) view: Option<from::ViewContext>,
    /// The ids of the views and functions whose texts enclose the current one, the innermost last.
    expanded: Vec<u32>,
    /// Set while a view or a function is bound by itself.
    recorder: Option<Box<uses::Recorder>>,
    /// The locks for the tables of the current `FROM` clause.
    lock: Lock,
    is_for_update: bool,
    /// The clauses such as `FOR UPDATE` of the query whose `FROM` is being bound (G50).
    row_locks: Vec<row_locks::Wanted>,
    /// Whether a `SELECT` has `COUNT(table.*)`, for which an outer join must mark the rows that it adds.
    counts_tables: bool,
    /// Whether the statement calls `SEARCH` or a relative.
    pub(crate) searches: bool,
    privileges: Privileges,
    /// See [`Bound::uses`].
    uses: BTreeSet<u32>,
    system: Vec<[String; 2]>,
    /// The number of table references so far. `copies` counts those bound while `is_copy` was set.
    tables: usize,
    copies: usize,
    layers: usize,
    /// Whether the current text is that of a view or a `WITH` query, which each use copies.
    is_copy: bool,
    /// Whether the current text is the value of a graph's property.
    is_in_property: bool,
    /// Whether the current text is that of an index or of a built-in function, which no mode changes.
    pub(crate) is_in_fixed_text: bool,
    /// Whether the current text is a default, a check, a generated column or a part of an index.
    pub(crate) is_in_formula: bool,
    /// Set while a text that a schema is about to store is examined.
    pub(crate) findings: Option<crate::postgres::bind::Findings>,
    /// The given columns and new values that stand for a column with microseconds.
    micros: BTreeSet<Col>,
    /// The columns with the collation C.
    collated: BTreeSet<Col>,
    subquery_depth: usize,
    /// The number of expressions around the current one, also across views.
    depth: usize,
    /// In strict mode, the types of the current expression's operands so far.
    operand_types: Vec<Type>,
    /// The columns whose BYTES have more structure.
    encoded: BTreeMap<Col, encoded::Encoded>,
    /// The descriptors that these columns keep for the expressions of a schema, which see no bundle.
    pub(crate) pinned: Vec<String>,
    /// The expressions of indexes over the scans so far, each with the column that has its values.
    indexed_values: Vec<indexes::Indexed>,
    graphs: graph::Graphs<'b>,
    places: quotes::Places,
    /// See [`proto_names`].
    proto_names: std::cell::RefCell<Vec<String>>,
}

/// What a query asks for its tables, the weakest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Lock {
    Read,
    Share,
    NoKeyUpdate,
    Update,
}

/// Rows with the columns that a query returns.
#[derive(Clone)]
pub(crate) struct Relation {
    pub(crate) rel: Rel,
    pub(crate) outputs: Vec<Output>,
    /// Whether each row is one value, as for `SELECT AS STRUCT` and `SELECT AS VALUE`.
    pub(crate) is_value: bool,
}

/// A column that a query returns. See [`Named`].
#[derive(Clone)]
pub(crate) struct Output {
    pub(crate) table: String,
    pub(crate) name: String,
    pub(crate) synonym: Option<String>,
    pub(crate) is_named: bool,
    pub(crate) is_alias: bool,
    pub(crate) column: Col,
    pub(crate) data_type: Type,
    /// The protocol buffer type, if the output has one.
    pub(crate) proto: Option<String>,
    /// Whether the output is a `TOKENLIST` column of a table.
    pub(crate) has_tokens: bool,
    /// The value, if it is a literal or a parameter that can still change its type.
    pub(crate) flexible: Option<Operand>,
    /// The zone of `AT TIME ZONE`, which the enclosing query still uses.
    pub(crate) zone: Option<Expr>,
}

impl Output {
    pub(crate) fn unnamed(column: Col, data_type: Type) -> Output {
        Output { is_named: false, ..Output::named("", column, data_type) }
    }

    pub(crate) fn named(name: &str, column: Col, data_type: Type) -> Output {
        Output {
            table: String::new(),
            name: name.to_owned(),
            synonym: None,
            is_named: true,
            is_alias: false,
            column,
            data_type,
            proto: None,
            has_tokens: false,
            flexible: None,
            zone: None,
        }
    }

    pub(crate) fn expr(&self) -> Expr {
        Expr::column(self.column, self.data_type.clone())
    }

    pub(crate) fn operand(&self) -> Operand {
        match &self.flexible {
            Some(Operand { form: form @ (Form::Null | Form::EmptyArray), expr })
                if !matches!((form, &expr.kind), (Form::Null, ExprKind::Parameter(_))) =>
            {
                Operand { expr: self.expr(), form: form.clone() }
            }
            flexible => flexible.clone().unwrap_or_else(|| self.expr().into()),
        }
    }

    /// Fixes the type for use outside the query. Only NULL and an empty array stay flexible.
    fn fixed(mut self) -> Output {
        self.flexible.take_if(|operand| !matches!(operand.form, Form::Null | Form::EmptyArray));
        self
    }

    fn into_named(self, table: &str) -> Named {
        let output = self.fixed();
        let mut value = output.operand();
        let zone = output.zone.clone().filter(|_| output.data_type == Type::Timestamp);
        value.expr = crate::googlesql::legacy::zoned(value.expr, zone);
        Named {
            is_named: output.is_named,
            synonym: output.synonym.clone(),
            proto: output.proto.clone(),
            has_tokens: output.has_tokens,
            ..Named::new(table, &output.name, value)
        }
    }
}

impl<'b> Binder<'b> {
    /// Checks that a clause can sort or group values of a type. GoogleSQL has no order for arrays and
    /// structs, so outside strict mode they are compared part by part, as in PostgreSQL.
    pub(crate) fn check_sortable(&self, clause: &str, data_type: &Type) -> Result<()> {
        let by_parts = self.environment.postgres.is_none() && !self.environment.catalog.is_strict();
        match data_type {
            Type::Array(element) if by_parts => self.check_sortable(clause, element),
            Type::Struct(fields) if by_parts => {
                fields.iter().try_for_each(|field| self.check_sortable(clause, &field.of))
            }
            _ => self.dialect.check_order(clause, data_type),
        }
    }

    pub(crate) fn new(environment: Environment<'b>) -> Binder<'b> {
        let mut binder = Binder {
            environment,
            dialect: if environment.postgres.is_some() {
                &dialect::Postgres
            } else {
                &dialect::GoogleSql
            },
            dependencies: Vec::new(),
            names: Vec::new(),
            levels: Vec::new(),
            with_queries: Vec::new(),
            view: None,
            expanded: Vec::new(),
            recorder: None,
            lock: Lock::Read,
            is_for_update: false,
            row_locks: Vec::new(),
            counts_tables: false,
            searches: false,
            privileges: Privileges::default(),
            uses: BTreeSet::new(),
            system: Vec::new(),
            tables: 0,
            copies: 0,
            layers: 0,
            is_copy: false,
            is_in_property: false,
            is_in_fixed_text: false,
            is_in_formula: false,
            findings: None,
            micros: BTreeSet::new(),
            collated: BTreeSet::new(),
            subquery_depth: 0,
            depth: 0,
            operand_types: Vec::new(),
            encoded: BTreeMap::new(),
            pinned: Vec::new(),
            indexed_values: Vec::new(),
            graphs: Default::default(),
            places: BTreeMap::new(),
            proto_names: Default::default(),
        };
        binder.lock = binder.least_lock();
        binder
    }

    /// Binds the outermost query.
    fn result(&mut self, query: &ast::Query) -> Result<Relation> {
        let relation = self.query(query)?;
        self.dialect.result(self, relation)
    }

    pub(crate) fn finish(self, Relation { mut rel, outputs, .. }: Relation) -> Bound {
        self.drop_unread_properties(&mut rel);
        let mut precisions = BTreeMap::new();
        digits::collect(&rel, &mut precisions);
        precision::cut_parameters(&mut rel, &self.micros);
        rel.defer_failures();
        let mut origins = BTreeMap::new();
        rel.each(&mut |rel| {
            if let Rel::Scan(scan) = rel {
                origins.extend(
                    scan.columns
                        .iter()
                        .map(|read| (read.column, (scan.table.clone(), read.position))),
                );
            }
        });
        let described = |output: &Output| ResultColumn {
            field: Field {
                proto: output.proto.clone(),
                ..output.data_type.described(&output.name)
            },
            is_named: output.is_named,
            origin: origins.get(&output.column).cloned(),
            precision: precisions.get(&output.column).copied(),
            has_collation_c: self.collated.contains(&output.column),
        };
        let columns = outputs.iter().map(described).collect();
        let outputs = outputs.into_iter().map(|output| (output.column, output.data_type)).collect();
        let mut tree =
            Tree { rel, outputs, names: self.names, zone: self.environment.zone.cloned() };
        let searches_unhinted = self.searches && !self.environment.hints.allows_search;
        let Binder { mut privileges, uses, is_for_update, system, indexed_values, .. } = self;
        privileges.keep(&engine::plan::needed(&tree));
        if !indexed_values.is_empty() {
            indexes::read_stored(&mut tree.rel, &indexed_values);
        }
        let uses = Vec::from_iter(uses);
        Bound { tree, columns, privileges, uses, is_for_update, searches_unhinted, system }
    }

    /// How the current text compares names. Those of a GoogleSQL database match in any case (G2).
    pub(crate) fn case(&self) -> DatabaseDialect {
        self.environment.catalog.dialect
    }

    /// The database's default time zone, or `None` for UTC.
    pub(crate) fn zone(&self) -> Option<&'b Zone> {
        self.environment.zone
    }

    /// Creates a column, such as that of a `Let`. The name appears in plans.
    pub(crate) fn new_column(&mut self, name: &str) -> Col {
        self.names.push(name.to_owned());
        Col(self.names.len() as u32 - 1)
    }

    /// The lock mode for tables that neither a change nor `FOR UPDATE` locks (O22, O23).
    fn least_lock(&self) -> Lock {
        if self.environment.hints.locks_exclusively { Lock::Update } else { Lock::Read }
    }

    fn with_lock<T>(&mut self, lock: Lock, bind: impl FnOnce(&mut Self) -> T) -> T {
        let before = std::mem::replace(&mut self.lock, lock);
        let result = bind(self);
        self.lock = before;
        result
    }

    fn count_table(&mut self) -> Result<()> {
        self.tables += 1;
        self.copies += usize::from(self.is_copy);
        if self.copies <= COPIES_MAX {
            return Ok(());
        }
        let message = format!("the statement uses tables and views more than {COPIES_MAX} times");
        Err(Error::new(Code::Limit, message))
    }

    fn count_layer(&mut self) -> Result<()> {
        self.layers += 1;
        if self.layers <= LAYERS_MAX {
            return Ok(());
        }
        let parts = "WITH queries, windows, set operations and pipe operators";
        Err(Error::new(Code::Limit, format!("the statement has more than {LAYERS_MAX} {parts}")))
    }
}

/// The error for a feature that Meridian does not support.
pub(crate) fn refusal(feature: &str) -> Error {
    Error::unsupported(format!("{feature} is not supported"))
}

pub(crate) fn refuse_if(is_used: bool, feature: &str) -> Result<()> {
    if is_used { Err(refusal(feature)) } else { Ok(()) }
}

/// The error for a construct that GoogleSQL forbids.
pub(crate) fn not_allowed(message: impl Into<String>) -> Error {
    Error::new(Code::NotAllowed, message)
}

/// The columns of a primary key, and all columns of its table.
type Dependency = (Vec<Col>, Vec<(Col, Type)>);

/// Compares names in a clause that only GoogleSQL has.
fn is_same(left: &str, right: &str) -> bool {
    DatabaseDialect::GoogleSql.same_name(left, right)
}

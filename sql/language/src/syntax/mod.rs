//! What the parsers of both dialects share: the trees of statements, the walks over them, and the
//! splitting of scripts. Expressions and queries are the trees of `sqlparser`.

pub mod aggregates;
mod ast;
pub(crate) mod calls;
pub(crate) mod chains;
pub mod conflict;
pub mod dml;
pub(crate) mod lock_clause;
pub(crate) mod no_effect;
pub mod operator;
pub mod pending;
pub mod placement;
pub mod session;
pub mod split;
pub mod stored;
pub mod user;
pub mod walk;

pub(crate) use ast::with_nanos;
pub use ast::{
    Ast, BatchCommand, Clauses, CreateTableAs, Creation, DatabaseCommand, Dml, PlacementCommand,
    SchemaCommand, SessionCommand, Show,
};

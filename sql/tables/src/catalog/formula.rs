//! Schema expressions: `DEFAULT`, `ON UPDATE`, generated columns and `CHECK`.
//!
//! This crate does not parse SQL. Catalog records store each expression as text, and [`Formulas`]
//! compiles it. `sql` provides the implementation for real databases, and the schema change
//! simulation uses [`NoFormulas`].

use crate::catalog::uses::Uses;
use crate::catalog::{Catalog, Column, Formula, Object, ZoneSource};
use crate::value::{Row, Type};
use crate::{Error, Result};
use std::sync::Arc;

/// Compiles expressions.
pub trait Formulas: Send + Sync {
    /// Compiles expressions over the columns of a table. `zone` is the database's time zone.
    ///
    /// # Errors
    /// An expression is invalid, or names an unknown column.
    fn compile(
        &self,
        zone: Option<&str>,
        columns: &[Column],
        texts: &[Text<'_>],
    ) -> Result<Arc<dyn Compiled>>;

    /// Binds a view or a function of a catalog, and returns what it uses.
    ///
    /// # Errors
    /// The text is invalid in this catalog, or `Unsupported` if it may be valid.
    fn resolve(&self, _catalog: &Catalog, _object: &Object) -> Result<Uses> {
        Err(Error::unsupported("this program cannot bind views and functions"))
    }

    /// Other texts for a view in PostgreSQL's dialect, which may mean in `new` what it means in `old`.
    /// The first only spells out the names of tables. Each later one changes more (G38).
    fn restate(&self, _old: &Catalog, _new: &Catalog, _view: &Object) -> Vec<String> {
        Vec::new()
    }

    /// A stored text in GoogleSQL as a statement must write it, if that differs.
    fn declarable(&self, _stored: &str) -> Option<String> {
        None
    }

    /// The full names of the protocol buffer fields that an expression reads, and of the types that
    /// it converts from or to text.
    fn proto_names(&self, _columns: &[Column], _text: Text<'_>) -> Vec<String> {
        Vec::new()
    }

    /// Reports the last number that a default has taken from a sequence, for `currval`.
    fn note_number(&self, _moment: Moment<'_>, _sequence: u32, _number: i64) {}

    /// Whether all databases of this process are in strict mode.
    fn is_always_strict(&self) -> bool {
        false
    }
}

/// What the implementation of [`Compiled`] knows about the statement that writes rows, if one does.
pub type Moment<'m> = Option<&'m (dyn std::any::Any + Send + Sync)>;

/// Compiles expressions for a database with a default time zone.
pub(crate) struct InZone<'f> {
    /// The implementation that compiles the expressions.
    pub(crate) formulas: &'f dyn Formulas,
    /// The time zone name, or `None` if the option is not set.
    pub(crate) zone: Option<&'f str>,
}

impl Formulas for InZone<'_> {
    fn compile(
        &self,
        zone: Option<&str>,
        columns: &[Column],
        texts: &[Text<'_>],
    ) -> Result<Arc<dyn Compiled>> {
        self.formulas.compile(zone.or(self.zone), columns, texts)
    }
}

/// The text of an expression.
#[derive(Clone, Copy, Debug)]
pub struct Text<'t> {
    /// The text, as declared.
    pub text: &'t str,
    /// The time zone in which the expression is computed.
    pub zone: &'t ZoneSource,
    /// The type of the target column. A numeric literal is parsed as this type. `None` means that
    /// the expression is a `CHECK` condition.
    pub column: Option<Type>,
    /// The target column, for its protocol buffer type and the descriptors that it keeps.
    pub target: Option<&'t Column>,
}

impl<'t> Text<'t> {
    /// The text of an expression for `target`. Without one, it is a `CHECK` condition.
    pub(crate) fn new(text: &'t str, target: Option<&'t Column>) -> Text<'t> {
        let column = target.map(|target| target.data_type);
        Text { text, zone: &ZoneSource::Database, column, target }
    }

    /// Like [`new`](Self::new), for an expression of a table.
    pub(crate) fn of(formula: &'t Formula, target: Option<&'t Column>) -> Text<'t> {
        Text { zone: &formula.zone, ..Text::new(&formula.text, target) }
    }
}

/// Compiled expressions.
pub trait Compiled: Send + Sync {
    /// The type of each expression, or `None` for an expression that is always NULL.
    fn types(&self) -> &[Option<Type>];

    /// Whether an expression can return different values for identical rows, for example because it
    /// calls a random function.
    fn is_volatile(&self) -> bool;

    /// Returns the values of all expressions for each row. Each input row must have a value for
    /// every column.
    ///
    /// # Errors
    /// An expression fails for a row, for example because of a division by zero.
    fn evaluate(&self, rows: &[Row]) -> Result<Vec<Row>>;

    /// Like [`evaluate`](Self::evaluate), at the time of a statement.
    ///
    /// # Errors
    /// An expression fails.
    fn evaluate_in(&self, rows: &[Row], _moment: Moment<'_>) -> Result<Vec<Row>> {
        self.evaluate(rows)
    }

    /// The positions of the columns that the expressions read, if the compiler reports them.
    fn used(&self) -> Option<&[usize]> {
        None
    }
}

/// The implementation of [`Formulas`] for programs whose schemas have no expressions.
pub struct NoFormulas;

impl Formulas for NoFormulas {
    fn compile(&self, _: Option<&str>, _: &[Column], _: &[Text<'_>]) -> Result<Arc<dyn Compiled>> {
        Err(Error::unsupported("this program cannot evaluate the expressions of the schema"))
    }
}

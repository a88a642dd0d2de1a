//! The statements of a request that creates or changes one database. They are parsed once. What the
//! request adds to them is set in their syntax trees.

use crate::parser::{
    Ast, DatabaseCommand, Keys, Name, PlacementCommand, SchemaCommand, SetOptions,
};
use crate::query::parsed::Parsed;
use crate::query::statement::Statement;
use language::googlesql::indexes::needs_catalog;
use language::postgres::ddl::add_to;
use std::sync::Arc;
use tables::Error;
use tables::Result;
use tables::catalog::{Catalog, Dialect};
use tables::change::Change::{AlterBundle, CreateBundle};
use tables::change::{Change, Plan};
use tables::formula::Formulas;

/// A statement of such a request.
#[derive(Clone)]
pub struct Ddl(Arc<Parsed>);

impl Ddl {
    /// Parses a statement. `ALTER DATABASE` refers to the request's database, whatever its name.
    pub fn parse(sql: &str, dialect: Dialect) -> Result<Ddl> {
        let parsed = if dialect == Dialect::Postgres {
            Parsed::with_width(sql, true)
        } else {
            Parsed::new(sql)
        };
        let ddl = Ddl(Arc::new(parsed?));
        Ok(match *ddl.0.statement() {
            Ast::Placement(PlacementCommand::SetOptions(ref set)) => {
                let set = SetOptions { database: None, ..set.clone() };
                ddl.with(Ast::Placement(PlacementCommand::SetOptions(set)))
            }
            Ast::Database(DatabaseCommand::SetSwitch { switch, is_on, .. }) => ddl
                .with(Ast::Database(DatabaseCommand::SetSwitch { database: None, switch, is_on })),
            Ast::Database(DatabaseCommand::Tune { ref options, ref others, .. }) => {
                let others = others.clone().map(|set| SetOptions { database: None, ..set });
                ddl.with(Ast::Database(DatabaseCommand::Tune {
                    database: None,
                    options: options.clone(),
                    others,
                }))
            }
            _ => ddl,
        })
    }

    fn with(&self, ast: Ast) -> Ddl {
        Ddl(Arc::new(Statement::new(ast, self.0.text.clone()).into()))
    }

    /// Separates the options of `ALTER DATABASE` that are part of the schema from the others.
    pub fn split(self) -> Vec<Ddl> {
        let Ast::Database(DatabaseCommand::Tune { options, others: Some(others), .. }) =
            self.0.statement()
        else {
            return vec![self];
        };
        let own = DatabaseCommand::Tune { database: None, options: options.clone(), others: None };
        let others = PlacementCommand::SetOptions(others.clone());
        vec![self.with(Ast::Placement(others)), self.with(Ast::Database(own))]
    }

    /// The statement, for a session.
    pub fn parsed(&self) -> &Parsed {
        &self.0
    }

    /// Whether the statement defines something in a database. Queries and `COMMIT` do not.
    pub fn is_definition(&self) -> bool {
        match self.0.statement() {
            Ast::Postgres(_) => self.0.postgres_ddl().is_some(),
            Ast::Schema(command) => {
                !matches!(command, SchemaCommand::ShowJobs | SchemaCommand::CancelJob(_))
            }
            Ast::Placement(command) => matches!(
                command,
                PlacementCommand::SetOptions(_)
                    | PlacementCommand::Define(_)
                    | PlacementCommand::Drop { .. }
            ),
            ast => matches!(
                ast,
                Ast::Database(DatabaseCommand::SetSwitch { .. } | DatabaseCommand::Tune { .. })
            ),
        }
    }

    /// Whether the statement is `ALTER DATABASE`, `ANALYZE` or `CREATE TABLE … AS`, which a batch
    /// cannot contain.
    pub fn runs_alone(&self) -> bool {
        match self.0.statement() {
            Ast::Placement(PlacementCommand::SetOptions(set)) => set.keys == Keys::Database,
            Ast::Database(command) => {
                matches!(command, DatabaseCommand::SetSwitch { .. } | DatabaseCommand::Tune { .. })
            }
            Ast::Schema(SchemaCommand::Creation(creation)) => !creation.is_temporary,
            ast => {
                matches!(ast, Ast::Schema(SchemaCommand::Analyze | SchemaCommand::CreateTableAs(_)))
            }
        }
    }

    /// Whether the statement is an `ALTER DATABASE` that needs an existing database. Only the time
    /// zone can be set during creation.
    pub fn runs_after_creation(&self) -> bool {
        let ast = self.0.statement();
        !matches!(ast, Ast::Schema(_)) && self.runs_alone() && ast.schema_change().is_none()
    }

    /// If the statement is about the proto bundle and has no descriptors, returns it with these,
    /// which are in Base64.
    pub fn with_descriptors(&self, descriptors: &str) -> Option<Ddl> {
        let Ast::Schema(SchemaCommand::Change(change @ (CreateBundle(_) | AlterBundle(_)))) =
            self.0.statement()
        else {
            return None;
        };
        let mut change = change.clone();
        if let CreateBundle(bundle) | AlterBundle(bundle) = &mut change
            && bundle.descriptors.replace(descriptors.to_owned()).is_some()
        {
            return None;
        }
        Some(self.with(Ast::Schema(SchemaCommand::Change(change))))
    }

    /// Makes `default_time_zone = NULL` stand for `zone`.
    #[must_use]
    pub fn with_default_zone(self, zone: &str) -> Ddl {
        match self.0.statement() {
            Ast::Placement(PlacementCommand::SetOptions(set)) if set.time_zone == Some(None) => {
                let mut set = set.clone();
                set.time_zone = Some(Some(Name { text: zone.to_owned(), position: None }));
                self.with(Ast::Placement(PlacementCommand::SetOptions(set)))
            }
            _ => self,
        }
    }
}

/// Parses statements.
pub(super) fn parse_all(statements: &[&str]) -> Result<Vec<Ddl>> {
    let all = statements.iter().map(|sql| Ddl::parse(sql, Dialect::GoogleSql));
    Ok(all.collect::<Result<Vec<Ddl>>>()?.into_iter().flat_map(Ddl::split).collect())
}

/// Returns the schema changes that statements make in a catalog.
pub(super) fn changes(
    statements: &[Ddl],
    catalog: Arc<Catalog>,
    formulas: &dyn Formulas,
) -> Result<Vec<Change>> {
    let other =
        || Error::unsupported("a new database takes only statements that change the schema");
    let (mut plan, mut changes) = (Plan::new(catalog), Vec::new());
    let is_expanded = |Ddl(parsed): &Ddl| match parsed.statement() {
        Ast::Schema(SchemaCommand::Change(change)) => needs_catalog(change),
        _ => parsed.postgres_ddl().is_some(),
    };
    let needs_plan = statements.iter().any(is_expanded);
    for Ddl(parsed) in statements {
        match parsed.postgres_ddl() {
            Some(ddl) => changes.extend(crate::query::stack::parsing(|| {
                add_to(&mut plan, ddl, parsed.search_path(), formulas)
            })?),
            None if needs_plan => {
                parsed.statement().schema_change().ok_or_else(other)?;
                changes.extend(parsed.add_to(&mut plan, formulas)?)
            }
            None => changes.push(parsed.schema_change().ok_or_else(other)?),
        }
    }
    Ok(changes)
}

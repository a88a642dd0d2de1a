//! The statements about databases and placement.

use super::Session;
use crate::execute::{placement, show};
use crate::parser::Name;
use crate::parser::{DatabaseCommand, PlacementCommand};
use crate::query::result::{Command, ResultSet};
use crate::query::{NO_PARAMS, Params};
use tables::Error;
use tables::Result;
use tables::catalog::Dialect;
use tables::change::{Change, Element};
use tables::postgres::SqlState;

impl Session {
    /// Runs a database-level statement.
    pub(super) async fn database_command(
        &mut self,
        command: &DatabaseCommand,
    ) -> Result<ResultSet> {
        if !matches!(command, DatabaseCommand::Show) {
            self.check_idle()?;
        }
        let databases = self.database.databases.clone();
        match command {
            DatabaseCommand::Create { name, like, if_not_exists } => {
                let there = databases.list().await?;
                let is_there =
                    there.iter().any(|there| self.database.dialect().same_name(there, &name.text));
                if !(is_there && *if_not_exists) {
                    let created = match like {
                        Some(model) => databases.create_like(&name.text, &model.text).await,
                        None => databases.create(&name.text, &[]).await,
                    };
                    created.map_err(|error| error.at(name.position))?;
                    let (at, text) = (
                        self.database.client.now()?.latest(),
                        format!("CREATE DATABASE {}", name.text),
                    );
                    Box::pin(self.database.note_schema_change(at, text)).await;
                }
                Ok(ResultSet::done(Command::CreateDatabase))
            }
            DatabaseCommand::Drop { name, if_exists } => {
                let dialect = self.database.dialect();
                if dialect.same_name(self.database.name(), &name.text) {
                    let message = format!("this session uses database `{}`", self.database.name());
                    return Err(Error::schema(message)
                        .at(name.position)
                        .with_hint("run USE main first"));
                }
                let there = databases.list().await?;
                let is_there = there.iter().any(|there| dialect.same_name(there, &name.text));
                if !is_there && !if_exists && dialect == Dialect::Postgres {
                    return Err(SqlState::InvalidCatalogName
                        .error(format!("database \"{}\" does not exist", name.text)));
                }
                if is_there || !if_exists {
                    let (at, text) = (
                        self.database.client.now()?.latest(),
                        format!("DROP DATABASE {}", name.text),
                    );
                    let dropped = databases.drop_database(&name.text).await;
                    dropped.map_err(|error| error.at(name.position))?;
                    Box::pin(self.database.note_schema_change(at, text)).await;
                }
                Ok(ResultSet::done(Command::DropDatabase))
            }
            DatabaseCommand::Use(name) => {
                let opened = databases.open(&name.text).await;
                let mut opened = opened.map_err(|error| error.at(name.position))?;
                if let Some(user) = &self.database.user {
                    opened = opened.as_user(user).await?;
                    opened.check_entry()?;
                }
                let is_same = opened.is_same(&self.database);
                self.database =
                    opened.with_temporary(self.database.temporary.clone().filter(|_| is_same));
                Ok(ResultSet::done(Command::Use))
            }
            DatabaseCommand::SetSwitch { database, switch, is_on } => {
                let prefix = self.prefix_of(database.as_ref()).await?;
                let receipt =
                    databases.schema_of(prefix).await?.set_switch(*switch, *is_on).await?;
                self.has_committed(receipt.clone());
                Ok(ResultSet::done(Command::Alter).committed(receipt))
            }
            DatabaseCommand::Tune { database, options, others } => {
                let prefix = self.prefix_of(database.as_ref()).await?;
                if let Some(set) = others {
                    placement::set_options(&self.database, set, &NO_PARAMS).await?;
                }
                let change = [Change::SetOptions(Element::Database, options.clone())];
                let made = tables::batch::run(
                    &databases.schema_of(prefix).await?,
                    &change,
                    None,
                    &|| {},
                    &mut Vec::new(),
                )
                .await?;
                self.has_committed(made.receipt.clone());
                Ok(ResultSet::done(Command::Alter).committed(made.receipt))
            }
            DatabaseCommand::Show => show::databases(&self.database).await,
        }
    }

    /// The prefix of the database that `ALTER DATABASE` means.
    async fn prefix_of(&self, database: Option<&Name>) -> Result<tables::Prefix> {
        let Some(name) = database else { return Ok(self.database.prefix()) };
        self.database.databases.prefix_of(&name.text).await.map_err(|error| error.at(name.position))
    }

    /// Runs a key placement statement.
    pub(super) async fn placement_command(
        &mut self,
        command: &PlacementCommand,
        params: &Params,
    ) -> Result<ResultSet> {
        if !matches!(command, PlacementCommand::ShowRanges(_) | PlacementCommand::ShowPlacements) {
            self.check_idle()?;
        }
        let db = &*self.database;
        let result = match command {
            PlacementCommand::Move(requested) => {
                let on_progress = |done| {
                    if let Some(watcher) = &self.watcher {
                        watcher(done);
                    }
                };
                let (result, at) =
                    placement::move_keys(db, requested, params, &on_progress).await?;
                self.token.observe(at);
                result
            }
            PlacementCommand::SetOptions(set) => placement::set_options(db, set, params).await?,
            PlacementCommand::Define(define) => placement::define(db, define).await?,
            PlacementCommand::Drop { name, if_exists } => {
                placement::drop(db, name, *if_exists).await?
            }
            PlacementCommand::ShowRanges(table) => placement::ranges(db, table.as_ref()).await?,
            PlacementCommand::ShowPlacements => placement::placements(db).await?,
        };
        if let Some(receipt) = &result.receipt {
            self.has_committed(receipt.clone());
        }
        Ok(result)
    }
}

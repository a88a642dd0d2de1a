//! Executes statements, and sends their rows.

use super::report::CACHED_PLAN;
use super::settings::ISOLATION;
use super::settings::on_or_off;
use super::state::Named;
use super::statements::{Portal, Statement, no_portal};
use super::{Client, Column, Connection, Formats, Reply, Report, Status};
use crate::execute::session::timeout::{Timer, within};
use crate::parser::{Ast, DatabaseCommand, SchemaCommand, TransactionKind};
use crate::query::NO_PARAMS;
use crate::query::Params;
use crate::query::parsed::Parsed;
use crate::query::result::{self, ResultSet};
use crate::query::statement::StatementKind;
use language::postgres::parse::{Command, Copy, Ddl};
use proto::locking::TableMode;
use scalar::postgres::session::unknown_setting;
use scalar::postgres::{Connection as _, Port as _, binary, text};
use scalar::{Datum, Zone};
use std::sync::Arc;
use tables::postgres::SqlState;
use tables::{Error, Result, Row, Value};

/// The buffer for a row begins with this size.
const ROW_BYTES: usize = 512;

/// The rows of a result that the client has not got yet.
pub(super) struct Rows {
    pub columns: Arc<[Column]>,
    result: ResultSet,
    page: std::vec::IntoIter<Row>,
    /// Whether the statement has committed. Then no interrupt may make it look as if it had failed.
    is_of_commit: bool,
    /// Whether no page follows.
    is_at_end: bool,
}

/// What a statement has left to send.
#[expect(clippy::large_enum_variant, reason = "it is only returned")]
enum Outcome {
    Rows(Rows),
    /// A tag other than the statement's own.
    Tag(String),
    Done,
}

/// One request to run a statement.
pub(super) struct Call<'c> {
    pub timer: Timer,
    pub client: &'c mut dyn Client,
    /// Whether no other statement follows in the batch.
    pub is_last: bool,
    /// Whether the client must be told about the columns, as in a simple query.
    describes: bool,
}

impl Rows {
    pub(super) fn of(result: ResultSet) -> Option<Rows> {
        Column::of(&result).map(|columns| Rows::new(columns, result))
    }

    fn new(columns: Arc<[Column]>, result: ResultSet) -> Rows {
        Rows {
            columns,
            is_of_commit: result.receipt.is_some(),
            is_at_end: false,
            result,
            page: Vec::new().into_iter(),
        }
    }
}

fn tag_of(parsed: &Parsed) -> &'static str {
    parsed.facts.as_ref().map_or("", |facts| facts.tag)
}

fn counted(tag: &str, count: u64) -> String {
    let between = match tag {
        "INSERT" => " 0 ",
        "SELECT" | "UPDATE" | "DELETE" | "FETCH" | "MOVE" | "COPY" => " ",
        "" => return "SHOW".to_owned(),
        _ => return tag.to_owned(),
    };
    [tag, between, itoa::Buffer::new().format(count)].concat()
}

/// Refuses a timestamp that PostgreSQL's formats would cut. As a key, it would then miss its row.
#[inline]
pub(super) fn check_micros(value: &Value, column: &str) -> Result<()> {
    match value {
        Value::Timestamp(at) if at.nanos != 0 => Err(SqlState::DatetimeFieldOverflow
            .error(format!("column \"{column}\" has a time with nanoseconds, but PostgreSQL's formats hold only microseconds"))
            .with_hint("Cast the column to timestamptz(6) to round it, or read it through another interface.")),
        Value::Array(elements) => elements.iter().try_for_each(|of| check_micros(of, column)),
        _ => Ok(()),
    }
}

/// Appends the number of values, and each with its length.
pub(super) fn write_row(
    to: &mut Vec<u8>,
    row: &Row,
    columns: &[Column],
    formats: &Formats,
    zone: Option<&Zone>,
    text: &mut String,
) -> Result<()> {
    to.extend((row.len() as i16).to_be_bytes());
    for (index, (value, column)) in row.iter().zip(columns).enumerate() {
        check_micros(value, &column.name)?;
        let mut digits = itoa::Buffer::new();
        let shown: &str = match (value, &column.data_type) {
            (Value::String(own), scalar::Type::String) => own,
            _ if value.is_null() || formats.is_binary(index) => {
                binary::write_sized(to, &Datum::from(value), &column.data_type)?;
                continue;
            }
            (Value::Int64(int), scalar::Type::Int64) => digits.format(*int),
            _ => {
                text.clear();
                text::write(text, &Datum::from(value), &column.data_type, zone)?;
                text
            }
        };
        to.extend_from_slice(&(shown.len() as i32).to_be_bytes());
        to.extend_from_slice(shown.as_bytes());
    }
    Ok(())
}

impl Connection {
    pub(super) async fn run_simple(
        &mut self,
        parsed: &Arc<Parsed>,
        is_last: bool,
        client: &mut dyn Client,
    ) -> Result<()> {
        let statement = Arc::new(Statement {
            parsed: parsed.clone(),
            parameters: Vec::new(),
            columns: None,
            checked: None,
            bound: None,
        });
        let mut portal = self.portal(statement, Params::new(), Formats::default());
        let mut call = Call { timer: self.state.timer(), client, is_last, describes: true };
        let tag = self.run_portal(&mut portal, None, &mut call).await?;
        self.complete(tag, &mut call).await
    }

    pub(super) async fn execute(
        &mut self,
        name: &str,
        limit: Option<u64>,
        is_last: bool,
        client: &mut dyn Client,
    ) -> Result<()> {
        let (name, mut portal) = self.portals.remove_entry(name).ok_or_else(|| no_portal(name))?;
        self.source = (portal.statement.parsed.text.clone(), 0);
        let mut call = Call { timer: self.state.timer(), client, is_last, describes: false };
        let tag = self.run_portal(&mut portal, limit, &mut call).await?;
        self.portals.insert(name, portal);
        self.complete(tag, &mut call).await
    }

    /// The error of a commit must take the place of the last tag. `None` means that rows are left.
    async fn complete(&mut self, tag: Option<String>, call: &mut Call<'_>) -> Result<()> {
        if call.is_last {
            self.end_implicit().await?;
        }
        self.state.advisory.settle().await;
        call.client.send(match tag.as_deref() {
            None => Reply::Suspended,
            Some("") => Reply::Empty,
            Some(tag) => Reply::Done(tag),
        });
        let Some(delivered) = call.client.pace() else { return Ok(()) };
        within(&call.timer, delivered)
            .await
            .or_else(|error| if call.is_last { Ok(()) } else { Err(error) })
    }

    async fn run_portal(
        &mut self,
        portal: &mut Portal,
        limit: Option<u64>,
        call: &mut Call<'_>,
    ) -> Result<Option<String>> {
        let statement = portal.statement.clone();
        self.state.presence.begin_statement(&statement.parsed.text);
        self.check_usable(&statement.parsed)?;
        let mut tag = tag_of(&statement.parsed);
        if let Some(Command::Execute { name, .. }) = statement.parsed.command() {
            tag = tag_of(&self.statement(name)?.parsed);
        }
        if !std::mem::replace(&mut portal.has_run, true) {
            match self.run(&statement, portal, call).await? {
                Outcome::Rows(rows) => {
                    announce(&statement, &rows, &portal.formats, call)?;
                    portal.rows = Some(rows);
                }
                Outcome::Tag(tag) => return Ok(Some(tag)),
                Outcome::Done => return Ok(Some(tag.to_owned())),
            }
        }
        let Some(rows) = &mut portal.rows else {
            return Err(
                SqlState::ObjectNotInPrerequisiteState.error("the portal cannot be run again")
            );
        };
        let count = self.send_rows(rows, limit, Some(&portal.formats), call).await?;
        Ok((limit != Some(count)).then(|| counted(tag, count)))
    }

    /// Sends at most `limit` rows, and returns their number. Without formats, it skips them.
    async fn send_rows(
        &mut self,
        rows: &mut Rows,
        limit: Option<u64>,
        formats: Option<&Formats>,
        call: &mut Call<'_>,
    ) -> Result<u64> {
        let (values, columns) = (self.state.values(), rows.columns.clone());
        let (mut count, mut bytes, mut text) = (0, Vec::with_capacity(ROW_BYTES), String::new());
        while limit != Some(count)
            && let Some(row) = self.next_row(rows, call).await?
        {
            count += 1;
            if let Some(formats) = formats {
                bytes.clear();
                write_row(
                    &mut bytes,
                    &row,
                    &columns,
                    formats,
                    values.scope.zone.as_ref(),
                    &mut text,
                )?;
                call.client.send(Reply::Row(&bytes));
            }
        }
        Ok(count)
    }

    pub(super) async fn next_row(
        &mut self,
        rows: &mut Rows,
        call: &mut Call<'_>,
    ) -> Result<Option<Row>> {
        if let Some(row) = rows.page.next() {
            return Ok(Some(row));
        }
        if rows.is_at_end {
            return Ok(None);
        }
        let is_of_commit = rows.is_of_commit;
        let page = async {
            if let Some(delivered) = call.client.pace() {
                delivered.await?;
            }
            let page = rows.result.next_batch().await?;
            self.state.rest().await;
            Ok(page)
        };
        let page =
            if is_of_commit { page.await } else { within(&call.timer, Box::pin(page)).await };
        rows.page = page?.unwrap_or_default().into_iter();
        rows.is_at_end = rows.result.is_drained();
        Ok(rows.page.next())
    }

    /// Starts a query or a change.
    pub(super) async fn start(
        &mut self,
        parsed: &Parsed,
        params: &Params,
        is_alone: bool,
        timer: &Timer,
    ) -> Result<ResultSet> {
        let foreign = || Error::internal("the statement is in another dialect");
        let attached = if self.is_attached(parsed) {
            None
        } else {
            Some(Box::new(self.attached(parsed).ok_or_else(foreign)?))
        };
        let parsed = attached.as_deref().unwrap_or(parsed);
        let varied = self.varied.as_ref().map(|settings| {
            Box::new(parsed.with(|run| {
                run.plan_with(**settings);
                run.is_profiled = true;
            }))
        });
        let parsed = varied.as_deref().unwrap_or(parsed);
        let writes = (parsed.is_dml() || parsed.needs_locks()).then(|| tag_of(parsed));
        // A locking query always gets a transaction (G47).
        let shares = parsed.locks_rows() && writes.is_none() && self.state.is_read_committed();
        self.enter(writes, is_alone && !shares).await?;
        if parsed.shows_schema {
            let named = |(name, statement): (&String, &Arc<Statement>)| {
                (!name.is_empty()).then(|| (name.clone(), statement.parsed.text.clone()))
            };
            let cursors = self
                .portals
                .iter()
                .filter_map(|(name, portal)| named((name, &portal.statement)))
                .collect();
            self.state.set_named(Named {
                cursors,
                statements: self.statements.iter().filter_map(named).collect(),
            });
        }
        self.session.check_access(parsed).await?;
        if self.state.values().is_partitioned
            && !self.session.in_transaction()
            && parsed.kind() == StatementKind::RowChange
        {
            let database = self.session.database().clone();
            let count = within(timer, Box::pin(database.run_partitioned(parsed, params))).await?;
            return Ok(ResultSet::changed(result::Command::Update, count));
        }
        if !self.pipeline.next.is_empty() {
            Box::pin(self.read_ahead((parsed, params), timer)).await?;
        }
        self.session.data_within(timer, parsed, params).await
    }

    /// Reads the keys of a change, and of those that follow it (K13).
    async fn read_ahead(&mut self, first: (&Parsed, &Params), timer: &Timer) -> Result<()> {
        let mut next = std::mem::take(&mut self.pipeline.next);
        for (parsed, _) in &mut next {
            if !self.is_attached(parsed) {
                *parsed = self.attached(parsed).map_or(parsed.clone(), Arc::new);
            }
        }
        let all =
            [first].into_iter().chain(next.iter().map(|(parsed, params)| (&**parsed, params)));
        within(timer, Box::pin(self.session.read_ahead(&Vec::from_iter(all)))).await
    }

    async fn run(
        &mut self,
        statement: &Statement,
        portal: &mut Portal,
        call: &mut Call<'_>,
    ) -> Result<Outcome> {
        let (parsed, params) = (&*statement.parsed, &portal.params);
        match parsed.statement() {
            Ast::Query(_) | Ast::Dml(..) | Ast::Explain { .. } | Ast::ExplainChange { .. } => {
                if (parsed.is_dml() || parsed.has_steps()) && statement.columns.is_some() {
                    Box::pin(self.check_returned(statement)).await?;
                }
                let result = self.start(parsed, params, call.is_last, &call.timer).await?;
                Ok(match statement.columns_of(&result) {
                    Some(columns) => Outcome::Rows(Rows::new(columns, result)),
                    None => Outcome::Tag(counted(tag_of(parsed), result.affected.unwrap_or(0))),
                })
            }
            Ast::Session(command) => {
                let tag = if parsed.facts.as_ref().is_some_and(|facts| facts.chains) {
                    Box::pin(self.chain(command, call.client)).await?
                } else {
                    Box::pin(self.control(command, call.is_last, call.client)).await?
                };
                Ok(tag.map_or(Outcome::Done, |tag| Outcome::Tag(tag.to_owned())))
            }
            Ast::Postgres(command) => {
                Box::pin(self.run_command(command, statement, portal, call)).await
            }
            Ast::Schema(SchemaCommand::Analyze) => {
                self.session.check_access(parsed).await?;
                within(&call.timer, Box::pin(self.session.database().analyze()))
                    .await
                    .map(|()| Outcome::Done)
            }
            _ => Box::pin(self.administer(parsed, params, call)).await,
        }
    }

    /// Runs one of Meridian's own `SHOW` statements. It uses the transaction only for its DDL.
    pub(super) async fn shown(&mut self, parsed: &Parsed, params: &Params) -> Result<ResultSet> {
        if matches!(parsed.statement(), Ast::Show(_)) && self.session.draft().is_some() {
            return self.session.run_parsed(parsed, params).await;
        }
        self.session.successor().run_parsed(parsed, params).await
    }

    /// Runs a statement that changes the schema, or administers Meridian.
    async fn administer(
        &mut self,
        parsed: &Parsed,
        params: &Params,
        call: &mut Call<'_>,
    ) -> Result<Outcome> {
        if parsed.only_reads() {
            return Ok(
                Rows::of(self.shown(parsed, params).await?).map_or(Outcome::Done, Outcome::Rows)
            );
        }
        if matches!(parsed.statement(), Ast::Schema(_))
            || matches!(parsed.command(), Some(Command::Ddl(_)))
            || self.state.modes().0
        {
            self.check_writable(tag_of(parsed))?;
        }
        if parsed.changes_schema() && self.session.database().has_atomic_ddl() {
            self.enter(None, call.is_last).await?;
        } else {
            self.leave_transaction().await?;
        }
        if let Ast::Database(DatabaseCommand::Drop { name, .. }) = parsed.statement()
            && parsed.facts.as_ref().is_some_and(|facts| !facts.is_forced)
        {
            self.session.check_access(parsed).await?;
            within(&call.timer, Box::pin(self.state.check_unused(&name.text))).await?;
        }
        let attached = self.attached(parsed);
        let copies = match parsed.postgres_ddl() {
            Some(Ddl::Temporary(ddl, _)) => Some(&**ddl),
            ddl => ddl,
        };
        // A transaction watches the timer itself, because it must not leave a commit.
        let is_timed =
            matches!(parsed.postgres_ddl(), Some(Ddl::CreateTableAs { materialized: None, .. }))
                && !self.state.advisory.has_any();
        let run = self.session.run_parsed(attached.as_ref().unwrap_or(parsed), params);

        let result = if is_timed { within(&call.timer, run).await } else { run.await }?;
        self.has_defined |= result.receipt.is_some();
        call.client.send(Reply::Administered(parsed.text()));
        let hears = matches!(
            self.state.values().get("client_min_messages"),
            Some("notice" | "log" | "debug" | "debug1" | "debug2")
        );
        for notice in std::mem::take(&mut self.session.notices).into_iter().filter(|_| hears) {
            call.client.send(Reply::Notice(&Report::new(
                "NOTICE",
                &SqlState::SuccessfulCompletion.error(notice),
            )));
        }
        let tag = match (result.affected, tag_of(parsed)) {
            (Some(count), _)
                if matches!(copies, Some(Ddl::CreateTableAs { has_data: true, .. })) =>
            {
                counted("SELECT", count)
            }
            _ if matches!(copies, Some(Ddl::CreateTableAs { materialized: None, .. })) => {
                "CREATE TABLE AS".to_owned()
            }
            (_, "") => result.command.to_string(),
            (_, tag) => tag.to_owned(),
        };
        Ok(Rows::of(result).map_or(Outcome::Tag(tag), Outcome::Rows))
    }

    async fn run_command(
        &mut self,
        command: &Command,
        statement: &Statement,
        portal: &mut Portal,
        call: &mut Call<'_>,
    ) -> Result<Outcome> {
        let parsed = &*statement.parsed;
        if matches!(command, Command::Set { .. } | Command::SetDefaults(_) | Command::ResetAll) {
            // The batch is one transaction, so new defaults apply only to the next one.
            let (is_read_only, level) = self.state.modes();
            self.state.set_modes(is_read_only, level);
        }
        match command {
            Command::DiscardTemporary => self.session.discard_temporary()?,
            Command::Nothing => {}
            Command::DiscardSequences => self.state.forget_numbers(),
            Command::Set { name, value, is_local } => {
                drop(self.state.set(name, value.as_deref(), *is_local)?)
            }
            Command::SetDefaults(modes) => {
                let level = modes.level.map(|level| (ISOLATION, level.name()));
                let kind = modes.kind.map(|kind| {
                    ("default_transaction_read_only", on_or_off(kind == TransactionKind::ReadOnly))
                });
                level.into_iter().chain(kind).try_for_each(|(name, value)| {
                    self.state.set(name, Some(value), false).map(drop)
                })?;
            }
            Command::Show(name) => return self.show(name.as_deref()).map(Outcome::Rows),
            Command::ResetAll => self.state.reset_all()?,
            Command::DiscardAll if self.status() != Status::Idle => {
                return Err(SqlState::ActiveSqlTransaction
                    .error("DISCARD ALL cannot run inside a transaction block"));
            }
            Command::DiscardAll => {
                self.leave_transaction().await?;
                self.former_role.get_or_insert_with(|| self.session.database().clone());
                self.session.session_command(&crate::parser::SessionCommand::ResetAll).await?;
                self.state.set_role(None)?;
                self.state.reset_all()?;
                self.session.discard_temporary()?;
                self.statements.clear();
                self.state.forget_numbers();
                self.state.advisory.unlock_all(false).await;
                self.portals.clear();
            }
            Command::Prepare { name, types, statement } => {
                let (catalog, values) = (self.session.catalog().await, self.state.values());
                let resolved = types.iter().map(|name| {
                    Ok(Some(
                        name.clone()
                            .resolved(&catalog, &values.scope.options.search_path)?
                            .data_type(),
                    ))
                });
                let types = resolved.collect::<Result<_>>()?;
                self.prepare_as(name, statement, types).await.map_err(Error::without_position)?;
            }
            Command::Execute { name, arguments } => {
                self.check_current(name).await?;
                let statement = self.statement(name)?.clone();
                let params = self.arguments(&statement, arguments).await?;
                let mut portal = self.portal(statement.clone(), params, Formats::default());
                if statement.parsed.command().is_some() {
                    return Err(Error::unsupported(
                        "EXECUTE of this kind of statement is not supported",
                    ));
                }
                return Box::pin(self.run(&statement, &mut portal, call))
                    .await
                    .map_err(Error::without_position);
            }
            Command::Deallocate(None) => self.statements.retain(|name, _| name.is_empty()),
            Command::Deallocate(Some(name)) => {
                self.statement(name).map(drop).map(|()| drop(self.statements.remove(name)))?
            }
            Command::Declare { name, holds, is_binary, query } => {
                let cursor = self
                    .declare(query, statement, &portal.params, *holds, call)
                    .await
                    .map_err(Error::without_position)?;
                self.add_portal(
                    name,
                    Portal { holds: *holds, formats: Formats(vec![*is_binary]), ..cursor },
                )?;
            }
            Command::Fetch { name, count, is_move } => {
                let (name, mut cursor) =
                    self.portals.remove_entry(name).ok_or_else(|| no_portal(name))?;
                let formats =
                    if call.describes { cursor.formats.clone() } else { portal.formats.clone() };
                let fetched = self
                    .fetch(&mut cursor, *count, (!is_move).then_some((statement, &formats)), call)
                    .await?;
                self.portals.insert(name, cursor);
                return Ok(Outcome::Tag(counted(tag_of(parsed), fetched)));
            }
            Command::Close(None) => self.portals.clear(),
            Command::Close(Some(name)) => {
                drop(self.portals.remove(name).ok_or_else(|| no_portal(name))?)
            }
            Command::Copy(Copy::From { table, columns, options }) => {
                return Ok(Outcome::Tag(counted(
                    "COPY",
                    self.copy_in(parsed, table, columns.as_deref(), options, call).await?,
                )));
            }
            Command::Copy(Copy::To { query, table, options }) => {
                let own = match table {
                    Some(table) => Some(self.query_of_table(parsed, table).await?),
                    None => None,
                };
                let query = own.as_ref().unwrap_or(query);
                return Ok(Outcome::Tag(counted(
                    "COPY",
                    self.copy_out(query, options, call).await?,
                )));
            }
            Command::SetConstraints { .. } | Command::Truncate { restarts: true, .. } => {
                self.enter(
                    matches!(command, Command::Truncate { .. }).then(|| tag_of(parsed)),
                    call.is_last,
                )
                .await?;
                let attached = self.attached(parsed);
                self.session.run_parsed(attached.as_ref().unwrap_or(parsed), &NO_PARAMS).await?;
            }
            Command::Truncate { tables, cascades, .. } => {
                self.enter(Some(tag_of(parsed)), call.is_last).await?;
                let attached = self.attached(parsed);
                self.session
                    .truncate_all(
                        call.timer.clone(),
                        tables,
                        *cascades,
                        attached.as_ref().unwrap_or(parsed),
                    )
                    .await?;
            }
            Command::Lock { tables, mode, may_wait } => {
                let only_reads = *mode == TableMode::AccessShare;
                self.enter((!only_reads).then(|| tag_of(parsed)), call.is_last).await?;
                let attached = self.attached(parsed);
                self.session
                    .lock_tables(
                        call.timer.clone(),
                        tables,
                        (*mode, *may_wait),
                        attached.as_ref().unwrap_or(parsed),
                    )
                    .await?;
            }
            Command::SetForDatabase { .. } | Command::CreateDatabase(_) | Command::Ddl(_) => {
                return self.administer(parsed, &portal.params, call).await;
            }
        }
        Ok(Outcome::Done)
    }

    fn show(&self, name: Option<&str>) -> Result<Rows> {
        let shown = |at: Option<truetime::Timestamp>| {
            let zone = self.state.values().scope.zone.clone();
            let text = |at| {
                text::show(&Datum::from(&Value::from(at)), &scalar::Type::Timestamp, zone.as_ref())
            };
            Ok::<_, Error>(vec![vec![at.map(text).transpose()?.map_or(Value::Null, Value::String)]])
        };
        let rows = match name {
            Some("spanner.commit_timestamp") => {
                shown(self.session.last_commit().map(|receipt| receipt.timestamp))?
            }
            Some("spanner.read_timestamp") => shown(self.session.last_read())?,
            Some(name) => {
                vec![vec![self.state.setting(name).ok_or_else(|| unknown_setting(name))?.into()]]
            }
            None => self
                .state
                .all_settings()
                .into_iter()
                .map(|(name, value)| vec![name.into(), value.into(), Value::Null])
                .collect(),
        };
        let result = ResultSet::done(result::Command::Show);
        Ok(Rows {
            columns: Column::of_setting(name),
            result,
            page: Vec::into_iter(rows),
            is_of_commit: false,
            is_at_end: true,
        })
    }

    async fn declare(
        &mut self,
        query: &str,
        outer: &Statement,
        params: &Params,
        holds: bool,
        call: &mut Call<'_>,
    ) -> Result<Portal> {
        if !holds && call.is_last && !self.session.in_transaction() {
            return Err(SqlState::NoActiveSqlTransaction
                .error("DECLARE CURSOR can only be used in transaction blocks"));
        }
        let query = self.parse(query, 0)?;
        let mut statement =
            self.prepare(query, outer.parameters.iter().cloned().map(Some).collect()).await?;
        let mut result = self.start(&statement.parsed, params, call.is_last, &call.timer).await?;
        if holds && self.session.in_transaction() {
            result = within(
                &call.timer,
                Box::pin(result.gathered(self.session.database().engine.memory.share())),
            )
            .await?;
        }
        let rows = Rows::of(result);
        statement.columns = rows.as_ref().map(|rows| rows.columns.clone());
        Ok(Portal {
            rows,
            has_run: true,
            ..self.portal(Arc::new(statement), Params::new(), Formats::default())
        })
    }

    /// `to` has the statement that the rows are sent for. Without it, they are skipped.
    async fn fetch(
        &mut self,
        cursor: &mut Portal,
        count: Option<u64>,
        to: Option<(&Statement, &Formats)>,
        call: &mut Call<'_>,
    ) -> Result<u64> {
        if cursor.statement.parsed.kind() == StatementKind::Query
            && !std::mem::replace(&mut cursor.has_run, true)
        {
            cursor.rows = Rows::of(
                self.start(&cursor.statement.parsed, &cursor.params, false, &call.timer).await?,
            );
        }
        let rows = cursor.rows.as_mut().ok_or_else(|| {
            SqlState::ObjectNotInPrerequisiteState.error("the portal has no rows")
        })?;
        to.map(|(statement, formats)| announce(statement, rows, formats, call)).transpose()?;
        self.send_rows(rows, count, to.map(|(_, formats)| formats), call).await
    }
}

/// Tells the client about the columns, or checks that they are the ones that it knows.
fn announce(
    statement: &Statement,
    rows: &Rows,
    formats: &Formats,
    call: &mut Call<'_>,
) -> Result<()> {
    if call.describes {
        call.client.send(Reply::Columns(&rows.columns, formats));
        return Ok(());
    }
    check_columns(statement, &rows.columns)
}

pub(super) fn check_columns(statement: &Statement, columns: &[Column]) -> Result<()> {
    fn shape(column: &Column) -> (&str, u32, i32) {
        (&column.name, column.type_oid, column.modifier)
    }
    if statement.columns.as_ref().is_some_and(|known| {
        std::ptr::eq(&**known, columns) || known.iter().map(shape).eq(columns.iter().map(shape))
    }) {
        return Ok(());
    }
    Err(Error::unsupported("cached plan must not change result type").with_object(CACHED_PLAN, ""))
}

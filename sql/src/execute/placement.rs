//! Key placement: moves, placement options, and the retention of old versions.
//!
//! Placement statements are not part of the session's transaction. `MOVE` runs its own
//! transactions, and `SHOW` returns the current state.

pub(crate) mod dump;
mod indexes;

use super::{Database, show};
use crate::parser::PlacementCommand;
use crate::parser::placement::retention_text;
use crate::parser::{Ast, DefinePlacement, Keys, Move, Name, SetOptions, parse};
use crate::query::Params;
use crate::query::result::{Command, ResultColumn, ResultSet, RowStream};
use crate::query::stored::constant;
use proto::{GroupId, Key, KeyRange};
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::Result;
use tables::catalog::{Catalog, Table};
use tables::databases::all_keys;
use tables::{Error, Position, Prefix};
use tables::{Type, Value};
use truetime::Timestamp;
use txn::client::{MovedRange, Retryable, TimestampBound, Watcher};

/// The columns of `SHOW RANGES`.
const RANGE_COLUMNS: [&str; 4] = ["table", "from", "to", "group"];

/// Runs `MOVE`. Returns how much was moved and when, and how long other transactions were blocked.
pub(crate) async fn move_keys(
    db: &Database,
    requested: &Move,
    params: &Params,
    on_progress: Watcher<'_>,
) -> Result<(ResultSet, Timestamp)> {
    let MovedRange { versions, bytes, at, locked, .. } =
        carry(db, requested, params, on_progress).await?;
    let int = |n: u64| Value::Int64(i64::try_from(n).unwrap_or(i64::MAX));
    let since = (at > Timestamp::MIN).then(|| i64::try_from(at.micros()).ok()).flatten();
    let columns = [
        ("versions", Type::Int64, int(versions)),
        ("bytes", Type::Int64, int(bytes)),
        ("moved_at", Type::Timestamp, since.map_or(Value::Null, Value::from_micros)),
        ("locked_ms", Type::Float64, Value::Float64(locked.as_micros() as f64 / 1e3)),
    ];
    let (columns, row) = columns
        .into_iter()
        .map(|(name, data_type, value)| (ResultColumn { name: name.to_owned(), data_type }, value))
        .unzip();
    Ok((ResultSet::rows(Command::Move, columns, RowStream::Ready(vec![row])), at))
}

impl Database {
    /// Moves a directory, specified in `MOVE DIRECTORY` syntax, such as `account ('a')`. `on_progress`
    /// receives progress updates.
    ///
    /// # Errors
    /// Fails with the same errors as the `MOVE` statement.
    pub async fn move_directory(
        &self,
        directory: &str,
        to: GroupId,
        on_progress: Watcher<'_>,
    ) -> Result<MovedRange> {
        match parse(&format!("MOVE DIRECTORY {directory} TO GROUP {}", to.0))? {
            Ast::Placement(PlacementCommand::Move(requested)) => {
                carry(self, &requested, &Params::default(), on_progress).await
            }
            _ => Err(Error::syntax(format!("invalid directory `{directory}`"))),
        }
    }
}

impl Database {
    /// Splits a root table at the given values of its first key column, and distributes the parts
    /// across the groups. The values must be in key order.
    ///
    /// The part before the first value is not moved. The other parts are assigned round-robin to
    /// all data groups except the first. Call this ahead of an expected load instead of waiting for
    /// automatic splits. A part that is already in its target group is not moved again.
    ///
    /// # Errors
    /// The table does not exist, or a move fails.
    pub async fn deal(&self, table: &str, split_points: &[Value]) -> Result<()> {
        let catalog = catalog_now(self).await?;
        let table = catalog.table(table)?;
        let groups: Vec<GroupId> = self.client.groups_there().await?.into_iter().skip(2).collect();
        if groups.is_empty() {
            return Ok(()); // there is only one data group
        }
        let first =
            |value: &Value| Key::from(table.layout().encode_prefix(std::slice::from_ref(value)));
        let ends = split_points.iter().skip(1).map(first).chain([table.range().end]);
        for ((cut, end), to) in split_points.iter().zip(ends).zip(groups.iter().cycle()) {
            let range = KeyRange { start: first(cut), end };
            self.client.move_range(&range, *to, &|_| {}).await?;
        }
        Ok(())
    }

    /// Returns a human-readable description of a range: the tables it covers, and where it starts
    /// and ends in each.
    pub async fn range_name(&self, range: &KeyRange) -> String {
        let catalog = self.catalog().await;
        let roots = catalog.tables().filter(|table| table.interleave().is_none());
        let inside = roots.filter(|table| table.range().overlaps(range)).map(|table| {
            let whole = table.range();
            let ends = [&whole.end, &range.end].into_iter().filter(|end| !end.is_empty()).min();
            let start = whole.start.clone().max(range.start.clone());
            let part = KeyRange { start, end: ends.cloned().unwrap_or_default() };
            let [from, to] = range_text(&catalog, table, &part);
            if part == whole {
                table.name().to_owned()
            } else {
                format!("{} {from} to {to}", table.name())
            }
        });
        let inside: Vec<String> = inside.collect();
        if inside.is_empty() { "no rows yet".into() } else { inside.join(", ") }
    }
}

async fn carry(
    db: &Database,
    requested: &Move,
    params: &Params,
    on_progress: Watcher<'_>,
) -> Result<MovedRange> {
    let ranges = ranges_of(&*db.catalog().await, &requested.keys, params)?;
    if requested.to == GroupId::ROOT {
        return Err(Error::schema("tables cannot be in the root group").at(requested.position));
    }
    let groups = db.client.groups_there().await?;
    if !groups.contains(&requested.to) {
        return Err(Error::schema(format!("group {} does not exist", requested.to))
            .at(requested.position)
            .with_hint(format!("tables can be in {}", groups_text(&groups))));
    }
    for range in &ranges {
        is_in_place(db, range, requested).await?;
    }
    let mut whole = MovedRange::default();
    for range in &ranges {
        let before = whole;
        let moved =
            db.client.move_range(range, requested.to, &|done| on_progress(sum(before, done))).await;
        let moved = moved.map_err(|error| {
            let error = Error::from(error);
            let hint = "no data is lost; run the same statement again to continue";
            if error.hint().is_some() && !error.is_aborted() {
                error
            } else {
                error.with_hint(hint)
            }
        });
        whole = sum(before, moved?);
    }
    Ok(whole)
}

/// Adds up the results of two successive moves.
fn sum(before: MovedRange, then: MovedRange) -> MovedRange {
    MovedRange {
        step: then.step,
        versions: before.versions + then.versions,
        bytes: before.bytes + then.bytes,
        at: before.at.max(then.at),
        locked: before.locked + then.locked,
    }
}

/// Checks that the keys and the target group have the same placement. Otherwise the keys would
/// immediately be moved back.
async fn is_in_place(db: &Database, range: &KeyRange, requested: &Move) -> Result<()> {
    let placements = db.client.placements().await?;
    let followed = db.client.placement_followed(requested.to).await?;
    let pieces = placements.pieces_of(range);
    let Some((_, placement)) = pieces.iter().find(|(_, name)| *name != followed.as_deref()) else {
        return Ok(());
    };
    let named = |name: Option<&str>| {
        name.map_or("the default placement".into(), |name| format!("placement `{name}`"))
    };
    let message = format!(
        "these keys have {}, but group {} has {}",
        named(*placement),
        requested.to,
        named(followed.as_deref())
    );
    let literal = followed.map_or("NULL".to_owned(), |name| format!("'{name}'"));
    Err(Error::schema(message).at(requested.position).with_hint(format!(
        "to move them, use ALTER … SET OPTIONS (placement = {literal}); \
         SHOW PLACEMENTS lists the assignments"
    )))
}

/// `ALTER … SET OPTIONS`.
pub(crate) async fn set_options(
    db: &Database,
    set: &SetOptions,
    params: &Params,
) -> Result<ResultSet> {
    let mut result = ResultSet::done(Command::Alter);
    let database = match &set.database {
        Some(name) => {
            let prefix = db.databases.prefix_of(&name.text).await;
            Some(prefix.map_err(|error| error.at(name.position))?)
        }
        None => None,
    };
    if set.time_zone.is_some() && (set.placement.is_some() || set.retention.is_some()) {
        // The time zone and the other options are set in separate transactions, so the second could
        // fail after the first has committed.
        let message = "default_time_zone must be set in a statement of its own";
        return Err(Error::unsupported(message));
    }
    if let Some(zone) = &set.time_zone {
        let name = zone.as_ref().map(|zone| zone.text.clone());
        let prefix = database.unwrap_or(db.schema.prefix());
        let receipt = db.databases.set_time_zone(prefix, name).await;
        let position = zone.as_ref().and_then(|zone| zone.position);
        result = result.committed(receipt.map_err(|error| error.at(position))?);
    }
    if let Some(placement) = &set.placement {
        let ranges = match database {
            Some(database) => vec![all_keys(database)],
            None => ranges_of(&*db.catalog().await, &set.keys, params)?,
        };
        let name = placement.as_ref().map(|name| &name.text[..]);
        let assigned = db.client.assign_placements(&ranges, name).await;
        let index = placement.as_ref().and_then(|name| name.position);
        let hint = "SHOW PLACEMENTS lists the placements; CREATE PLACEMENT adds one";
        result = result.committed(assigned.map_err(|error| refused(error, index, Some(hint)))?);
    }
    if let Some(period) = set.retention {
        db.databases.set_retention(database.unwrap_or(db.schema.prefix()), period).await?;
    }
    Ok(result)
}

/// Runs `CREATE PLACEMENT` or `ALTER PLACEMENT`. Any warnings are returned as result rows.
pub(crate) async fn define(db: &Database, define: &DefinePlacement) -> Result<ResultSet> {
    let tag = if define.create { Command::CreatePlacement } else { Command::Alter };
    let name = &define.name;
    if define.if_not_exists && db.client.placements().await?.options.contains_key(name) {
        return Ok(ResultSet::done(tag));
    }
    let change = |there: Option<_>| match (there, define.create) {
        (None, true) => Ok(define.apply(Default::default())),
        (Some(options), false) => Ok(define.apply(options)),
        (Some(_), true) => {
            Err(format!("placement `{name}` already exists; use ALTER PLACEMENT to change it"))
        }
        (None, false) => Err(format!("placement `{name}` does not exist")),
    };
    let change = |there| change(there).map_err(proto::Error::FailedPrecondition);
    let defined = db.client.define_placement(name, change).await;
    let (warnings, receipt) = defined.map_err(|error| refused(error, define.position, None))?;
    let rows: Vec<_> = warnings.into_iter().map(|warning| vec![Value::from(warning)]).collect();
    let result = if rows.is_empty() {
        ResultSet::done(tag)
    } else {
        ResultSet::texts(tag, &["warning"], rows)
    };
    Ok(result.committed(receipt))
}

/// `DROP PLACEMENT`.
pub(crate) async fn drop(db: &Database, name: &Name, if_exists: bool) -> Result<ResultSet> {
    let hint =
        "SHOW PLACEMENTS lists assignments; ALTER … SET OPTIONS (placement = NULL) removes one";
    let dropped = db.client.drop_placement(&name.text).await;
    let (was_there, receipt) =
        dropped.map_err(|error| refused(error, name.position, Some(hint)))?;
    if !was_there && !if_exists {
        return Err(Error::schema(format!("placement `{}` does not exist", name.text))
            .at(name.position)
            .with_hint("SHOW PLACEMENTS lists the placements"));
    }
    Ok(ResultSet::done(Command::DropPlacement).committed(receipt))
}

/// Converts an error from a placement statement. A failed precondition becomes a schema error,
/// because the `TransactionState` error that `Error::from` would return makes no sense without a
/// transaction.
fn refused(error: proto::Error, location: Option<Position>, hint: Option<&str>) -> Error {
    match error {
        proto::Error::FailedPrecondition(what) => {
            let hint = hint.map(str::to_owned);
            hint.into_iter().fold(Error::schema(what).at(location), Error::with_hint)
        }
        other => other.into(),
    }
}

/// `SHOW VARIABLE VERSION_RETENTION_PERIOD`.
pub(crate) async fn retention(db: &Database) -> Result<ResultSet> {
    let period = db.databases.retention(db.schema.prefix()).await?;
    Ok(show::variable("VERSION_RETENTION_PERIOD", Value::from(retention_text(period))))
}

/// Runs `SHOW RANGES`, which lists each root table's ranges and their groups. The ranges include
/// interleaved rows. `SHOW RANGES FROM i` lists the ranges of index `i`.
pub(crate) async fn ranges(db: &Database, of: Option<&Name>) -> Result<ResultSet> {
    let catalog = catalog_now(db).await?;
    let pieces_of = |range: &KeyRange| db.client.placement().pieces_of(range);
    if let Some(name) = of
        && let Some(table) = catalog.table_of_index(&name.text)
    {
        db.client.look_up_layout().await?;
        let rows = indexes::rows(table, name, pieces_of)?;
        return Ok(ResultSet::texts(Command::Show, &RANGE_COLUMNS, rows));
    }
    let tables = match of {
        Some(name) => vec![root_table(&catalog, name)?],
        None => catalog.tables().filter(|table| table.interleave().is_none()).collect(),
    };
    db.client.look_up_layout().await?;
    let mut rows = Vec::new();
    for table in tables {
        for (group, part) in pieces_of(&table.range()) {
            let [from, to] = range_text(&catalog, table, &part);
            rows.push(
                [table.name().to_owned(), from, to, group.to_string()].map(Value::from).into(),
            );
        }
    }
    Ok(ResultSet::texts(Command::Show, &RANGE_COLUMNS, rows))
}

/// Runs `SHOW PLACEMENTS`. Returns one row per key range that is assigned to a placement, and one
/// per placement that has no keys.
pub(crate) async fn placements(db: &Database) -> Result<ResultSet> {
    let catalog = catalog_now(db).await?;
    let placements = db.client.placements().await?;
    let mut rows = Vec::new();
    for (name, options) in &placements.options {
        let assigned = placements.assigned.iter().filter(|assigned| assigned.placement == *name);
        let mut keys: Vec<Option<String>> =
            assigned.map(|assigned| Some(keys_text(&catalog, &assigned.range))).collect();
        if keys.is_empty() {
            keys.push(None);
        }
        let row = |keys| {
            vec![Value::from(&name[..]), Value::from(options.to_string()), Value::from(keys)]
        };
        rows.extend(keys.into_iter().map(row));
    }
    Ok(ResultSet::texts(Command::Show, &["placement", "replicas", "assigned_to"], rows))
}

/// Returns the current schema.
async fn catalog_now(db: &Database) -> Result<Arc<Catalog>> {
    db.schema.fresh_at(&db.client.snapshot(TimestampBound::Strong)?).await
}

/// Returns the key ranges that a statement refers to. A table's range is followed by its index
/// ranges.
fn ranges_of(catalog: &Catalog, keys: &Keys, params: &Params) -> Result<Vec<KeyRange>> {
    let mut ranges = vec![range_of(catalog, keys, params)?];
    if let Keys::Table(name) = keys {
        ranges.extend(indexes::ranges_of(catalog, root_table(catalog, name)?));
    }
    Ok(ranges)
}

fn range_of(catalog: &Catalog, keys: &Keys, params: &Params) -> Result<KeyRange> {
    let (name, values) = match keys {
        Keys::Database => return Ok(all_keys(catalog.prefix)),
        Keys::Table(name) => return Ok(root_table(catalog, name)?.range()),
        Keys::Directory(name, values) => (name, values),
    };
    let table = root_table(catalog, name)?;
    let zone = scalar::Zone::of(catalog)?;
    let mut key = Vec::new();
    for (index, (expr, position)) in values.iter().enumerate() {
        let Some(part) = table.key().get(index) else {
            let message = format!("too many values for the primary key of `{}`", table.name());
            return Err(Error::type_error(message).at(*position));
        };
        let column = &table.columns()[part.column];
        let value = constant(expr, &column.data_type, zone.as_ref(), params);
        let Some(mut value) = value.map_err(|error| error.at(*position))? else {
            let message = "a key must consist of constants and parameters";
            return Err(Error::unsupported(message).at(*position));
        };
        table.check_value(column, &mut value).map_err(|error| error.at(*position))?;
        key.push(value);
    }
    Ok(KeyRange::prefix(&table.layout().encode_prefix(&key)))
}

/// Looks up a root table. Other tables have no range of their own, because their rows are
/// interleaved with their parent's rows.
fn root_table<'c>(catalog: &'c Catalog, name: &Name) -> Result<&'c Arc<Table>> {
    let table = catalog.table(&name.text).map_err(|error| error.at(name.position))?;
    let mut root = table;
    while let Some(parent) = catalog.parent(root) {
        root = parent;
    }
    if root.id() == table.id() {
        return Ok(table);
    }
    let table = table.name();
    let root = root.name();
    Err(Error::schema(format!("table `{table}` is stored with its root table `{root}`"))
        .at(name.position)
        .with_hint(format!("name `{root}`, which includes all tables interleaved in it")))
}

/// Formats groups as `g1 to g4` or `g1, g3, g4`, without the root group.
fn groups_text(groups: &BTreeSet<GroupId>) -> String {
    let groups: Vec<GroupId> = groups.iter().copied().filter(|g| *g != GroupId::ROOT).collect();
    match &groups[..] {
        [first, .., last]
            if groups.len() > 2 && (last.0 - first.0) as usize == groups.len() - 1 =>
        {
            format!("{first} to {last}")
        }
        _ => groups.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "),
    }
}

/// Describes the keys that a placement is assigned to, in SQL syntax if possible.
fn keys_text(catalog: &Catalog, range: &KeyRange) -> String {
    if *range == all_keys(catalog.prefix) {
        return "DATABASE".into();
    }
    if Prefix::of(&range.start) != catalog.prefix {
        return "another database".into();
    }
    match table_with(catalog, range) {
        Some(table) if *range == table.range() => format!("TABLE {}", table.name()),
        Some(table) => {
            format!(
                "DIRECTORY {} {}",
                table.name(),
                table.key_text(&table.layout().whole_parts(&range.start))
            )
        }
        None => match indexes::name_of(catalog, range) {
            Some(index) => format!("INDEX {index}"),
            None => "rows of a dropped table".into(),
        },
    }
}

/// The root table in which a range begins.
fn table_with<'c>(catalog: &'c Catalog, range: &KeyRange) -> Option<&'c Arc<Table>> {
    let mut roots = catalog.tables().filter(|table| table.interleave().is_none());
    roots.find(|table| range.start.starts_with(&table.range().start))
}

/// Formats the start and end of a range within a root table. The end is exclusive.
fn range_text(catalog: &Catalog, root: &Arc<Table>, part: &KeyRange) -> [String; 2] {
    let whole = root.range();
    let end = |key: &Key, whole: &Key, open: &str| {
        if key == whole { open.to_owned() } else { bound_text(catalog, root, key) }
    };
    [end(&part.start, &whole.start, "-∞"), end(&part.end, &whole.end, "∞")]
}

/// Formats a boundary between keys, for example as `(UA)` or `after (UA)`. A boundary inside a
/// directory also names its table: `flights (UA, 1545)`.
fn bound_text(catalog: &Catalog, root: &Arc<Table>, bytes: &[u8]) -> String {
    let mut table = root;
    let leads_to = |child: &&Arc<Table>| {
        let parent = child.layout().parent_key(bytes);
        parent.is_some_and(|parent| bytes[parent.len()..].starts_with(&child.id().to_be_bytes()))
    };
    while let Some(child) = catalog.children(table.id()).find(leads_to) {
        table = child;
    }
    let layout = table.layout();
    // Formats the bytes as a key if they decode to whole key columns with nothing left over.
    let exactly = |bytes: &[u8]| {
        let parts = layout.whole_parts(bytes);
        (!parts.is_empty() && layout.encode_prefix(&parts) == bytes).then(|| table.key_text(&parts))
    };
    let text = exactly(bytes).or_else(|| {
        // The boundary may lie just after all keys with some prefix. In that case, it is the prefix
        // with its last byte incremented.
        let (last, before) = bytes.split_last()?;
        let before = [before, &[last.checked_sub(1)?]].concat();
        exactly(&before).map(|key| format!("after {key}"))
    });
    let text = text.or_else(|| {
        // The boundary may be a number with its trailing zero bytes trimmed.
        (1..8).find_map(|zeros| exactly(&[bytes, &vec![0; zeros]].concat()))
    });
    let text = text.unwrap_or_else(|| format!("{} …", table.key_text(&layout.whole_parts(bytes))));
    if table.id() == root.id() { text } else { format!("{} {text}", table.name()) }
}

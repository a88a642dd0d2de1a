//! `CREATE`, `ALTER` and `DROP CHANGE STREAM`.

use super::Draft;
use super::index::ids_of;
use super::statement::{NewOptions, Watched};
use super::table::limit;
use crate::catalog::TEMPORARY_IDS;
use crate::catalog::options::change_options;
use crate::catalog::stream::{Stream, Watch};
use crate::catalog::{Column, Definition, Object, ObjectKind};
use crate::error::{Error, Result};

/// The maximum number of streams of a database, and of a column (as in Cloud Spanner).
const STREAMS_MAX: usize = 10;
const PER_COLUMN_MAX: usize = 3;

impl Draft<'_> {
    pub(super) fn stream(&self, name: &str) -> Result<(Object, Stream)> {
        let found =
            self.object(name).and_then(|object| Some((object.clone(), object.stream()?.clone())));
        found.ok_or_else(|| Error::unknown_object("change stream", name))
    }

    /// Whether the draft creates or alters a stream.
    pub(crate) fn changes_streams(&self) -> bool {
        self.objects.values().flatten().any(|object| object.stream().is_some())
    }

    pub(super) fn create_stream(
        &mut self,
        name: &str,
        watched: &Watched,
        options: &NewOptions,
    ) -> Result<()> {
        self.check_qualified("change stream", name)?;
        self.check_free(name)?;
        if self.all_objects().filter_map(Object::stream).count() >= STREAMS_MAX {
            return Err(limit(format!("a database can have at most {STREAMS_MAX} change streams")));
        }
        self.put_named(name, ObjectKind::ChangeStream(Stream::default()));
        self.alter_stream(name, Some(watched), options)
    }

    pub(super) fn alter_stream(
        &mut self,
        name: &str,
        watched: Option<&Watched>,
        options: &NewOptions,
    ) -> Result<()> {
        let (object, mut stream) = self.stream(name)?;
        change_options(&mut stream.options, options);
        stream.check_options()?;
        match watched {
            None => {}
            Some(Watched::All) => (stream.is_for_all, stream.tables) = (true, Vec::new()),
            Some(Watched::Tables(named)) => {
                (stream.is_for_all, stream.tables) = (false, self.resolve(named)?)
            }
        }
        self.put_named(&object.name, ObjectKind::ChangeStream(stream));
        self.update_watches()
    }

    /// The object stays without a name until its records are deleted.
    pub(super) fn drop_stream(&mut self, name: &str, if_exists: bool) -> Result<()> {
        let id = match self.stream(name) {
            Err(_) if if_exists => return Ok(()),
            found => found?.0.id,
        };
        self.check_not_granted("change stream", name, id, None)?;
        self.put_object(Some(id), "", ObjectKind::DroppedStream);
        self.update_watches()
    }

    /// Removes a dropped stream whose records are deleted.
    pub(crate) fn forget_stream(&mut self, id: u32) {
        if self.catalog.objects.by_id(id).is_some() {
            self.objects.insert(id, None);
        }
    }

    fn resolve(
        &self,
        named: &[(String, Option<Vec<String>>)],
    ) -> Result<Vec<(u32, Option<Vec<u32>>)>> {
        let mut tables: Vec<(u32, Option<Vec<u32>>)> = Vec::new();
        for (name, columns) in named {
            let table = self.table(name)?;
            if tables.iter().any(|(id, _)| *id == table.id) {
                return Err(Error::schema(format!("the change stream names table `{name}` twice")));
            }
            let ids = columns.as_ref().map(|columns| ids_of(table, columns)).transpose()?;
            let mut columns = ids.iter().flatten().filter_map(|id| table.column(*id));
            if let Some(column) = columns.find(|column| !is_watchable(table, column)) {
                let message = format!("a change stream cannot name column `{}`", column.name);
                let hint = "every record has the primary key, and none has other generated columns";
                return Err(Error::schema(message).with_hint(hint));
            }
            tables.push((table.id, ids));
        }
        Ok(tables)
    }

    /// What the streams record of a table.
    pub(super) fn watches_of(&self, table: &Definition) -> Vec<Watch> {
        let streams = self.all_objects().filter(|_| !TEMPORARY_IDS.contains(&table.id));
        streams.filter_map(|object| object.stream()?.watch(object.id, table)).collect()
    }

    fn update_watches(&mut self) -> Result<()> {
        let mut changed = Vec::new();
        for table in self.tables() {
            let watches = self.watches_of(table);
            let count =
                |column: &Column| watches.iter().filter(|watch| watch.has(table, column)).count();
            if let Some(column) = table.columns.iter().find(|column| count(column) > PER_COLUMN_MAX)
            {
                return Err(Error::schema(format!(
                    "column `{}` of table `{}` can have at most {PER_COLUMN_MAX} change streams",
                    column.name, table.name
                )));
            }
            if watches != table.watches {
                let mut table = table.clone();
                table.watches = watches;
                changed.push(table);
            }
        }
        changed.into_iter().for_each(|table| self.set(table));
        Ok(())
    }
}

fn is_watchable(table: &Definition, column: &Column) -> bool {
    column.generated.is_none() && table.key.iter().all(|part| part.column != column.id)
}

impl Watch {
    /// Whether records can have a column among their values.
    pub(crate) fn has(&self, table: &Definition, column: &Column) -> bool {
        is_watchable(table, column)
            && !column.filling
            && self.columns.as_ref().is_none_or(|ids| ids.contains(&column.id))
    }
}

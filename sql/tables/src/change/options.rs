//! Database options.

use super::draft::Draft;
use super::statement::{Element, NewOptions};
use crate::catalog::SameName;
use crate::catalog::options::change_options;
use crate::catalog::options::{DEFAULT_LEADER, DEFAULT_SEQUENCE_KIND};
use crate::catalog::{Namespace, Object, ObjectKind, Options};
use crate::error::{Error, Result};

impl Draft<'_> {
    /// Returns the `default_time_zone` option, or `None` if it is not set.
    pub(super) fn time_zone(&self) -> Option<&str> {
        match &self.time_zone {
            Some(changed) => changed.as_deref(),
            None => self.catalog.time_zone.as_deref(),
        }
    }

    /// Sets the `default_time_zone` option. Passing `None` removes it.
    ///
    /// # Errors
    /// `Schema` if the database has tables, because their expressions and stored values depend on
    /// the zone.
    pub fn set_time_zone(&mut self, zone: Option<&str>) -> Result<()> {
        if self.time_zone() == zone {
            return Ok(());
        }
        // Also check the tables that this draft drops, because they stay in use until the change
        // takes effect.
        let before = self.catalog.tables().map(|table| table.name());
        let table = self.tables().map(|table| &table.name[..]).chain(before).next();
        if let Some(table) = table {
            let message = "default_time_zone cannot change while the database has tables";
            return Err(Error::schema(format!("{message}: `{table}`"))
                .with_hint("set the option before the first CREATE TABLE"));
        }
        self.time_zone = Some(zone.map(str::to_owned));
        Ok(())
    }
}

/// The options that only tune Google's service. They are stored and shown.
impl Draft<'_> {
    pub(super) fn set_options(&mut self, element: &Element, new: &NewOptions) -> Result<()> {
        self.check_locality_group(new)?;
        let mut table = match element {
            Element::Database => {
                let mut objects = self.all_objects();
                let stored =
                    objects.find(|object| matches!(object.kind, ObjectKind::DatabaseOptions(_)));
                let id = stored.map(|object| object.id);
                let mut options = stored.and_then(options_of).cloned().unwrap_or_default();
                drop(objects);
                change_options(&mut options, new);
                self.put_object(id, "", ObjectKind::DatabaseOptions(options));
                if let Some((_, zone)) = new.iter().rfind(|(name, _)| name == DEFAULT_LEADER) {
                    self.leader_zone = Some(zone.clone());
                }
                return Ok(());
            }
            Element::LocalityGroup(name) => {
                let options = self.locality_group(name)?;
                self.put_locality_group(name, options, new);
                return Ok(());
            }
            Element::Table(name) | Element::Column(name, _) => self.table(name)?,
            Element::Index(name) => self.table_of_index(name).ok_or_else(|| self.no_index(name))?,
        }
        .clone();
        match element {
            Element::Column(_, name) => {
                let position = super::alter::column(&table, name)?;
                change_options(&mut table.columns[position].options, new);
            }
            Element::Index(name) => {
                let named = table.indexes.iter_mut().filter(|index| index.is_named(name));
                for index in named.filter(|index| index.is_written()) {
                    super::unique::check_alterable(index)?;
                    super::vectors::check_options(index, new)?;
                    change_options(&mut index.options, new);
                }
            }
            _ => change_options(&mut table.options, new),
        }
        self.set(table);
        Ok(())
    }

    /// Whether `default_sequence_kind` is set.
    pub(super) fn reverses_bits(&self) -> bool {
        let mut all = self.all_objects().filter_map(options_of).flatten();
        all.any(|(name, _)| name == DEFAULT_SEQUENCE_KIND)
    }

    /// The options of a locality group. The group `default` always exists.
    fn locality_group(&self, name: &str) -> Result<Options> {
        let stored = self.named(Namespace::LocalityGroups, name);
        let options = stored.and_then(options_of).cloned().or((name == "default").then(Vec::new));
        options.ok_or_else(|| Error::unknown_object("locality group", name))
    }

    fn put_locality_group(&mut self, name: &str, mut options: Options, new: &NewOptions) {
        change_options(&mut options, new);
        let id = self.named(Namespace::LocalityGroups, name).map(|group| group.id);
        self.put_object(id, name, ObjectKind::LocalityGroup(options));
    }

    /// Checks that the locality group which some options name exists.
    pub(super) fn check_locality_group(&self, options: &NewOptions) -> Result<()> {
        let named = options.iter().filter(|(name, _)| name == LOCALITY_GROUP);
        named
            .filter_map(|(_, value)| value.as_ref())
            .try_for_each(|name| self.locality_group(name).map(drop))
    }

    pub(super) fn create_locality_group(&mut self, name: &str, new: &NewOptions) -> Result<()> {
        super::table::check_name("locality group", name)?;
        if self.locality_group(name).is_ok() {
            return Err(Error::duplicate_name("locality group", name));
        }
        self.put_locality_group(name, Vec::new(), new);
        Ok(())
    }

    pub(super) fn drop_locality_group(&mut self, name: &str) -> Result<()> {
        self.locality_group(name)?;
        let is_named = |(option, value): &(String, String)| {
            option == LOCALITY_GROUP && value.is_same_name(name)
        };
        let user = self.tables().find(|table| {
            let parts = table
                .columns
                .iter()
                .map(|column| &column.options)
                .chain(table.indexes.iter().map(|index| &index.options));
            parts.chain([&table.options]).flatten().any(is_named)
        });
        if let Some(table) = user {
            return Err(Error::schema(format!(
                "cannot drop locality group `{name}`: table `{}` uses it",
                table.name
            )));
        }
        if let Some(id) = self.named(Namespace::LocalityGroups, name).map(|group| group.id) {
            self.objects.insert(id, None);
        }
        Ok(())
    }
}

const LOCALITY_GROUP: &str = "locality_group";

fn options_of(object: &Object) -> Option<&Options> {
    match &object.kind {
        ObjectKind::DatabaseOptions(options) | ObjectKind::LocalityGroup(options) => Some(options),
        _ => None,
    }
}

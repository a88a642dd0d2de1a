//! `CREATE VECTOR INDEX`, pgvector's indexes, and `REBUILD`.
//!
//! A vector index from before level 8 is an object without entries. It stays one until it is rebuilt.

use super::index::{check_count, ids_of};
use super::statement::NewOptions;
use super::{CreateIndex, Draft};
use crate::catalog::options::change_options;
use crate::catalog::vectors::{METRICS, Method, Vectors, option};
use crate::catalog::{Column, Definition, Index, KeyColumn, ObjectKind, VectorIndex};
use crate::error::{Error, Result, SqlState};
use crate::value::Declared;

impl Draft<'_> {
    pub(super) fn create_vector_index(
        &mut self,
        declared: &CreateIndex,
        new: &NewOptions,
    ) -> Result<()> {
        let Some(table) = self.table_for(declared)? else { return Ok(()) };
        let name = &declared.name;
        let mut index = VectorIndex {
            table: table.id,
            columns: ids_of(&table, declared.columns.iter().map(|(name, _)| name))?,
            storing: ids_of(&table, &declared.storing)?,
            filter: ids_of(&table, &declared.not_null)?,
            options: Vec::new(),
        };
        change_options(&mut index.options, new);
        if table.column(index.columns[0]).is_none_or(|column| column.vector_length.is_none()) {
            let message = format!("the first column of vector index `{name}` has no vector_length");
            return Err(
                Error::schema(message).with_hint("declare it as ARRAY<FLOAT32>(vector_length=>n)")
            );
        }
        let vectors = clauses_of(name, &index)?;
        if check_count(&table).is_err() {
            self.put_named(name, ObjectKind::VectorIndex(index));
        } else {
            self.add_vector_index(table, name, index, vectors);
        }
        Ok(())
    }

    fn add_vector_index(
        &mut self,
        mut table: Definition,
        name: &str,
        declared: VectorIndex,
        vectors: Vectors,
    ) {
        let VectorIndex { columns, filter, options, .. } = declared;
        let key = vec![KeyColumn { column: columns[0], desc: false }];
        let mut index = Index { key, filter, options, ..self.plain_index(name, &table) };
        lay_out(&mut index, &table, vectors);
        table.indexes.push(index);
        self.set(table);
    }

    /// Builds a successor with new leaves. Queries use the old index until then.
    pub(super) fn rebuild_index(&mut self, name: &str) -> Result<()> {
        if let Some(object) = self.object(name).cloned()
            && let ObjectKind::VectorIndex(declared) = object.kind
            && let Some(table) = self.by_id(declared.table).cloned()
        {
            check_count(&table)?;
            let vectors = clauses_of(name, &declared)?;
            self.objects.insert(object.id, None);
            self.add_vector_index(table, &object.name, declared, vectors);
            return Ok(());
        }
        let (table, old) = self.settled_index(name)?;
        if old.vectors.is_none() {
            return Err(Error::unsupported(format!(
                "only a vector index can be rebuilt, and `{name}` is none"
            )));
        }
        self.replace_index(table, old.id, old);
        Ok(())
    }
}

fn clauses_of(name: &str, index: &VectorIndex) -> Result<Vectors> {
    let distance = option(&index.options, "distance_type").unwrap_or_default();
    let Some((metric, ..)) = METRICS.iter().find(|(_, own, _)| own.eq_ignore_ascii_case(distance))
    else {
        let hint = format!("set the option distance_type to {}", METRICS.map(|of| of.1).join(", "));
        return Err(Error::schema(format!("vector index `{name}` has no valid distance_type"))
            .with_hint(hint));
    };
    let (further, storing) = (index.columns[1..].to_vec(), index.storing.clone());
    Ok(Vectors { metric: *metric, method: Method::Scann, further, storing })
}

/// Gives an index these clauses, and the stored columns that follow from them.
fn lay_out(index: &mut Index, table: &Definition, vectors: Vectors) {
    let mut stored = [&vectors.further[..], &vectors.storing, &index.filter].concat();
    stored.retain(|id| index.key.iter().chain(&table.key).all(|part| part.column != *id));
    stored.sort_unstable();
    stored.dedup();
    (index.storing, index.vectors) = (stored, Some(vectors));
}

/// A vector index with one stored column more or less.
pub(super) fn altered(table: &Definition, old: &Index, id: u32, is_added: bool) -> Result<Index> {
    let Some(mut vectors) = old.vectors.clone().filter(|vectors| vectors.method == Method::Scann)
    else {
        return Err(Error::unsupported("an index of pgvector cannot include columns"));
    };
    let is_key = old.key.iter().chain(&table.key).any(|part| part.column == id);
    let is_stored = vectors.storing.contains(&id);
    let is_refused =
        if is_added { is_key || is_stored || vectors.further.contains(&id) } else { !is_stored };
    if is_refused {
        let column = table.column(id).map_or("", |column| &column.name);
        let problem = if is_added { "already has" } else { "does not store" };
        return Err(Error::schema(format!(
            "vector index `{}` {problem} column `{column}`",
            old.name
        )));
    }
    vectors.storing.retain(|own| *own != id);
    vectors.storing.extend(is_added.then_some(id));
    let mut new = old.clone();
    lay_out(&mut new, table, vectors);
    Ok(new)
}

/// The key of an index with `USING hnsw` or `USING ivfflat`.
pub(super) fn key_of(statement: &CreateIndex, table: &Definition) -> Result<Vec<KeyColumn>> {
    let ids = ids_of(table, statement.columns.iter().map(|(name, _)| name))?;
    ids.iter().filter_map(|id| table.column(*id)).try_for_each(check_indexable)?;
    Ok(ids.into_iter().map(|column| KeyColumn { column, desc: false }).collect())
}

/// Checks that a column has the type `vector(n)`.
pub(super) fn check_indexable(column: &Column) -> Result<()> {
    let declared = column.declared.unwrap_or_else(|| Declared::of_stored(column.data_type));
    if !declared.is_vector() {
        let of = crate::catalog::postgres::type_text(column.data_type, column.declared);
        return Err(SqlState::DatatypeMismatch
            .error(format!("a vector index does not accept data type {of}")));
    }
    let lack = || SqlState::InvalidParameterValue.error("column does not have dimensions");
    declared.dimensions().map(drop).ok_or_else(lack)
}

/// Checks that `SET OPTIONS` leaves an index's metric, and gives no other index such options.
pub(super) fn check_options(index: &Index, new: &NewOptions) -> Result<()> {
    let is_scann = index.vectors.as_ref().is_some_and(|vectors| vectors.method == Method::Scann);
    let is_refused = |name: &str| match name {
        "distance_type" => true,
        "disable_search" | "num_branches" | "num_leaves" | "tree_depth" => !is_scann,
        _ => index.vectors.is_some() && !is_scann,
    };
    match new.iter().find(|(name, _)| is_refused(name)) {
        Some((name, _)) => {
            Err(Error::schema(format!("cannot set {name} for index `{}`", index.name)))
        }
        None => Ok(()),
    }
}

//! Describes a database as lines, and compares two descriptions.

use super::Outcome;
use client::TimestampBound;
use sql::Database;
use sql::catalog::Column;
use std::sync::Arc;

/// The rules, indexes, views, grants and retention. They do not come from the catalog's printer.
pub async fn schema(database: &Arc<Database>) -> sql::Result<Vec<String>> {
    let catalog = database.catalog().await;
    let mut lines = vec![format!("zone {}", catalog.time_zone.as_deref().unwrap_or("UTC"))];
    for table in catalog.tables() {
        let (own, definition) = (table.name(), table.definition());
        for Column {
            name,
            data_type,
            declared,
            precision,
            not_null,
            default,
            generated,
            sequence,
            ..
        } in table.columns().iter().filter(|column| !column.serves_index)
        {
            // A copy gives its enums other ids.
            let declared =
                declared.map(|own| (own.to_string(), own.as_enum().map(|own| &own.labels)));
            let texts = [default, generated].map(|formula| formula.as_ref().map(|of| &of.text));
            lines.push(format!(
                "{own}: {:?}",
                (name, data_type, declared, precision, not_null, texts, sequence.is_some())
            ));
        }
        lines.extend(definition.checks.iter().map(|of| {
            format!(
                "{own}: check {} {:?}",
                of.name,
                (&of.formula.text, definition.unproven.contains(&of.id))
            )
        }));
        lines.extend(definition.foreign_keys.iter().map(|of| {
            format!(
                "{own}: reference {} {:?}",
                table.column_names(&of.columns),
                (of.on_delete, definition.conduct(of), definition.unproven.contains(&of.id))
            )
        }));
        lines.extend(definition.indexes.iter().filter(|of| !of.is_managed).map(|of| {
            format!(
                "{own}: index {} {:?}",
                of.name,
                (&of.key, definition.shape(of), &of.vectors, &of.options)
            )
        }));
        lines.push(format!(
            "{own}: {:?}",
            (&definition.comments, definition.materialized.map(|view| view.is_populated))
        ));
    }
    lines.extend(catalog.objects.iter().filter_map(|of| {
        Some(format!(
            "view {} {:?}",
            catalog.materialized_from(of).map_or(&of.name[..], |table| table.name()),
            of.view()?.query
        ))
    }));
    lines.extend(catalog.named_sequences().map(|sequence| {
        let (counting, owner) = (sequence.counting, sequence.owner.map(|(_, column)| &column.name));
        format!(
            "sequence {} {:?}",
            sequence.name,
            (counting.base, counting.increment, counting.max, owner)
        )
    }));
    let grants = "SELECT grantee, table_name, privilege_type FROM information_schema.table_privileges \
        WHERE grantee = 'clerk'";
    let grants = database.session().execute(grants).await?.collect().await?;
    lines.extend(grants.iter().map(|row| format!("grant {row:?}")));
    let settings = database.settings(&database.read_only(TimestampBound::Strong).await?).await?;
    lines.push(format!("retention {:?}", settings.retention(database.prefix())));
    lines.sort();
    Ok(lines)
}

/// The cells of a table with their types, in the order of its key. `-0` differs from `0` here. `kept` makes
/// a value what a format promises to keep of it.
pub async fn cells(
    database: &Arc<Database>,
    table: &str,
    kept: fn(&mut sql::Value),
) -> sql::Result<Vec<String>> {
    let reads = database.read_only(TimestampBound::Strong).await?;
    let table = reads.table(table).await?;
    let (mut rows, mut lines) = (reads.rows(&table)?, Vec::new());
    while let Some(page) = rows.next_page().await? {
        for (mut value, column) in page
            .into_iter()
            .flat_map(|row| row.into_iter().zip(table.columns()))
            .filter(|(_, column)| !column.serves_index)
        {
            kept(&mut value);
            lines.push(format!(
                "{} {} = {value:?}",
                column.name,
                database.dialect().type_of(column)
            ));
        }
    }
    Ok(lines)
}

/// A number in a workbook keeps its value, but not the zeros at its end.
pub fn without_zeros(value: &mut sql::Value) {
    if let sql::Value::Decimal(number) = value
        && let text = number.to_string()
        && text.contains('.')
    {
        let short = text.trim_end_matches('0').trim_end_matches('.');
        *value = sql::Value::parse(short, &sql::Type::Decimal).expect("it is still a number");
    }
}

/// Fails with the first line that differs.
pub fn compare(origin: &[String], copy: &[String]) -> Outcome {
    let at = origin.iter().zip(copy).take_while(|(origin, copy)| origin == copy).count();
    match [origin, copy].map(|lines| lines.get(at).map_or("nothing", String::as_str)) {
        [origin, copy] if origin == copy => Ok(()),
        [origin, copy] => Err(format!("{origin}\n    became {copy}").into()),
    }
}

//! Protocol buffer types: schema descriptors, and parameters that a query returns.

use crate::convert::failure;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::Type;
use sql::catalog::{Catalog, Object};
use sql::{Ddl, Parsed};
use std::collections::BTreeMap;

use tonic::Status;

/// Maximum total size, in bytes, of the descriptors copied into a request's statements.
const COPIES_BYTES_MAX: usize = 16 << 20;

/// Gives each proto bundle statement of a request the request's descriptors.
///
/// # Errors
/// `INVALID_ARGUMENT` if the copies exceed [`COPIES_BYTES_MAX`].
pub(crate) fn add_descriptors(statements: &mut [Ddl], descriptors: &[u8]) -> Result<(), Status> {
    if descriptors.is_empty() {
        return Ok(());
    }
    let encoded = BASE64_STANDARD.encode(descriptors);
    let mut copied = 0;
    for statement in statements {
        let Some(complete) = statement.with_descriptors(&encoded) else { continue };
        copied += descriptors.len();
        if copied > COPIES_BYTES_MAX {
            return Err(failure::invalid(format!(
                "The size of proto_descriptors times the number of PROTO BUNDLE statements \
                 exceeds {COPIES_BYTES_MAX} bytes"
            )));
        }
        *statement = complete;
    }
    Ok(())
}

/// Returns a database's descriptors, which are empty if it has no proto bundle.
///
/// # Errors
/// `INTERNAL` if the catalog is damaged.
pub(crate) fn descriptors(catalog: &Catalog) -> Result<Vec<u8>, Status> {
    let bundle = catalog.objects.iter().find_map(Object::bundle);
    let decoded = BASE64_STANDARD.decode(bundle.map_or("", |bundle| &bundle.descriptors[..]));
    decoded.map_err(|_| Status::internal("The stored proto descriptors are damaged"))
}

/// Finds the result columns that consist of just a parameter with a protocol buffer type. Returns
/// the position and the declared type of each. The query itself sees such parameters only as BYTES
/// or INT64.
pub(crate) fn selected(parsed: &Parsed, declared: &BTreeMap<String, Type>) -> Vec<(usize, Type)> {
    let is_proto =
        |of: &Type| !of.array_element_type.as_deref().unwrap_or(of).proto_type_fqn.is_empty();
    if !declared.values().any(is_proto) {
        return Vec::new();
    }

    let typed = |(index, name): (usize, String)| {
        let (_, of) = declared.iter().find(|(own, _)| own.to_lowercase() == name)?;
        is_proto(of).then(|| (index, of.clone()))
    };
    parsed.selected_parameters().into_iter().filter_map(typed).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_copies_of_descriptors_have_a_limit() {
        let statement =
            Ddl::parse("ALTER PROTO BUNDLE INSERT (a.B)", Default::default()).expect("valid");
        let descriptors = vec![0; COPIES_BYTES_MAX / 2 + 1];
        let mut statements = vec![statement; 2];
        let refused = add_descriptors(&mut statements.clone(), &descriptors).err();
        assert_eq!(refused.map(|status| status.code()), Some(tonic::Code::InvalidArgument));
        add_descriptors(&mut statements, b"abc").expect("they are small");
        assert!(statements[1].with_descriptors("").is_none(), "it has descriptors now");
    }
}

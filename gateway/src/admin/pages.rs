//! Pagination for long lists. A page token is the sort key of the page's first item, which for most
//! lists is its name.

use crate::convert::failure;
use std::collections::BTreeMap;
use tonic::Status;

/// The default number of items per page.
const PAGE_ITEMS: usize = 1_000;

/// Returns one page of a list and the next page token. `name` returns an item's sort key.
pub(crate) fn page<T>(
    all: Vec<T>,
    size: i32,
    token: &str,
    name: impl Fn(&T) -> String,
) -> (Vec<T>, String) {
    let size = usize::try_from(size).ok().filter(|size| *size > 0).unwrap_or(PAGE_ITEMS);
    let mut rest = all.into_iter().skip_while(|item| *name(item) < *token);
    let page = rest.by_ref().take(size).collect();
    (page, rest.next().map(|item| name(&item)).unwrap_or_default())
}

/// Whether labels match a filter of the form `labels.KEY:VALUE`. An empty filter matches all
/// labels.
///
/// # Errors
/// `INVALID_ARGUMENT` if the filter has any other form.
pub(crate) fn fits(filter: &str, labels: &BTreeMap<String, String>) -> Result<bool, Status> {
    if filter.trim().is_empty() {
        return Ok(true);
    }
    let requested = filter.trim().strip_prefix("labels.").and_then(|label| label.split_once(':'));
    let (key, value) =
        requested.ok_or_else(|| failure::invalid("Filters have the form labels.KEY:VALUE"))?;
    let value = value.trim_matches('"');
    Ok(labels.get(key).is_some_and(|known| value == "*" || known == value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_follow_each_other() {
        let all = || ["a", "b", "c"].map(str::to_owned).to_vec();
        let name = |item: &String| item.clone();
        assert_eq!(page(all(), 2, "", name), (vec!["a".into(), "b".into()], "c".into()));
        assert_eq!(page(all(), 2, "c", name), (vec!["c".into()], String::new()));
        assert_eq!(page(all(), 0, "", name).0.len(), 3);
    }
}

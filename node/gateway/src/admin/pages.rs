//! Pagination for long lists. A page token is the sort key of the page's first item, which for most
//! lists is its name.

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

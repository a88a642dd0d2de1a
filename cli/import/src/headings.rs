//! The texts in the headers of files, with the names that their columns have got.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

/// Clones share their entries.
#[derive(Clone, Debug, Default)]
pub struct Headings(Arc<Mutex<BTreeMap<String, BTreeSet<String>>>>);

impl Headings {
    pub(crate) fn add(&self, heading: &str, name: &str) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.entry(heading.to_lowercase()).or_default().insert(name.to_owned());
    }

    /// The names that files have given to a heading, in any letter case.
    pub fn names(&self, heading: &str) -> BTreeSet<String> {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.get(&heading.trim().to_lowercase()).cloned().unwrap_or_default()
    }
}

//! What the exhaustive search in `tests/script/groups/model.rs` needs to see of a [`Manager`].

use super::Manager;

#[doc(hidden)]
impl Manager {
    /// Managers with equal descriptions behave alike. Resets the statistics of the lock table.
    pub fn describe(&mut self) -> String {
        self.leading.iter_mut().for_each(|leading| leading.locks.forget_statistics());
        format!("{:?}", (&self.replicated, &self.staged, &self.leading, &self.reads))
    }
}

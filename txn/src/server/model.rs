//! What the exhaustive search in `tests/script/groups/model.rs` needs to see of a [`Manager`].

use super::Manager;

impl Manager {
    /// Managers with equal descriptions behave alike. Resets the statistics of the lock table.
    pub fn describe(&mut self) -> String {
        self.leading.iter_mut().for_each(|leading| leading.locks.forget_statistics());
        format!("{:?}", (&self.replicated, &self.staged, &self.leading, &self.reads))
    }

    /// The names of the roles of all attempts.
    pub fn roles(&self) -> Vec<String> {
        let roles = self.leading.iter().flat_map(|leading| leading.roles.all());
        let names = roles.map(|role| format!("{role:?}"));
        names.map(|name| name.chars().take_while(char::is_ascii_alphabetic).collect()).collect()
    }
}

//! Rust values as rows to write.

use sql::{Mutation, MutationKind, Params, Value};

/// A type that can be written as a row. `#[derive(ToRow)]` implements it for a struct.
pub trait ToRow {
    /// The columns that an insert leaves to their defaults, such as an identity key.
    const AUTOMATIC: &'static [&'static str] = &[];

    /// Returns the name and the value of each column.
    fn to_row(&self) -> Vec<(&'static str, Value)>;

    /// Returns a parameter for each column, for a statement such as `VALUES (@id, @title)`.
    fn to_params(&self) -> Params {
        self.to_row().into_iter().map(|(name, value)| (name.to_lowercase(), value)).collect()
    }

    /// Returns the mutation that inserts the row.
    fn to_insert(&self, table: &str) -> Mutation {
        let mut row = self.to_row();
        row.retain(|(name, _)| !Self::AUTOMATIC.contains(name));
        mutation(MutationKind::Insert, table, row)
    }

    /// Returns the mutation that writes the row, whether its key exists or not.
    fn to_upsert(&self, table: &str) -> Mutation {
        mutation(MutationKind::InsertOrUpdate, table, self.to_row())
    }

    /// Returns the mutation that changes the existing row with the same key.
    fn to_update(&self, table: &str) -> Mutation {
        mutation(MutationKind::Update, table, self.to_row())
    }
}

impl<T: ToRow + ?Sized> ToRow for &T {
    const AUTOMATIC: &'static [&'static str] = T::AUTOMATIC;

    fn to_row(&self) -> Vec<(&'static str, Value)> {
        T::to_row(self)
    }
}

fn mutation(kind: MutationKind, table: &str, row: Vec<(&str, Value)>) -> Mutation {
    let (columns, values): (Vec<&str>, Vec<Value>) = row.into_iter().unzip();
    Mutation::new(kind, table, &columns, values)
}

//! The typed calls, which all blocking handles share.

use super::{Db, Iter, Session, Snapshot, Transaction};
use crate::api::{Edits, SessionCalls, Streams};
use crate::{Error, FromRow, FromValue, Mutation, Queries, Sql, ToRow, ToValue, Writes};
use std::ops::RangeBounds;

/// Declares the calls that read. `$parts` borrows the handle, and a session adds `mut`.
macro_rules! queries {
    ($handle:ty, $parts:ident $(, $mutable:tt)?) => {
        impl $handle {
            /// Returns all rows.
            pub fn query_all<'a, T: FromRow + Send + 'a>(
                &'a $($mutable)? self,
                sql: impl Into<Sql<'a>>,
            ) -> Result<Vec<T>, Error> {
                let (host, handle) = self.0.$parts();
                host.wait(handle.query_all(sql))
            }

            /// Returns the only row.
            pub fn query_one<'a, T: FromRow + Send + 'a>(
                &'a $($mutable)? self,
                sql: impl Into<Sql<'a>>,
            ) -> Result<T, Error> {
                let (host, handle) = self.0.$parts();
                host.wait(handle.query_one(sql))
            }

            /// Returns the only row, if there is one.
            pub fn query_optional<'a, T: FromRow + Send + 'a>(
                &'a $($mutable)? self,
                sql: impl Into<Sql<'a>>,
            ) -> Result<Option<T>, Error> {
                let (host, handle) = self.0.$parts();
                host.wait(handle.query_optional(sql))
            }

            /// Returns the only value.
            pub fn query_scalar<'a, T: FromValue + Send + 'a>(
                &'a $($mutable)? self,
                sql: impl Into<Sql<'a>>,
            ) -> Result<T, Error> {
                let (host, handle) = self.0.$parts();
                host.wait(handle.query_scalar(sql))
            }

            /// Starts a query, and returns its rows in bounded memory, except those of `THEN RETURN`.
            pub fn query_stream<'a, T: FromRow + Send + 'static>(
                &'a $($mutable)? self,
                sql: impl Into<Sql<'a>>,
            ) -> Result<Iter<T>, Error> {
                let (host, handle) = self.0.$parts();
                Ok(Iter(host.hold(host.wait(handle.query_stream(sql))?)))
            }

            /// Reads the row with a primary key. A key of several columns is a tuple.
            pub fn get<T: FromRow>(
                &$($mutable)? self,
                table: &str,
                key: impl ToValue,
            ) -> Result<Option<T>, Error> {
                let (host, handle) = self.0.$parts();
                host.wait(handle.get(table, key))
            }
        }
    };
}

/// Declares the calls that write.
macro_rules! writes {
    ($handle:ty, $parts:ident $(, $mutable:tt)?) => {
        impl $handle {
            /// Runs a statement, and returns the number of changed rows.
            pub fn exec<'a>(
                &'a $($mutable)? self,
                sql: impl Into<Sql<'a>>,
            ) -> Result<u64, Error> {
                let (host, handle) = self.0.$parts();
                host.wait(handle.exec(sql))
            }

            /// Inserts all rows, or none.
            pub fn insert(
                &$($mutable)? self,
                table: &str,
                rows: impl IntoIterator<Item: ToRow>,
            ) -> Result<(), Error> {
                let (host, handle) = self.0.$parts();
                host.wait(handle.insert(table, rows))
            }

            /// Writes all rows, or none, whether their keys exist or not.
            pub fn upsert(
                &$($mutable)? self,
                table: &str,
                rows: impl IntoIterator<Item: ToRow>,
            ) -> Result<(), Error> {
                let (host, handle) = self.0.$parts();
                host.wait(handle.upsert(table, rows))
            }

            /// Sets the columns of all rows, or of none.
            pub fn update(
                &$($mutable)? self,
                table: &str,
                rows: impl IntoIterator<Item: ToRow>,
            ) -> Result<(), Error> {
                let (host, handle) = self.0.$parts();
                host.wait(handle.update(table, rows))
            }

            /// Deletes all rows with these primary keys, or none.
            pub fn delete(
                &$($mutable)? self,
                table: &str,
                keys: impl IntoIterator<Item: ToValue>,
            ) -> Result<(), Error> {
                let (host, handle) = self.0.$parts();
                host.wait(handle.delete(table, keys))
            }

            /// Applies all mutations, or none.
            pub fn mutate(
                &$($mutable)? self,
                mutations: impl IntoIterator<Item = Mutation>,
            ) -> Result<(), Error> {
                let (host, handle) = self.0.$parts();
                host.wait(handle.mutate(mutations))
            }

            /// Deletes the rows in a [range](Edits::delete_keys) of primary keys, and counts them.
            pub fn delete_keys<K: ToValue + Clone>(
                &$($mutable)? self,
                table: &str,
                keys: impl RangeBounds<K>,
            ) -> Result<u64, Error> {
                let (host, handle) = self.0.$parts();
                host.wait(handle.delete_keys(table, keys))
            }
        }
    };
}

queries!(Db, parts);
queries!(Snapshot, parts);
queries!(Transaction, parts);
queries!(Session, parts_mut, mut);
writes!(Db, parts);
writes!(Transaction, parts);
writes!(Session, parts_mut, mut);

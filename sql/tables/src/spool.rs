//! A temporary file for the checks at the end of a large statement (Z7).

use crate::error::Result;
use proto::{Key, codec};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::marker::PhantomData;
use txn::client::ReadWrite;
use txn::sizes::Sizes;
use txn::sorter::{Sorted, Sorter, damaged};

/// Records with keys. Equal keys keep their order.
pub(crate) struct Spool<T>(Option<Box<Sorter>>, PhantomData<T>);

impl<T> Default for Spool<T> {
    fn default() -> Spool<T> {
        Spool(None, PhantomData)
    }
}

impl<T: Serialize> Spool<T> {
    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    pub fn push(&mut self, txn: &ReadWrite, key: &[u8], record: &T) -> Result<()> {
        Ok(self
            .0
            .get_or_insert_with(|| Box::new(txn.sorter()))
            .push(key, &codec::encode(record))?)
    }

    /// Takes all records.
    pub fn drain(&mut self, txn: &ReadWrite) -> Result<Drain<T>> {
        let sorted = self.0.take().map(|sorter| sorter.finish()).transpose()?;
        Ok(Drain { sorted, sizes: txn.sizes(), records: PhantomData })
    }
}

/// The records in key order.
pub(crate) struct Drain<T> {
    sorted: Option<Sorted>,
    sizes: Sizes,
    records: PhantomData<T>,
}

impl<T: DeserializeOwned> Drain<T> {
    /// The key of the next record.
    pub fn key(&self) -> Option<&[u8]> {
        Some(self.sorted.as_ref()?.peek()?.0)
    }

    /// Returns the next records. Lets other tasks run first, such as the keep-alives.
    pub async fn portion(&mut self) -> Result<Option<Vec<(Key, T)>>> {
        let Some(sorted) = self.sorted.as_mut().filter(|of| of.peek().is_some()) else {
            return Ok(None);
        };
        txn::client::yield_now().await;
        let (mut records, mut bytes) = (Vec::new(), 0);
        while records.len() < self.sizes.portion_keys
            && bytes < self.sizes.portion_bytes
            && let Some((key, record)) = sorted.peek()
        {
            bytes += key.len() + record.len();
            records
                .push((Key::copy_from_slice(key), codec::decode(record).map_err(|_| damaged())?));
            sorted.advance()?;
        }
        Ok(Some(records))
    }
}

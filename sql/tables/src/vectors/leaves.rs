//! Reads the leaves of an index, unless the process knows those with the same token (N4).

use super::{Clustered, Section};
use crate::catalog::vectors::{Leaf, Leaves};
use crate::error::Result;
use crate::read::{Reader, pages};
use proto::KeyRange;
use proto::request::LockMode;
use std::sync::Arc;
use truetime::Timestamp;
use txn::client::{ReadWrite, Snapshot};

const PAGE_ROWS: u32 = 1_024;

impl Clustered<'_> {
    pub(crate) async fn token(self, snapshot: &Snapshot) -> Result<Option<u64>> {
        let head = snapshot.get(&self.single(Section::Head, 0)).await?;
        head.map(|head| self.number(&head)).transpose()
    }

    /// The leaves at a snapshot.
    pub(crate) async fn leaves(self, snapshot: &Snapshot) -> Result<Arc<Leaves>> {
        let token = self.token(snapshot).await?;
        self.with_token(token, &Reader::Snapshot(snapshot.clone()), snapshot.timestamp()).await
    }

    /// The leaves that a transaction has made with the index, if it has.
    pub(crate) async fn own_leaves(self, txn: &ReadWrite) -> Result<Option<Arc<Leaves>>> {
        let Some(Some(head)) = txn.own_write(&self.single(Section::Head, 0))? else {
            return Ok(None);
        };
        let reader = Reader::ReadWrite(txn.deriving(), LockMode::Shared);
        self.with_token(Some(self.number(&head)?), &reader, Timestamp::MIN).await.map(Some)
    }

    async fn with_token(
        self,
        token: Option<u64>,
        reader: &Reader,
        read_at: Timestamp,
    ) -> Result<Arc<Leaves>> {
        if let Some(known) = self.known().get().filter(|known| known.token == token) {
            return Ok(known);
        }
        let leaves = Arc::new(self.load(token, reader, read_at).await?);
        self.known().offer(&leaves);
        Ok(leaves)
    }

    /// The leaves at a snapshot, whatever the process knows.
    pub(crate) async fn stored_leaves(self, snapshot: &Snapshot) -> Result<Leaves> {
        let token = self.token(snapshot).await?;
        self.load(token, &Reader::Snapshot(snapshot.clone()), snapshot.timestamp()).await
    }

    async fn load(self, token: Option<u64>, reader: &Reader, read_at: Timestamp) -> Result<Leaves> {
        let mut all = Vec::from_iter(token.is_none().then(|| Leaf::new(Leaf::FIRST, Vec::new())));
        let KeyRange { start, end } = self.section(Section::Leaf);
        let mut next = token.map(|_| start);
        while let Some(start) = next {
            let page =
                pages::first(reader, &KeyRange { start, end: end.clone() }, PAGE_ROWS).await?;
            for row in page.rows {
                all.push(Leaf::decode(self.split(&row.key)?.0, &row.value)?);
            }
            next = page.next;
        }
        Ok(Leaves { token, all, read_at })
    }
}

//! Computes the functions that need the database or the connection.

use super::Transactional;
use crate::postgres::State;
use crate::sessions::waits::Look;
use engine::Host;
use futures::future::join_all;
use proto::Conflict;
use scalar::{Datum, IfLocked, Request, Type};
use std::collections::{BTreeMap, BTreeSet};
use tables::catalog::Object;
use tables::catalog::claims::RowLock;
use tables::read::Reader;
use tables::{Error, ErrorKind, Result};

impl Transactional {
    pub(super) async fn answer_all(
        &self,
        request: Request,
        calls: &[Vec<Datum>],
    ) -> Result<Vec<Datum>> {
        self.rest();
        if let (Reader::ReadWrite(txn, _), Some(_)) = (&self.reader, &self.connection) {
            // No rollback undoes a request, so it must not precede the check of a key.
            txn.stop_assuming();
            if txn.has_assumed() {
                return Err(tables::Error::new(
                    tables::ErrorKind::Aborted,
                    "the new keys must be read first",
                ));
            }
        }
        if request == Request::LockRow(IfLocked::Skip) {
            // Each row has its own request, which waits for nothing (K12).
            let tries = calls.chunks(1).map(|call| self.lock_rows(call, IfLocked::Skip));
            return join_all(tries).await.into_iter().map(|tried| Ok(tried?.into())).collect();
        }
        let mut answers = Vec::with_capacity(calls.len());
        let blockers = match request {
            Request::Blockers => self.blockers().await?,
            _ => BTreeMap::new(),
        };
        let is_joint = |one: &Vec<Datum>, next: &Vec<Datum>| match request {
            Request::NextValue | Request::Counter => one == next,
            Request::LockRow(IfLocked::Wait | IfLocked::Fail) => one[..2] == next[..2],
            _ => false,
        };
        for joint in calls.chunk_by(is_joint) {
            let first = &joint[0];
            let numbers = || first.iter().map(Datum::int).collect::<Result<Vec<i64>>>();
            let answer = match request {
                Request::NextValue => {
                    answers.extend(
                        self.numbers(self.sequence(&first[0])?, joint.len())
                            .await?
                            .into_iter()
                            .map(Datum::Int64),
                    );
                    continue;
                }
                Request::Counter => self.counter(self.sequence(&first[0])?).await?.into(),
                Request::SetValue => self.set_value(first).await?,
                Request::CurrentValue => self.current_value(first.first())?,
                Request::LastValue => self.last_value(&first[0], first.len() > 1).await?,
                Request::RelationSize => {
                    self.size(&first[0], first[1].is_true(), first[2].is_true()).await?
                }
                Request::DatabaseSize => {
                    (self.connection()?.size_of(first[0].text()?).await? as i64).into()
                }
                Request::HasPrivilege => self.has_privilege(&first[0], first[1].text()?)?.into(),
                Request::LockRow(if_locked) => self.lock_rows(joint, if_locked).await?.into(),
                Request::AdvisoryLock { waits, is_local } => {
                    let is_held = self.connection()?.lock(&numbers()?, waits, is_local).await?;
                    if waits { "".into() } else { is_held.into() }
                }
                Request::AdvisoryUnlock if first.is_empty() => {
                    if let Some(connection) = &self.connection {
                        connection.advisory.unlock_all(self.is_locking()).await;
                    }
                    "".into()
                }
                Request::AdvisoryUnlock => {
                    self.connection()?.advisory.unlock(&numbers()?, self.is_locking()).await.into()
                }
                Request::Blockers => {
                    let ids = blockers.get(&(first[0].int()? as i32)).into_iter().flatten();
                    Vec::from_iter(ids.map(|id| Datum::Int64((*id).into()))).into()
                }
                Request::EndSession { disconnects } => {
                    self.connection()?.end_other(first[0].int()? as i32, disconnects).await?.into()
                }
            };
            answers.resize(answers.len() + joint.len(), answer);
        }
        Ok(answers)
    }

    pub(super) fn connection(&self) -> Result<&State> {
        self.connection.as_deref().ok_or_else(|| {
            Error::unsupported("this function needs a connection to the PostgreSQL port")
        })
    }

    async fn blockers(&self) -> Result<BTreeMap<i32, BTreeSet<i32>>> {
        let connection = self.connection()?;
        let mut look = Box::pin(Look::take(connection.own_database())).await;
        connection.warn(look.warnings.drain(..));
        Ok(look.blockers())
    }

    /// Locks rows of one table. Returns `false` if the only one is skipped.
    async fn lock_rows(&self, calls: &[Vec<Datum>], if_locked: IfLocked) -> Result<bool> {
        let Reader::ReadWrite(txn, _) = &self.reader else { return Ok(true) };
        let table = self
            .catalog
            .by_id(calls[0][0].int()? as u32)
            .ok_or_else(|| Error::internal("the plan names a table that does not exist"))?;
        let mut keys = Vec::new();
        // An outer join gives NULL for a row that it lacks.
        for call in calls.iter().filter(|call| !call.iter().any(Datum::is_null)) {
            let types =
                table.key().iter().map(|part| Type::of_column(&table.columns()[part.column]));
            keys.push(table.layout().encode(&Vec::from_iter(
                call[2..].iter().zip(types).map(|(value, of)| value.to_value(&of)),
            ))?);
        }
        if if_locked == IfLocked::Skip && keys.iter().any(|key| self.skipped.lock().contains(key)) {
            return Ok(false);
        }
        let strength = RowLock::ALL.get(calls[0][1].int()? as usize);
        let need = table.row_lock(*strength.ok_or_else(|| Error::internal("no such lock"))?);
        // A row that the transaction has written may have a weaker lock.
        let locking = txn.claiming(need).as_of(0);
        let locking = if if_locked == IfLocked::Wait { locking } else { locking.without_waiting() };
        match locking.get_many(&keys, need.claim.mode()).await {
            Err(proto::Error::Conflict(Conflict::Busy)) if if_locked == IfLocked::Skip => {
                self.skipped.lock().extend(keys);
                Ok(false)
            }
            locked => Ok(locked.map(|_| true)?),
        }
    }

    pub(super) fn sequence(&self, id: &Datum) -> Result<&Object> {
        let object = u32::try_from(id.int()?).ok().and_then(|id| self.catalog.objects.by_id(id));
        object.filter(|object| object.sequence().is_some()).ok_or_else(|| {
            tables::postgres::SqlState::WrongObjectType.error("the relation is not a sequence")
        })
    }

    async fn numbers(&self, sequence: &Object, count: usize) -> Result<Vec<i64>> {
        let Some(schema) = &self.schema else {
            let message = format!(
                "{} needs a read-write transaction",
                scalar::functions::sequences::NEXT_VALUE.name
            );
            return Err(Error::new(ErrorKind::TransactionState, message));
        };
        self.catalog.rights.iter().try_for_each(|rights| rights.check_numbers(sequence))?;
        let numbers = schema.numbers(&self.catalog, sequence.id, count).await?;
        if let (Some(connection), Some(last)) = (&self.connection, numbers.last()) {
            connection.note_number(sequence.id, *last, true);
        }
        Ok(numbers)
    }

    async fn counter(&self, object: &Object) -> Result<Option<i64>> {
        // A lock on a counter would block the transaction that reserves its next numbers.
        let Reader::Snapshot(snapshot) = &self.reader else {
            return Err(Error::unsupported(
                "only a read-only query can read the counter of a sequence",
            ));
        };
        self.catalog.rights.iter().try_for_each(|rights| rights.check_view(object))?;
        let counters = tables::sequence::counters(snapshot, &self.catalog).await?;
        let start = object.sequence().map_or(1, |options| options.start.max(1));
        let next = counters.get(&object.id).filter(|next| **next > start);
        // The counter of an exhausted sequence is 2^63.
        Ok(next.map(|next| i64::try_from(*next).unwrap_or(i64::MAX)))
    }
}

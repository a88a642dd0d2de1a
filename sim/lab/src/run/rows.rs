//! A script without SQL. Its steps read and write numbers in named rows.

use super::named::find_leaders;
use super::script::{self, Performer};
use super::session::{Reader, Session, cell};
use super::{Failed, Halt, Run};
use crate::scenario::{Action, Step};
use futures::future::join_all;
use history::{Cell, Kind, Operation};
use proto::request::LockMode;
use proto::{GroupId, Key, KeyRange};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use txn::client::{Placement, ReadWrite};

pub async fn work(run: &Run<'_>, steps: &[Step]) -> Result<(), Halt> {
    let mut groups = BTreeMap::new();
    for row in steps.iter().flat_map(|step| step.action.rows()) {
        let next = GroupId(1 + (groups.len() % run.scenario.groups.len()) as u32);
        groups.entry(row.clone()).or_insert(next);
    }
    let rows: Vec<Key> = groups.keys().cloned().collect();
    let placement = Arc::new(InTurn(groups));
    let session = |number| Session::new(run, number, run.client_with(number, placement.clone()));
    let sessions: Vec<Session<'_>> = (1..run.ports.len() as u32).map(session).collect();
    join_all(sessions.iter().map(|session| find_leaders(session, &rows))).await;
    run.start().await;
    script::play(
        run,
        steps,
        sessions.iter().map(|session| Client { session, open: None }).collect(),
    )
    .await
}

/// The rows lie in the groups in turn, in the order in which the script names them.
struct InTurn(BTreeMap<Key, GroupId>);

impl Placement for InTurn {
    fn group_of(&self, key: &[u8]) -> GroupId {
        self.0.get(key).copied().unwrap_or(GroupId(1))
    }

    fn pieces_of(&self, range: &KeyRange) -> Vec<(GroupId, KeyRange)> {
        BTreeSet::from_iter(self.0.values())
            .into_iter()
            .map(|group| (*group, range.clone()))
            .collect()
    }

    fn answers_for(&self, group: GroupId, key: &[u8]) -> bool {
        self.group_of(key) == group
    }
}

struct Client<'r> {
    session: &'r Session<'r>,
    open: Option<Open<'r>>,
}

enum Open<'r> {
    Reading(Reader<'r>),
    Writing(ReadWrite, Operation),
}

impl Performer for Client<'_> {
    async fn begin(&mut self, first: &Step) -> Result<(), Failed> {
        self.open = Some(match first.action {
            Action::Read(_) | Action::Begin { only_reads: true } => {
                let bound = self.session.run.bound(first.past);
                Open::Reading(self.session.start_reading(bound, &[]).await?)
            }
            _ => {
                let operation = self.session.begin(Kind::ReadWrite).await?;
                let txn = self.session.client.begin_as(first.isolation.into())?;
                let operation = Operation { txn: txn.id(), ..operation };
                Open::Writing(txn, operation)
            }
        });
        Ok(())
    }

    async fn perform(&mut self, step: &Step) -> Result<String, Failed> {
        let rows: Vec<Key> = step.action.rows().into_iter().cloned().collect();
        if let Some(Open::Reading(reader)) =
            self.open.take_if(|open| matches!(open, Open::Reading(_)))
        {
            let reader = reader.get(&rows).await?;
            let found = values(&rows, &reader.operation);
            self.open = Some(Open::Reading(reader));
            return Ok(found);
        }
        let Some(Open::Writing(txn, operation)) = &mut self.open else {
            unreachable!("a step follows the beginning of its transaction");
        };
        if let Action::Write(numbers) = &step.action {
            for (row, number) in numbers {
                let written = Cell::number(txn.id(), *number);
                txn.put(row.clone(), written.encode());
                operation.writes.insert(row.clone(), written);
            }
            return Ok("ok".into());
        }
        let found = txn.clone().viewing().get_many(&rows, LockMode::Shared).await?;
        let stored = rows.iter().zip(found).filter(|(row, _)| !operation.writes.contains_key(*row));
        operation.reads.extend(stored.map(|(row, value)| (row.clone(), cell(value.as_ref()))));
        Ok(values(&rows, operation))
    }

    async fn end(&mut self, commits: bool) -> Result<(), Failed> {
        match self.open.take() {
            Some(Open::Writing(txn, operation)) if commits => {
                self.session.conclude(&txn, operation).await?
            }
            Some(Open::Writing(txn, _)) => txn.rollback().await,
            Some(Open::Reading(reader)) => _ = reader.end(),
            None => {}
        }
        Ok(())
    }
}

/// The values that a transaction sees, such as `x = 1, y = no row`.
fn values(rows: &[Key], Operation { reads, writes, .. }: &Operation) -> String {
    let value = |row: &Key| {
        let number = writes.get(row).or_else(|| reads.get(row)?.as_ref()).and_then(Cell::as_number);
        let number = number.map_or("no row".into(), |number| number.to_string());
        format!("{} = {number}", String::from_utf8_lossy(row))
    };
    Vec::from_iter(rows.iter().map(value)).join(", ")
}

//! Runs golden scripts against a lock table.

use super::notation::{Manner, Mode, Txn, Wanted};
use proto::{Span, TxnId};
use std::collections::BTreeMap;
use std::error::Error;
use std::fmt::Write as _;
use truetime::Timestamp;
use txn::server::locks::{Changes, Escalation, LockTable, Request, Ticket};

#[derive(goldenscript::Command)]
pub enum Command {
    /// `lock t3 shared=a exclusive=b..d`: requests these spans, in this order.
    Lock {
        txn: Txn,
        #[arg(key)]
        manner: Option<Manner>,
        #[arg(key, many)]
        requested: Vec<(Mode, Wanted)>,
    },
    /// Lets so many locks in one table grow into a range. A table is the first four bytes of a key.
    Escalate(usize),
    /// `stall t2 true`: sets or removes the mark of a long wait.
    Stall(Txn, bool),
    /// Lets any request take a transaction's locks.
    Idle(Txn),
    /// Releases all of a transaction's locks.
    Release(Txn),
    /// Makes a transaction immune, as when it is prepared or being decided.
    Immune(Txn),
    /// Cancels a waiting request.
    Withdraw(Ticket),
    /// Restores the locks of a prepared transaction, as a new leader does.
    Restore(Txn, Vec<(Mode, Wanted)>),
    /// Prints the table, with times in microseconds.
    Table,
    /// Prints whether an older transaction waits for a lock that the given transaction holds.
    Hinders(Txn),
}

/// A lock table. Each command takes a millisecond.
#[derive(Default)]
pub struct Runner {
    table: LockTable,
    ticket: Ticket,
    ms: u64,
    /// Maps each waiting ticket to its transaction.
    waiting: BTreeMap<Ticket, TxnId>,
    /// The lock table's count of tries before this command.
    tries: u64,
}

impl goldenscript::Runner for Runner {
    type Command = Command;

    fn run(
        &mut self,
        command: &Command,
        _: &goldenscript::Context,
    ) -> Result<String, Box<dyn Error>> {
        let mut changes = Changes::default();
        let mut output = String::new();
        self.ms += 1;
        self.tries = self.table.tries();
        let now = Timestamp::from_micros(self.ms * 1_000);
        match command {
            Command::Lock { txn, manner, requested } => {
                self.ticket += 1;
                let claim = |(mode, span): &(Mode, Wanted)| (span.0.clone(), mode.0.into());
                let parts_of = &|span: &Span| vec![span.clone()];
                let request = Request {
                    ticket: self.ticket,
                    txn: txn.0,
                    age: txn.age(),
                    manner: manner.unwrap_or_default().0,
                    detail: Default::default(),
                    spans: requested.iter().map(claim).collect(),
                    escalation: Some(Escalation { locks_max: 100_000, is_scarce: true, parts_of }),
                };
                if self.table.acquire(request, now, &mut changes) {
                    self.waiting.insert(self.ticket, txn.0);
                } else {
                    writeln!(output, "{} is refused", txn.0)?;
                }
                self.changes(changes, Some(self.ticket), &mut output)?;
            }
            Command::Escalate(spans) => self.table.sizes.escalation_spans = *spans,
            Command::Stall(txn, is_stalled) => {
                self.table.set_stalled(txn.0, *is_stalled, now, &mut changes);
                self.changes(changes, None, &mut output)?;
            }
            Command::Idle(txn) => {
                self.table.set_idle(txn.0, true, now, &mut changes);
                self.changes(changes, None, &mut output)?;
            }
            Command::Release(txn) => {
                self.table.release(txn.0, now, &mut changes);
                self.waiting.retain(|_, waiting| *waiting != txn.0);
                self.changes(changes, None, &mut output)?;
                let tries = self.table.tries() - self.tries;
                writeln!(output, "{tries} tried")?;
            }
            Command::Immune(txn) => self.table.make_immune(txn.0),
            Command::Withdraw(ticket) => {
                self.table.withdraw(*ticket, now, &mut changes);
                self.waiting.remove(ticket);
                self.changes(changes, None, &mut output)?;
            }
            Command::Restore(txn, requested) => {
                let spans = requested.iter().map(|(mode, span)| (span.0.clone(), mode.0.into()));
                self.table.restore(txn.0, txn.age(), spans, now);
            }
            Command::Table => writeln!(output, "{}", self.table.report(1_000))?,
            Command::Hinders(txn) => {
                if self.table.hinders_senior(txn.0) {
                    writeln!(output, "{} is in the way of a senior", txn.0)?
                } else {
                    writeln!(output, "{} is in no senior's way", txn.0)?
                }
            }
        }
        Ok(output)
    }
}

impl Runner {
    fn changes(
        &mut self,
        changes: Changes,
        asked: Option<Ticket>,
        output: &mut String,
    ) -> Result<(), std::fmt::Error> {
        for txn in changes.wounded {
            writeln!(output, "{txn} is wounded")?;
            self.waiting.retain(|_, waiting| *waiting != txn);
        }
        for txn in changes.hindering {
            writeln!(output, "{txn} is in the way, its coordinator should hear of it")?;
        }
        for (txn, ticket) in changes.granted {
            writeln!(output, "{txn} has all of ticket {ticket}")?;
            self.waiting.remove(&ticket);
        }
        if let Some((ticket, txn)) = asked.and_then(|ticket| self.waiting.get_key_value(&ticket)) {
            writeln!(output, "{txn} waits with ticket {ticket}")?;
        }
        Ok(())
    }
}

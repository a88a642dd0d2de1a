//! The settings and variables of a session.

use super::{Session, state_error};
use crate::execute::{placement, show};
use crate::parser::session::staleness_text;
use crate::parser::{Name, Variable};
use crate::query::result::{Command, ResultSet};
use tables::Result;
use tables::{Error, ErrorKind, Value, timestamp_text};
use truetime::Timestamp;
use txn::client::TimestampBound;

impl Session {
    pub(super) fn set_staleness(&mut self, bound: TimestampBound) -> Result<ResultSet> {
        if self.in_transaction() {
            return Err(state_error("READ_ONLY_STALENESS cannot change inside a transaction")
                .with_hint("run COMMIT or ROLLBACK first"));
        }
        self.staleness = bound;
        Ok(ResultSet::done(Command::Set))
    }

    pub(super) async fn set_role(&mut self, role: Option<&Name>) -> Result<ResultSet> {
        if let Some(own) = &self.role {
            let message = format!("the session began with role `{own}`, and cannot change it");
            return Err(Error::new(ErrorKind::PermissionDenied, message));
        }
        if self.in_transaction() {
            return Err(state_error("the role cannot change inside a transaction")
                .with_hint("run COMMIT or ROLLBACK first"));
        }
        self.database = match role {
            Some(role) => {
                let limited = self.database.as_role(&role.text).await;
                limited.map_err(|error| error.at(role.position))?
            }
            None => Box::pin(self.database.widened()).await?,
        };
        Ok(ResultSet::done(Command::Set))
    }

    pub(super) async fn show(&self, variable: Variable) -> Result<ResultSet> {
        let none = |what: &str, when: &str| {
            Error::new(ErrorKind::TransactionState, format!("this session has no {what} yet"))
                .with_hint(format!("it is set by {when}"))
        };
        let at = |at: Timestamp| Value::from(timestamp_text(at));
        Ok(match variable {
            Variable::CommitTimestamp => {
                let receipt = self
                    .commit
                    .as_ref()
                    .ok_or_else(|| none("commit timestamp", "a change or COMMIT"))?;
                show::variable("COMMIT_TIMESTAMP", at(receipt.timestamp))
            }
            Variable::ReadTimestamp => {
                let read = self.read.ok_or_else(|| none("read timestamp", "a read-only query"))?;
                show::variable("READ_TIMESTAMP", at(read))
            }
            Variable::ReadOnlyStaleness => {
                show::variable("READ_ONLY_STALENESS", Value::from(staleness_text(self.staleness)))
            }
            Variable::SessionToken => {
                show::variable("SESSION_TOKEN", Value::from(self.token.to_string()))
            }
            Variable::VersionRetentionPeriod => placement::retention(&self.database).await?,
        })
    }
}

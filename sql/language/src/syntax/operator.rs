//! The trees of the statements for the operator of a cluster.

use super::dml::Name;
use proto::schedule::Schedule;

/// A statement of an operator.
#[derive(Clone)]
pub enum OperatorCommand {
    /// `SHOW QUERIES`.
    ShowQueries,
    /// `CANCEL QUERY id`.
    CancelQuery(u64),
    /// `SHOW SESSIONS`.
    ShowSessions,
    /// `CANCEL SESSION id`.
    CancelSession(u64),
    /// `CREATE BACKUP SCHEDULE name TO 'target' OPTIONS (…)`.
    CreateSchedule(Box<Schedule>),
    /// `DROP BACKUP SCHEDULE name`, and whether it has `IF EXISTS`.
    DropSchedule(Name, bool),
    /// `SHOW BACKUP SCHEDULES`.
    ShowSchedules,
    /// `SHOW BACKUP PINS`.
    ShowPins,
    /// `DROP BACKUP PIN id`.
    DropPin(u64),
    /// `SHOW SCHEMA HISTORY`.
    ShowSchemaHistory,
}

//! One file per checked property. Each checker's tests include a violation.
//!
//! | checker | property | checked |
//! |---|---|---|
//! | [`truetime_contains`] | T1: every interval contains absolute time | every reading |
//! | [`visibility`] | X8: no replica serves a write before `after(s)` | every apply |
//! | [`lease_disjoint`] | L3 to L6: leases and timestamps of a group's leaders do not overlap; answers leave within the lease | every step, every answer |
//! | [`agreement`] | P2, P7: replicas at one slot have the same bytes; a chosen entry never changes | every step; tablets at some slots |
//! | [`durability`] | P1, P3, P6: nothing promised, applied or acknowledged is lost | every message, step, election, restart |
//! | [`applies`] | E2, E6: no replica encounters a command that it cannot read | every step |
//! | [`locks`] | X1, X2, X10: no conflicting locks; a prepared transaction holds its locks | every step; none left at the end |
//! | [`atomicity`] | X6, X9: all groups have the same outcome, no transaction runs twice | at the end |
//! | [`cover`] | S2, S3: each key has one group, at every timestamp | at the end |
//! | [`pins`] | R5: a pinned snapshot stays readable until its pin expires | at the end |
//! | [`levels`] | E2, E4: a newer command is rejected until every folder records its level, and never after that | at the end |
//! | [`stamps`] | C3: values with a stamp contain the commit timestamp, at every replica | every apply, every answer |
//! | [`receipt`] | X7, X8: a receipt's timestamps and intervals are consistent | every answer |
//! | [`external_consistency`] | acknowledged before started ⇒ s1 < s2 | at the end |
//! | [`snapshot`] | R1, R6, X1, P1: every read equals the model at its timestamp | at the end |
//! | [`history`](mod@crate::history) | X1, X7, X8, R3, R4, R6: strict serializability in timestamp order and in real time; names the anomaly | at the end |
//! | [`conservation`] | the bank's total never changes | at the end |
//! | `lists`, `long_fork`, `causal_reverse`, `write_skew`, `counter` | the property that a workload tests: see [`workloads`](crate::workloads) | at the end |
//! | [`spread`] | S3, S4: the placement driver balances replicas and leaders | at the end |
//! | [`progress`] | P8, X10: service returns within a bound after healing | at the end |

pub mod agreement;
pub mod applies;
pub mod atomicity;
pub mod conservation;
pub mod cover;
pub mod durability;
pub mod external_consistency;
pub mod lease_disjoint;
pub mod levels;
pub mod locks;
pub mod pins;
pub mod progress;
pub mod receipt;
pub mod snapshot;
pub mod spread;
pub mod stamps;
pub mod truetime_contains;
pub mod visibility;

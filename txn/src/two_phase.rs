//! Two-phase commit, in the order of the paper's §4.2.1 (X5 to X8).
//!
//! Before it, the client reads under wound-wait (`client/locking_reads.rs`), buffers its writes
//! (`client/buffer.rs`) and sends keep-alives (`client/keep_alive.rs`). `client/phase.rs` and
//! `server/roles.rs` have the states between the steps. Refusals and repeated messages are in
//! `client/commit.rs`, `server/participant.rs` and `server/coordinator.rs`.
//!
//! Unlike in the paper, locks end and participants learn the outcome once Paxos has chosen it, during
//! commit wait. `server/early_release.rs` shows why that is safe.

use crate::client::{Attempt, Inner, Limits};
use crate::server::{Effects, Leader, Manager, Preparing, Requested, Role, Then};
use crate::{plants, server::lease_ends, server::locks::Mode};
use futures::future::{self, Either, join_all};
use proto::command::{CommitRecord, PrepareRecord};
use proto::operation::{Commit, CommitReply};
use proto::request::{Outcome, ReplyBody};
use proto::{Command, Error, TxnId, peer::PeerBody, plant::has_fault};
use std::pin::pin;
use truetime::{Interval, Timestamp};

impl Attempt {
    /// 1. The client has chosen a coordinator (`coordinator_of`). It sends each leader that name and
    ///    the buffered writes.
    pub(crate) async fn send(&self, inner: &Inner, limits: Limits) -> Result<CommitReply, Error> {
        if self.participants.is_empty() {
            return self.commit(inner, limits).await;
        }
        let prepares = self.participants.iter().map(|group| self.prepare(inner, limits, *group));
        let commit = self.commit(inner, limits);
        // The participants answer the coordinator directly, so wait only for the coordinator. If a
        // participant cannot be reached, the coordinator reports a refusal or a time-out.
        match future::select(pin!(commit), pin!(join_all(prepares))).await {
            Either::Left((answer, _)) => answer,
            Either::Right((_, commit)) => commit.await,
        }
    }
}

impl Leader<'_> {
    /// 2. A participant acquires its write locks.
    pub(crate) fn lock_to_prepare(
        &mut self,
        now: Interval,
        preparing: Preparing,
        out: &mut Effects,
    ) -> Result<(), Error> {
        let (request, claims) = (&preparing.request, self.claims_to_prepare(&preparing.request));
        self.lock(now, request.txn, request.age, claims, Then::Prepare(preparing), out)
    }

    /// 3. It picks a prepare timestamp above all that it has assigned, and logs a prepare record.
    pub(crate) fn prepare(&mut self, now: Interval, preparing: Preparing, out: &mut Effects) {
        let Preparing { id, request, .. } = preparing;
        let Some(timestamp) = self.assign(now, now.latest().next()) else {
            return out.reply.push((id, Err(lease_ends())));
        };
        assert!(self.is_complete(request.txn, &request.writes), "Z9: {} prepares", request.txn);
        self.make_immune(request.txn);
        self.leading.roles.set(request.txn, Role::Preparing(vec![id]));
        let record = self.prepare_record(request, timestamp, out);
        out.propose.push(record);
    }

    /// 4. Once Paxos has the record, it notifies the coordinator of its prepare timestamp.
    pub(crate) fn prepared(&mut self, record: &PrepareRecord, out: &mut Effects) {
        self.vote(record.coordinator, record.txn, PeerBody::Prepared(record.timestamp), out);
        let requests = self.leading.roles.set(record.txn, Role::Prepared).map(Role::into_requests);
        out.reply.extend(requests.into_iter().flatten().map(|id| (id, Ok(ReplyBody::Done))));
    }

    /// 5. The coordinator acquires its write locks too, but skips the prepare phase.
    pub(crate) fn lock_to_commit(
        &mut self,
        now: Interval,
        commit: Requested,
        out: &mut Effects,
    ) -> Result<(), Error> {
        let Commit { txn, age, ref writes, .. } = commit.request;
        let claims = self.claims(txn, writes, Mode::Append);
        self.coordinate(now, txn).commit = Some(commit);
        self.lock(now, txn, age, claims, Then::Decide, out)
    }

    /// 6. After hearing from all participants, it picks the commit timestamp `s` and logs a commit
    ///    record. `s` is at least each prepare timestamp, above `now().latest` at the arrival of the
    ///    request, and above all that this leader has assigned. If one is late, `expire_deciding` aborts.
    pub(crate) fn decide(&mut self, now: Interval, txn: TxnId, out: &mut Effects) {
        let Some(Role::Collecting(deciding)) = self.leading.roles.get(txn) else { return };
        let Some(commit) = deciding.ready() else { return };
        let prepared = deciding.votes().map(|(_, ready)| ready.at).max().unwrap_or_default();
        let s = prepared.max(commit.arrival().next()).max(self.leading.s_max.next());
        if !self.may_commit_at(now, txn, s, out) || self.assign(now, s).is_none() {
            return;
        }
        assert!(self.is_sound(txn, s), "X7: {txn} cannot commit at {s}");
        self.leading.locks.make_immune(txn);
        self.leading.blocks.note_commit(txn, s);
        let record = self.leading.roles.pass_on(txn, Role::Proposed).record(now, s);
        out.propose.push(Command::Commit(record));
    }
}

impl Manager {
    // 7. Commit wait. `Group::settle` of `spanserver` holds an entry back until then.
    /// The timestamp that must pass before a command may take effect, so that no replica exposes
    /// its writes earlier (X8). `None` means that the command takes effect immediately.
    pub fn wait_for(command: &Command) -> Option<Timestamp> {
        match command {
            Command::Commit(record) => Some(record.timestamp),
            Command::Decide { outcome: Outcome::Committed(at), .. } => Some(*at),
            _ => None,
        }
    }
}

impl Leader<'_> {
    /// 8. The coordinator sends `s` to the client, and to the participants that lack it.
    pub(crate) fn committed(&mut self, now: Interval, record: &CommitRecord, out: &mut Effects) {
        debug_assert!(now.after(record.timestamp) || has_fault(plants::COMMIT_WAIT_OFF), "X8");
        self.tell_participants(record, out);
        let mut role = self.leading.roles.set(record.txn, None);
        if let Some(deciding) = role.as_mut().and_then(Role::deciding) {
            self.tell_client(now, record, deciding, out);
        }
    }

    /// 9. Each participant logs the outcome. All groups apply the writes at `s`, after their own
    ///    commit wait, and release the locks that are left (`server/apply.rs`).
    pub(crate) fn log_outcome(&mut self, txn: TxnId, outcome: Outcome, out: &mut Effects) {
        if let Outcome::Committed(s) = outcome {
            self.leading.s_max = self.leading.s_max.max(s);
        }
        self.leading.roles.set(txn, Role::Settling);
        out.propose.push(Command::Decide { txn, outcome });
    }
}

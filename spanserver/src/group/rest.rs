//! Holds work back while a sole member renews the lease that it has let lapse (L10).

use super::{Group, GroupOutput};
use crate::server::Output;
use proto::Error;
use proto::operation::Call;
use proto::peer::PeerMessage;
use truetime::Interval;
use txn::server::RequestId;

/// Work that needs a lease, or must not overtake such work.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "a box would cost each call an allocation")]
pub(super) enum Work {
    /// A call, and whether the levels and the disks allow it.
    Call(RequestId, Call, Result<(), Error>),
    Peer(PeerMessage),
    ClientLeft(u64),
}

impl Group {
    /// Does the work now, or when the lease is renewed.
    pub(super) fn begin(
        &mut self,
        now: Interval,
        work: Work,
        out: &mut Output,
        mine: &mut GroupOutput,
    ) {
        let mut px = paxos::Output::default();
        self.replica.stir(now, &mut px);
        self.take(px, mine);
        self.follow_role(now, out, mine);
        self.renews = self.replica.renews(now);
        if self.renews {
            self.waiting.push(work);
        } else {
            self.after_waiting(now, work, out, mine);
        }
    }

    /// Does the work now, unless earlier work waits.
    pub(super) fn after_waiting(
        &mut self,
        now: Interval,
        work: Work,
        out: &mut Output,
        mine: &mut GroupOutput,
    ) {
        if self.waiting.is_empty() {
            self.work(now, work, out, mine);
        } else {
            self.waiting.push(work);
        }
    }

    /// Whether a client may hold locks here, or wait to take some.
    pub(crate) fn has_clients(&self) -> bool {
        self.manager.lock_holders() > 0 || !self.waiting.is_empty()
    }

    /// Does the work that has waited, unless the renewal is still under way.
    pub(super) fn resume(&mut self, now: Interval, out: &mut Output, mine: &mut GroupOutput) {
        if !self.waiting.is_empty() && !self.replica.renews(now) {
            for work in std::mem::take(&mut self.waiting) {
                self.work(now, work, out, mine);
            }
        }
    }

    fn work(&mut self, now: Interval, work: Work, out: &mut Output, mine: &mut GroupOutput) {
        let mut fx = txn::server::Effects::default();
        match work {
            Work::Call(id, call, allowed) => return self.serve(now, id, call, allowed, out, mine),
            Work::Peer(message) => self.manager.peer(now, message, &mut fx),
            Work::ClientLeft(client) => self.manager.client_left(now, client, &mut fx),
        }
        self.carry_out(fx, out, mine);
    }
}

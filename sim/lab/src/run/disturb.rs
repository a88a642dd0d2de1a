//! Crashes, restarts and pauses the servers at their times.

use super::{Halt, Run, node};
use crate::scenario::{Happening, Quantity, Role};
use futures::future::pending;
use sim::Party;
use sim::run::guarded;

impl Run<'_> {
    /// Ends only if a server cannot restart.
    pub(super) async fn disturb(&self) -> Result<(), Halt> {
        for at_ns in self.scenario.turning_points() {
            self.sleep_until(at_ns).await;
            self.name_leaders(at_ns);
            self.tune_disks();
            // The timeline shows a jump when it happens, even if the machine is idle.
            self.links.clocks.values().for_each(|clock| _ = clock.0.lock().claim());
            self.follow_events(at_ns)?;
        }
        pending().await
    }

    pub(super) fn tune_disks(&self) {
        let sync_ns = self.scenario.value_at(
            Quantity::Sync,
            self.scenario.sync_ns,
            self.schedule.elapsed_ns(),
        );
        let sync_us = sync_ns.unsigned_abs() / 1_000;
        self.world.lock().options_mut().sync_us = (sync_us, sync_us);
    }

    /// Gives each event that begins now its leader, if the group has one.
    fn name_leaders(&self, at_ns: i64) {
        let mut events = self.schedule.events.lock();
        for event in events.iter_mut().filter(|event| event.during.start == at_ns) {
            if let Some(leader) = event.leader_of.and_then(|group| self.world.lock().leader(group))
                && let Happening::Crash(targets) | Happening::Partition(targets) = &mut event.what
            {
                targets.insert(leader.0 as usize - 1);
                event.leader_of = None;
            }
        }
    }

    pub(super) fn follow_events(&self, at_ns: i64) -> Result<(), Halt> {
        let mut world = self.world.lock();
        let down = &mut self.journal.borrow_mut().down;
        for (index, server) in self.scenario.all(Role::Server) {
            let hits = |it: &_| matches!(it, Happening::Crash(all) if all.contains(&index));
            if self.schedule.has(at_ns, hits) {
                down.insert(index);
                world.kill(node(index));
            } else if down.remove(&index) {
                let clock = &self.links.clocks[&Party::Server(node(index))];
                clock.0.lock().physical.iter_mut().for_each(|physical| physical.restart());
                guarded(|| world.revive(node(index)))
                    .map_err(|failed| Halt::Broken(failed.what))?;
            }
            if let for_ns @ 1.. = server.clock.paused_for_ns(at_ns) {
                world.pause(node(index), for_ns);
            }
        }
        Ok(())
    }
}

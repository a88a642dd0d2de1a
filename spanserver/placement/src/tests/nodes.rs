//! Nodes fail, recover, join and leave, while the planned steps are executed late or not at all.
//! The final state must be correct and stable.

use super::*;
use proto::universe::NodeState;

/// Seconds between two plans.
const ROUND: u64 = 20;

struct World {
    s: Situation,
    dice: Dice,
    /// The running membership and leader changes, each with the round in which it completes and its
    /// result.
    under_way: BTreeMap<GroupId, (u64, Action)>,
    round: u64,
    faults: bool,
    /// Whether groups sometimes get placement options.
    options: bool,
}

impl World {
    fn new(seed: u64) -> World {
        let mut dice = Dice::new(seed);
        let zones = ["a", "b", "c", "d"];
        let spread = 1 + dice.below(4);
        let count = 3 + dice.below(4);
        let zones: Vec<&str> = (0..count).map(|at| zones[at % spread]).collect();
        let groups = vec![group(&[1], 1); 1 + dice.below(25)];
        let mut s = situation(&zones, &groups);
        s.replicas = [1, 3, 3, 5][dice.below(4)];
        let known: BTreeMap<String, u32> =
            zones.iter().map(|zone| ((*zone).to_owned(), 1)).collect();
        for name in ["x", "y", "z"] {
            let mut zone =
                |zone| (zone, dice.below(3) as u32, dice.below(2) as u32, dice.below(2) as u32);
            let mut zones = vec![zone("a"), zone("b"), zone("c")];
            zones.truncate(spread);
            let options = options(&zones, [None, Some("a")][dice.below(2)]);
            if options.check(&known).is_ok() {
                s.options.insert(name.into(), options);
            }
        }
        let options = dice.one_in(2);
        World { s, dice, under_way: BTreeMap::new(), round: 0, faults: true, options }
    }

    fn alive(&self, members: &Members) -> bool {
        let alive = members.voters.iter().filter(|node| self.s.nodes[*node].alive).count();
        2 * alive > members.voters.len()
    }

    fn all_alive(&self) -> bool {
        let under_way = self.s.groups.values().flat_map(|group| &group.changing);
        let mut all = self.s.groups.values().map(|group| &group.members).chain(under_way);
        all.all(|members| self.alive(members))
    }

    /// Stops injecting faults, so that planned changes no longer fail and no node drains. If a
    /// group has lost its majority, also revives all nodes that were not removed.
    fn calm(&mut self) {
        self.faults = false;
        let stopped = !self.all_alive();
        for node in self.s.nodes.values_mut().filter(|node| node.state != NodeState::Removed) {
            if stopped {
                (node.alive, node.silent) = (true, Duration::ZERO);
            }
            if node.state == NodeState::Draining {
                node.state = NodeState::Active;
            }
        }
    }

    /// Changes the state of a random node, or adds a node. May also change the placement options of
    /// a group. Most changes that would stop a group are undone.
    fn event(&mut self) {
        let ids: Vec<NodeId> = self.s.nodes.keys().copied().collect();
        let id = ids[self.dice.below(ids.len())];
        let before = self.s.nodes[&id].clone();
        let active = self.s.nodes.values().filter(|node| node.state == NodeState::Active).count();
        if self.options && self.dice.one_in(5) {
            let at = GroupId(self.dice.below(self.s.groups.len()) as u32);
            let name = [None, Some("x"), Some("y"), Some("z")][self.dice.below(4)];
            self.s.groups.get_mut(&at).unwrap().options = name.map(str::to_owned);
        }
        let node = self.s.nodes.get_mut(&id).unwrap();
        match self.dice.below(5) {
            0 if node.state != NodeState::Removed => node.alive = false,
            1 if node.state != NodeState::Removed => {
                (node.alive, node.silent) = (true, Duration::ZERO)
            }
            2 if active > 4 => node.state = NodeState::Decommissioning,
            3 if node.state == NodeState::Active => node.state = NodeState::Draining,
            4 if node.state == NodeState::Draining => node.state = NodeState::Active,
            _ if ids.len() < 12 => {
                let new = NodeId(ids.len() as u32 + 1);
                let zone = before.zone.clone();
                self.s.nodes.insert(new, Node { zone, alive: true, ..Node::default() });
            }
            _ => {}
        }
        if !self.all_alive() && !self.dice.one_in(5) {
            self.s.nodes.insert(id, before);
        }
    }

    /// Advances time, and completes the changes in `under_way` that are due.
    fn pass(&mut self) {
        self.round += 1;
        for node in self.s.nodes.values_mut().filter(|node| !node.alive) {
            node.silent += Duration::from_secs(ROUND);
        }
        let due: Vec<GroupId> = self
            .under_way
            .iter()
            .filter(|(_, (at, _))| *at <= self.round)
            .map(|(id, _)| *id)
            .collect();
        for id in due {
            let (_, action) = self.under_way.remove(&id).unwrap();
            let mut fails = self.faults && self.dice.one_in(4);
            if let Action::Members { members, .. } = &action {
                fails |= !self.alive(members) || !self.alive(&self.s.groups[&id].members);
            }
            let group = self.s.groups.get_mut(&id).unwrap();
            group.changing = None;
            match action {
                _ if fails => group.tried += 1,
                Action::Members { members, .. } => (group.members, group.tried) = (members, 0),
                Action::Lead { to, .. } => group.leader = Some(to),
                other => panic!("{other:?}"),
            }
        }
        for group in self.s.groups.values_mut() {
            let nodes = &self.s.nodes;
            let members = &group.members;
            let full =
                |node: &NodeId| members.voters.contains(node) && !members.witnesses.contains(node);
            let able = |node: &NodeId| nodes[node].alive && full(node);
            if !group.leader.is_some_and(|leader| able(&leader)) {
                group.leader = group.members.voters.iter().copied().find(able);
            }
        }
    }

    fn begin(&mut self, steps: Vec<Step>) {
        for Step { action, reason } in steps {
            assert!(!reason.is_empty(), "{action:?}");
            let (id, members) = match &action {
                Action::Retire { node } => {
                    let info = self.s.nodes.get_mut(node).unwrap();
                    assert_eq!(info.state, NodeState::Decommissioning);
                    (info.state, info.alive) = (NodeState::Removed, false);
                    continue;
                }
                Action::Members { group, members } => {
                    let old = &self.s.groups[group].members;
                    assert!(self.alive(old) && self.alive(members), "below quorum: {reason}");
                    for new in members.voters.difference(&old.voters) {
                        let new = &self.s.nodes[new];
                        assert!(new.alive && new.state == NodeState::Active, "{reason}");
                    }
                    assert!(members.voters.difference(&members.witnesses).next().is_some());
                    let kept = old.voters.intersection(&members.voters);
                    kept.for_each(|node| {
                        let was = old.witnesses.contains(node);
                        let is = members.witnesses.contains(node);
                        assert_eq!(was, is, "the kind of a replica changed: {reason}");
                    });
                    assert!(old.voters.is_disjoint(&members.learners), "{reason}");
                    (*group, members.clone())
                }
                Action::Lead { group, to } => {
                    let members = &self.s.groups[group].members;
                    let full = members.voters.contains(to) && !members.witnesses.contains(to);
                    assert!(full && self.s.nodes[to].alive, "{reason}");
                    (*group, members.clone())
                }
                other => panic!("unexpected step: {other:?}"),
            };
            // A group runs one change at a time. A new change may replace only one that is waiting
            // for a failed node.
            assert!(self.s.under_way(&self.s.groups[&id]).is_none(), "two at a time: {reason}");
            let group = self.s.groups.get_mut(&id).unwrap();
            group.changing = Some(members);
            let until = self.round + 1 + self.dice.below(3) as u64;
            self.under_way.insert(id, (until, action));
        }
    }

    fn counts(&self, of: impl Fn(&Group, NodeId) -> bool) -> Vec<usize> {
        let fit = self.s.nodes.iter().filter(|(_, n)| n.alive && n.state == NodeState::Active);
        fit.map(|(id, _)| self.s.groups.values().filter(|group| of(group, *id)).count()).collect()
    }

    /// Checks that each zone has the replicas that the options require, if every zone has enough
    /// nodes.
    fn check_options(&self, id: GroupId, group: &Group, options: &PlacementOptions) {
        let fit = |zone: &str| {
            let here = self.s.nodes.values().filter(|node| node.zone == zone);
            here.filter(|node| node.alive && node.state == NodeState::Active).count() as u32
        };
        let desired = |zone: &Replicas| zone.read_write + zone.read_only + zone.witnesses;
        if options.zones.iter().any(|(name, zone)| fit(name) < desired(zone)) {
            return;
        }
        let Members { voters, witnesses, learners } = &group.members;
        let in_zone = |nodes: &BTreeSet<NodeId>, zone: &str| {
            nodes.iter().filter(|node| self.s.nodes[*node].zone == zone).count() as u32
        };
        for (name, zone) in &options.zones {
            let has = Replicas {
                read_write: in_zone(voters, name) - in_zone(witnesses, name),
                read_only: in_zone(learners, name),
                witnesses: in_zone(witnesses, name),
            };
            assert_eq!(has, *zone, "{id} in {name}: {group:?} by {options}");
        }
        assert_eq!(voters.len() as u32, options.voters(), "{id}: {group:?} by {options}");
    }

    fn check(&self) {
        let fit = self.counts(|_, _| true).len();
        let expected = (self.s.replicas as usize).min(fit);
        for (id, group) in &self.s.groups {
            if let Some(options) = group.options.as_ref().and_then(|name| self.s.options.get(name))
            {
                self.check_options(*id, group, options);
                continue;
            }
            let gone = group.members.voters.iter().filter(|node| {
                let node = &self.s.nodes[*node];
                !node.alive || !matches!(node.state, NodeState::Active | NodeState::Draining)
            });
            let gone = gone.count();
            let count = group.members.voters.len();
            assert!(count % 2 == 1 && count <= self.s.replicas as usize, "{id}: {group:?}");
            if fit >= self.s.replicas as usize {
                assert_eq!((gone, count), (0, expected), "{id}: {group:?}");
                let active = |node: &NodeId| self.s.nodes[node].state == NodeState::Active;
                let could = group.members.voters.iter().any(active);
                assert_eq!(active(&group.leader.unwrap()), could, "{id}: {group:?}");
            }
        }
        let zones: BTreeSet<&str> = self.s.nodes.values().map(|node| node.zone.as_str()).collect();
        let alike = self.s.groups.values().all(|group| group.options.is_none());
        if zones.len() == 1 && alike && fit >= self.s.replicas as usize {
            let replicas = self.counts(|group, node| group.members.voters.contains(&node));
            assert!(replicas.iter().max().unwrap() - replicas.iter().min().unwrap() <= 1);
            if self.s.replicas > 1 {
                let leads = self.counts(|group, node| group.leader == Some(node));
                let apart = leads.iter().max().unwrap() - leads.iter().min().unwrap();
                assert!(apart <= 1, "{leads:?}: {:#?}", self.s.groups);
            }
        }
    }
}

#[test]
fn it_comes_to_rest_and_all_is_as_it_should_be() {
    for seed in 0..200 {
        println!("seed {seed}"); // shown if the test fails
        let mut world = World::new(seed);
        for _ in 0..60 {
            if world.dice.one_in(4) {
                world.event();
            }
            let steps = plan(&world.s);
            world.begin(steps);
            world.pass();
        }
        world.calm();
        let mut quiet = 0;
        let mut rounds = 0;
        while quiet < 40 {
            let steps = plan(&world.s);
            quiet = if steps.is_empty() && world.under_way.is_empty() { quiet + 1 } else { 0 };
            rounds += 1;
            assert!(rounds < 400, "the plans do not converge: {steps:#?}");
            world.begin(steps);
            world.pass();
        }
        world.check();
    }
}

//! Chooses which group holds each key range. A range moves to another group (S3) for one of five
//! [causes](Cause). If no group has room for a range, the plan creates a new group first.
//!
//! The split and merge thresholds are far apart, and a fragment is left alone for a while after a
//! move. This keeps ranges from being split and merged repeatedly.

use crate::cut::{by_bytes, by_load, show};
use crate::draft::Draft;
use crate::replicas;
use crate::situation::{Fragment, Group, Limits};
use crate::step::{Action, Cause};
use crate::tail::{PIECES, Tail};
use crate::usage::{Home, Usage};
use proto::directory::is_of_streams;
use proto::{GroupId, KeyRange};

/// Plans range moves.
pub(crate) fn arrange<'a>(
    draft: &mut Draft<'a>,
    usage: &mut Usage<'a>,
    mut fragments: Vec<Fragment>,
    leaders_rest: bool,
) {
    let under_way = draft.s.fragments.iter().filter(|fragment| fragment.moving).count();
    let mut ranges = Ranges {
        room: draft.s.limits.moves_max.saturating_sub(under_way),
        founds: false,
        draft,
        usage,
    };
    for at in 0..fragments.len() {
        ranges.ahead(&mut fragments, at);
    }
    for fragment in &mut fragments {
        ranges.place(fragment);
    }
    if leaders_rest {
        ranges.relieve(&mut fragments);
    }
    for at in 1..fragments.len() {
        let (before, after) = fragments.split_at_mut(at);
        ranges.merge(&mut before[at - 1], &mut after[0]);
    }
}

/// The cap on all sizes and loads, so that a bad report cannot cause an overflow.
const FIGURE_MAX: u64 = 1 << 48;

/// Joins adjacent fragments that belong to the same group.
pub(crate) fn join(fragments: &[Fragment]) -> Vec<Fragment> {
    let mut joined: Vec<Fragment> = Vec::new();
    for next in fragments.iter().filter(|fragment| !fragment.range.is_empty()) {
        let bytes = next.bytes.min(FIGURE_MAX);
        let rate = next.rate.min(FIGURE_MAX);
        match joined.last_mut() {
            Some(last)
                if last.range.end == next.range.start
                    && (last.group, &last.options) == (next.group, &next.options) =>
            {
                // Estimate the middle key of the joined fragment. The true middle lies in the
                // larger of the two fragments, or close to it.
                let larger = if next.bytes > last.bytes { next } else { &*last };
                last.middle = larger.middle.clone().or_else(|| Some(next.range.start.clone()));
                last.range.end = next.range.end.clone();
                last.age = last.age.min(next.age);
                last.moving |= next.moving;
                last.measured &= next.measured;
                last.bytes += bytes;
                last.rate += rate;
                last.writes.extend(next.writes.iter().cloned());
                last.reads.extend(next.reads.iter().cloned());
                last.swept |= next.swept;
            }
            _ => joined.push(Fragment { bytes, rate, ..next.clone() }),
        }
    }
    // If a range has just moved out of a fragment, the fragment's reported size and load may still
    // include that range. So if a fragment has moved recently, treat its neighbour as recently
    // moved too, by giving both the smaller of their ages.
    let ages: Vec<_> = joined.iter().map(|fragment| fragment.age).collect();
    for at in 1..joined.len() {
        if joined[at - 1].range.end == joined[at].range.start {
            joined[at - 1].age = joined[at - 1].age.min(ages[at]);
            joined[at].age = joined[at].age.min(ages[at - 1]);
        }
    }
    joined
}

struct Ranges<'r, 'a> {
    draft: &'r mut Draft<'a>,
    usage: &'r mut Usage<'a>,
    /// How many more moves this plan may start.
    room: usize,
    /// Whether this plan already creates a group. Groups are created one at a time.
    founds: bool,
}

impl<'a> Ranges<'_, 'a> {
    fn group(&self, fragment: &Fragment) -> Option<&'a Group> {
        self.draft.s.groups.get(&fragment.group)
    }

    /// Returns whether a fragment's keys can leave their group now.
    fn is_free(&self, fragment: &Fragment) -> bool {
        let is_led = self.group(fragment).is_some_and(|group| group.leader.is_some());
        fragment.group != GroupId::ROOT && !fragment.moving && is_led
    }

    /// Plans a range move. Returns `false` if too many moves are in progress.
    fn go(
        &mut self,
        of: &mut Fragment,
        range: KeyRange,
        to: GroupId,
        cause: Cause,
        why: String,
    ) -> bool {
        if self.room == 0 && cause != Cause::Ahead {
            self.draft.note(of.group, format!("{why}; other moves come first"));
            return false;
        }
        self.room -= usize::from(cause != Cause::Ahead);
        of.moving = true;
        self.draft.step(Action::Move { range, from: of.group, to, cause }, why);
        true
    }

    /// Returns a group with room for part of a fragment. If no group has room, plans a new one.
    fn home(&mut self, of: &Fragment, bytes: u64, rate: u64) -> Option<GroupId> {
        match self.usage.home(of.options.as_ref(), bytes, rate, of.group) {
            Home::Group(group) => Some(group),
            other => {
                self.found(of, other);
                None
            }
        }
    }

    fn found(&mut self, of: &Fragment, home: Home) {
        let s = self.draft.s;
        if home == Home::Nowhere {
            let all = s.groups.len();
            self.draft.note(
                of.group,
                format!("no group has room, and the limit of groups is reached ({all})"),
            );
        }
        if home != Home::New || self.founds {
            return self.draft.note(of.group, "waiting for a group that can take some of its keys");
        }
        let id = GroupId(s.groups.keys().next_back().map_or(1, |last| last.0 + 1));
        let group = Group { options: of.options.clone(), ..Group::default() };
        let members = replicas::aim(self.draft, id, &group).members;
        if members.voters.difference(&members.witnesses).next().is_none() {
            return self.draft.note(of.group, "no node can take a replica of a new group");
        }
        self.founds = true;
        let why = format!("no other group has room for a part of the keys of {}", of.group);
        self.draft.step(Action::Found { group: id, members, options: group.options }, why);
    }

    /// Moves a fragment to another group if its current group has the wrong placement options.
    /// Otherwise splits the fragment if it is too large or too busy.
    fn place(&mut self, fragment: &mut Fragment) {
        let s = self.draft.s;
        let from = fragment.group;
        let Some(group) = self.group(fragment).filter(|_| self.is_free(fragment)) else { return };
        let bytes = fragment.bytes;
        let rate = fragment.rate;
        if fragment.options != group.options {
            let name = |options: &Option<String>| options.clone().unwrap_or("the default".into());
            let desired = name(&fragment.options);
            let has = name(&group.options);
            let Some(to) = self.home(fragment, bytes, rate) else { return };
            let why = format!("{} must follow {desired}, but {from} follows {has}", show(fragment));
            if self.go(fragment, fragment.range.clone(), to, Cause::Options, why) {
                self.usage.take(from, bytes, rate);
                self.usage.add(to, bytes, rate);
            }
            return;
        }
        let large = bytes > s.limits.split_bytes;
        let is_lane = is_of_streams(&fragment.range.start);
        let busy = rate > s.limits.split_rate && !is_lane;
        if !(large || busy) {
            return;
        }
        let by_load = busy.then(|| by_load(fragment, s.cut));
        // If the fragment is both busy and large, and no cut divides its load, split it by size
        // instead.
        let busy = busy && !(large && matches!(by_load, Some(Err(_))));
        let (message, cut) = match by_load.filter(|_| busy) {
            Some(cut) => (format!("has {rate} requests per second"), cut),
            None => (format!("has {} MiB", bytes >> 20), by_bytes(fragment, s.cut)),
        };
        let message = format!("{} {message}", show(fragment));
        if fragment.age < s.limits.settle {
            return self.draft.note(from, format!("{message}, but has just moved"));
        }
        let (at, percent) = match cut {
            Ok(cut) => cut,
            Err(hindrance) => return self.draft.note(from, format!("{message}, but {hindrance}")),
        };
        let part = |of: u64| (u128::from(of) * u128::from(percent) / 100) as u64;
        let bytes = if busy { bytes / 2 } else { part(bytes) };
        let rate = part(rate);
        let Some(to) = self.home(fragment, bytes, rate) else { return };
        // The end of a lane stays with the rows whose changes it records (F9).
        let (side, range) = if is_of_streams(&at) {
            (format!("up to {at:?}"), KeyRange { start: fragment.range.start.clone(), end: at })
        } else {
            (format!("from {at:?} on"), KeyRange { start: at, end: fragment.range.end.clone() })
        };
        let why = format!("{message}: {percent} % of that moves to {to}, {side}");
        if self.go(fragment, range, to, Cause::Split, why) {
            self.usage.take(from, bytes, rate);
            self.usage.add(to, bytes, rate);
        }
    }

    /// If `fragments[at]` is busy or large, splits off the empty key ranges that its appends will
    /// reach next.
    fn ahead(&mut self, fragments: &mut [Fragment], at: usize) {
        let s = self.draft.s;
        let busy = s.limits.split_rate / 2;
        let large = s.limits.split_bytes / 2;
        let of = &fragments[at];
        if of.rate <= 2 * s.limits.merge_rate && of.bytes <= large || !self.is_free(of) {
            return;
        }
        let Some(tail) =
            Tail::new(of, &s.limits).filter(|tail| !of.swept && !is_of_streams(&tail.newest))
        else {
            return;
        };
        // For a fragment that is large but not busy, estimate the width of a range that will hold
        // half of `split_bytes`.
        let half = || {
            let behind = tail.last.checked_sub(tail.place(of.middle.as_ref()?))?;
            Some((behind / u128::from(of.bytes)).saturating_mul(u128::from(s.limits.split_bytes)))
        };
        let (pieces, wide) = if of.rate > busy {
            (PIECES, tail.stay)
        } else if of.bytes > large {
            let Some(wide) = half() else { return };
            (1, wide.max(tail.stay))
        } else {
            // The fragment needs no split: it is not busy or large enough yet, or the writes have
            // moved on to the next range. Set `moving`, so that this plan does not move the
            // fragment for another reason.
            return fragments[at].moving = true;
        };
        let of = of.clone();
        // Set `moving`, so that this plan does not split the fragment in the middle. Such a split
        // would not help, because all further writes go to one side of any cut.
        fragments[at].moving = true;
        let first = tail.last.saturating_add(tail.stay);
        self.usage.take(of.group, 0, of.rate);
        let mut onward: Vec<usize> = (at..fragments.len()).collect();
        if tail.down {
            onward = (0..=at).rev().collect();
        }
        for at in onward {
            let next = &mut fragments[at];
            let (start, end) = tail.places(&next.range);
            let start = start.max(first);
            if end.saturating_sub(start) <= wide.saturating_mul(2) {
                self.usage.add(next.group, 0, of.rate); // already split off for the tail
                continue;
            }
            let soon = start <= first.saturating_add(tail.stay.saturating_mul(2));
            let same = next.options == of.options && next.group != GroupId::ROOT;
            let rests = !next.moving || next.range == of.range;
            if soon && same && rests {
                self.cut_ahead(&of, next, &tail, start, wide, pieces);
            }
            break;
        }
    }

    fn cut_ahead(
        &mut self,
        of: &Fragment,
        next: &mut Fragment,
        tail: &Tail,
        start: u128,
        wide: u128,
        pieces: u32,
    ) {
        let s = self.draft.s;
        let able: Vec<GroupId> = self.usage.able(of.options.as_ref(), of.group).collect();
        let able: Vec<GroupId> =
            able.into_iter().filter(|id| self.usage.of(*id).bytes < s.limits.group_bytes).collect();
        let nodes = s.nodes.keys().filter(|node| s.is_fit(**node)).count();
        if able.len() < nodes.max(2) {
            let home = self.usage.new_home(of.options.as_ref(), of.group);
            self.found(of, home);
        }
        let begun = (s.cut)(&tail.newest);
        let bound = |place: u128| {
            let key = tail.key(place);
            let directory = (s.cut)(&key);
            // Round the cut down to the start of its directory, unless the cut lies in the
            // directory that is being written.
            if directory == begun { key } else { directory }
        };
        let near = if tail.down { &next.range.end } else { &next.range.start };
        let goes_on = tail.places(&next.range).0 == start && next.range != of.range;
        let mut from = if goes_on { near.clone() } else { bound(start) };
        for piece in 1..=u128::from(pieces) {
            let end = bound(start.saturating_add(wide.saturating_mul(piece)));
            let range = tail.range(from.clone(), end.clone());
            let inside = next.range.covers(&range);
            let Some(to) = self.usage.idlest(able.iter().copied()) else { return };
            if !inside || range.is_empty() {
                return;
            }
            self.usage.add(to, 0, of.rate);
            if to != next.group {
                let those = if tail.down {
                    format!("those below {from:?}")
                } else {
                    format!("those from {from:?} on")
                };
                let all = show(of);
                let rate = of.rate;
                let why = format!(
                    "rows are appended to {all}, {rate} requests per second: {to} takes {those}"
                );
                self.go(next, range, to, Cause::Ahead, why);
            }
            from = end;
        }
    }

    /// Moves one fragment away from an overloaded node. The `leaders` module has the same goal, but
    /// transfers the leadership of whole groups.
    fn relieve(&mut self, fragments: &mut [Fragment]) {
        let s = self.draft.s;
        let fit: Vec<_> = s.nodes.keys().copied().filter(|node| s.is_fit(*node)).collect();
        let Some(node) = fit.iter().copied().max_by_key(|node| self.usage.at(*node)) else {
            return;
        };
        let busy = self.usage.at(node);
        let average = fit.iter().map(|node| self.usage.at(*node)).sum::<u64>() / fit.len() as u64;
        if busy <= s.limits.split_rate || busy <= average + average / 2 {
            return;
        }
        let mut best: Option<(u64, usize, GroupId)> = None;
        for (at, fragment) in fragments.iter().enumerate() {
            let led_here = self.group(fragment).is_some_and(|group| group.leader == Some(node));
            let several = self.usage.of(fragment.group).rate > fragment.rate;
            let hot = fragment.rate > 2 * s.limits.merge_rate && fragment.age >= s.limits.settle;
            if !(led_here && several && hot && self.is_free(fragment))
                || is_of_streams(&fragment.range.start)
            {
                continue;
            }
            let Home::Group(to) = self.usage.home(
                fragment.options.as_ref(),
                fragment.bytes,
                fragment.rate,
                fragment.group,
            ) else {
                continue;
            };
            let Some(there) = s.groups[&to].leader.filter(|there| *there != node) else { continue };
            let worst =
                busy.saturating_sub(fragment.rate).max(self.usage.at(there) + fragment.rate);
            if worst + busy / 10 <= busy && best.is_none_or(|best| (worst, at, to) < best) {
                best = Some((worst, at, to));
            }
        }
        let Some((_, at, to)) = best else { return };
        let of = &mut fragments[at];
        let why = format!(
            "{node} leads groups with {busy} requests per second, the average is {average}: {} \
             moves to {to}",
            show(of)
        );
        let from = of.group;
        let bytes = of.bytes;
        let rate = of.rate;
        let range = of.range.clone();
        if self.go(of, range, to, Cause::Balance, why) {
            self.usage.take(from, bytes, rate);
            self.usage.add(to, bytes, rate);
        }
    }

    /// Merges two adjacent fragments if their total size and load are small and neither has moved
    /// recently. The smaller fragment moves to the larger one's group.
    fn merge(&mut self, one: &mut Fragment, other: &mut Fragment) {
        let Limits { merge_bytes, merge_rate, merge_after, .. } = self.draft.s.limits;
        let quiet = |fragment: &Fragment| {
            let options = self.group(fragment).map(|group| &group.options);
            let old = fragment.age >= merge_after && options == Some(&fragment.options);
            old && fragment.measured
                && self.is_free(fragment)
                && !is_of_streams(&fragment.range.start)
        };
        let bytes = one.bytes + other.bytes;
        let rate = one.rate + other.rate;
        let neighbours = one.range.end == other.range.start && one.options == other.options;
        let small = bytes <= merge_bytes && rate <= merge_rate && self.room > 0;
        if !neighbours || !small || one.group == other.group || !quiet(one) || !quiet(other) {
            return;
        }
        let (goes, stays) = if one.bytes < other.bytes { (one, other) } else { (other, one) };
        let has_room = self.usage.has_room(stays.group, goes.bytes, goes.rate);
        if !has_room || !self.usage.is_grown(stays.group, goes.group) {
            return;
        }
        let why = format!(
            "{} and its neighbour in {} have {} MiB and {rate} requests per second together",
            show(goes),
            stays.group,
            bytes >> 20
        );
        let from = goes.group;
        let to = stays.group;
        let range = goes.range.clone();
        let bytes = goes.bytes;
        let rate = goes.rate;
        if self.go(goes, range, to, Cause::Merge, why) {
            stays.moving = true;
            self.usage.take(from, bytes, rate);
            self.usage.add(to, bytes, rate);
        }
    }
}

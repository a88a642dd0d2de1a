//! The commands available in golden scripts.

use super::disk::{node, nodes};
use super::notation;
use super::{Cluster, InFlight, Settings};
use paxos::{Configuration, Position, Slots, Wanted};
use proto::{Ballot, NodeId, Seat, Slot};
use std::error::Error;
use std::fmt::Write as _;
use std::str::FromStr;
use truetime::Timestamp;

/// One node: `n3`.
pub struct One(NodeId);

impl FromStr for One {
    type Err = String;
    fn from_str(name: &str) -> Result<One, String> {
        node(name).map(One)
    }
}

/// Several nodes: `n1/n2`.
#[derive(Default)]
pub struct Many(Vec<NodeId>);

impl FromStr for Many {
    type Err = String;
    fn from_str(names: &str) -> Result<Many, String> {
        nodes(names).map(Many)
    }
}

/// Several entries with the same ballot: `b3.n2x4`.
pub struct Run(Ballot, usize);

impl FromStr for Run {
    type Err = String;
    fn from_str(run: &str) -> Result<Run, String> {
        let wrong = || format!("no run of a ballot: {run}");
        let (ballot, count) = run.split_once('x').unwrap_or((run, "1"));
        let parts = ballot.strip_prefix('b').and_then(|rest| rest.split_once('.'));
        let (round, owner) = parts.ok_or_else(wrong)?;
        let round = round.parse().map_err(|_| wrong())?;
        let count = count.parse().map_err(|_| wrong())?;
        Ok(Run(Ballot { round, node: node(owner)? }, count))
    }
}

/// Selects a subset of the in-flight messages.
#[derive(Default)]
pub struct Filter {
    from: Many,
    to: Many,
    kind: Option<String>,
}

impl Filter {
    fn fits(&self, letter: &InFlight) -> bool {
        let any = |of: &Many, node| of.0.is_empty() || of.0.contains(&node);
        let kind = self.kind.as_deref().is_none_or(|kind| kind == notation::kind(&letter.message));
        any(&self.from, letter.from) && any(&self.to, letter.to) && kind
    }
}

#[derive(goldenscript::Command)]
pub enum Command {
    /// Founds a group of `n` nodes, numbered from n1. Then adds `spare` nodes with blank disks,
    /// which do not belong to the group.
    Cluster {
        #[arg(key)]
        n: u32,
        #[arg(key)]
        spare: Option<u32>,
        #[arg(key, optional)]
        witness: Many,
        /// The maximum number of entries per message.
        #[arg(key)]
        message_slots: Option<usize>,
        /// The maximum number of entries that a leader keeps for silent members.
        #[arg(key)]
        log_slots: Option<u64>,
        /// The size of a snapshot part, in bytes.
        #[arg(key)]
        part_bytes: Option<usize>,
        #[arg(key)]
        seed: Option<u64>,
    },
    /// Writes entries from earlier leaders to a node's log: `log n1 b1.n1x3 b4.n2`.
    Log(One, Vec<Run>),
    /// Tells the node that its clock was wrong and is correct again.
    ClockMended(One),
    /// Advances time by the given number of milliseconds, without ticking the nodes.
    Wait(u64),
    /// Advances time by the given number of milliseconds. The nodes tick, but no messages are
    /// delivered.
    Pass(u64),
    /// Advances time by the given number of milliseconds. The nodes tick, and all messages are
    /// delivered immediately.
    Run(u64),
    /// Advances time until the node asks for pre-votes. No other node ticks, and no messages
    /// arrive.
    Campaign(One),
    Propose(One, Vec<String>),
    /// Delivers the in-flight messages, but not the messages that they trigger.
    Deliver {
        #[arg(key, optional)]
        from: Many,
        #[arg(key, optional)]
        to: Many,
        #[arg(key)]
        kind: Option<String>,
    },
    /// Delivers copies of the in-flight messages.
    Repeat {
        #[arg(key, optional)]
        from: Many,
        #[arg(key, optional)]
        to: Many,
        #[arg(key)]
        kind: Option<String>,
    },
    Drop {
        #[arg(key, optional)]
        from: Many,
        #[arg(key, optional)]
        to: Many,
        #[arg(key)]
        kind: Option<String>,
    },
    /// Holds messages back until `unhold`.
    Hold {
        #[arg(key, optional)]
        from: Many,
        #[arg(key, optional)]
        to: Many,
        #[arg(key)]
        kind: Option<String>,
    },
    Unhold,
    /// Delivers messages until none are in flight. If nodes are given, delivers only the messages
    /// between those nodes.
    Settle(#[arg(pos, many, optional)] Vec<One>),
    /// Lists the in-flight messages.
    Pool,
    /// Cuts a link: `cut n1-n2` in both directions, `cut "n1>n2"` in one.
    Cut(Vec<String>),
    /// Cuts all links to and from the given nodes.
    Isolate(Vec<One>),
    /// Restores all links.
    Mend,
    Crash(Vec<One>),
    Restart(Vec<One>),
    /// Gives a stopped node a new, blank disk.
    Wipe(One),
    /// Makes the disk hold writes until the `disk_answers` command.
    SlowDisk(One),
    DiskAnswers(One),
    /// Makes the disk complete writes immediately again.
    FastDisk(One),
    /// Damages entries on a stopped node's disk.
    Rot(One, Vec<u64>),
    Transfer {
        node: One,
        #[arg(key)]
        to: One,
    },
    /// Tells these nodes that their processes are about to shut down gracefully.
    Retire(Vec<One>),
    /// Records that the leader's server has assigned the given timestamp. The timestamp is in
    /// milliseconds since the start of the script.
    Stamp(One, u64),
    /// Tells the leader that its group has no other work in progress, so that the group may sleep.
    Idle(One),
    /// Makes the leader's server send a beat for its sleeping groups.
    Beat(One),
    /// Wakes the groups on these nodes, as their servers do when beats stop.
    Wake(Vec<One>),
    Change {
        node: One,
        #[arg(key)]
        voters: Many,
        #[arg(key, optional)]
        witnesses: Many,
        #[arg(key, optional)]
        learners: Many,
    },
    /// Truncates the leader's log, as its server does periodically.
    Truncate(One),
    Status(#[arg(pos, many, optional)] Vec<One>),
    /// Prints the in-memory logs.
    Logs(#[arg(pos, many, optional)] Vec<One>),
    /// Prints the applied commands.
    Tablets(#[arg(pos, many, optional)] Vec<One>),
    /// Prints the violated rules. Without this command, a violation fails the script.
    Violated,
}

#[derive(Default)]
pub struct Runner {
    cluster: Option<Cluster>,
    held: Vec<InFlight>,
}

/// Runs the script with this name.
pub fn run(name: &str) {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/scripts/paxos");
    let path = folder.join(format!("{name}.script"));
    if let Err(error) = goldenscript::run(&mut Runner::default(), &path) {
        panic!("{}: {error}", path.display());
    }
}

impl goldenscript::Runner for Runner {
    type Command = Command;

    fn run(
        &mut self,
        command: &Command,
        _: &goldenscript::Context,
    ) -> Result<String, Box<dyn Error>> {
        let mut output = String::new();
        if let Command::Cluster { .. } = command {
            self.found(command);
        } else {
            output = self.drive(command)?;
        }
        let cluster = self.cluster.as_mut().ok_or("no cluster yet")?;
        let mut lines = cluster.trace.drain(..).fold(String::new(), |lines, l| lines + &l + "\n");
        lines.push_str(&output);
        Ok(lines)
    }

    fn end_script(&mut self) -> Result<(), Box<dyn Error>> {
        let cluster = self.cluster.as_ref().ok_or("no cluster")?;
        match &cluster.checks.violations[..] {
            [] => Ok(()),
            found => Err(found.join("\n").into()),
        }
    }
}

impl Runner {
    fn found(&mut self, command: &Command) {
        let Command::Cluster { n, spare, witness, message_slots, log_slots, part_bytes, seed } =
            command
        else {
            return;
        };
        let mut settings = Settings::default();
        let limits = &mut settings.limits;
        limits.message_slots = message_slots.unwrap_or(limits.message_slots);
        limits.log_slots = log_slots.unwrap_or(limits.log_slots);
        settings.part_bytes = part_bytes.unwrap_or(settings.part_bytes);
        settings.seed = seed.unwrap_or(settings.seed);
        let mut founding = Configuration::founding((1..=*n).map(NodeId));
        for node in &witness.0 {
            founding.members.get_mut(node).expect("a witness is a member").witness = true;
        }
        let spare: Vec<NodeId> = (1..=spare.unwrap_or(0)).map(|i| NodeId(n + i)).collect();
        self.cluster = Some(Cluster::new(settings, &founding, &spare));
        self.held.clear();
    }

    fn drive(&mut self, command: &Command) -> Result<String, Box<dyn Error>> {
        let cluster = self.cluster.as_mut().ok_or("no cluster yet")?;
        let mut output = String::new();
        match command {
            Command::Cluster { .. } => {}
            Command::Log(One(id), runs) => {
                cluster.crash(*id);
                let ballots: Vec<Ballot> = runs
                    .iter()
                    .flat_map(|Run(ballot, n)| std::iter::repeat_n(*ballot, *n))
                    .collect();
                let node = cluster.nodes.get_mut(id).ok_or("no such node")?;
                node.disk.write_log(&ballots);
                cluster.start(*id);
            }
            Command::ClockMended(One(id)) => {
                cluster.act(*id, |replica, now, out| replica.clock_mended(now, out));
            }
            Command::Wait(ms) => cluster.us += ms * 1_000,
            Command::Pass(ms) => cluster.pass(*ms, false),
            Command::Run(ms) => cluster.pass(*ms, true),
            Command::Campaign(One(id)) => campaign(cluster, *id)?,
            Command::Propose(One(id), values) => {
                for value in values {
                    cluster.propose(*id, value).ok_or("it does not lead")?;
                }
            }
            Command::Deliver { from, to, kind } => {
                for letter in self.take(from, to, kind) {
                    self.cluster().deliver(letter);
                }
            }
            Command::Repeat { from, to, kind } => {
                let pool = cluster.pool.clone();
                let letters = self.take(from, to, kind);
                self.cluster().pool = pool;
                for letter in letters {
                    self.cluster().deliver(letter);
                }
            }
            Command::Drop { from, to, kind } => {
                for InFlight { from, to, message, .. } in self.take(from, to, kind) {
                    writeln!(output, "{from} -> {to} {}, dropped", notation::message(&message))?;
                }
            }
            Command::Hold { from, to, kind } => {
                let letters = self.take(from, to, kind);
                for InFlight { from, to, message, .. } in &letters {
                    writeln!(output, "{from} -> {to} {}, held", notation::message(message))?;
                }
                self.held.extend(letters);
            }
            Command::Unhold => cluster.pool.extend(self.held.drain(..)),
            Command::Settle(among) if among.is_empty() => cluster.settle(),
            Command::Settle(among) => {
                let between = |l: &InFlight| [l.from, l.to].iter().all(|n| has(among, *n));
                while let Some(at) = cluster.pool.iter().position(between) {
                    let letter = cluster.pool.remove(at).ok_or("it is there")?;
                    cluster.deliver(letter);
                }
            }
            Command::Pool => {
                for InFlight { from, to, message, .. } in &cluster.pool {
                    writeln!(output, "{from} -> {to} {}", notation::message(message))?;
                }
            }
            Command::Cut(links) => {
                for link in links {
                    cut(cluster, link)?;
                }
            }
            Command::Isolate(ids) => {
                for One(id) in ids {
                    let others = cluster.ids();
                    cluster.cut.extend(others.iter().flat_map(|to| [(*id, *to), (*to, *id)]));
                }
            }
            Command::Mend => cluster.cut.clear(),
            Command::Crash(ids) => ids.iter().for_each(|One(id)| cluster.crash(*id)),
            Command::Restart(ids) => {
                for One(id) in ids {
                    cluster.crash(*id);
                    cluster.start(*id);
                }
            }
            Command::Wipe(One(id)) => cluster.wipe(*id, Seat(0xb0 + u64::from(id.0))),
            Command::SlowDisk(One(id)) => node_mut(cluster, *id)?.slow = true,
            Command::DiskAnswers(One(id)) => cluster.disk_answers(*id),
            Command::FastDisk(One(id)) => {
                node_mut(cluster, *id)?.slow = false;
                cluster.disk_answers(*id);
            }
            Command::Rot(One(id), slots) => {
                let node = node_mut(cluster, *id)?;
                node.disk.damaged.extend(slots.iter().copied().map(Slot));
            }
            Command::Transfer { node: One(id), to: One(to) } => {
                let begun = cluster.act(*id, |replica, now, _| replica.transfer(now, *to));
                begun.ok_or("it is down")??;
                cluster.hand_over(*id);
            }
            Command::Retire(ids) => ids.iter().for_each(|One(id)| cluster.retire(*id)),
            Command::Stamp(One(id), ms) => {
                let stamp = Timestamp::from_micros(notation::START_US + ms * 1_000);
                let end = cluster.replica(*id).lease_end().ok_or("it does not lead")?;
                if stamp >= end {
                    return Err("L4: not within the lease".into());
                }
                node_mut(cluster, *id)?.s_max = stamp;
            }
            Command::Idle(One(id)) => {
                cluster.act(*id, |replica, _, _| replica.set_idle(true));
            }
            Command::Beat(One(id)) => cluster.beat(*id),
            Command::Wake(ids) => {
                for One(id) in ids {
                    cluster.act(*id, |replica, now, _| replica.wake(now));
                }
            }
            Command::Change { node: One(id), voters, witnesses, learners } => {
                let set = |of: &Many| of.0.iter().copied().collect();
                let wanted = Wanted {
                    voters: set(voters),
                    witnesses: set(witnesses),
                    learners: set(learners),
                };
                let begun = cluster.act(*id, |replica, now, out| replica.change(now, wanted, out));
                begun.ok_or("it is down")??;
            }
            Command::Truncate(One(id)) => {
                cluster.act(*id, |replica, now, out| replica.advance_truncation(now, out));
            }
            Command::Status(ids) => {
                let time = notation::time(Timestamp::from_micros(cluster.us));
                writeln!(output, "at {time}")?;
                for id in chosen(cluster, ids) {
                    writeln!(output, "{id} {}", status(cluster, id))?;
                }
            }
            Command::Logs(ids) => {
                for id in chosen(cluster, ids).into_iter().filter(|id| cluster.up().contains(id)) {
                    let replica = cluster.replica(id);
                    let Slots { first, last, .. } = replica.slots();
                    let slots = (first.0..=last.0).map(Slot);
                    let entries = slots.filter_map(|slot| Some((slot, replica.entry(slot)?)));
                    writeln!(output, "{id} {}", notation::log(entries))?;
                }
            }
            Command::Tablets(ids) => {
                for id in chosen(cluster, ids) {
                    let tablet = &cluster.nodes[&id].tablet;
                    let value = |(slot, bytes): &(Slot, bytes::Bytes)| {
                        format!("{slot} {}", String::from_utf8_lossy(bytes))
                    };
                    let values: Vec<_> = tablet.values.iter().map(value).collect();
                    let at = tablet.base.position.slot;
                    writeln!(output, "{id} at {at}: {}", values.join(", "))?;
                }
            }
            Command::Violated => {
                for complaint in cluster.checks.violations.drain(..) {
                    writeln!(output, "{complaint}")?;
                }
            }
        }
        Ok(output)
    }

    fn cluster(&mut self) -> &mut Cluster {
        self.cluster.as_mut().expect("founded")
    }

    /// Removes and returns the matching in-flight messages.
    fn take(&mut self, from: &Many, to: &Many, kind: &Option<String>) -> Vec<InFlight> {
        let from = Many(from.0.clone());
        let to = Many(to.0.clone());
        let filter = Filter { from, to, kind: kind.clone() };
        let pool = std::mem::take(&mut self.cluster().pool);
        let (taken, rest): (Vec<_>, Vec<_>) = pool.into_iter().partition(|l| filter.fits(l));
        self.cluster().pool = rest.into();
        taken
    }
}

fn has(among: &[One], node: NodeId) -> bool {
    among.iter().any(|One(id)| *id == node)
}

fn node_mut(cluster: &mut Cluster, id: NodeId) -> Result<&mut super::Node, String> {
    cluster.nodes.get_mut(&id).ok_or_else(|| format!("no {id}"))
}

fn chosen(cluster: &Cluster, ids: &[One]) -> Vec<NodeId> {
    cluster.ids().into_iter().filter(|id| ids.is_empty() || has(ids, *id)).collect()
}

fn campaign(cluster: &mut Cluster, id: NodeId) -> Result<(), String> {
    for _ in 0..10_000 {
        cluster.us += 1_000;
        let said = cluster.trace.len();
        cluster.tick(id);
        let asked = cluster.trace[said..].iter().any(|line| line.contains("asks for pre-votes"));
        if asked {
            let time = notation::time(Timestamp::from_micros(cluster.us));
            cluster.trace.insert(said, format!("at {time}"));
            return Ok(());
        }
    }
    Err(format!("{id} does not campaign"))
}

fn cut(cluster: &mut Cluster, link: &str) -> Result<(), String> {
    let (a, b, both) = match (link.split_once('-'), link.split_once('>')) {
        (Some((a, b)), _) => (a, b, true),
        (_, Some((a, b))) => (a, b, false),
        _ => return Err(format!("no link: {link}")),
    };
    let a = node(a)?;
    let b = node(b)?;
    cluster.cut.insert((a, b));
    if both {
        cluster.cut.insert((b, a));
    }
    Ok(())
}

fn status(cluster: &Cluster, id: NodeId) -> String {
    let Some(replica) = &cluster.nodes[&id].replica else { return "is down".into() };
    let Slots { first, last, chosen, applied } = replica.slots();
    let role = match replica.leading() {
        Some(ballot) => {
            let opened = if replica.opened() { "" } else { ", not opened" };
            let [start, end] = [replica.lease_start(), replica.lease_end()]
                .map(|t| notation::time(t.unwrap_or(Timestamp::MIN)));
            format!("leads {ballot}{opened}, lease {start}..{end}")
        }
        None => match replica.leader_hint() {
            Some(leader) => format!("follows {leader}"),
            None => "follows nobody".into(),
        },
    };
    let mut extra = String::new();
    if replica.is_removed() {
        extra.push_str(", removed");
    }
    if replica.is_in_repair() {
        extra.push_str(", in repair");
    }
    if replica.asleep().is_some() {
        extra.push_str(", asleep");
    }
    let promised = replica.promised();
    let log = if first <= last {
        format!("log {first}..{last}")
    } else {
        format!("log empty after {last}")
    };
    // Do not print the founding configuration, which is visible in the first line of the script.
    let (at, configuration) = replica.configuration();
    let members = if at == Position::ORIGIN && !configuration.members.is_empty() {
        String::new()
    } else {
        format!(", {configuration}")
    };
    format!("{role}{extra}, promised {promised}, {log} chosen {chosen} applied {applied}{members}")
}

//! E6: groups with a replica that cannot read a chosen command.

use crate::storage::{Durability, Engine, Memory, WriteOp};
use crate::{Input, Levels, Message, Server, Settings, found};
use paxos::{Entry, Payload};
use proto::command::Retention;
use proto::level::{NEWEST, OLDEST};
use proto::operation::{Call, Operation};
use proto::request::{ReadSet, Reply};
use proto::{Ballot, Command, Error, GroupId, NodeId, Slot, codec};
use std::collections::BTreeMap;
use truetime::Interval;
use txn::server::RequestId;

const NEWER_LEVEL: u32 = NEWEST + 1;
const GROUP: GroupId = GroupId(1);
/// A command that only a newer program can read.
const NEWER: &[u8] = b"{\"after\":1}";

struct Node {
    server: Server,
    engine: Memory,
    inbox: Vec<Input>,
}

/// Replicas that run on one thread with a simulated clock.
struct Replicas {
    nodes: BTreeMap<NodeId, Node>,
    now_ms: u64,
}

impl Replicas {
    /// Creates a group. Member 1 starts with the first log in `logs`, and so on.
    fn of(logs: &[&[&[u8]]]) -> Replicas {
        Replicas::with(&Settings::default(), logs)
    }

    fn with(settings: &Settings, logs: &[&[&[u8]]]) -> Replicas {
        let voters: Vec<NodeId> = (1..).map(NodeId).take(logs.len()).collect();
        let node = |(id, log): (&NodeId, &&[&[u8]])| {
            let engine = Memory::new();
            found(&engine, [GROUP], &voters).unwrap();
            let put = |(slot, command): (u64, &&[u8])| {
                let payload = Payload::Command(command.to_vec().into());
                let entry = Entry { ballot: Ballot::default(), payload };
                WriteOp::PutLog { group: GROUP, slot: Slot(slot), bytes: codec::encode(&entry) }
            };
            let ops: Vec<WriteOp> = (1..).zip(log.iter()).map(put).collect();
            engine.write(&ops, Durability::Synced).unwrap();
            let server = Server::recover(*id, [GROUP], settings, &engine).unwrap();
            (*id, Node { server, engine, inbox: Vec::new() })
        };
        Replicas { nodes: voters.iter().zip(logs).map(node).collect(), now_ms: 1_000_000 }
    }

    fn now(&self) -> Interval {
        Interval::around_ns(self.now_ms * 1_000_000, 1_000)
    }

    /// Advances the time until a condition holds. Messages to missing nodes are lost.
    #[track_caller]
    fn until(&mut self, description: &str, is_so: impl Fn(&Replicas) -> bool) {
        for _ in 0..30_000 {
            if is_so(self) {
                return;
            }
            self.now_ms += 1;
            let now = self.now();
            let mut sent: Vec<(NodeId, NodeId, Message)> = Vec::new();
            for (id, node) in &mut self.nodes {
                let out = node.server.advance(now, std::mem::take(&mut node.inbox));
                node.engine.write(&out.apply, Durability::Buffered).unwrap();
                if let Some(persist) = out.persist {
                    node.engine.write(&persist.ops, Durability::Synced).unwrap();
                    node.inbox.push(Input::Persisted { batch: persist.batch });
                }
                sent.extend(out.send.into_iter().map(|(to, message)| (*id, to, message)));
            }
            for (from, to, message) in sent {
                if let Some(node) = self.nodes.get_mut(&to) {
                    node.inbox.push(Input::Envelope(from, message.into()));
                }
            }
        }
        panic!("not within 30 s: {description}");
    }

    fn group(&self, node: u32) -> &super::Group {
        let (_, group) = self.nodes[&NodeId(node)].server.groups().next().unwrap();
        group
    }

    /// Sends a request to a node and returns its reply, or `None` if it does not reply in the same
    /// step.
    fn ask(&mut self, node: u32, body: Operation) -> Option<Result<Reply, Error>> {
        let now = self.now();
        let deadline = now.latest().plus_micros(1_000_000);
        let call = Call {
            group: GROUP,
            generation: 0,
            ballot: None,
            deadline,
            onward: None,
            operation: body,
        };
        let node = self.nodes.get_mut(&NodeId(node)).unwrap();
        let out = node.server.advance(now, [Input::Call(RequestId(1), call)]);
        out.reply.into_iter().next().map(|answer| answer.leave(now).1)
    }

    fn serves(&self, node: u32) -> bool {
        self.group(node).serves(self.now())
    }
}

fn start(node: NodeId, engine: &Memory) -> Server {
    Server::recover(node, [GROUP], &Settings::default(), engine).unwrap()
}

fn readable() -> Vec<u8> {
    codec::encode(&Command::Forget { txns: Vec::new() })
}

#[test]
fn the_replica_votes_keeps_its_log_and_serves_nothing() {
    let good = readable();
    let mut replicas = Replicas::of(&[&[&good, NEWER], &[&good, &good], &[&good, &good]]);
    replicas.until("one that can read leads", |all| all.serves(2) || all.serves(3));
    replicas.until("n1 stops", |all| all.group(1).stopped().is_some());
    let why = replicas.group(1).stopped().unwrap();
    assert!(why.contains("g1 on n1") && why.contains("#2") && why.contains("newer"), "{why}");
    assert!(!why.contains("replace") && !why.contains("backup"), "{why}");
    assert_eq!(replicas.group(1).status().applied, Slot(1), "what was before it is applied");
    assert_eq!(replicas.group(1).status().stopped, Some(why));

    // Remove the current leader. The remaining replica can take over only because n1 still votes
    // and keeps its log.
    let (gone, left) = if replicas.serves(2) { (2, 3) } else { (3, 2) };
    let before = replicas.group(1).status().last;
    replicas.nodes.remove(&NodeId(gone));
    replicas.until("the other one leads", |all| all.serves(left));
    replicas.until("n1 takes its entries", |all| all.group(1).status().last > before);
    assert!(!replicas.serves(1));

    // After a restart, the same program stops again at the same slot. A newer program would
    // continue.
    let node = replicas.nodes.get_mut(&NodeId(1)).unwrap();
    node.server = start(NodeId(1), &node.engine);
    node.inbox.clear();
    replicas.until("n1 stops again", |all| all.group(1).stopped().is_some());
    assert_eq!(replicas.group(1).status().applied, Slot(1));
}

#[test]
fn it_leads_only_to_hand_over() {
    let good = readable();
    // n3 is down. Only n1 has the whole log, so n2 cannot win the first election. n1 wins, and
    // hands over to n2.
    let mut replicas = Replicas::of(&[&[NEWER, &good], &[&good], &[&good]]);
    replicas.nodes.remove(&NodeId(3));
    replicas.until("n1 leads", |all| all.group(1).replica().leading().is_some());
    replicas.until("n2 leads", |all| all.serves(2));
}

#[test]
fn the_only_replica_says_why_it_does_not_serve() {
    let mut replicas = Replicas::of(&[&[NEWER]]);
    replicas.until("it stops", |all| all.group(1).stopped().is_some());
    let answer = replicas.ask(1, Operation::SafeTime { what: ReadSet::Keys(Vec::new()) });
    let Some(Err(Error::FailedPrecondition(why))) = answer else { panic!("{answer:?}") };
    let newest = format!("reads up to level {}; start a newer program", proto::level::NEWEST);
    assert!(why.contains(&newest), "{why}");
}

/// E2: a command that needs a newer level is not proposed, because an older replica could not read
/// it.
#[test]
fn what_needs_a_newer_level_than_the_universe_has_is_not_proposed() {
    let settings = Settings { levels: upgrade(NEWER_LEVEL), ..Settings::default() };
    let mut replicas = Replicas::with(&settings, &[&[]]);
    replicas.until("it serves", |all| all.serves(1));
    let newer = || Operation::Retain(Retention::default());
    let last = replicas.group(1).status().last;
    let Some(Err(Error::FailedPrecondition(why))) = replicas.ask(1, newer()) else { panic!() };
    assert!(
        why.contains(&format!("needs level {NEWER_LEVEL}, and the universe has level {OLDEST}")),
        "{why}"
    );

    // The data folder is now at that level, so the universe may already be at that level without the
    // server knowing.
    replicas.nodes.get_mut(&NodeId(1)).unwrap().server.folder_names(NEWER_LEVEL);
    let Some(Err(Error::ResourceExhausted(why))) = replicas.ask(1, newer()) else { panic!() };
    assert!(
        why.contains(&format!("needs level {NEWER_LEVEL}")) && why.contains("try again"),
        "{why}"
    );
    assert_eq!(replicas.group(1).status().last, last);
    replicas.nodes.get_mut(&NodeId(1)).unwrap().server.may_write(NEWER_LEVEL);
    assert_eq!(replicas.ask(1, newer()), None, "it is being replicated");
    assert_eq!(replicas.group(1).status().last, last.next());
}

/// E5, E6: a program refuses commands above its level, even if it could decode them.
#[test]
fn an_older_program_stops_at_a_newer_command_and_a_newer_one_continues() {
    let newer = codec::encode(&Command::Retain(Retention::default()));
    let settings = Settings { levels: upgrade(NEWEST), ..Settings::default() };
    let mut replicas = Replicas::with(&settings, &[&[&newer]]);
    replicas.until("it stops", |all| all.group(1).stopped().is_some());
    let why = replicas.group(1).stopped().unwrap();
    assert!(
        why.contains(&format!("needs level {NEWER_LEVEL}, this one reads up to level {NEWEST}")),
        "{why}"
    );
    let node = replicas.nodes.get_mut(&NodeId(1)).unwrap();
    let settings = Settings { levels: upgrade(NEWER_LEVEL), ..Settings::default() };
    node.server = Server::recover(NodeId(1), [GROUP], &settings, &node.engine).unwrap();
    node.inbox.clear();
    replicas.until("it serves", |all| all.serves(1));
}

/// The levels of a program that reads levels up to `program`. In these tests, the command `Retain`
/// needs a level that does not exist yet.
fn upgrade(program: u32) -> Levels {
    Levels { program, retain: NEWER_LEVEL, ..Levels::default() }
}

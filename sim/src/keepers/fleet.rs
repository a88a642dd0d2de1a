//! The machines of a universe with cluster time, and the checker of T7.
//!
//! The fleet has no queue and no network. It answers each [`Event`] with further events, which its
//! owner delays or loses.

use crate::surroundings::Party;
use proto::NodeId;
use rand::RngExt;
use std::collections::{BTreeMap, BTreeSet};
use truetime::SeededRng;
use truetime::cluster::{
    ASK_ALL_AFTER, ASK_EVERY, Bounds, ClientTime, DRIFT_PPM, Keepers, Report, ServerTime, Stored,
    TICK_EVERY, Trial,
};
use truetime::{ClockError, Interval, Reading, Status, Timestamp};

pub(crate) const SECOND: u64 = 1_000_000_000;
pub(super) const HOUR: i64 = 3_600 * SECOND as i64;
/// A provider notices such a gain of the wall clock (T22).
const GAIN_NS: i64 = SECOND as i64 / 100;
/// The answers from before a pause count this long after it.
const STALE_NS: u64 = 4_200_000_000;
/// After a pause, servers may distrust each other's oscillators for this long.
const DISTRUSTED_NS: u64 = 30 * SECOND;

/// Gives a machine's oscillator and its wall clock at an absolute time.
pub type Hardware = Box<dyn Fn(u64) -> [u64; 2] + Send + Sync>;

/// A question: who has asked, in which life of its process, and at which local time.
#[derive(Clone, Copy)]
pub(crate) struct Question(Party, u32, u64);

/// Something that a machine handles.
pub(crate) enum Event {
    Tick,
    Ask,
    /// A server asks at once. A client asks the other servers too, unless it has an answer.
    AskAll,
    /// A server's question has its report.
    Asked(Question, Option<Report>),
    Reported(Question, NodeId, Report),
    Answered(Question, NodeId, Interval),
    /// The write with this number has reached the disk.
    Synced(u64),
}

/// What an event waits for.
pub(crate) enum Wait {
    Time(u64),
    /// The network, from this sender.
    Network(Party),
    Disk,
}

pub(crate) struct Machine {
    pub hardware: Hardware,
    /// The time for which the oscillator has stood still.
    pub slept_ns: u64,
    pub wall_step_ns: i64,
    /// Whether its process has yet to notice a gain of the wall clock.
    has_gained: bool,
    /// The last reading of the oscillator by its process.
    used_ns: u64,
    /// T22 admits stale readings until this time.
    excused_until_ns: u64,
    /// Counts the crashes and the suspensions.
    life: u32,
    bounds: Bounds,
}

#[derive(Default)]
pub(crate) struct Server {
    /// `None` while the process is down.
    pub time: Option<ServerTime>,
    pub disk: Stored,
    /// Its `--clock cluster:after`.
    pub after: Timestamp,
    writing: Option<Stored>,
    writes: u64,
}

#[derive(Default)]
struct Client {
    time: ClientTime,
    /// The server that has answered first, unless a question is open.
    source: Option<NodeId>,
}

pub(crate) struct Fleet {
    /// Absolute time. The owner sets it.
    pub now_ns: u64,
    pub machines: BTreeMap<Party, Machine>,
    pub servers: BTreeMap<NodeId, Server>,
    clients: BTreeMap<Party, Client>,
    /// The events that the owner must still schedule.
    pub out: Vec<(Wait, Party, Event)>,
    pub rng: SeededRng,
    pub trial: Trial,
    /// An oscillator may count as wrong until this time.
    distrusted_until_ns: u64,
    /// The highest `earliest` so far, which stands for true time (T14).
    pub highest: Timestamp,
    /// The first reading that has broken T7.
    pub breach: Option<String>,
}

fn down() -> Bounds {
    Bounds::none(Status::Unsynchronized, "its process is down")
}

impl Fleet {
    pub fn new(now_ns: u64, rng: SeededRng, trial: Trial) -> Fleet {
        let (machines, servers, clients, out) = Default::default();
        Fleet {
            now_ns,
            machines,
            servers,
            clients,
            out,
            rng,
            trial,
            distrusted_until_ns: 0,
            highest: Timestamp::MIN,
            breach: None,
        }
    }

    /// An oscillator within its tolerance, mostly at the edge, and a right wall clock.
    pub fn draw_hardware(&mut self) -> Hardware {
        let (most, boot_ns) =
            (DRIFT_PPM as i64, self.now_ns - self.rng.random_range(SECOND..100 * SECOND));
        let ppm = self.rng.random_range(-3 * most..=3 * most).clamp(-most, most);
        Box::new(move |at_ns| {
            [(i128::from(at_ns - boot_ns) * i128::from(1_000_000 + ppm) / 1_000_000) as u64, at_ns]
        })
    }

    /// Sets the error of a wall clock.
    pub fn set_wall(&mut self, party: Party, error_ns: i64) {
        let machine = self.machine(party);
        machine.has_gained |= error_ns - machine.wall_step_ns >= GAIN_NS;
        machine.wall_step_ns = error_ns;
    }

    /// Gives all servers' wall clocks one error.
    pub fn set_walls(&mut self, error_ns: i64) {
        let all = Vec::from_iter(self.servers.keys().copied());
        all.into_iter().for_each(|node| self.set_wall(Party::Server(node), error_ns));
    }

    /// Sets a wall clock wrong by up to an hour. Sometimes all step together, so that the time jumps.
    pub fn step_wall(&mut self, node: NodeId) {
        let error_ns = self.rng.random_range(-HOUR..=HOUR);
        if self.rng.random_ratio(1, 4) {
            return self.set_walls(error_ns);
        }
        self.set_wall(Party::Server(node), error_ns);
    }

    /// Whether the answers of a server may count.
    pub fn may_keep_time(&self, node: NodeId) -> bool {
        let has =
            |list: &Keepers| list.members.contains_key(&node.0) || list.before.contains(&node.0);
        self.servers.values().any(|server| {
            has(&server.disk.keepers)
                || server.time.as_ref().is_some_and(|time| has(time.keepers()))
        })
    }

    /// Lets all clocks of a machine stand still for a time that ends at `end_ns`. Its wall clock is
    /// right again at once if it `is_stepped`. Excuses only the readings that T22 admits.
    pub fn pause(&mut self, party: Party, for_ns: u64, end_ns: u64, is_stepped: bool) {
        let is_keeper = matches!(party, Party::Server(node) if self.may_keep_time(node));
        for (other, machine) in &mut self.machines {
            let may_ask_it = matches!((party, other), (Party::Server(_), Party::Client(_)));
            if is_keeper || !is_stepped && (*other == party || may_ask_it) {
                machine.excused_until_ns = machine.excused_until_ns.max(end_ns + STALE_NS);
            }
        }
        self.distrusted_until_ns = self.distrusted_until_ns.max(end_ns + DISTRUSTED_NS);
        let machine = self.machine(party);
        machine.slept_ns += for_ns;
        let error_ns = machine.wall_step_ns;
        machine.wall_step_ns -= for_ns.cast_signed();
        if is_stepped {
            self.set_wall(party, error_ns);
        }
    }

    /// Lets a process that has just been stopped find that its machine was paused, and its wall
    /// clock stepped.
    pub fn resume_paused(&mut self, party: Party) {
        let for_ns = self.local_ns(party).saturating_sub(self.machines[&party].used_ns);
        if for_ns >= GAIN_NS.cast_unsigned() {
            self.pause(party, for_ns, self.now_ns, true);
        }
    }

    /// Does what a provider does before each call: after a gain, it drops its answers and asks.
    fn notice_gain(&mut self, party: Party) {
        let local_ns = self.local_ns(party);
        let machine = self.machine(party);
        machine.used_ns = local_ns;
        if !std::mem::take(&mut machine.has_gained) {
            return;
        }
        if let Party::Server(node) = party {
            self.with(node, ServerTime::paused);
        } else if let Some(client) = self.clients.get_mut(&party) {
            client.time.interrupted(local_ns);
            client.source = None;
            self.machine(party).bounds = down();
        }
        self.out.push((Wait::Time(0), party, Event::AskAll));
    }

    /// Adds a client, or a server that is down.
    pub fn add(&mut self, party: Party, hardware: Hardware) {
        self.machines.insert(
            party,
            Machine {
                hardware,
                slept_ns: 0,
                wall_step_ns: 0,
                has_gained: false,
                used_ns: 0,
                excused_until_ns: 0,
                life: 0,
                bounds: down(),
            },
        );
        self.out.push((
            Wait::Time(self.rng.random_range(0..ASK_EVERY.as_nanos() as u64)),
            party,
            Event::Ask,
        ));
        if let Party::Server(node) = party {
            self.servers.insert(node, Server::default());
            self.out.push((Wait::Time(0), party, Event::Tick));
        } else {
            self.clients.entry(party).or_default().time.trial = self.trial;
        }
    }

    /// Gives a new client the answer with which it has connected, after this round trip.
    pub fn connect(&mut self, client: Party, trip_ns: u64) {
        let tell = |(node, server): (&NodeId, &Server)| {
            Some((
                *node,
                server.time.as_ref()?.for_client(self.local_ns(Party::Server(*node))).ok()?,
            ))
        };
        if let Some((node, now)) = self.servers.iter().find_map(tell) {
            let half_us = trip_ns / 2_000;
            let now = Interval::new(
                now.earliest().minus_micros(half_us),
                now.latest().plus_micros(half_us),
            );
            self.handle(
                client,
                Event::Answered(Question(client, 0, self.local_ns(client)), node, now),
            );
        }
    }

    pub fn remove(&mut self, party: Party) {
        self.machines.remove(&party);
        self.clients.remove(&party);
        self.servers.retain(|node, _| Party::Server(*node) != party);
    }

    pub fn machine(&mut self, party: Party) -> &mut Machine {
        self.machines.get_mut(&party).expect("the fleet has this machine")
    }

    pub fn local_ns(&self, party: Party) -> u64 {
        let machine = &self.machines[&party];
        (machine.hardware)(self.now_ns)[0].saturating_sub(machine.slept_ns)
    }

    /// Starts a server's process, unless it runs.
    pub fn start(&mut self, node: NodeId) {
        let (local_ns, run) = (self.local_ns(Party::Server(node)), self.rng.random());
        let server = self.servers.entry(node).or_default();
        server.time.get_or_insert_with(|| {
            let mut time = ServerTime::new(node.0, run, server.disk.clone(), self.trial, local_ns);
            time.start_after(server.after);
            time
        });
        self.tick(node);
    }

    /// Ends a server's process. Its last write may have reached the disk.
    pub fn crash(&mut self, node: NodeId) {
        let server = self.servers.entry(node).or_default();
        server.time = None;
        if let Some(write) = server.writing.take().filter(|_| self.rng.random()) {
            server.disk = write;
        }
        self.interrupt(node);
    }

    /// Lets a server notice a suspension.
    pub fn interrupt(&mut self, node: NodeId) {
        let machine = self.machine(Party::Server(node));
        (machine.life, machine.bounds) = (machine.life + 1, down());
        self.with(node, ServerTime::interrupted);
    }

    /// Ends the wild steering.
    pub fn calm(&mut self) {
        self.trial.is_wild = false;
        self.servers
            .values_mut()
            .flat_map(|server| &mut server.time)
            .for_each(|time| time.trial = self.trial);
    }

    /// Calls the state machine of a running server, as its provider does.
    pub fn with<T>(
        &mut self,
        node: NodeId,
        call: impl FnOnce(&mut ServerTime, u64) -> T,
    ) -> Option<T> {
        let party = Party::Server(node);
        self.notice_gain(party);
        let local_ns = self.local_ns(party);
        let server = self.servers.get_mut(&node)?;
        let time = server.time.as_mut()?;
        let result = call(time, local_ns);
        if server.writing.is_none()
            && let Some(write) = time.begin_write()
        {
            (server.writing, server.writes) = (Some(write), server.writes + 1);
            self.out.push((Wait::Disk, party, Event::Synced(server.writes)));
        }
        self.machines.get_mut(&party)?.bounds = time.bounds(local_ns);
        Some(result)
    }

    fn tick(&mut self, node: NodeId) {
        let machine = &self.machines[&Party::Server(node)];
        let wall_ns =
            (machine.hardware)(self.now_ns)[1].saturating_add_signed(machine.wall_step_ns);
        let servers = self.servers.keys().map(|node| (node.0, String::new())).collect();
        self.with(node, |time, local_ns| {
            time.set_servers(servers);
            time.tick(wall_ns, local_ns);
        });
    }

    pub fn handle(&mut self, party: Party, event: Event) {
        let Some(life) = self.machines.get(&party).map(|machine| machine.life) else { return };
        self.notice_gain(party);
        let question = Question(party, life, self.local_ns(party));
        if let Event::Ask = event {
            let pause_ns = ASK_EVERY.as_nanos() as u64 + self.rng.random_range(0..SECOND / 500);
            self.out.push((Wait::Time(pause_ns), party, Event::Ask));
        }
        match party {
            Party::Server(node) => self.at_server(node, question, event),
            _ => self.at_client(question, &event),
        }
    }

    /// `own` is the question that the server would ask now.
    fn at_server(&mut self, node: NodeId, own: Question, event: Event) {
        let (Question(party, life, local_ns), server) =
            (own, self.servers.entry(node).or_default());
        match (event, &mut server.time) {
            (Event::Tick, _) => {
                self.out.push((Wait::Time(TICK_EVERY.as_nanos() as u64), party, Event::Tick));
                self.tick(node);
            }
            (Event::Ask | Event::AskAll, Some(time)) => {
                let report = time.report(local_ns);
                self.ask(own, Some(&report), |other| other != node);
            }
            (Event::Asked(question, Some(report)), Some(time)) => {
                time.called(&report);
                self.out.push((
                    Wait::Network(party),
                    question.0,
                    Event::Reported(question, node, time.report(local_ns)),
                ));
            }
            (Event::Asked(question, None), Some(time)) => {
                self.out.extend(time.for_client(local_ns).map(|now| {
                    (Wait::Network(party), question.0, Event::Answered(question, node, now))
                }));
            }
            (Event::Reported(Question(_, then, asked_ns), from, report), _) if then == life => {
                self.with(node, |time, local_ns| time.answered(from.0, asked_ns, report, local_ns));
            }
            (Event::Synced(number), _) if number == server.writes => {
                let Some(write) = server.writing.take() else { return };
                server.disk = write.clone();
                self.with(node, |time, local_ns| time.written(write, local_ns));
            }
            _ => {}
        }
    }

    fn at_client(&mut self, own: Question, event: &Event) {
        let Question(party, _, local_ns) = own;
        let client = self.clients.entry(party).or_default();
        match *event {
            Event::Ask => {
                let source = client.source.take();
                self.ask(own, None, |node| source.is_none_or(|source| source == node));
                self.out.push((Wait::Time(ASK_ALL_AFTER.as_nanos() as u64), party, Event::AskAll));
            }
            Event::AskAll if client.source.is_none() => self.ask(own, None, |_| true),
            Event::Answered(Question(.., asked_ns), from, now) => {
                client.source.get_or_insert(from);
                client.time.answered(asked_ns, now, local_ns);
                self.machine(party).bounds = client.time.bounds(local_ns);
            }
            _ => {}
        }
    }

    fn ask(
        &mut self,
        question: Question,
        report: Option<&Report>,
        is_asked: impl Fn(NodeId) -> bool,
    ) {
        let asked = self.servers.keys().filter(|node| is_asked(**node));
        self.out.extend(asked.map(|node| {
            (
                Wait::Network(question.0),
                Party::Server(*node),
                Event::Asked(question, report.cloned()),
            )
        }));
    }

    /// Reads a machine's clock, and checks T7. Right oscillators never make a clock broken either.
    pub fn read(&mut self, party: Party) -> Result<Reading, ClockError> {
        self.notice_gain(party);
        let reading = self.machines[&party].bounds.read(self.local_ns(party));
        let is_excused = self.now_ns < self.machines[&party].excused_until_ns;
        match &reading {
            Ok(Reading { interval, .. }) if interval.before(self.highest) && is_excused => {}
            Ok(Reading { interval, .. }) if interval.before(self.highest) => {
                self.breach.get_or_insert_with(|| {
                    format!("{party} reads {interval}, but {} has passed", self.highest)
                });
            }
            Ok(Reading { interval, .. }) => self.highest = self.highest.max(interval.earliest()),
            Err(error)
                if error.status == Status::Broken && self.now_ns >= self.distrusted_until_ns =>
            {
                _ = self.breach.get_or_insert_with(|| format!("{party}: {error}"))
            }
            Err(_) => {}
        }
        reading
    }

    /// The newest list on any disk.
    pub fn keepers(&self) -> &Keepers {
        let lists = self.servers.values().map(|server| &server.disk.keepers);
        lists.max_by_key(|list| list.number).expect("a fleet has servers")
    }

    /// What still lacks for a full recovery of the running servers and the clients.
    pub fn trouble(&mut self) -> Option<String> {
        let running = BTreeSet::from_iter(
            self.servers.iter().filter(|(_, server)| server.time.is_some()).map(|(node, _)| node.0),
        );
        let mut parties = Vec::new();
        for node in running.iter().copied().map(NodeId) {
            let view = self.with(node, |time, local_ns| time.overview(local_ns))?;
            if let Some(silent) = (&view.keepers & &running).difference(&view.answering).next() {
                return Some(format!("n{silent} gives {node} no answers"));
            }
            parties.push(Party::Server(node));
        }
        parties.extend(self.clients.keys());
        parties.into_iter().find_map(|party| Some(format!("{party}: {}", self.read(party).err()?)))
    }
}

//! Tries every schedule of a small world with Stateright, and prints a failure as a script.

use stateright::{Checker, HasDiscoveries, Model, Property};
use std::collections::BTreeSet;
use std::fmt::{self, Debug, Display, Write as _};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;

/// The rule that does not hold, and the case.
pub type Broken = (&'static str, String);

/// Production types and the bounds of their schedules. Worlds with equal hashes behave alike.
pub trait World: Clone + Hash + Send + Sync + 'static {
    /// It is displayed as the commands of a script.
    type Step: Clone + Debug + Display + PartialEq + Send + Sync;

    /// The commands that lead to a first world.
    fn opening(&self) -> String;
    /// The steps that the bounds still allow.
    fn steps(&self) -> Vec<Self::Step>;
    fn take(&mut self, step: &Self::Step);
    fn check(&self) -> Result<(), Broken>;
    /// The phases in which the world is.
    fn phases(&self) -> Vec<String>;
}

/// The result of a search without a failure.
#[derive(Debug)]
pub struct Searched {
    pub states: usize,
    pub phases: BTreeSet<String>,
}

/// A shortest schedule that breaks a property or an assertion.
pub struct Failure {
    pub rule: &'static str,
    pub reason: String,
    pub script: String,
}

impl Debug for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\n# {}: {}\n{}---\n", self.rule, self.reason, self.script)
    }
}

/// A world, and the assertion that its last step has broken.
#[derive(Clone)]
struct State<W>(W, Option<Broken>);

impl<W: Hash> Hash for State<W> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (&self.0, &self.1).hash(hasher);
    }
}

impl<W: Hash> PartialEq for State<W> {
    fn eq(&self, other: &Self) -> bool {
        hash_of(self) == hash_of(other)
    }
}

struct Search<W> {
    first: Vec<W>,
    plant: Box<dyn Fn() + Send + Sync>,
    phases: Mutex<BTreeSet<String>>,
}

impl<W: World> Search<W> {
    fn check(&self, State(world, broken): &State<W>) -> Result<(), Broken> {
        (self.plant)();
        broken.clone().map_or(Ok(()), Err)?;
        self.phases.lock().expect("no panic holds it").extend(world.phases());
        guarded(|| world.check())?
    }
}

impl<W: World> Model for Search<W> {
    type State = State<W>;
    type Action = W::Step;

    fn init_states(&self) -> Vec<State<W>> {
        self.first.iter().map(|world| State(world.clone(), None)).collect()
    }

    fn actions(&self, State(world, _): &State<W>, steps: &mut Vec<W::Step>) {
        steps.extend(world.steps());
    }

    fn next_state(&self, State(world, _): &State<W>, step: W::Step) -> Option<State<W>> {
        (self.plant)();
        let mut next = world.clone();
        Some(match guarded(|| next.take(&step)) {
            Ok(()) => State(next, None),
            Err(assertion) => State(world.clone(), Some(assertion)),
        })
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![Property::always("sound", |search: &Self, state| search.check(state).is_ok())]
    }
}

fn guarded<T>(work: impl FnOnce() -> T) -> Result<T, Broken> {
    catch_unwind(AssertUnwindSafe(work)).map_err(|panic| match panic.downcast::<String>() {
        Ok(message) => ("assertion", *message),
        Err(panic) => ("assertion", panic.downcast_ref::<&str>().unwrap_or(&"").to_string()),
    })
}

/// Visits every world that follows from `first`. Each thread of the search calls `plant`.
pub fn search<W: World>(
    first: Vec<W>,
    plant: impl Fn() + Send + Sync + 'static,
) -> Result<Searched, Failure> {
    let search = Search { first, plant: Box::new(plant), phases: Mutex::default() };
    let checker = search.checker().finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
    let Some(path) = checker.discovery("sound") else {
        let phases = checker.model().phases.lock().expect("no panic holds it").clone();
        return Ok(Searched { states: checker.unique_state_count(), phases });
    };
    let (rule, reason) = checker.model().check(path.last_state()).expect_err("a failure repeats");
    let path = path.into_vec();
    let mut script = path[0].0.0.opening();
    for step in path.into_iter().filter_map(|(_, step)| step) {
        writeln!(script, "{step}").expect("a string");
    }
    Err(Failure { rule, reason, script })
}

pub fn hash_of(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

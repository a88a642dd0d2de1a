//! Random histories: each backup in a chain contains the rows as of its timestamp.

use super::{back_up, content, in_table, restore_into, value, wanted, wanted_of, world};
use crate::tests::memory::World;
use rand::{RngExt, SeedableRng};
use std::path::Path;
use std::time::Duration;
use truetime::SeededRng;
use truetime::Timestamp;

const SEEDS: u64 = 40;
const KEYS: u32 = 60;

fn write_randomly(world: &World, rng: &mut SeededRng) {
    for _ in 0..rng.random_range(0..40) {
        let count = rng.random_range(1..6);
        let writes = (0..count).map(|_| {
            let key = in_table(&format!("{:03}", rng.random_range(0..KEYS)));
            let deleted = rng.random_bool(0.4);
            (key, value(&format!("{}", rng.random::<u32>())).filter(|_| !deleted))
        });
        world.write(writes.collect::<Vec<_>>());
    }
}

#[test]
fn a_chain_of_backups_is_the_universe() {
    for seed in 0..SEEDS {
        let mut rng = SeededRng::seed_from_u64(seed);
        let world = world(0);
        let folder = tempfile::tempdir().expect("no temporary folder");
        let mut last = None;
        for link in 0..rng.random_range(1..6) {
            write_randomly(&world, &mut rng);
            let path = folder.path().join(format!("{link}"));
            let taken = back_up(&world, &path, &wanted(last.as_deref()));
            let at = taken.unwrap_or_else(|error| panic!("seed {seed}: {error}")).about.timestamp;
            assert_eq!(content(&path), wanted_of(&world, at), "seed {seed}, link {link}");
            last = Some(path);
            // The base may be older than the versions that the universe keeps.
            world.pass(Duration::from_secs(rng.random_range(0..7_200)));
        }
        let last: &Path = last.as_deref().expect("no backup");
        let other = World::new(rng.random_range(1..7));
        restore_into(&other, last).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        assert_eq!(wanted_of(&other, Timestamp::MAX), content(last), "seed {seed}");
    }
}

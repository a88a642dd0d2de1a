//! Sorted *runs* of buffered writes in temporary files (Z7).
//!
//! A run keeps every write of a key, with its position, so savepoints and earlier statements still
//! find theirs. Memory holds the bounds of each block, and two bytes of a Bloom filter for each key.

use super::buffer::Buffered;
use crate::sorter::{Disk, Result, Scratch, damaged};
use parking_lot::Mutex;
use proto::keys::key_after;
use proto::{Key, KeyRange, codec};
use std::hash::{DefaultHasher, Hasher};
use std::iter::Peekable;
use std::ops::Range;
use std::sync::Arc;

/// A block has this size, unless its keys are so long that their bounds would fill the memory.
const BLOCK_BYTES: usize = 8 << 10;
const KEY_SHARE: usize = 64;
/// So many runs of one tier are merged. A read then meets few runs.
const MERGED_RUNS: usize = 8;
/// A word of the filter serves so many keys, and each sets so many bits.
const KEYS_PER_WORD: usize = 4;
const BITS_PER_KEY: u32 = 5;

pub(super) type Entry = (Key, Buffered);
/// Entries in key order, or in the reverse order.
pub(super) type Source<'s> = Box<dyn Iterator<Item = Result<Entry>> + Send + 's>;

struct Block {
    first: Key,
    last: Key,
    bytes: Range<u64>,
}

pub(super) struct Run {
    file: Box<dyn Scratch>,
    blocks: Vec<Block>,
    filter: Vec<u64>,
    entries: usize,
    /// The lowest position.
    from: usize,
    /// How often its entries were merged.
    tier: u32,
    last_read: Mutex<Option<(usize, Arc<Vec<Entry>>)>>,
}

fn hash_of(key: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(key);
    hasher.finish()
}

impl Run {
    /// A key's word of the filter, and its bits there.
    fn bits(&self, hash: u64) -> (usize, u64) {
        let bits = (0..BITS_PER_KEY).fold(0, |bits, n| bits | 1 << (hash >> (6 * n) & 63));
        ((hash >> 32) as usize % self.filter.len(), bits)
    }

    fn bytes(&self) -> u64 {
        self.blocks.last().map_or(0, |last| last.bytes.end)
    }

    fn read(&self, index: usize) -> Result<Arc<Vec<Entry>>> {
        let mut last_read = self.last_read.lock();
        if let Some((_, entries)) = last_read.as_ref().filter(|(last, _)| *last == index) {
            return Ok(entries.clone());
        }
        let Range { start, end } = self.blocks[index].bytes;
        let mut bytes = vec![0; (end - start) as usize];
        self.file.read(start, &mut bytes)?;
        let entries = codec::decode(&bytes).map_err(|_| damaged())?;
        Ok(last_read.insert((index, Arc::new(entries))).1.clone())
    }

    /// The entries of a range with positions below `count`.
    fn source(self: Arc<Run>, range: KeyRange, is_backward: bool, count: usize) -> Source<'static> {
        let is_below_end = |key: &Key, range: &KeyRange| range.end.is_empty() || *key < range.end;
        let step =
            move |rest: &mut Range<usize>| if is_backward { rest.next_back() } else { rest.next() };
        let mut blocks = self.blocks.partition_point(|block| block.last < range.start)
            ..self.blocks.partition_point(|block| is_below_end(&block.first, &range));
        let (mut block, mut rest): (Arc<Vec<Entry>>, _) = Default::default();
        Box::new(std::iter::from_fn(move || {
            loop {
                match step(&mut rest).map(|index| &block[index]) {
                    Some(entry) if entry.1.position < count => return Some(Ok(entry.clone())),
                    Some(_) => continue,
                    None => {}
                }
                block = match self.read(step(&mut blocks)?) {
                    Ok(next) => next,
                    Err(error) => return Some(Err(error)),
                };
                rest = block.partition_point(|(key, _)| *key < range.start)
                    ..block.partition_point(|(key, _)| is_below_end(key, &range));
            }
        }))
    }
}

/// Writes a run. It takes the entries in the order of their keys and positions.
pub(super) struct RunWriter {
    run: Run,
    block: Vec<Entry>,
    bytes: usize,
}

impl RunWriter {
    pub fn new(disk: &dyn Disk, entries: usize) -> Result<RunWriter> {
        let (file, filter) = (disk.create()?, vec![0; entries / KEYS_PER_WORD + 1]);
        let (blocks, last_read) = Default::default();
        let run = Run { file, blocks, filter, entries, from: usize::MAX, tier: 0, last_read };
        Ok(RunWriter { run, block: Vec::new(), bytes: 0 })
    }

    pub fn push(&mut self, key: Key, write: Buffered) -> Result<()> {
        let (word, bits) = self.run.bits(hash_of(&key));
        self.run.filter[word] |= bits;
        self.run.from = self.run.from.min(write.position);
        self.bytes += super::buffer::size(&key, &write.value);
        let is_full = self.bytes >= BLOCK_BYTES.max(KEY_SHARE * key.len());
        self.block.push((key, write));
        if is_full { self.end_block() } else { Ok(()) }
    }

    fn end_block(&mut self) -> Result<()> {
        let Some(((first, _), (last, _))) = self.block.first().zip(self.block.last()) else {
            return Ok(());
        };
        // A key may be a slice of a whole page.
        let (first, last) = (Key::copy_from_slice(first), Key::copy_from_slice(last));
        let (start, encoded) = (self.run.bytes(), codec::encode(&self.block));
        self.run.blocks.push(Block { first, last, bytes: start..start + encoded.len() as u64 });
        self.block.clear();
        self.bytes = 0;
        self.run.file.append(&encoded)
    }

    pub fn finish(mut self) -> Result<Run> {
        self.end_block().map(|()| self.run)
    }
}

/// Runs, oldest first. Each has a cut-off: a rollback has undone its entries from that position on.
#[derive(Clone, Default)]
pub(super) struct Runs(Vec<(Arc<Run>, usize)>);

impl Runs {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn bytes(&self) -> usize {
        self.0.iter().map(|(run, _)| run.bytes() as usize).sum()
    }

    pub fn add(&mut self, run: Run) {
        self.0.push((Arc::new(run), usize::MAX));
    }

    /// Keeps only the first `count` writes.
    pub fn roll_back(&mut self, count: usize) {
        self.0.retain(|(run, _)| run.from < count);
        self.0.iter_mut().for_each(|(_, cut_off)| *cut_off = count.min(*cut_off));
    }

    /// The write that a key had after the first `count` writes.
    pub fn get(&self, key: &Key, count: usize) -> Result<Option<Buffered>> {
        let hash = hash_of(key);
        for (run, cut_off) in self.0.iter().rev().filter(|(run, _)| run.from < count) {
            let (word, bits) = run.bits(hash);
            let only = || KeyRange { start: key.clone(), end: key_after(key) };
            if run.filter[word] & bits == bits
                && let Some(found) = run.clone().source(only(), true, count.min(*cut_off)).next()
            {
                return Ok(Some(found?.1));
            }
        }
        Ok(None)
    }

    /// Merges the first `count` writes to a range with `newer` ones.
    pub fn merged<'s>(
        &self,
        range: &KeyRange,
        is_backward: bool,
        count: usize,
        newer: impl Iterator<Item = Entry> + Send + 's,
    ) -> Merged<'s> {
        let runs = self.0.iter().filter(|(run, _)| run.from < count);
        let runs = runs.map(|(run, cut_off)| -> Source<'s> {
            run.clone().source(range.clone(), is_backward, count.min(*cut_off))
        });
        let newer: Source<'s> = Box::new(newer.map(Ok));
        Merged { sources: runs.chain([newer]).map(Iterator::peekable).collect(), is_backward }
    }

    /// The last runs, if it is time to merge them.
    pub fn due(&self) -> Option<Runs> {
        let last = self.0.last_chunk::<MERGED_RUNS>()?;
        last.iter().all(|(run, _)| run.tier == last[0].0.tier).then(|| Runs(last.to_vec()))
    }

    pub fn entries(&self) -> usize {
        self.0.iter().map(|(run, _)| run.entries).sum()
    }

    /// Replaces the last runs by their merger, unless they have changed meanwhile.
    pub fn replace(&mut self, old: &Runs, merger: Run) {
        let kept = self.0.len().saturating_sub(old.0.len());
        let id = |(run, cut_off): &(Arc<Run>, usize)| (Arc::as_ptr(run), *cut_off);
        if self.0[kept..].iter().map(id).eq(old.0.iter().map(id)) {
            self.0.truncate(kept);
            self.add(Run { tier: old.0[0].0.tier + 1, ..merger });
        }
    }
}

/// Yields each key with its writes, oldest first.
pub(super) struct Merged<'s> {
    sources: Vec<Peekable<Source<'s>>>,
    is_backward: bool,
}

impl Iterator for Merged<'_> {
    type Item = Result<(Key, Vec<Buffered>)>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut first: Option<&Key> = None;
        for head in self.sources.iter_mut().filter_map(Peekable::peek) {
            match head {
                Ok((key, _)) if first.is_none_or(|first| (key < first) != self.is_backward) => {
                    first = Some(key)
                }
                Ok(_) => {}
                Err(error) => return Some(Err(error.clone())),
            }
        }
        let (key, mut writes) = (first?.clone(), Vec::new());
        for source in &mut self.sources {
            while let Some(next) =
                source.next_if(|next| next.as_ref().ok().is_none_or(|of| of.0 == key))
            {
                match next {
                    Ok((_, write)) => writes.push(write),
                    Err(error) => return Some(Err(error)),
                }
            }
        }
        writes.sort_by_key(|write| write.position);
        Some(Ok((key, writes)))
    }
}

//! The root group's rows that describe the universe (S4). They are ordinary rows, changed by
//! ordinary transactions, so concurrent changes by two root group leaders are serialized.
//! [`proto::root_rows`] lists their keys.

use proto::keys::Row;
use proto::layout::ROOT_PREFIX;
use proto::level::UniverseLevel;
use proto::request::LockMode;
use proto::universe::{Descriptor, NodeInfo, NodeState, PlacementOptions, UniverseMap};
use proto::{Error, GroupId, Key, KeyRange, NodeId, codec, root_rows};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use truetime::Timestamp;
use txn::client::{Client, ReadWrite, TimestampBound};

fn founding_key() -> Key {
    root_rows::key(root_rows::FOUNDING, b"")
}

fn group_key(group: GroupId) -> Key {
    root_rows::key(root_rows::GROUP, &group.0.to_be_bytes())
}

fn node_key(node: NodeId) -> Key {
    root_rows::key(root_rows::NODE, &node.0.to_be_bytes())
}

fn all(kind: &[u8]) -> KeyRange {
    KeyRange::prefix(&root_rows::key(kind, b""))
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Error> {
    let unreadable = |e| Error::FailedPrecondition(format!("a row of the universe's map was {e}"));
    codec::decode(bytes).map_err(unreadable)
}

fn put<T: Serialize>(txn: &ReadWrite, key: Key, row: &T) {
    txn.put(key, codec::encode(row).into());
}

/// Reads the current map. Returns `None` if no map has been written yet. `known` is the previous
/// copy; see [`assemble`].
///
/// # Errors
/// Returns the read error, or `FailedPrecondition` if the `FOUNDING` row cannot be read.
pub(crate) async fn load(
    client: &Client,
    known: &UniverseMap,
) -> Result<Option<UniverseMap>, Error> {
    let snapshot = client.snapshot(TimestampBound::Strong)?;
    let rows = snapshot.scan_all(&all(root_rows::MAP)).await?;
    assemble(&rows, known)
}

/// Builds the map from the root group's rows. If a row about a node, a group or a group's placement
/// cannot be read, that entry is copied from the previous map, `known` (E5). Any unreadable row
/// pauses placement.
fn assemble(rows: &[Row], known: &UniverseMap) -> Result<Option<UniverseMap>, Error> {
    let mut map = UniverseMap { version: Timestamp::MIN, ..UniverseMap::default() };
    let mut is_written = false;
    let mut unreadable = false;
    for row in rows {
        map.version = map.version.max(row.written);
        let Some((kind, rest)) = row.key[ROOT_PREFIX.len()..].split_at_checked(2) else { continue };
        let number = || Some(u32::from_be_bytes(rest.try_into().ok()?));
        let read = match kind {
            root_rows::FOUNDING => decode(&row.value).map(|founding| {
                map.founding = founding;
                is_written = true;
            }),
            root_rows::GROUP => decode(&row.value).map(|group: Descriptor| {
                map.groups.insert(group.group, group);
            }),
            root_rows::NODE => decode(&row.value).map(|info: NodeInfo| {
                map.nodes.insert(info.node, info);
            }),
            root_rows::FOLLOWING => {
                decode(&row.value).map(|(group, options): (GroupId, String)| {
                    map.following.insert(group, options);
                })
            }
            root_rows::OPTIONS => decode(&row.value).map(|options: PlacementOptions| {
                map.placements.insert(String::from_utf8_lossy(rest).into_owned(), options);
            }),
            root_rows::PAUSED => decode(&row.value).map(|paused| map.paused = paused),
            // These rows are not part of the map, because clients read them directly: the layout,
            // the retention, and the assignment of placement options.
            root_rows::LAYOUT | root_rows::RETENTION | root_rows::ASSIGNED => Ok(()),
            _ => Err(Error::FailedPrecondition("this kind of row is unknown here".into())),
        };
        let Err(error) = read else { continue };
        tracing::warn!(key = %row.key.escape_ascii(), %error, "a row of the map is left out");
        unreadable = true;
        match (kind, number()) {
            (root_rows::FOUNDING, _) => return Err(error),
            (root_rows::GROUP, Some(group)) => {
                keep_known(&mut map.groups, &known.groups, &GroupId(group))
            }
            (root_rows::NODE, Some(node)) => {
                keep_known(&mut map.nodes, &known.nodes, &NodeId(node))
            }
            (root_rows::FOLLOWING, Some(group)) => {
                keep_known(&mut map.following, &known.following, &GroupId(group))
            }
            _ => {}
        }
    }
    map.paused |= unreadable;
    Ok(is_written.then_some(map))
}

fn keep_known<K: Ord + Clone, V: Clone>(map: &mut BTreeMap<K, V>, known: &BTreeMap<K, V>, key: &K) {
    map.extend(known.get(key).map(|value| (key.clone(), value.clone())));
}

/// Writes the first map, unless a map exists. `level` is that of the folder: an adopted one may
/// already have data of that level.
///
/// # Errors
/// The transaction fails.
pub(crate) async fn write_first_map(
    client: &Client,
    map: &UniverseMap,
    level: u32,
) -> Result<(), Error> {
    let write = |txn: ReadWrite| async move {
        if txn.get(&founding_key()).await?.is_none() {
            put(&txn, founding_key(), &map.founding);
            write_level(&txn, level);
            map.nodes.values().for_each(|info| put(&txn, node_key(info.node), info));
            map.groups.values().for_each(|group| put(&txn, group_key(group.group), group));
        }
        Ok::<(), Error>(())
    };
    client.run(write).await.map(|_| ())
}

/// Stores a new group's row before any of its replicas exist, so that no group number is used
/// twice.
///
/// # Errors
/// Returns `FailedPrecondition` if the group already exists, or the transaction's error.
pub(crate) async fn create_group(
    client: &Client,
    new: &Descriptor,
    options: Option<&String>,
) -> Result<(), Error> {
    let write = |txn: ReadWrite| async move {
        if txn.get(&group_key(new.group)).await?.is_some() {
            let message = format!("{} already exists", new.group);
            return Err(Error::FailedPrecondition(message));
        }
        put(&txn, group_key(new.group), new);
        if let Some(options) = options {
            let row = root_rows::key(root_rows::FOLLOWING, &new.group.0.to_be_bytes());
            put(&txn, row, &(new.group, options));
        }
        Ok::<(), Error>(())
    };
    client.run(write).await.map(|_| ())
}

/// Pauses or resumes placement.
///
/// # Errors
/// The transaction fails.
pub(crate) async fn pause(client: &Client, paused: bool) -> Result<(), Error> {
    let write = |txn: ReadWrite| async move {
        put(&txn, root_rows::key(root_rows::PAUSED, b""), &paused);
        Ok::<(), Error>(())
    };
    client.run(write).await.map(|_| ())
}

/// Changes a node's row. `change` receives the current row and returns the new one, or `None` to
/// leave it unchanged.
///
/// # Errors
/// Returns the error from `change` or from the transaction.
pub(crate) async fn change_node(
    client: &Client,
    node: NodeId,
    change: impl Fn(Option<NodeInfo>) -> Result<Option<NodeInfo>, Error>,
) -> Result<(), Error> {
    let change = &change;
    let write = |txn: ReadWrite| async move { change_node_in(&txn, node, change).await };
    client.run(write).await.map(|_| ())
}

/// Like [`change_node`], but for a node that is joining or rejoining. `reads` is the newest level
/// that the node can read. Returns the universe's level.
///
/// # Errors
/// Fails like [`change_node`], and also with `FailedPrecondition` if the universe may contain data
/// that the node cannot read.
pub(crate) async fn admit_node(
    client: &Client,
    node: NodeId,
    reads: u32,
    change: impl Fn(Option<NodeInfo>) -> Result<Option<NodeInfo>, Error>,
) -> Result<u32, Error> {
    let change = &change;
    let write = |txn: ReadWrite| async move {
        let level = read_level(&txn).await?;
        if reads < level {
            return Err(Error::FailedPrecondition(format!(
                "this universe has data of level {level}, and {node} reads up to {reads}: upgrade {node}"
            )));
        }
        change_node_in(&txn, node, change).await?;
        Ok(level)
    };
    client.run(write).await.map(|(level, _)| level)
}

async fn change_node_in(
    txn: &ReadWrite,
    node: NodeId,
    change: &impl Fn(Option<NodeInfo>) -> Result<Option<NodeInfo>, Error>,
) -> Result<(), Error> {
    let there = txn.get(&node_key(node)).await?;
    let there = there.map(|bytes| decode::<NodeInfo>(&bytes)).transpose()?;
    if let Some(info) = change(there)? {
        put(txn, node_key(node), &info);
    }
    Ok(())
}

/// Returns the nodes that have not been removed. Locks the whole range of node rows, so that no
/// node can join before the transaction ends.
///
/// # Errors
/// Returns the transaction's error, or `FailedPrecondition` if a row cannot be read.
pub(crate) async fn present_nodes(txn: &ReadWrite) -> Result<BTreeSet<NodeId>, Error> {
    let rows = txn.scan_all(&all(root_rows::NODE), LockMode::Shared).await?;
    let infos = rows.iter().map(|row| decode::<NodeInfo>(&row.value));
    let there = infos.filter(|info| !matches!(info, Ok(info) if info.state == NodeState::Removed));
    there.map(|info| info.map(|info| info.node)).collect()
}

/// Stores group descriptors, unless the stored ones are newer.
///
/// # Errors
/// The transaction fails.
pub(crate) async fn store_descriptors(
    client: &Client,
    descriptors: &[Descriptor],
) -> Result<(), Error> {
    let write = |txn: ReadWrite| async move {
        for descriptor in descriptors {
            let there = txn.get(&group_key(descriptor.group)).await?;
            let there = there.map(|bytes| decode::<Descriptor>(&bytes)).transpose()?;
            if there.is_none_or(|there| there.generation < descriptor.generation) {
                put(&txn, group_key(descriptor.group), descriptor);
            }
        }
        Ok::<(), Error>(())
    };
    client.run(write).await.map(|_| ())
}

fn level_key() -> Key {
    root_rows::key(root_rows::LEVEL, b"")
}

/// Reads the universe's level and locks its row.
pub(crate) async fn read_level(txn: &ReadWrite) -> Result<u32, Error> {
    let Some(bytes) = txn.get(&level_key()).await? else { return Ok(1) };
    let read = serde_json::from_slice::<UniverseLevel>(&bytes);
    let unreadable =
        |e| Error::FailedPrecondition(format!("the universe's level is unreadable: {e}"));
    read.map(|record| record.level).map_err(unreadable)
}

/// Writes the universe's level.
pub(crate) fn write_level(txn: &ReadWrite, level: u32) {
    let record = serde_json::to_vec(&UniverseLevel { level }).expect("a number");
    txn.put(level_key(), record.into());
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::Value;
    use proto::universe::Founding;

    fn row<T: Serialize>(kind: &[u8], at: u64, value: &T) -> Row {
        Row {
            key: root_rows::key(kind, b""),
            value: codec::encode(value).into(),
            written: Timestamp::from_micros(at),
        }
    }

    fn info(node: u32, address: &str) -> NodeInfo {
        NodeInfo {
            node: NodeId(node),
            instance: "i".into(),
            address: address.into(),
            zone: "z".into(),
            state: NodeState::Active,
            replaced_by: None,
            host: "h".into(),
            clock: "local".into(),
        }
    }

    fn node_row(node: u32, address: &str) -> Row {
        Row { key: node_key(NodeId(node)), ..row(root_rows::NODE, 5, &info(node, address)) }
    }

    /// E5: one unknown row does not make the whole map unreadable.
    #[test]
    fn rows_that_cannot_be_read_leave_the_others() {
        let founding = Founding { cluster: "c".into(), ..Founding::default() };
        let mut rows =
            vec![row(root_rows::FOUNDING, 1, &founding), node_row(1, "new"), node_row(2, "new")];
        let whole = assemble(&rows, &UniverseMap::default()).unwrap().unwrap();
        assert_eq!((whole.nodes.len(), whole.paused), (2, false));
        assert_eq!(whole.version, Timestamp::from_micros(5));

        let mut known = whole.clone();
        known.nodes.insert(NodeId(2), info(2, "old"));
        rows[2].value = Value::from_static(b"{\"state\":\"resting\"}");
        rows.push(row(b"u?", 7, &1_u32));
        let map = assemble(&rows, &known).unwrap().unwrap();
        assert_eq!(map.nodes[&NodeId(1)].address, "new");
        assert_eq!(map.nodes[&NodeId(2)].address, "old", "as it was known");
        assert!(map.paused, "nothing is placed by half of a map");
        assert_eq!(map.version, Timestamp::from_micros(7));

        rows[0].value = Value::from_static(&[9]);
        let error = assemble(&rows, &known).unwrap_err().to_string();
        assert!(error.contains("newer program"), "{error}");
    }
}

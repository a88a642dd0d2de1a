//! The retention and the placements of databases. They are rows of the root group, and belong to no
//! catalog, so backups and dumps carry them apart from the other rows.

use super::retention;
use crate::encoding::Prefix;
use crate::encoding::key::CATALOG_PREFIX;
use crate::{Error, Result};
use proto::command::Retention;
use proto::keys::{Row, prefix_end};
use proto::universe::{Founding, PlacementOptions};
use proto::{Key, KeyRange, codec, root_rows};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;
use txn::client::{Client, Placements, Snapshot};

/// The retention of a universe whose founder has chosen none.
pub const RETENTION_DEFAULT: Duration = Duration::from_hours(1);

/// The settings that differ from those of a new universe. Keys and prefixes are in hexadecimal.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct StoredSettings {
    /// The period of each database that has its own, by its prefix. The others have that of `main`.
    retention_ms: BTreeMap<String, u64>,
    /// The options of each placement.
    pub placements: BTreeMap<String, PlacementOptions>,
    /// The start, the end and the placement of each range that has one, in the order of their starts.
    assigned: Vec<(String, String, String)>,
}

/// The key range that covers all current and future tables in a database. The range for `main` also
/// covers all other databases, but those can have their own placements.
pub fn all_keys(database: Prefix) -> KeyRange {
    match database {
        Prefix::MAIN => KeyRange { start: prefix_end(&CATALOG_PREFIX), end: Key::new() },
        other => other.range(),
    }
}

impl StoredSettings {
    /// The keys of the rows that [`from_rows`](Self::from_rows) needs.
    pub fn ranges() -> [KeyRange; 5] {
        use root_rows::{ASSIGNED, FOUNDING, KEPT, OPTIONS, RETENTION};
        [KEPT, ASSIGNED, FOUNDING, OPTIONS, RETENTION]
            .map(|kind| KeyRange::prefix(&root_rows::key(kind, b"")))
    }

    /// Reads the settings of all databases.
    ///
    /// # Errors
    /// A row cannot be read.
    pub async fn read(
        client: &Client,
        snapshot: &Snapshot,
    ) -> Result<StoredSettings, proto::Error> {
        let mut rows: [Vec<Row>; 5] = Default::default();
        for (rows, range) in rows.iter_mut().zip(StoredSettings::ranges()) {
            *rows = snapshot.scan_all(&range).await?;
        }
        StoredSettings::from_rows(&rows, client.founding_retention())
    }

    /// Decodes the rows in each of the [`ranges`](Self::ranges). An embedded universe has no row for
    /// the period with which it was `founded`.
    ///
    /// # Errors
    /// A row is damaged.
    pub fn from_rows(
        rows: &[Vec<Row>; 5],
        founded: Duration,
    ) -> Result<StoredSettings, proto::Error> {
        let [kept, assigned, founding, options, longest] = rows;
        let damaged = |error| proto::Error::FailedPrecondition(format!("a setting was {error}"));
        let mut periods = retention::by_database(kept)?;
        let of_main = match (periods.remove(&Prefix::MAIN), &longest[..], &founding[..]) {
            (Some(own), ..) => own,
            (_, [row], _) => Duration::from_millis(
                codec::decode::<Retention>(&row.value).map_err(damaged)?.period_ms,
            ),
            (.., [row]) => Duration::from_secs(
                codec::decode::<Founding>(&row.value).map_err(damaged)?.retention_s,
            ),
            _ => founded,
        };
        periods.extend((of_main != RETENTION_DEFAULT).then_some((Prefix::MAIN, of_main)));
        let period = |(database, period): (Prefix, Duration)| {
            (hex::encode(database.as_bytes()), period.as_millis() as u64)
        };
        let Placements { options, assigned } = Placements::from_rows(options, assigned)?;
        Ok(StoredSettings {
            retention_ms: periods.into_iter().map(period).collect(),
            placements: options,
            assigned: assigned.iter().map(|of| written(&of.range, &of.placement)).collect(),
        })
    }

    /// Whether all settings are those of a new universe.
    pub fn is_empty(&self) -> bool {
        *self == StoredSettings::default()
    }

    /// The period of a database, unless it has the default.
    pub fn retention(&self, database: Prefix) -> Option<Duration> {
        let of = |database: Prefix| self.retention_ms.get(&hex::encode(database.as_bytes()));
        of(database).or(of(Prefix::MAIN)).copied().map(Duration::from_millis)
    }

    /// The ranges that have a placement, each before those that it encloses.
    pub fn assigned(&self) -> impl Iterator<Item = (KeyRange, &str)> {
        let key = |text| Key::from(hex::decode(text).unwrap_or_default());
        let all = self.assigned.iter();
        all.map(move |(start, end, name)| {
            (KeyRange { start: key(start), end: key(end) }, &name[..])
        })
    }

    /// The settings of one database, with those that it inherits, for its copy with the prefix `to`.
    #[must_use]
    pub fn of_database(&self, from: Prefix, to: Prefix) -> StoredSettings {
        let whole = |database| self.assigned().find(|(range, _)| *range == all_keys(database));
        let whole =
            whole(from).or(whole(Prefix::MAIN)).map(|(_, name)| written(&all_keys(to), name));
        let moved = |key: &Key| to.key(key.get(from.as_bytes().len()..).unwrap_or_default());
        let inner = self.assigned().filter_map(|(range, name)| {
            let is_inner = Prefix::of(&range.start) == from && range != all_keys(from);
            is_inner.then(|| {
                written(&KeyRange { start: moved(&range.start), end: moved(&range.end) }, name)
            })
        });
        let period = self.retention(from).map(|period| period.as_millis() as u64);
        let retention_ms = period.map(|ms| (hex::encode(to.as_bytes()), ms)).into_iter().collect();
        StoredSettings {
            retention_ms,
            ..self.with_ranges(whole.into_iter().chain(inner).collect())
        }
    }

    /// The placement of the table with the keys `from`, for its copy with the keys `to`.
    #[must_use]
    pub fn of_table(&self, from: &KeyRange, to: &KeyRange) -> StoredSettings {
        let narrowest = self.assigned().filter(|(range, _)| range.covers(from)).last();
        self.with_ranges(Vec::from_iter(narrowest.map(|(_, name)| written(to, name))))
    }

    /// The same without placements.
    #[must_use]
    pub fn without_placements(&self) -> StoredSettings {
        StoredSettings { retention_ms: self.retention_ms.clone(), ..StoredSettings::default() }
    }

    pub(super) fn without_retention(self) -> StoredSettings {
        StoredSettings { retention_ms: BTreeMap::new(), ..self }
    }

    fn with_ranges(&self, assigned: Vec<(String, String, String)>) -> StoredSettings {
        let mut placements = self.placements.clone();
        placements.retain(|name, _| assigned.iter().any(|(.., used)| used == name));
        StoredSettings { placements, assigned, ..StoredSettings::default() }
    }

    /// Gives a universe these settings. It may be repeated.
    ///
    /// # Errors
    /// The universe lacks a zone, or has another placement of the same name, or a write fails.
    pub async fn apply(&self, client: &Client) -> Result<()> {
        for (name, options) in &self.placements {
            let define = |there: Option<PlacementOptions>| match there {
                Some(other) if other != *options => {
                    Err(proto::Error::FailedPrecondition(format!("here it means {other}")))
                }
                _ => Ok(options.clone()),
            };
            client.define_placement(name, define).await.map_err(|error| match error {
                proto::Error::FailedPrecondition(reason) => {
                    Error::schema(format!("cannot restore the placement `{name}`: {reason}"))
                        .with_hint("--without-placements lets the rows go to any zone")
                }
                other => other.into(),
            })?;
        }
        for (range, name) in self.assigned() {
            client.assign_placement(&range, Some(name)).await?;
        }
        for (database, period_ms) in &self.retention_ms {
            let database = Prefix::of(&hex::decode(database).unwrap_or_default());
            retention::set(client, database, Some(Duration::from_millis(*period_ms))).await?;
        }
        Ok(())
    }
}

fn written(range: &KeyRange, placement: &str) -> (String, String, String) {
    (hex::encode(&range.start), hex::encode(&range.end), placement.to_owned())
}

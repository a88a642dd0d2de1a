//! The tables and statements of the drill `upserts`, each beside its meaning in the model.
//!
//! Members have a unique badge, or none. Visits have no key, and name a badge. A change finds its
//! rows through the unique index or through the other table, so it must lock both.

use super::model::Model;
use super::statements::{Arguments, REFUSED, Rows, Statement, changed};
use std::collections::BTreeMap;

pub const SCHEMA: &[&str] = &[
    "CREATE TABLE members (id INT PRIMARY KEY, badge INT UNIQUE, points INT NOT NULL DEFAULT 0)",
    "CREATE TABLE visits (badge INT NOT NULL, points INT NOT NULL)",
];

/// The rows of the two tables.
#[derive(Clone, Default)]
pub struct Club {
    members: BTreeMap<i64, Member>,
    /// Badges and points, sorted.
    visits: Vec<[i64; 2]>,
}

#[derive(Clone, Copy)]
struct Member {
    badge: Option<i64>,
    points: i64,
}

impl Club {
    fn holder(&mut self, badge: i64) -> Option<&mut Member> {
        self.members.values_mut().find(|member| member.badge == Some(badge))
    }

    /// Adds a member, unless the id or the badge is taken.
    fn admit(&mut self, id: i64, badge: i64) -> Option<Rows> {
        (!self.members.contains_key(&id) && self.holder(badge).is_none()).then(|| {
            self.members.insert(id, Member { badge: Some(badge), points: 0 });
            changed(1)
        })
    }
}

pub static QUERIES: &[Statement] = &[
    Statement {
        sql: "SELECT id, coalesce(badge, -1), points FROM members ORDER BY id",
        model: |Model { club, .. }, _| {
            let members = club.members.iter();
            members.map(|(id, of)| vec![*id, of.badge.unwrap_or(-1), of.points]).collect()
        },
    },
    Statement {
        sql: "SELECT points FROM members WHERE badge = @owner",
        model: |Model { club, .. }, Arguments { owner, .. }| {
            Rows::from_iter(club.holder(owner).map(|of| vec![of.points]))
        },
    },
    Statement {
        sql: "SELECT * FROM visits ORDER BY 1, 2",
        model: |Model { club, .. }, _| club.visits.iter().map(Vec::from).collect(),
    },
];

pub static CHANGES: &[Statement] = &[
    Statement {
        sql: "INSERT INTO members (id, badge) VALUES (@source, @owner) ON CONFLICT DO NOTHING",
        model: |Model { club, .. }, of| club.admit(of.source, of.owner).unwrap_or(changed(0)),
    },
    Statement {
        sql: "INSERT INTO members AS m (id, badge) VALUES (@source, @owner) ON CONFLICT (badge)
              DO UPDATE SET points = m.points + excluded.id WHERE m.points < @target",
        model: |Model { club, .. }, Arguments { owner, source, target }| match club.holder(owner) {
            Some(member) if member.points < target => {
                member.points += source;
                changed(1)
            }
            Some(_) => changed(0),
            None => club.admit(source, owner).unwrap_or(REFUSED),
        },
    },
    Statement {
        sql: "INSERT INTO members (id, badge) VALUES (@source, @owner)
              ON CONFLICT (id) DO UPDATE SET badge = excluded.badge",
        model: |Model { club, .. }, Arguments { owner, source, .. }| {
            if club.members.iter().any(|(id, of)| *id != source && of.badge == Some(owner)) {
                return REFUSED;
            }
            let new = Member { badge: None, points: 0 };
            club.members.entry(source).or_insert(new).badge = Some(owner);
            changed(1)
        },
    },
    Statement {
        sql: "UPDATE members SET badge = NULL WHERE badge = @owner",
        model: |Model { club, .. }, Arguments { owner, .. }| {
            changed(club.holder(owner).map(|of| of.badge = None).is_some())
        },
    },
    Statement {
        sql: "INSERT INTO visits SELECT @owner, @source FROM generate_series(1, 2)",
        model: |Model { club, .. }, Arguments { owner, source, .. }| {
            club.visits.extend([[owner, source]; 2]);
            club.visits.sort_unstable();
            changed(2)
        },
    },
    // A member with several visits changes once.
    Statement {
        sql: "UPDATE members m SET points = m.points + 1 FROM visits v WHERE v.badge = m.badge",
        model: |Model { club: Club { members, visits }, .. }, _| {
            let has_come = |of: &&mut Member| visits.iter().any(|visit| Some(visit[0]) == of.badge);
            changed(members.values_mut().filter(has_come).map(|of| of.points += 1).count())
        },
    },
    Statement {
        sql: "DELETE FROM visits v USING members m WHERE m.badge = v.badge AND m.id <= @source",
        model: |Model { club: Club { members, visits }, .. }, Arguments { source, .. }| {
            let is_held = |badge| members.range(..=source).any(|(_, of)| of.badge == Some(badge));
            changed(visits.extract_if(.., |visit| is_held(visit[0])).count())
        },
    },
];

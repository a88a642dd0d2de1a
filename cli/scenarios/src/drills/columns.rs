//! The tables and statements of the drill `columns`, each beside its meaning in the model.
//!
//! Posts have a generated column, interleaved comments, and votes that refer to them. Statements
//! use different columns of the same few rows, so a lock that is too narrow changes an answer.

use super::model::{Model, OWNERS};
use super::statements::{Arguments, REFUSED, Rows, Statement, changed};
use std::collections::BTreeMap;

/// The comments of a post and the votes are numbered below this.
const NUMBERS: i64 = 3;

pub const SCHEMA: &[&str] = &[
    "CREATE TABLE posts (id INT64 NOT NULL, title INT64, score INT64,
       points INT64 AS (score * 2) STORED) PRIMARY KEY (id)",
    "CREATE TABLE comments (id INT64 NOT NULL, n INT64 NOT NULL, likes INT64) PRIMARY KEY (id, n),
     INTERLEAVE IN PARENT posts ON DELETE CASCADE",
    "CREATE TABLE votes (id INT64 NOT NULL, post INT64,
       FOREIGN KEY (post) REFERENCES posts (id) ON DELETE CASCADE) PRIMARY KEY (id)",
    "INSERT INTO posts (id, title, score) VALUES (0, 0, 0), (1, 0, 0), (2, 0, 0), (3, 0, 0)",
];

/// The rows of the three tables.
#[derive(Clone)]
pub struct Forum {
    posts: BTreeMap<i64, Post>,
    /// The likes of each comment.
    comments: BTreeMap<(i64, i64), i64>,
    /// The post of each vote.
    votes: BTreeMap<i64, i64>,
}

#[derive(Clone, Copy, Default)]
struct Post {
    title: i64,
    score: i64,
}

impl Forum {
    /// The rows that [`SCHEMA`] inserts.
    pub fn opening() -> Forum {
        let posts = (0..OWNERS).map(|id| (id, Post::default())).collect();
        Forum { posts, comments: BTreeMap::new(), votes: BTreeMap::new() }
    }
}

/// Some cells of the post with the id `owner`, if it exists.
fn cells(model: &Model, arguments: Arguments, select: fn(&Post) -> Vec<i64>) -> Rows {
    model.forum.posts.get(&arguments.owner).map(select).into_iter().collect()
}

/// Changes the post with the id `owner`, if it exists.
fn update(model: &mut Model, arguments: Arguments, change: impl FnOnce(&mut Post)) -> Rows {
    changed(model.forum.posts.get_mut(&arguments.owner).map(change).is_some())
}

pub static QUERIES: &[Statement] = &[
    Statement {
        sql: "SELECT title FROM posts WHERE id = @owner",
        model: |model, of| cells(model, of, |post| vec![post.title]),
    },
    Statement {
        sql: "SELECT score FROM posts WHERE id = @owner",
        model: |model, of| cells(model, of, |post| vec![post.score]),
    },
    Statement {
        sql: "SELECT points FROM posts WHERE id = @owner",
        model: |model, of| cells(model, of, |post| vec![2 * post.score]),
    },
    // An update of this row then needs no request (X28).
    Statement {
        sql: "SELECT title, score, points FROM posts WHERE id = @owner",
        model: |model, of| cells(model, of, |post| vec![post.title, post.score, 2 * post.score]),
    },
    Statement {
        sql: "SELECT id, title FROM posts ORDER BY id",
        model: |model, _| model.forum.posts.iter().map(|(id, of)| vec![*id, of.title]).collect(),
    },
    Statement {
        sql: "SELECT id FROM posts WHERE MOD(points, 4) = 0 ORDER BY id",
        model: |model, _| {
            let even = model.forum.posts.iter().filter(|(_, of)| of.score % 2 == 0);
            even.map(|(id, _)| vec![*id]).collect()
        },
    },
    Statement {
        sql: "SELECT id, n, likes FROM comments ORDER BY id, n",
        model: |model, _| {
            model.forum.comments.iter().map(|((id, n), likes)| vec![*id, *n, *likes]).collect()
        },
    },
    Statement {
        sql: "SELECT id, post FROM votes ORDER BY id",
        model: |model, _| model.forum.votes.iter().map(|(id, post)| vec![*id, *post]).collect(),
    },
];

pub static CHANGES: &[Statement] = &[
    Statement {
        sql: "SELECT title FROM posts WHERE id = @owner FOR UPDATE",
        model: |model, of| cells(model, of, |post| vec![post.title]),
    },
    // With a source of 0, this writes the row and changes no column.
    Statement {
        sql: "UPDATE posts SET title = title + @source WHERE id = @owner",
        model: |model, of| update(model, of, |post| post.title += of.source),
    },
    Statement {
        sql: "UPDATE posts SET score = score + 1 WHERE id = @owner",
        model: |model, of| update(model, of, |post| post.score += 1),
    },
    Statement {
        sql: "UPDATE posts SET score = (SELECT SUM(title) FROM posts) WHERE id = @owner",
        model: |model, of| {
            let titles = model.forum.posts.values().map(|post| post.title).sum();
            update(model, of, |post| post.score = titles)
        },
    },
    // A scan claims no column until its commit.
    Statement {
        sql: "UPDATE posts SET title = title + 1 WHERE MOD(score, 3) != MOD(@source, 3)",
        model: |model, Arguments { source, .. }| {
            let matching = model.forum.posts.values_mut().filter(|of| of.score % 3 != source % 3);
            changed(matching.map(|post| post.title += 1).count())
        },
    },
    Statement {
        sql: "INSERT OR UPDATE INTO comments (id, n, likes) VALUES (@owner, MOD(@source, 3), 0)",
        model: |Model { forum, .. }, Arguments { owner, source, .. }| {
            if !forum.posts.contains_key(&owner) {
                return REFUSED;
            }
            forum.comments.insert((owner, source % NUMBERS), 0);
            changed(1)
        },
    },
    Statement {
        sql: "UPDATE comments SET likes = likes + 1 WHERE id >= @owner",
        model: |model, Arguments { owner, .. }| {
            let comments = model.forum.comments.range_mut((owner, 0)..);
            changed(comments.map(|(_, likes)| *likes += 1).count())
        },
    },
    Statement {
        sql: "INSERT OR UPDATE INTO votes (id, post) VALUES (MOD(@source, 3), @owner)",
        model: |Model { forum, .. }, Arguments { owner, source, .. }| {
            if !forum.posts.contains_key(&owner) {
                return REFUSED;
            }
            forum.votes.insert(source % NUMBERS, owner);
            changed(1)
        },
    },
    Statement {
        sql: "DELETE FROM posts WHERE id = @owner AND @source < 3",
        model: |Model { forum, .. }, Arguments { owner, source, .. }| {
            if source >= 3 {
                return changed(0);
            }
            forum.comments.retain(|(post, _), _| *post != owner);
            forum.votes.retain(|_, post| *post != owner);
            changed(forum.posts.remove(&owner).is_some())
        },
    },
    Statement {
        sql: "INSERT OR IGNORE INTO posts (id, title, score) VALUES (@owner, 0, 0)",
        model: |Model { forum, .. }, Arguments { owner, .. }| {
            let is_new = !forum.posts.contains_key(&owner);
            forum.posts.entry(owner).or_default();
            changed(is_new)
        },
    },
];

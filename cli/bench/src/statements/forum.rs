//! The tables of a forum, and the statements that use them. Each row is derived from its key, so
//! the result of each statement is known.

use crate::Random;
use crate::backend::{Answer, Batch, Dataset};
use clap::ValueEnum;
use client::{Error, Params, params};
use sql::{Row, Value};
use std::sync::atomic::{AtomicI64, Ordering};

/// Number of posts in a part of the dataset.
const PART_POSTS: i64 = 5_000;
const POSTS_PER_USER: i64 = 10;
const POSTS_PER_TEAM: i64 = 100;
const TOPICS: i64 = 10;
/// The `LIMIT` of [`Statement::Page`].
const PAGE_ROWS: i64 = 20;
/// The creation time of post 0, in seconds since 1970. Each post follows one second later.
const FIRST_CREATED: i64 = 1_700_000_000;

/// These read each table and index once, so that no system is measured with empty caches.
pub const WARMING: [&str; 4] = [
    "SELECT MAX(name) FROM teams",
    "SELECT MAX(name) FROM users",
    "SELECT MAX(title) FROM posts",
    "SELECT COUNT(*) FROM posts WHERE topic >= 0",
];

/// A measured statement.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Statement {
    Select,
    Join,
    Page,
    Update,
    Insert,
}

impl Statement {
    /// The name in flags and results.
    pub fn name(self) -> &'static str {
        match self {
            Statement::Select => "select",
            Statement::Join => "join",
            Statement::Page => "page",
            Statement::Update => "update",
            Statement::Insert => "insert",
        }
    }

    /// The text, which all measured systems accept.
    pub fn sql(self) -> &'static str {
        match self {
            Statement::Select => "SELECT title, body FROM posts WHERE id = @id",
            Statement::Join => {
                "SELECT p.title, u.name AS author, t.name AS team FROM posts AS p
                 JOIN users AS u ON u.id = p.author_id
                 JOIN teams AS t ON t.id = u.team_id
                 WHERE p.id = @id"
            }
            Statement::Page => {
                "SELECT id, title FROM posts WHERE topic = @topic AND created < @created
                 ORDER BY created DESC LIMIT 20"
            }
            Statement::Update => {
                "UPDATE posts SET likes = likes + 1 WHERE id = @id AND author_id = @author"
            }
            Statement::Insert => {
                "INSERT INTO comments (id, post_id, body) VALUES (@comment, @id, @body)"
            }
        }
    }
}

/// One run of a statement.
pub struct Trial {
    statement: Statement,
    post: i64,
    pub params: Params,
    /// The rows of a query. Any other statement must change one row.
    expected: Option<Vec<Row>>,
}

impl Trial {
    /// Checks the result.
    pub fn check(&self, answer: &Answer) -> Result<(), Error> {
        let fault = match &self.expected {
            Some(rows) if *rows != answer.rows => "returned wrong rows",
            None if answer.changed != 1 => "did not change exactly one row",
            _ => return Ok(()),
        };
        let (name, post) = (self.statement.name(), self.post);
        Err(Error::internal(format!("`{name}` {fault} for post {post}")))
    }
}

/// The size of the tables.
#[derive(Clone, Copy)]
pub struct Forum {
    /// Number of posts, at least [`POSTS_PER_TEAM`].
    pub posts: i64,
}

impl Forum {
    /// Chooses a random post for a statement. `last_comment` is the greatest key that any client
    /// has used in `comments`.
    pub fn draw(
        self,
        statement: Statement,
        random: &mut Random,
        last_comment: &AtomicI64,
    ) -> Trial {
        let id = random.between(0, self.posts - 1);
        let author = self.author_of(id);
        let (params, expected) = match statement {
            Statement::Select => {
                (params! { "id" => id }, Some(vec![vec![name("post", id), body(id)]]))
            }
            Statement::Join => {
                let team = self.team_of(author);
                let row = vec![name("post", id), name("user", author), name("team", team)];
                (params! { "id" => id }, Some(vec![row]))
            }
            Statement::Page => (
                params! { "topic" => id % TOPICS, "created" => created(id) },
                Some(page_before(id)),
            ),
            Statement::Update => (params! { "id" => id, "author" => author }, None),
            Statement::Insert => {
                let comment = last_comment.fetch_add(1, Ordering::Relaxed) + 1;
                (params! { "comment" => comment, "id" => id, "body" => body(id) }, None)
            }
        };
        Trial { statement, post: id, params, expected }
    }

    fn users(self) -> i64 {
        self.posts / POSTS_PER_USER
    }

    fn teams(self) -> i64 {
        self.posts / POSTS_PER_TEAM
    }

    fn author_of(self, post: i64) -> i64 {
        post % self.users()
    }

    fn team_of(self, user: i64) -> i64 {
        user % self.teams()
    }

    fn post(self, id: i64) -> Row {
        let author = self.author_of(id).into();
        let topic = (id % TOPICS).into();
        vec![id.into(), author, topic, created(id), name("post", id), body(id), 0.into()]
    }
}

impl Dataset for Forum {
    const NAME: &'static str = "bench-statements";
    const SCHEMA: &'static str = include_str!("schema.sql");

    fn origin(self) -> String {
        format!("{} posts, {} users, {} teams", self.posts, self.users(), self.teams())
    }

    fn parts(self) -> u64 {
        (self.posts as u64).div_ceil(PART_POSTS as u64)
    }

    fn generate(self, part: u64) -> Vec<Batch> {
        let start = part as i64 * PART_POSTS;
        let end = self.posts.min(start + PART_POSTS);
        let ids = |posts_each: i64| start / posts_each..end / posts_each;
        let team = |id: i64| vec![id.into(), name("team", id)];
        let user = |id: i64| vec![id.into(), self.team_of(id).into(), name("user", id)];
        vec![
            ("teams", ids(POSTS_PER_TEAM).map(team).collect()),
            ("users", ids(POSTS_PER_USER).map(user).collect()),
            ("posts", ids(1).map(|id| self.post(id)).collect()),
        ]
    }
}

/// Returns the posts that precede a post in its topic, newest first.
fn page_before(post: i64) -> Vec<Row> {
    let ids = (1..=PAGE_ROWS).map(|back| post - back * TOPICS).filter(|id| *id >= 0);
    ids.map(|id| vec![id.into(), name("post", id)]).collect()
}

fn name(kind: &str, id: i64) -> Value {
    format!("{kind} {id}").into()
}

/// Returns a text of 100 bytes.
fn body(post: i64) -> Value {
    format!("{post:010}").repeat(10).into()
}

fn created(post: i64) -> Value {
    Value::from_micros((FIRST_CREATED + post) * 1_000_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parts_contain_each_row_once() {
        let forum = Forum { posts: 2 * PART_POSTS + 123 };
        let batches: Vec<Batch> =
            (0..forum.parts()).flat_map(|part| forum.generate(part)).collect();
        for (table, count) in [("posts", 10_123), ("users", 1_012), ("teams", 101)] {
            let rows = batches.iter().filter(|batch| batch.0 == table).flat_map(|batch| &batch.1);
            let ids = rows.map(|row| row[0].clone());
            assert!(ids.eq((0..count).map(Value::Int64)), "{table}");
        }
    }
}

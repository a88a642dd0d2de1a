//! `meridian bench vectors`: the recall and the time of vector searches, with pgvector's statements.

use super::backend::postgres::{Server, refused};
use super::{failed, millis, percentile};
use bytes::{BufMut, BytesMut};
use clap::Args;
use command::exit::Exit;
use command::interrupt::{self, or_stopped};
use std::error::Error;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use tokio_postgres::types::{IsNull, ToSql, Type, to_sql_checked};
use tokio_postgres::{Client, Statement};

/// Arguments for `meridian bench vectors`.
#[derive(Debug, Args)]
pub struct Arguments {
    /// The vectors in the format fvecs, as scripts/embed_glosses.py writes them.
    file: PathBuf,
    /// A database of Meridian's PostgreSQL port, or one of PostgreSQL with pgvector; repeat the flag
    /// to measure several.
    #[arg(long, value_name = "URL", required = true)]
    postgres: Vec<String>,
    /// Measure only searches, and no inserts or updates.
    #[arg(long)]
    only_searches: bool,
}

const NEAREST: usize = 10;
/// One vector in so many is a query, and no row.
const QUERY_STRIDE: usize = 41;
/// A scan is slow, so it answers only so many queries.
const SCANS: usize = 50;
const RECALL: f64 = 0.95;
const STATEMENT_ROWS: usize = 50;
/// The rows between two runs of `ANALYZE`, which also balances Meridian's leaves.
const UPKEEP_ROWS: usize = 500;

const SEARCH: &str = "SELECT id FROM bench_vectors ORDER BY embedding <=> $1 LIMIT 10";
const HNSW: &str =
    "CREATE INDEX bench_vectors_near ON bench_vectors USING hnsw (embedding vector_cosine_ops)";
const DROP_INDEX: &str = "DROP INDEX bench_vectors_near";

/// A value of the type `vector`.
#[derive(Clone, Debug)]
struct Vector(Vec<f32>);

/// Rows, and queries with the ids of their nearest rows.
struct Data {
    rows: Vec<Vector>,
    queries: Vec<(Vector, Vec<i64>)>,
}

/// The recall and the median time of some searches.
struct Found(f64, Duration);

/// Runs the command.
///
/// # Errors
/// The file is invalid, a database fails, or Ctrl-C is pressed.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    interrupt::install_handler();
    let servers =
        arguments.postgres.iter().map(|url| Server::parse(url)).collect::<Result<Vec<_>, _>>()?;
    let name = arguments.file.display();
    let bytes =
        std::fs::read(&arguments.file).map_err(|error| Exit::failed(format!("{name}: {error}")))?;
    let all = read(&bytes).filter(|all| all.len() >= 10 * QUERY_STRIDE).ok_or_else(|| {
        Exit::Usage(format!(
            "{name} needs {} vectors of one length, in the format fvecs",
            10 * QUERY_STRIDE
        ))
    })?;
    let (data, tenth) = (Data::new(&all, 1), Data::new(&all, 10));
    println!(
        "{} rows and {} queries of {} dimensions",
        data.rows.len(),
        data.queries.len(),
        all[0].0.len()
    );
    or_stopped(async {
        for server in servers {
            let client = &server.connect().await.map_err(failed)?;
            let measured = async {
                let version: String =
                    client.query_one("SELECT version()", &[]).await?.try_get(0)?;
                println!("\n{version}\n{:<34} {:>6} {:>9}", "", "recall", "p50 ms");
                client.batch_execute("CREATE EXTENSION IF NOT EXISTS vector").await?;
                searches(client, &data, &tenth).await?;
                if !arguments.only_searches {
                    changes(client, &data).await?;
                }
                client.batch_execute("DROP TABLE bench_vectors").await
            };
            measured.await.map_err(|error| failed(refused(error)))?;
        }
        Ok(())
    })
    .await
}

fn read(bytes: &[u8]) -> Option<Vec<Vector>> {
    let (words, []) = bytes.as_chunks::<4>() else { return None };
    let dimensions = *words.first()?;
    let width = u32::from_le_bytes(dimensions) as usize + 1;
    let vector = |words: &[[u8; 4]]| {
        let is_whole = words.len() == width && words[0] == dimensions;
        is_whole.then(|| Vector(words[1..].iter().copied().map(f32::from_le_bytes).collect()))
    };
    words.chunks(width).map(vector).collect()
}

impl Data {
    /// Keeps one row in `stride`.
    fn new(all: &[Vector], stride: usize) -> Data {
        let part = |is_query| {
            all.iter().enumerate().filter(move |(at, _)| (at % QUERY_STRIDE == 0) == is_query)
        };
        let rows = Vec::from_iter(part(false).step_by(stride).map(|(_, row)| row.clone()));
        let lengths = Vec::from_iter(rows.iter().map(|row| row.dot(row).sqrt()));
        let answered = |query: &Vector| {
            let cosines = rows.iter().zip(&lengths).map(|(row, length)| row.dot(query) / length);
            let mut ranked = Vec::from_iter(cosines.zip(0..));
            ranked.select_nth_unstable_by(NEAREST, |one, other| other.0.total_cmp(&one.0));
            (query.clone(), ranked[..NEAREST].iter().map(|(_, id)| *id).collect())
        };
        let queries = part(true).map(|(_, query)| answered(query)).collect();
        Data { rows, queries }
    }

    /// Other vectors with the same answers. They lie far from the old centroids.
    fn rotated(&self) -> Data {
        let rotated = |Vector(floats): &Vector| Vector([&floats[1..], &floats[..1]].concat());
        let queries = self.queries.iter().map(|(query, ids)| (rotated(query), ids.clone()));
        Data { rows: self.rows.iter().map(rotated).collect(), queries: queries.collect() }
    }
}

type Answer<T> = Result<T, tokio_postgres::Error>;

async fn searches(client: &Client, data: &Data, tenth: &Data) -> Answer<()> {
    fill(client, tenth).await?;
    client.batch_execute(HNSW).await?;
    search(client, &tenth.queries).await?.print("hnsw, a tenth of the rows");

    fill(client, data).await?;
    search(client, &data.queries[..SCANS.min(data.queries.len())]).await?.print("exact scan");
    let lists = data.rows.len().div_ceil(160);
    let ivfflat = HNSW.replace("hnsw", "ivfflat") + &format!(" WITH (lists = {lists})");
    client.batch_execute(&ivfflat).await?;
    for probes in lists.div_ceil(16)..=lists {
        client.batch_execute(&format!("SET ivfflat.probes = {probes}")).await?;
        let found = search(client, &data.queries).await?;
        if found.0 >= RECALL || probes == lists {
            found.print(&format!("ivfflat, {probes} of {lists} lists"));
            break;
        }
    }
    client.batch_execute(DROP_INDEX).await?;
    let began = Instant::now();
    client.batch_execute(HNSW).await?;
    let built = format!("hnsw, built in {:.1} s", began.elapsed().as_secs_f64());
    search(client, &data.queries).await.map(|found| found.print(&built))
}

async fn changes(client: &Client, data: &Data) -> Answer<()> {
    create(client, data).await?;
    client.batch_execute(HNSW).await?;
    let replacing = " ON CONFLICT (id) DO UPDATE SET embedding = excluded.embedding";
    for (work, data, clause) in [("growth", data, ""), ("replacing", &data.rotated(), replacing)] {
        let (mut writing, mut upkeep) = (Duration::ZERO, Duration::ZERO);
        for (rows, first) in data.rows.chunks(UPKEEP_ROWS).zip((0..).step_by(UPKEEP_ROWS)) {
            let began = Instant::now();
            insert(client, rows, first, clause).await?;
            let written = Instant::now();
            client.batch_execute("ANALYZE bench_vectors").await?;
            (writing, upkeep) = (writing + (written - began), upkeep + written.elapsed());
        }
        search(client, &data.queries).await?.print(&format!("hnsw, after {work}"));
        let rate = data.rows.len() as f64 / writing.as_secs_f64();
        println!("  {rate:.0} rows/s, and {:.1} s in ANALYZE", upkeep.as_secs_f64());
    }
    let (began, first) = (Instant::now(), data.rows.len() as i64);
    let single = inserting(client, 1, "").await?;
    for (id, (vector, _)) in (first..).zip(&data.queries) {
        client.execute(&single, &[&id, vector]).await?;
    }
    let rate = data.queries.len() as f64 / began.elapsed().as_secs_f64();
    println!("single inserts: {rate:.0} rows/s");
    Ok(())
}

async fn create(client: &Client, data: &Data) -> Answer<()> {
    let column = format!("embedding vector({})", data.rows[0].0.len());
    client.batch_execute("DROP TABLE IF EXISTS bench_vectors").await?;
    client
        .batch_execute(&format!("CREATE TABLE bench_vectors (id bigint PRIMARY KEY, {column})"))
        .await
}

async fn fill(client: &Client, data: &Data) -> Answer<()> {
    create(client, data).await?;
    insert(client, &data.rows, 0, "").await?;
    client.batch_execute("ANALYZE bench_vectors").await
}

async fn inserting(client: &Client, rows: usize, clause: &str) -> Answer<Statement> {
    let values =
        Vec::from_iter((0..rows).map(|row| format!("(${}, ${})", 2 * row + 1, 2 * row + 2)));
    client.prepare(&format!("INSERT INTO bench_vectors VALUES {}{clause}", values.join(", "))).await
}

async fn insert(client: &Client, rows: &[Vector], first: i64, clause: &str) -> Answer<()> {
    let (ids, mut statement) =
        (Vec::from_iter(first..first + rows.len() as i64), None::<Statement>);
    for (rows, ids) in rows.chunks(STATEMENT_ROWS).zip(ids.chunks(STATEMENT_ROWS)) {
        let prepared = match statement.filter(|known| known.params().len() == 2 * rows.len()) {
            Some(known) => known,
            None => inserting(client, rows.len(), clause).await?,
        };
        let values = ids.iter().zip(rows).flat_map(|(id, row)| [id as &(dyn ToSql + Sync), row]);
        client.execute(&prepared, &Vec::from_iter(values)).await?;
        statement = Some(prepared);
    }
    Ok(())
}

async fn search(client: &Client, queries: &[(Vector, Vec<i64>)]) -> Answer<Found> {
    let (statement, mut times, mut hits) = (client.prepare(SEARCH).await?, Vec::new(), 0);
    for (query, nearest) in queries {
        let began = Instant::now();
        let rows = client.query(&statement, &[query]).await?;
        times.push(began.elapsed());
        for row in rows {
            hits += usize::from(nearest.contains(&row.try_get(0)?));
        }
    }
    times.sort_unstable();
    Ok(Found(hits as f64 / (NEAREST * queries.len()) as f64, percentile(&times, 0.5)))
}

impl Found {
    fn print(&self, work: &str) {
        println!("{work:<34} {:>6.3} {:>9.2}", self.0, millis(self.1));
    }
}

impl Vector {
    fn dot(&self, other: &Vector) -> f32 {
        proto::vectors::dot(&self.0, &other.0)
    }
}

impl ToSql for Vector {
    fn to_sql(&self, _: &Type, out: &mut BytesMut) -> Result<IsNull, Box<dyn Error + Sync + Send>> {
        out.put_u16(self.0.len().try_into()?);
        out.put_u16(0);
        self.0.iter().for_each(|float| out.put_f32(*float));
        Ok(IsNull::No)
    }

    fn accepts(of: &Type) -> bool {
        of.name() == "vector"
    }

    to_sql_checked!();
}

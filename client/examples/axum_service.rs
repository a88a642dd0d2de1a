//! A web service that counts visits. One setting decides whether its database is embedded or served
//! by a cluster.
//!
//! ```text
//! UNIVERSE=./visits cargo run --profile quick -p client --example axum_service
//! UNIVERSE=meridian://db1:7100,db2:7100 cargo run --profile quick -p client --example axum_service
//! curl -X POST localhost:8080/visits/home
//! ```

use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::get;
use client::api::*;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let setting =
        |name: &str, default: &str| std::env::var(name).unwrap_or_else(|_| default.into());
    let db = Db::open(&setting("UNIVERSE", "temporary")).await?;
    let service = router(db).await?;
    let listener = tokio::net::TcpListener::bind(setting("LISTEN", "127.0.0.1:8080")).await?;
    println!("listening on http://{}", listener.local_addr()?);
    // Shut down cleanly on Ctrl-C. Otherwise the process would end without closing the universe,
    // and a temporary universe would leave its folder behind.
    let stopped = async { _ = tokio::signal::ctrl_c().await };
    axum::serve(listener, service).with_graceful_shutdown(stopped).await?;
    Ok(())
}

/// Creates the table, and returns the routes. A test can call them without a socket.
pub async fn router(db: Db) -> Result<Router, Error> {
    let schema = "CREATE TABLE IF NOT EXISTS visits (
                    page STRING(200) NOT NULL, count INT64 NOT NULL
                  ) PRIMARY KEY (page)";
    db.exec(schema).await?;
    Ok(Router::new().route("/visits/{page}", get(count).post(visit)).with_state(db))
}

type Answer = Result<String, (StatusCode, String)>;

async fn count(State(db): State<Db>, Path(page): Path<String>) -> Answer {
    let select = "SELECT IFNULL(MAX(count), 0) FROM visits WHERE page = @page";
    answer(db.query_scalar((select, params! { "page" => page })).await)
}

async fn visit(State(db): State<Db>, Path(page): Path<String>) -> Answer {
    let add = "INSERT INTO visits (page, count) VALUES (@page, 1)
               ON CONFLICT (page) DO UPDATE SET count = visits.count + 1 THEN RETURN count";
    answer(db.query_scalar((add, params! { "page" => page })).await)
}

fn answer(count: Result<i64, Error>) -> Answer {
    let failed = |error| (StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n"));
    count.map(|count| format!("{count}\n")).map_err(failed)
}

//! Tests an application on simulated servers, one of which has a wrong clock.
//!
//! ```text
//! cargo run --profile quick -p client --example simulate_my_app
//! ```
//!
//! Server n1's clock is 30 ms ahead. With an honest error bound of 40 ms, there are no anomalies.
//! With a false bound of 1 ms, customers do not see the seats that they have just booked.

use client::api::*;

/// Two settings for n1's clock. `HONEST` has a correct error bound. `FALSE` has a bound that is too
/// small, and the server does not notice.
const HONEST: &str = "n1=simulated:offset=30ms,epsilon=40ms";
const FALSE: &str = "n1=simulated:offset=30ms,epsilon=1ms,evict=off";

const SEEDS: u64 = 20;
const SEATS: i64 = 6;
const GUESTS: [&str; 3] = ["Ada", "Bob", "Cyd"];

/// Application code that books a seat, unless another guest already has it.
async fn book(db: &Db, seat: i64, guest: &str) -> Result<bool, Error> {
    let insert = "INSERT OR IGNORE INTO bookings (seat, guest) VALUES (@seat, @guest)";
    Ok(db.exec((insert, params! { "seat" => seat, "guest" => guest })).await? == 1)
}

/// Application code that counts the seats shown on a guest's booking page.
async fn seats_of(db: &Db, guest: &str) -> Result<i64, Error> {
    let count = "SELECT COUNT(*) FROM bookings WHERE guest = @guest";
    db.query_scalar((count, params! { "guest" => guest })).await
}

/// Simulates a guest that books seats and reloads the booking page after each booking. Returns how
/// many times a booked seat was missing from the page.
async fn visit(db: Db, guest: &str) -> Result<u32, Error> {
    let (mut booked, mut lacking) = (0, 0);
    for seat in 0..SEATS {
        if book(&db, seat, guest).await? {
            booked += 1;
            lacking += u32::from(seats_of(&db, guest).await? < booked);
        }
    }
    Ok(lacking)
}

/// Runs all guests concurrently on three simulated servers. Returns how many times a booked seat
/// was missing from a booking page, and the anomalies found.
fn simulate(seed: u64, clock: &str) -> Result<(u32, Vec<String>), Error> {
    let report = Db::builder().clock(clock).simulate(seed, |simulator| async move {
        let db = simulator.db();
        let schema = "CREATE TABLE bookings (seat INT64, guest STRING(20)) PRIMARY KEY (seat)";
        db.exec(schema).await?;
        let visits = GUESTS.map(|guest| tokio::spawn(visit(db.clone(), guest)));
        let mut lacking = 0;
        for visit in visits {
            lacking += visit.await.expect("a visit does not panic")?;
        }
        Ok::<u32, Error>(lacking)
    })?;
    let anomalies = report.anomalies();
    Ok((report.into_value()?, anomalies))
}

/// Tries seeds until the false bound causes an anomaly.
pub fn main() -> Result<(), Box<dyn std::error::Error>> {
    for seed in 0..SEEDS {
        let (lacking, anomalies) = simulate(seed, HONEST)?;
        if lacking > 0 || !anomalies.is_empty() {
            return Err(format!("seed {seed} has an anomaly with an honest bound").into());
        }
        let (lacking, anomalies) = match simulate(seed, FALSE) {
            Ok(found) => found,
            // A wrong clock can make the whole run fail. In that case, try the next seed.
            Err(error) => {
                println!("{error}");
                continue;
            }
        };
        println!("seed {seed}: honest bound: 0 seats lacking; false bound: {lacking} of {SEATS}");
        if let Some(anomaly) = anomalies.first().filter(|_| lacking > 0) {
            println!("\n{anomaly}");
            return Ok(());
        }
    }
    Err(format!("{SEEDS} seeds have no anomaly with a false bound").into())
}

//! Ends a call with `DEADLINE_EXCEEDED` when its deadline passes.
//!
//! tonic ends such a call with `CANCELLED`, which clients do not treat as a time-out. It starts its
//! timer after [`note`] has run, so [`enforce`] answers first.

use crate::stop::cut_off;
use axum::body::Body;
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use futures::FutureExt;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};
use tonic::Status;

/// How much earlier than tonic the gateway answers. Timers count whole milliseconds.
const LEAD: Duration = Duration::from_millis(2);

#[derive(Clone, Copy)]
struct Deadline(Instant);

/// Notes a call's deadline when the call arrives.
pub(crate) fn note(mut request: tonic::Request<()>) -> Result<tonic::Request<()>, Status> {
    let header = |name| request.metadata().get(name)?.to_str().ok();
    // Google's clients for REST send seconds.
    let of_rest = || {
        Duration::try_from_secs_f32(header("x-server-timeout")?.parse::<f32>().ok()?.min(1e9)).ok()
    };
    if let Some(timeout) = header("grpc-timeout").and_then(duration).or_else(of_rest) {
        request.extensions_mut().insert(Deadline(Instant::now() + timeout.saturating_sub(LEAD)));
    }
    Ok(request)
}

/// Waits for a call's response, and for the end of its stream, until the deadline that [`note`] has
/// found.
pub(crate) async fn enforce(request: Request, next: Next) -> Response {
    let Some(Deadline(at)) = request.extensions().get().copied() else {
        return next.run(request).await;
    };
    let is_grpc = crate::server::is_grpc(request.headers());
    let mut late = sleep_until(at).map(|()| Status::deadline_exceeded("Deadline exceeded")).boxed();
    tokio::select! {
        biased;
        response = next.run(request) => if is_grpc { cut_off(response, late) } else { response },
        status = &mut late => if is_grpc { status.into_http::<Body>() } else { crate::rest::error(&status) },
    }
}

/// Reads a time-out as gRPC writes it: a number and one letter for the unit.
fn duration(text: &str) -> Option<Duration> {
    let (number, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    let unit = match unit {
        "H" => Duration::from_secs(3_600),
        "M" => Duration::from_secs(60),
        "S" => Duration::from_secs(1),
        "m" => Duration::from_millis(1),
        "u" => Duration::from_micros(1),
        "n" => Duration::from_nanos(1),
        _ => return None,
    };
    unit.checked_mul(number.parse().ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_has_a_number_and_a_unit() {
        assert_eq!(duration("2M"), Some(Duration::from_secs(120)));
        assert_eq!(duration("200m"), Some(Duration::from_millis(200)));
        for wrong in ["", "m", "5", "-1S", "1.5S", "5é"] {
            assert_eq!(duration(wrong), None, "{wrong}");
        }
    }
}

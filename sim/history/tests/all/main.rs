//! Tests the checker with good histories, and with each anomaly.

mod anomalies;
mod good;
mod support;
mod twin;

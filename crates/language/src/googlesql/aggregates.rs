//! The signatures of aggregate functions.

use super::signature::Signature;
use scalar::aggregates::Aggregate;

pub(super) static SIGNATURES: &[Signature<Aggregate>] = &[];

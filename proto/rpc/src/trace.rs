//! A request's trace context, which is the value of the W3C `traceparent` HTTP header. The server
//! logs it, so that an operator can find the requests that belong to an application's trace.

use std::sync::Arc;

/// Returns the trace context of the application's current span, if any.
pub type TraceContext = Arc<dyn Fn() -> Option<String> + Send + Sync>;

/// The number of hex digits in each trace context field: version, trace, span, flags.
const DIGITS: [usize; 4] = [2, 32, 16, 2];

/// Whether `text` is a valid trace context. Invalid values are neither sent nor logged, so a caller
/// cannot inject arbitrary text into the log.
pub(crate) fn is_valid(text: &str) -> bool {
    let is_digit = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
    let mut parts = text.split('-');
    let fits = |digits: &usize| {
        parts.next().is_some_and(|part| part.len() == *digits && part.bytes().all(is_digit))
    };
    let are_valid = DIGITS.iter().all(fits);
    are_valid && parts.next().is_none()
}

#[cfg(test)]
mod tests {
    use super::is_valid;

    #[test]
    fn only_trace_contexts_are_valid() {
        let context = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
        assert!(is_valid(context));
        for wrong in [
            "",
            "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7",
            "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01-x",
            "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-0\n",
            context.to_uppercase().as_str(),
        ] {
            assert!(!is_valid(wrong), "{wrong:?}");
        }
    }
}

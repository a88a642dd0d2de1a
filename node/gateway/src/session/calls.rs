//! Client call ids.

use tonic::metadata::MetadataMap;

/// The metadata key for the call and attempt numbers. Its value has the form
/// `1.PROCESS.CLIENT.CHANNEL.CALL.ATTEMPT`.
const REQUEST_ID: &str = "x-goog-spanner-request-id";

/// Reads the call id from a request's metadata. All attempts of a call have the same id. Returns
/// `None` if the client did not send one.
pub(crate) fn call_id(metadata: &MetadataMap) -> Option<String> {
    let text = metadata.get(REQUEST_ID)?.to_str().ok()?;
    let (id, attempt) = text.rsplit_once('.')?;
    attempt.parse::<u32>().ok().map(|_| id.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attempts_of_a_call_have_the_same_id() {
        let id = |text: &'static str| {
            let mut metadata = MetadataMap::new();
            metadata.insert(REQUEST_ID, text.parse().expect("ASCII"));
            call_id(&metadata)
        };
        assert_eq!(id("1.ab.2.0.17.3"), Some("1.ab.2.0.17".into()));
        assert_eq!(id("1.ab.2.0.17.4"), id("1.ab.2.0.17.3"));
        assert_eq!((id("x"), call_id(&MetadataMap::new())), (None, None));
    }
}

//! S3 and compatible services. The variables `AWS_*` configure the client.

use crate::Store;
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey};
use object_store::path::Path as Name;
use object_store::{
    BackoffConfig, ClientConfigKey, Error, ObjectStore, ObjectStoreExt, PutMode, PutPayload,
    RetryConfig,
};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::sync::LazyLock;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};
use std::{env, io};
use tokio::runtime::{Builder, Runtime};

/// How the URL of a backup in S3 begins.
pub const SCHEME: &str = "s3://";
/// With this variable set to `true`, the client may ask the host's metadata service for credentials.
const INSTANCE_CREDENTIALS: &str = "MERIDIAN_S3_INSTANCE_CREDENTIALS";
/// A failed request is repeated this often, within this time. The pauses grow from the first.
const RETRIES_MAX: usize = 10;
const RETRY_WITHIN: Duration = Duration::from_mins(5);
const FIRST_PAUSE: Duration = Duration::from_secs(1);
/// The time for one request, unless `AWS_TIMEOUT` gives another. A part then needs 0.6 Mbit/s.
const TIMEOUT: &str = "2min";
/// How often a request that is still being repeated is reported.
const REPORT_EVERY: Duration = Duration::from_secs(15);

/// The thread of all requests. A [`Store`] blocks its caller, whose runtime could then not run them.
static RUNTIME: LazyLock<io::Result<Runtime>> = LazyLock::new(|| {
    Builder::new_multi_thread().worker_threads(1).thread_name("s3").enable_all().build()
});

/// Whether a path is such a URL.
pub fn is_url(path: &Path) -> bool {
    path.to_str().is_some_and(|text| text.starts_with(SCHEME))
}

/// The clients of the buckets that were used.
#[derive(Debug, Default)]
pub(super) struct S3(AssertUnwindSafe<Mutex<BTreeMap<String, AmazonS3>>>);

fn connect(bucket: &str) -> io::Result<AmazonS3> {
    let has_key = env::var_os("AWS_ACCESS_KEY_ID").is_some();
    if !has_key && !env::var(INSTANCE_CREDENTIALS).is_ok_and(|value| value == "true") {
        return Err(io::Error::other(format!(
            "no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or \
             {INSTANCE_CREDENTIALS}=true"
        )));
    }
    let is_plain = |name| env::var(name).is_ok_and(|url| url.starts_with("http://"));
    let is_plain =
        ["AWS_ENDPOINT", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"].into_iter().any(is_plain);
    if is_plain && env::var_os("AWS_ALLOW_HTTP").is_none() {
        return Err(io::Error::other("the endpoint has no TLS; set AWS_ALLOW_HTTP=true to use it"));
    }
    let backoff = BackoffConfig { init_backoff: FIRST_PAUSE, ..BackoffConfig::default() };
    let timeout = env::var("AWS_TIMEOUT").unwrap_or(TIMEOUT.into());
    AmazonS3Builder::from_env()
        .with_bucket_name(bucket)
        .with_retry(RetryConfig { backoff, max_retries: RETRIES_MAX, retry_timeout: RETRY_WITHIN })
        .with_config(AmazonS3ConfigKey::Client(ClientConfigKey::Timeout), timeout)
        .with_disable_bulk_delete(true) // some services lack `DeleteObjects`
        .build()
        .map_err(convert)
}

/// Keeps the innermost cause, which the client's own message omits.
fn convert(error: Error) -> io::Error {
    let kind = match error {
        Error::NotFound { .. } => io::ErrorKind::NotFound,
        Error::AlreadyExists { .. } => io::ErrorKind::AlreadyExists,
        Error::PermissionDenied { .. } => io::ErrorKind::PermissionDenied,
        _ => io::ErrorKind::Other,
    };
    let outer: &dyn std::error::Error = &error;
    let cause = std::iter::successors(Some(outer), |error| error.source()).last().unwrap_or(outer);
    let (text, cause) = (error.to_string(), cause.to_string());
    let text = if text.ends_with(&cause) { text } else { format!("{text}: {cause}") };
    io::Error::new(kind, Vec::from_iter(text.split_whitespace()).join(" "))
}

/// The names in a folder, with their sizes. It omits the marker of the folder itself: an object
/// whose key ends with a slash, which the library removes.
fn entries(folder: &Name, listed: impl Iterator<Item = (Name, u64)>) -> BTreeMap<OsString, u64> {
    let inside = listed.filter(|(name, _)| name != folder);
    inside.filter_map(|(name, size)| Some((name.filename()?.into(), size))).collect()
}

impl S3 {
    /// Sends a request about the object at a URL, and waits for its result.
    fn request<T, F>(&self, url: &Path, request: impl FnOnce(AmazonS3, Name) -> F) -> io::Result<T>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, Error>> + Send + 'static,
    {
        let url = url.to_str().and_then(|url| url.strip_prefix(SCHEME)).unwrap_or_default();
        let (bucket, name) = url.split_once('/').unwrap_or((url, ""));
        let is_valid = |letter: char| letter.is_ascii_alphanumeric() || "-._".contains(letter);
        if bucket.is_empty() || !bucket.chars().all(is_valid) {
            return Err(io::Error::other("invalid bucket; write s3://bucket/prefix"));
        }
        let name = Name::parse(name).map_err(io::Error::other)?;
        let runtime = RUNTIME.as_ref().map_err(|error| io::Error::other(error.to_string()))?;
        let known = self.0.lock().get(bucket).cloned();
        let client = known.map_or_else(|| connect(bucket), Ok)?;
        self.0.lock().insert(bucket.to_owned(), client.clone());
        let (sender, result) = mpsc::channel();
        let request = request(client, name);
        runtime.spawn(async move { sender.send(request.await).is_ok() });
        let began = Instant::now();
        loop {
            match result.recv_timeout(REPORT_EVERY) {
                Ok(result) => return result.map_err(convert),
                Err(RecvTimeoutError::Timeout) => {
                    let seconds = began.elapsed().as_secs();
                    tracing::warn!(target: "s3", "{SCHEME}{url} has not succeeded for {seconds} s; still trying");
                }
                Err(RecvTimeoutError::Disconnected) => {
                    return Err(io::Error::other(
                        "the request has failed; check the variables AWS_*",
                    ));
                }
            }
        }
    }

    fn write(&self, file: &Path, bytes: &[u8], mode: PutMode) -> io::Result<()> {
        let payload = PutPayload::from(bytes.to_vec());
        self.request(file, |s3, name| async move {
            let put = || s3.put_opts(&name, payload.clone(), mode.clone().into());
            match put().await {
                // The library repeats neither a conditional write that has timed out, nor an upload
                // that S3 has found idle (400 `RequestTimeout`).
                Err(Error::Generic { .. }) => put().await.map(drop),
                written => written.map(drop),
            }
        })
    }
}

impl Store for S3 {
    fn put(&self, file: &Path, bytes: &[u8]) -> io::Result<()> {
        self.write(file, bytes, PutMode::Overwrite)
    }

    fn create(&self, file: &Path, bytes: &[u8]) -> io::Result<()> {
        match self.write(file, bytes, PutMode::Create) {
            // A repeated request finds what the first one has stored.
            Err(error)
                if error.kind() == io::ErrorKind::AlreadyExists && self.get(file)? == bytes =>
            {
                Ok(())
            }
            written => written,
        }
    }

    fn get(&self, file: &Path) -> io::Result<Vec<u8>> {
        self.request(file, |s3, name| async move { Ok(s3.get(&name).await?.bytes().await?.into()) })
    }

    fn list(&self, folder: &Path) -> io::Result<BTreeMap<OsString, u64>> {
        self.request(folder, |s3, name| async move {
            let found = s3.list_with_delimiter(Some(&name)).await?;
            let folders = found.common_prefixes.into_iter().map(|folder| (folder, 0));
            let files = found.objects.into_iter().map(|object| (object.location, object.size));
            // A file comes last, so that it keeps its size beside a folder of the same name.
            Ok(entries(&name, folders.chain(files)))
        })
    }

    fn delete(&self, file: &Path) -> io::Result<()> {
        self.request(file, |s3, name| async move { s3.delete(&name).await })
    }

    fn has_claims(&self, _: &Path) -> bool {
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_marker_of_a_folder_is_not_in_it() {
        let name = |key: &str| Name::parse(key).unwrap();
        let listed = [(name("a/monday/"), 0), (name("a/monday/monday"), 7), (name("a/monday/"), 0)];
        let expected = BTreeMap::from([(OsString::from("monday"), 7)]);
        assert_eq!(entries(&name("a/monday"), listed.into_iter()), expected);
    }
}

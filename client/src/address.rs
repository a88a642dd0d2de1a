//! Parses the address of a universe.

use crate::{ConnectError, ConnectOptions, Security};
use std::path::PathBuf;

/// The prefix of an address that lists servers.
pub(crate) const SERVERS: &str = "meridian://";
/// The options, in the order of [`Security::from_files`].
const OPTIONS: [&str; 3] = ["tls-cert", "tls-key", "tls-ca"];

/// Parses the text after [`SERVERS`], and reads its TLS files.
pub(crate) fn servers(text: &str) -> Result<(Vec<String>, ConnectOptions), ConnectError> {
    let (servers, options) = text.split_once('?').unwrap_or((text, ""));
    let security = security(options).map_err(ConnectError::Address)?;
    let servers = servers.trim_end_matches('/').split(',').map(str::to_owned).collect();
    Ok((servers, ConnectOptions { security, ..ConnectOptions::default() }))
}

/// Any mistake is an error, because the connection would otherwise be plaintext.
fn security(options: &str) -> Result<Security, String> {
    let mut files: [Option<PathBuf>; 3] = Default::default();
    for option in options.split_terminator('&') {
        let (name, path) = option.split_once('=').unwrap_or((option, ""));
        let Some(index) = OPTIONS.iter().position(|known| *known == name) else {
            return Err(format!("unknown option `{name}`; the options are {}", OPTIONS.join(", ")));
        };
        if path.is_empty() || files[index].replace(path.into()).is_some() {
            return Err(format!("the option {name} needs exactly one file"));
        }
    }
    if !options.is_empty()
        && let Some(index) = files.iter().position(Option::is_none)
    {
        return Err(format!("the address lacks {}; TLS needs all three files", OPTIONS[index]));
    }
    let [cert, key, ca] = files;
    Security::from_files(cert, key, ca).map_err(|error| error.to_string())
}

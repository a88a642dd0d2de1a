//! JSON that carries a SHA-256 of its content, so that damage can be detected.
//!
//! ```text
//! {"format": 3, "sha256": "…", "backup": { … }}       SHA-256 of `backup` as compact JSON
//! ```
//! Format 4 belongs to level 9, and adds the retention and the placements. Files without these have
//! format 3. Format 2 lacks [`Extras`](crate::manifest::Extras), and format 1 also the field `level`.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

pub(crate) const USUAL: u32 = 3;
pub(crate) const NEWEST: u32 = 4;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Sealed<T> {
    format: u32,
    sha256: String,
    backup: T,
}

/// The field common to all formats.
#[derive(Deserialize)]
struct Head {
    format: u32,
}

/// Returns the SHA-256 of `bytes`, as `sha256sum` prints it.
pub(crate) fn sha256(bytes: &[u8]) -> String {
    hex::encode(Sha256::digest(bytes))
}

/// Returns a value as sealed JSON on one line.
pub(crate) fn line<T: Serialize>(backup: &T) -> String {
    format!("{}\n", json(&sealed(backup, USUAL)))
}

/// Returns a value as sealed JSON on several lines, for readability.
pub(crate) fn text<T: Serialize>(backup: &T, format: u32) -> String {
    let text = serde_json::to_string_pretty(&sealed(backup, format));
    format!("{}\n", text.expect("our own types can be written"))
}

fn sealed<T: Serialize>(backup: &T, format: u32) -> Sealed<&T> {
    Sealed { format, sha256: sha256(json(backup).as_bytes()), backup }
}

fn json<T: Serialize>(value: &T) -> String {
    serde_json::to_string(value).expect("our own types can be written")
}

/// Parses the output of [`line`] or [`text`].
///
/// # Errors
/// Returns a description of the damage.
pub(crate) fn open<T: Serialize + DeserializeOwned>(text: &[u8]) -> Result<T, String> {
    let head: Head = serde_json::from_slice(text).map_err(|error| error.to_string())?;
    if !(1..=NEWEST).contains(&head.format) {
        return Err(format!(
            "unsupported format {}; this program reads up to {NEWEST}",
            head.format
        ));
    }
    let sealed: Sealed<T> = serde_json::from_slice(text).map_err(|error| error.to_string())?;
    if sha256(json(&sealed.backup).as_bytes()) == sealed.sha256 {
        Ok(sealed.backup)
    } else {
        Err("the checksum is wrong".into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_changed_byte_is_detected() {
        let said = vec!["some".to_owned(), "words 17".to_owned()];
        for text in [line(&said), text(&said, NEWEST)] {
            assert_eq!(open::<Vec<String>>(text.as_bytes()), Ok(said.clone()));
            for index in 0..text.trim_end().len() {
                for flip in [0x01, 0x20, 0xff] {
                    let mut damaged = text.clone().into_bytes();
                    damaged[index] ^= flip;
                    // A changed byte must cause an error, unless the text still decodes to the same
                    // value.
                    let opened = open::<Vec<String>>(&damaged);
                    assert!(opened.is_err() || opened.as_ref() == Ok(&said), "{index}: {opened:?}");
                }
            }
        }
        let newer = line(&said).replace("\"format\":3", "\"format\":5");
        assert!(open::<Vec<String>>(newer.as_bytes()).unwrap_err().contains("format 5"));
    }

    #[test]
    fn checksums_are_hexadecimal() {
        assert_eq!(&sha256(b"")[..8], "e3b0c442");
    }
}

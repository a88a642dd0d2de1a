//! The encryption of a file.
//!
//! ```text
//!   "MERIDIAN CRYPT 1"  salt (32 bytes)  check (8)  ciphertext  tag (16)
//! ```
//! HKDF-SHA256 derives the check and a key for AES-256-GCM from the salt and the user's key. Each
//! file thus has its own key, and the nonce is zero. The tag also covers the file's name. The check
//! tells a wrong key from damage.

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::hkdf::{HKDF_SHA256, Salt};
use aws_lc_rs::rand::{SecureRandom, SystemRandom};
use std::fmt;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

const MAGIC: &[u8; 16] = b"MERIDIAN CRYPT 1";
const SALT_BYTES: usize = 32;
const CHECK_BYTES: usize = 8;
const HEAD_BYTES: usize = MAGIC.len() + SALT_BYTES + CHECK_BYTES;
/// By how much encryption enlarges a file.
pub(super) const ADDED_BYTES: u64 = HEAD_BYTES as u64 + 16;
/// The length of a key file, without white space at its ends.
const KEY_BYTES: std::ops::RangeInclusive<usize> = 32..=4_096;

/// A user's key.
pub(super) struct Cipher(Vec<u8>);

impl fmt::Debug for Cipher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Cipher")
    }
}

fn invalid(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, why)
}

fn name(file: &Path) -> Aad<&[u8]> {
    Aad::from(file.file_name().unwrap_or_default().as_encoded_bytes())
}

impl Cipher {
    pub fn read(file: &Path) -> io::Result<Cipher> {
        let mut bytes = Vec::new();
        File::open(file)?.take(2 * *KEY_BYTES.end() as u64).read_to_end(&mut bytes)?;
        let key = bytes.trim_ascii();
        if !KEY_BYTES.contains(&key.len()) {
            return Err(invalid("a key has 32 to 4096 bytes; `openssl rand -hex 32` prints one"));
        }
        Ok(Cipher(key.to_vec()))
    }

    /// The key and the check of a file.
    fn derive(&self, salt: &[u8]) -> (LessSafeKey, [u8; CHECK_BYTES]) {
        let secret = Salt::new(HKDF_SHA256, salt).extract(&self.0);
        let key = secret.expand(&[b"key"], &AES_256_GCM).expect("the length is valid");
        let mut check = [0; 32];
        let filled = secret.expand(&[b"check"], HKDF_SHA256).and_then(|all| all.fill(&mut check));
        filled.expect("the length is valid");
        (LessSafeKey::new(UnboundKey::from(key)), std::array::from_fn(|at| check[at]))
    }

    pub fn seal(&self, file: &Path, bytes: &[u8]) -> io::Result<Vec<u8>> {
        let mut salt = [0; SALT_BYTES];
        SystemRandom::new().fill(&mut salt).map_err(|_| io::Error::other("no random numbers"))?;
        let (key, check) = self.derive(&salt);
        let mut sealed = [MAGIC, &salt[..], &check, bytes].concat();
        let nonce = Nonce::assume_unique_for_key([0; 12]);
        let tag = key.seal_in_place_separate_tag(nonce, name(file), &mut sealed[HEAD_BYTES..]);
        sealed.extend(tag.map_err(|_| invalid("it is too large to encrypt"))?.as_ref());
        Ok(sealed)
    }
}

/// Decrypts a file if there is a key. A file must be encrypted exactly if there is one.
pub(super) fn open(
    cipher: Option<&Cipher>,
    file: &Path,
    mut bytes: Vec<u8>,
) -> io::Result<Vec<u8>> {
    let cipher = match (cipher, bytes.starts_with(MAGIC)) {
        (None, false) => return Ok(bytes),
        (None, true) => return Err(invalid("it is encrypted; give its key with --key-file")),
        (Some(_), false) => {
            // A backup is opened by its manifest or its journal, and both are JSON objects.
            let is_plain = bytes.starts_with(b"{");
            let kind =
                if is_plain { io::ErrorKind::InvalidInput } else { io::ErrorKind::InvalidData };
            let why = "a key was given, but it is not encrypted, or is damaged";
            return Err(io::Error::new(kind, why));
        }
        (Some(cipher), true) => cipher,
    };
    let damaged = || {
        io::Error::new(io::ErrorKind::InvalidData, "it is damaged: its encryption does not verify")
    };
    let (head, sealed) = bytes.split_at_mut_checked(HEAD_BYTES).ok_or_else(damaged)?;
    let (salt, stored_check) = head[MAGIC.len()..].split_at(SALT_BYTES);
    let (key, check) = cipher.derive(salt);
    if check != stored_check {
        return Err(invalid("it was encrypted with another key, or its first bytes are damaged"));
    }
    let opened = key.open_in_place(Nonce::assume_unique_for_key([0; 12]), name(file), sealed);
    opened.map(|plain| plain.to_vec()).map_err(|_| damaged())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cipher(key: &str) -> io::Result<Cipher> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, key).unwrap();
        Cipher::read(file.path())
    }

    #[test]
    fn a_file_opens_only_whole_and_with_its_key_and_name() {
        let (key, file) = ("k".repeat(32), Path::new("monday/part-000001"));
        let sealed = cipher(&key).unwrap().seal(file, b"secret rows").unwrap();
        assert_eq!(sealed.len() as u64, 11 + ADDED_BYTES);
        assert!(!sealed.windows(6).any(|bytes| bytes == b"secret"));
        let (same, other) = (cipher(&format!("{key}\r\n")).ok(), cipher(&"x".repeat(32)).ok());
        let moved = Path::new("elsewhere/part-000001");
        assert_eq!(open(same.as_ref(), moved, sealed.clone()).unwrap(), b"secret rows");
        let refusal = |cipher, file, bytes: &[u8]| {
            open(cipher, file, bytes.to_vec()).unwrap_err().to_string()
        };
        assert!(refusal(other.as_ref(), file, &sealed).contains("another key"));
        assert!(refusal(None, file, &sealed).contains("--key-file"));
        assert!(refusal(same.as_ref(), file, b"plain").contains("not encrypted"));
        assert!(refusal(same.as_ref(), Path::new("part-000002"), &sealed).contains("damaged"));
        for at in 0..sealed.len() {
            let mut changed = sealed.clone();
            changed[at] ^= 1;
            assert!(refusal(same.as_ref(), file, &changed).contains("damaged"), "byte {at}");
            assert!(refusal(same.as_ref(), file, &sealed[..at]).contains("damaged"), "cut at {at}");
        }
        let kind = |bytes: &[u8]| open(same.as_ref(), file, bytes.to_vec()).unwrap_err().kind();
        assert_eq!(kind(b""), io::ErrorKind::InvalidData);
        assert_eq!(kind(b"{\"format\": 3"), io::ErrorKind::InvalidInput);
        assert!(cipher("short").is_err());
    }
}

//! Reads a new password from a file or from the terminal, never from an argument (U8).

use crate::exit::Exit;
use crate::input::decode;
use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;
use zeroize::Zeroizing;

/// The bytes of a file that are read. A password is shorter.
const BYTES_MAX: u64 = 16 << 10;

/// Reads the first line of a file. `flag` names the file in errors.
///
/// # Errors
/// The file cannot be read.
pub fn read(flag: &str, path: &Path) -> Result<Zeroizing<String>, Exit> {
    let read = File::open(path).and_then(|file| {
        match decode(Box::new(BufReader::new(file.take(BYTES_MAX))), None)?.0.read_line()? {
            Some(line) if line.is_damaged => Err(io::Error::other("the text is not UTF-8")),
            line => Ok(Zeroizing::new(line.map(|line| line.text).unwrap_or_default())),
        }
    });
    let line = read.map_err(|error| Exit::Usage(format!("{flag} {}: {error}", path.display())))?;
    Ok(Zeroizing::new(line.trim_end_matches(['\r', '\n']).to_owned()))
}

/// Asks twice at the terminal, which does not show what is typed.
///
/// # Errors
/// There is no terminal, or the two answers differ.
pub fn ask(user: &str) -> Result<Zeroizing<String>, Exit> {
    let ask = |prompt: String| {
        rpassword::prompt_password(prompt).map(Zeroizing::new).map_err(|error| {
            Exit::Usage(format!("cannot ask for the password: {error}\nHint: use --password-file"))
        })
    };
    let password = ask(format!("New password for {user}: "))?;
    if password != ask("The same again: ".to_owned())? {
        return Err(Exit::failed("the two passwords differ"));
    }
    Ok(password)
}

//! The files of `meridian lab`: scenarios in, reports out.

use command::exit::Exit;
use command::input::decode;
use lab::Report;
use lab::report::files::{write, write_file};
use lab::{FILE_BYTES_MAX, Question, Sweep, TEMPLATE};
use std::fs::{self, File};
use std::io::{self, Cursor, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The size of the largest log that a clock replays.
const LOG_BYTES_MAX: u64 = 64 << 20;

/// Writes the commented scenario, unless the file exists.
pub fn new_scenario(path: &Path) -> Result<(), Exit> {
    let shown = path.display();
    let written = File::create_new(path).and_then(|mut file| file.write_all(TEMPLATE.as_bytes()));
    written.map_err(|error| match error.kind() {
        ErrorKind::AlreadyExists => {
            Exit::failed(format!("{shown} exists already; name another file"))
        }
        _ => Exit::failed(format!("cannot write {shown}: {error}")),
    })?;
    println!("written   {shown}\nnext      meridian lab run {shown}");
    Ok(())
}

/// Writes the laboratory's page, with a simulator in it.
pub fn write_site(simulator: &Path, folder: &Path) -> Result<(), Exit> {
    let bytes = fs::read(simulator)
        .map_err(|error| Exit::failed(format!("cannot read {}: {error}", simulator.display())))?;
    for (name, _, text) in lab::page::files(None, Some(&bytes)) {
        println!("written   {}", write_file(folder, name, &text).map_err(Exit::failed)?.display());
    }
    Ok(())
}

/// Reads a scenario. The paths in it start at its folder.
pub fn read_scenario(path: &str) -> Result<Question, Exit> {
    let text = read_text(Path::new(path), FILE_BYTES_MAX).map_err(Exit::Usage)?;
    let folder = Path::new(path).with_file_name("");
    let files = Arc::new(move |name: &str| read_text(&folder.join(name), LOG_BYTES_MAX));
    Ok(Question::File { path: path.into(), text, files })
}

/// Reads UTF-8 or UTF-16, with any kind of line ends.
fn read_text(file: &Path, bytes_max: u64) -> Result<String, String> {
    let path = file.display();
    let unreadable = |error: io::Error| format!("cannot read {path}: {error}");
    let mut raw = Vec::new();
    File::open(file)
        .and_then(|file| file.take(bytes_max + 1).read_to_end(&mut raw))
        .map_err(unreadable)?;
    if raw.len() as u64 > bytes_max {
        return Err(format!("{path} is too large; the limit is {bytes_max} bytes"));
    }
    let (mut lines, _) = decode(Box::new(Cursor::new(raw)), None).map_err(unreadable)?;
    let mut text = String::new();
    while let Some(line) = lines.read_line().map_err(unreadable)? {
        if line.is_damaged {
            let line = line.number;
            return Err(format!(
                "{path}, line {line}: the text is not UTF-8; save the file as UTF-8"
            ));
        }
        text += &line.text;
    }
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}

/// Writes a report and `more` files. Removes the files of an earlier report that this one lacks,
/// because they would contradict it.
pub fn save(study: &Report, more: &[(&str, String)], folder: &Path) -> io::Result<Vec<PathBuf>> {
    let more: Vec<PathBuf> =
        more.iter().map(|(name, text)| write_file(folder, name, text)).collect::<Result<_, _>>()?;
    let records = Vec::from_iter(
        Some(folder.join(super::export::FOLDER))
            .filter(|it| it.read_dir().is_ok_and(|mut all| all.next().is_some())),
    );
    let written = [write(study, folder)?, more, records].concat();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_picture = ["picture-", "chart-"].iter().any(|start| name.starts_with(start))
            && name.ends_with(".svg");
        if (is_picture || name == "tables.csv" || Sweep::FILES.contains(&&*name))
            && !written.contains(&path)
        {
            fs::remove_file(&path)?;
        }
    }
    Ok(written)
}

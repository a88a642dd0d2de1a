//! `meridian admin report`: writes one archive for a request for help.

use super::{Connect, status};
use access::Question;
use command::exit::Exit;
use command::output::stdout;
use futures::future::join_all;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Cursor, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;
use zip::ZipWriter;
use zip::write::SimpleFileOptions;

pub const AFTER_HELP: &str = "\
The ZIP archive has the status, and each server's settings, metrics, clock and last 1,000 lines of
its log. It holds no rows, parameters or secrets: lines about statements and jobs lack their text.
It names hosts, folders and databases. A server that does not answer gets a file with the reason.

Example:
  meridian admin report --connect 127.0.0.1:7101 --to report.zip";

/// The names that a server may give to its files.
const FILES: [&str; 4] = ["settings.toml", "metrics.txt", "clock.json", "log.txt"];

/// Arguments for `meridian admin report`.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    #[command(flatten)]
    cluster: Connect,
    /// Write the archive to this file, which must not exist.
    #[arg(long, value_name = "FILE", default_value = "meridian-report.zip")]
    to: PathBuf,
}

/// Runs the command.
///
/// # Errors
/// No server answers, or the file cannot be written.
pub async fn run(Arguments { cluster, to }: Arguments) -> Result<(), Exit> {
    let (connection, mut state) = super::connect_for_status(&cluster).await?;
    // The error of a job can quote a row.
    for job in state.conditions.iter_mut().filter(|condition| condition.kind == "job") {
        job.message = "a job cannot go on (the reason is withheld)".into();
    }
    let mut text = Vec::new();
    status::print(&mut text, &state)?;
    let mut files = vec![
        ("status.txt".to_owned(), String::from_utf8_lossy(&text).into_owned()),
        ("status.json".to_owned(), format!("{:#}\n", status::object(&state))),
    ];
    let nodes = Vec::from_iter(state.present().map(|info| info.node));
    let ask = |node: &_| connection.question::<BTreeMap<String, String>>(*node, Question::Report);
    for (node, answer) in nodes.iter().zip(join_all(nodes.iter().map(ask)).await) {
        match answer {
            Ok(own) => {
                let known = own.into_iter().filter(|(name, _)| FILES.contains(&&name[..]));
                files.extend(known.map(|(name, text)| (format!("{node}/{name}"), text)));
            }
            Err(error) => {
                eprintln!("meridian: warning: the report lacks {node}: {}", error.message());
                files.push((format!("{node}/error.txt"), format!("{}\n", error.message())));
            }
        }
    }
    let create = || File::options().write(true).create_new(true).mode(0o600).open(&to);
    let written = pack(&files).and_then(|bytes| create()?.write_all(&bytes));
    written.map_err(|error| Exit::failed(format!("{}: {error}", to.display())))?;
    Ok(writeln!(stdout(), "{}: {} files", to.display(), files.len())?)
}

fn pack(files: &[(String, String)]) -> io::Result<Vec<u8>> {
    let mut archive = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, text) in files {
        archive.start_file(name, SimpleFileOptions::default())?;
        archive.write_all(text.as_bytes())?;
    }
    Ok(archive.finish()?.into_inner())
}

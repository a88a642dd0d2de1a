//! `meridian pages`: writes the man pages and shell completions, for packages.

use clap::{Args, Command};
use clap_complete::{Shell, generate_to};
use command::exit::Exit;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// Arguments for `meridian pages`.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Write the files to this folder.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
}

/// Runs the command. `program` describes the whole command line.
///
/// # Errors
/// The files cannot be written.
pub fn run(arguments: &Arguments, mut program: Command) -> Result<(), Exit> {
    let folder = &arguments.folder;
    write(&mut program, folder)
        .map_err(|error| Exit::failed(format!("{}: {error}", folder.display())))
}

fn write(program: &mut Command, folder: &Path) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    for shell in [Shell::Bash, Shell::Zsh, Shell::Fish] {
        generate_to(shell, program, "meridian", folder)?;
    }
    clap_mangen::generate_to(program.clone(), folder)
}

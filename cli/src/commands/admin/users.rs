//! `meridian admin users`: the changes of users that need a password, which must not stand in
//! arguments or in a shell's history (U8).

use access::{Change, NewUser, Rank, Request, Verifier};
use clap::Args;
use command::exit::Exit;
use command::password;
use command::target::Target;
use std::path::PathBuf;

pub const AFTER_HELP: &str = "\
A universe without users admits every client that can connect. The first user turns access control
on, for good. SQL manages the others: CREATE USER, GRANT, CREATE TOKEN and SHOW USERS.

Examples:
  meridian admin users init ada --adopt app,backup --connect db1:7100 --tls-ca ca.crt \\
      --tls-cert operator.crt --tls-key operator.key
  meridian admin users password ada --connect 127.0.0.1:7101 --password-file ./password";

/// The subcommands of `meridian admin users`.
#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// Create the first administrator, which turns access control on.
    Init {
        #[command(flatten)]
        user: Arguments,
        /// Also make these names of client certificates administrators, in the same transaction,
        /// so that their programs keep running.
        #[arg(long, value_name = "NAMES", value_delimiter = ',')]
        adopt: Vec<String>,
    },
    /// Set a user's password.
    Password(Arguments),
}

/// A user and a password.
#[derive(Debug, Args)]
pub struct Arguments {
    /// The name of the user.
    name: String,
    /// Read the password from the first line of this file [default: ask at the terminal].
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    #[command(flatten)]
    target: Target,
}

/// Runs the command.
///
/// # Errors
/// The password is too short, or the universe refuses the change.
pub async fn run(command: Command) -> Result<(), Exit> {
    let (Command::Init { user, .. } | Command::Password(user)) = &command;
    let name = user.name.to_lowercase();
    let password = match &user.password_file {
        Some(file) => password::read("--password-file", file)?,
        None => password::ask(&name)?,
    };
    let password = Some(Verifier::new(&password).map_err(Exit::failed)?);
    let (request, done) = match &command {
        Command::Init { adopt, .. } => {
            let mut users = vec![NewUser { name, rank: Rank::Admin, password }];
            for name in adopt.iter().map(|name| name.trim().to_lowercase()) {
                if users.iter().all(|user| user.name != name) {
                    users.push(NewUser { name, rank: Rank::Admin, password: None });
                }
            }
            let names: Vec<&str> = users.iter().map(|user| &user.name[..]).collect();
            let done = format!("access control is on; administrators: {}", names.join(", "));
            (Request::Init(users), done)
        }
        Command::Password(_) => {
            let done = format!("{name} has a new password");
            (Request::Alter { user: name, changes: vec![Change::Password(password)] }, done)
        }
    };
    let opened = user.target.open_existing().await?;
    let changed = opened.database().manage_users(request).await;
    opened.close();
    changed.map_err(|error| Exit::failed(error.message()))?;
    println!("{done}");
    Ok(())
}

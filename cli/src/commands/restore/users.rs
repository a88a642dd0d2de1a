//! The users of a restored universe (Y12).

use super::Arguments;
use super::database::failed;
use access::{Reply, Request};
use backup::Extras;
use command::exit::Exit;
use command::target::Opened;

/// Restores the users before any row, or refuses to expose the rows of a protected universe.
pub async fn prepare(arguments: &Arguments, opened: &Opened, extras: &Extras) -> Result<(), Exit> {
    // The permissions of its files protect a folder.
    let exposes = extras.is_protected && arguments.target.is_remote() && !arguments.without_users;
    if !arguments.with_users && !exposes {
        return Ok(());
    }
    if arguments.with_users && extras.users.is_empty() {
        return Err(Exit::failed(
            "the backup has no users\nHint: `meridian backup --with-users` saves them",
        ));
    }
    let database = opened.database();
    let has_users =
        database.manage_users(Request::List).await.map_err(failed)? != Reply::Accounts(Vec::new());
    match (arguments.with_users, has_users) {
        (false, true) => {}
        (true, true) => eprintln!("meridian: note: the universe has users already, and keeps them"),
        (true, false) => {
            // The restore would be refused, but only after these users had locked out the clients.
            let unused = database.databases().stored().unused_default().await.map_err(failed)?;
            let has_others = database.databases().list().await.map_err(failed)?.len()
                > 1 + usize::from(unused.is_some());
            if has_others || database.catalog().await.tables().next().is_some() {
                return Err(Exit::failed("the universe is not empty, so no users were restored"));
            }
            let accounts = access::saved_accounts(&extras.user_rows()).map_err(Exit::failed)?;
            let count = accounts.len();
            database.manage_users(Request::Restore(accounts)).await.map_err(failed)?;
            println!("restored {count} users");
        }
        (false, false) => {
            return Err(Exit::failed(
                "the backup is of a universe with users, and this cluster admits every client\n\
                 Hint: create users first, or add --with-users or --without-users",
            ));
        }
    }
    Ok(())
}

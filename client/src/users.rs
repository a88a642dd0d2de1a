//! Statements about users in an embedded universe. Whoever can open the folder is an administrator.

use crate::folder::Folder;
use access::{Account, Actor, BeforeFirstUser, Check, Error};
use futures::FutureExt;
use futures::future::{BoxFuture, ok};
use sql::UserService;
use std::sync::{Arc, Weak};
use txn::client::Client;

/// A database that is still in use must not keep the folder locked, so the reference is weak.
struct Embedded {
    folder: Weak<Folder>,
}

pub(crate) fn service(client: Client, folder: &Arc<Folder>) -> UserService {
    let universe = Arc::new(Embedded { folder: Arc::downgrade(folder) });
    Arc::new(move |account, request| {
        let (client, universe) = (client.clone(), universe.clone());
        Box::pin(async move {
            let account = account.unwrap_or_else(Account::unlimited);
            let actor = Actor { name: account.name().unwrap_or("(folder)"), account: &account };
            access::apply(&client, &*universe, actor, &request).await
        })
    })
}

impl BeforeFirstUser for Embedded {
    fn prepare(&self) -> BoxFuture<'_, Result<Check<'_>, Error>> {
        Box::pin(async {
            let closed = || Error::Invalid("the universe is closed".into());
            let folder = self.folder.upgrade().ok_or_else(closed)?;
            folder.expect_users().map_err(|error| Error::Invalid(error.to_string()))?;
            // There is only one folder.
            Ok(Box::new(|_| ok(()).boxed()) as Check<'_>)
        })
    }
}

//! What a statement knows about a client that does not use the PostgreSQL port.

use scalar::functions::requests::SecureContext;
use scalar::postgres::{Connection, Port};
use std::sync::Arc;
use tables::catalog::Catalog;

/// Who runs statements, and in which database.
#[derive(Debug)]
pub(crate) struct Caller {
    pub(crate) database: String,
    /// `None` for the owner of an embedded universe, and on a server without users.
    pub(crate) user: Option<String>,
}

impl Caller {
    /// The settings that hold without the port.
    pub(crate) fn setting(&self, catalog: &Catalog, name: &str) -> Option<String> {
        Some(
            match &name.to_ascii_lowercase()[..] {
                "timezone" => catalog.time_zone.as_deref().unwrap_or("UTC"),
                "search_path" => language::postgres::PUBLIC,
                "server_version" => scalar::postgres::session::SERVER_VERSION,
                "server_encoding" | "client_encoding" => "UTF8",
                "session_authorization" => self.user.as_deref().unwrap_or("postgres"),
                // The roles of a user are not one that it has set.
                "role" => match (&catalog.rights, &self.user) {
                    (Some(rights), None) => &rights.role,
                    _ => "none",
                },
                _ => return None,
            }
            .to_owned(),
        )
    }

    pub(crate) fn connection(
        self: &Arc<Self>,
        catalog: &Arc<Catalog>,
        secure_context: Option<Arc<SecureContext>>,
    ) -> Arc<dyn Connection> {
        Arc::new(Client { caller: self.clone(), catalog: catalog.clone(), secure_context })
    }
}

struct Client {
    caller: Arc<Caller>,
    catalog: Arc<Catalog>,
    secure_context: Option<Arc<SecureContext>>,
}

impl Connection for Client {
    fn transaction_start(&self, now: i64) -> i64 {
        now
    }

    fn database(&self) -> String {
        self.caller.database.clone()
    }

    fn setting(&self, name: &str) -> Option<String> {
        self.caller.setting(&self.catalog, name)
    }

    fn secure_context(&self) -> Option<&SecureContext> {
        self.secure_context.as_deref()
    }

    fn port(&self) -> Option<&dyn Port> {
        None
    }
}

impl std::fmt::Debug for Client {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.caller.fmt(f)
    }
}

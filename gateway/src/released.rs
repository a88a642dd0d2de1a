//! The constructor that released programs call.

use crate::Gateway;
use ::released::Databases;
use std::sync::Arc;

impl Gateway {
    /// Serves the databases of a universe.
    pub fn new(databases: Arc<Databases>) -> Gateway {
        Gateway::over(databases.live().clone())
    }
}

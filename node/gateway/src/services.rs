//! The server traits that `build.rs` generates.

#![allow(missing_docs, clippy::all)]

/// An empty reply.
pub type Empty = ();

include!(concat!(env!("OUT_DIR"), "/google.spanner.v1.Spanner.rs"));
include!(concat!(env!("OUT_DIR"), "/google.spanner.admin.database.v1.DatabaseAdmin.rs"));
include!(concat!(env!("OUT_DIR"), "/google.spanner.admin.instance.v1.InstanceAdmin.rs"));
include!(concat!(env!("OUT_DIR"), "/google.longrunning.Operations.rs"));

//! Binds property graphs.

mod definition;

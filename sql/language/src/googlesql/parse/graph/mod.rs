//! Property graphs: their declaration.

pub(super) mod declaration;

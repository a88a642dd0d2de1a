//! The released Rust API, as a program that must keep compiling.
//!
//! `scripts/freeze_api.py` wrote `frozen/` from a released commit. If it does not compile, a change
//! has broken the programs of users: repair the library, and never edit `frozen/`.
//!
//! This target is a library whose functions are private and never called. The compiler checks their
//! types, but generates no code for them and links nothing.

#[rustfmt::skip]
#[allow(warnings, unused, clippy::all, rust_2018_idioms)]
mod frozen;
#[allow(clippy::type_complexity)]
mod restored;

//! The released Rust API, as a program that must keep compiling.
//!
//! `scripts/freeze_api.py` wrote each folder of `frozen/` from a release, without the blocks of earlier
//! ones. If one does not compile, a change has broken the programs of users: repair the library, and
//! never edit `frozen/`.
//!
//! This target is a library whose functions are private and never called. The compiler checks their
//! types, but generates no code for them and links nothing.

#[rustfmt::skip]
#[allow(warnings, unused, clippy::all, rust_2018_idioms)]
#[path = "frozen/03f5a21d/mod.rs"]
mod release_03f5a21d;
#[rustfmt::skip]
#[allow(warnings, unused, clippy::all, rust_2018_idioms)]
#[path = "frozen/19162ed1/mod.rs"]
mod release_19162ed1;
#[rustfmt::skip]
#[allow(warnings, unused, clippy::all, rust_2018_idioms)]
#[path = "frozen/4346acb1/mod.rs"]
mod release_4346acb1;
#[rustfmt::skip]
#[allow(warnings, unused, clippy::all, rust_2018_idioms)]
#[path = "frozen/a856b935/mod.rs"]
mod release_a856b935;
#[allow(clippy::type_complexity)]
mod restored;

// With the feature `plants` of the tests, `proto::plant::planted` is not `const`. Such a build
// leaves out that one function, and `make test-api` checks it.
#[cfg(not(feature = "beside-plants"))]
extern crate real_proto as proto;
#[cfg(feature = "beside-plants")]
extern crate self as proto;
#[cfg(feature = "beside-plants")]
use real_proto::*;
#[cfg(feature = "beside-plants")]
mod plant {
    pub use real_proto::plant::*;

    pub const fn planted(_: Plant) -> bool {
        false
    }
}

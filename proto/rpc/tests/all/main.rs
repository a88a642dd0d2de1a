//! Tests calls and links over real sockets.

mod calls;
mod frames;
mod levels;
mod links;
mod silence;
mod streams;
mod support;
mod tls;

//! Tests the client against minimal groups that implement the protocol ([`groups`]), in a simulated
//! world where a seed determines which messages are dropped, duplicated or delayed ([`world`]).

mod absent;
mod bounds;
mod cancelled;
mod exactly_once;
mod groups;
mod ledger;
mod overlay;
mod repeated;
mod stamped;
mod together;
mod world;

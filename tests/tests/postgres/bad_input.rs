//! Clients that break the protocol, stop or leave. Others must not notice, and nothing is half stored.

use crate::Emulator;
use crate::wire::{Wire, bind, greeting, message, parse, query, sync};

#[test]
fn malformed_messages_end_at_most_their_own_connection() {
    let emulator = Emulator::start();
    let mut half = Wire::silent(emulator.port);
    half.send(&[greeting(3 << 16, "user\0postgres\0")[..9].to_vec()]);
    let gibibyte = (1_u32 << 30).to_be_bytes().to_vec();
    assert_eq!(Wire::silent(emulator.port).ask(std::slice::from_ref(&gibibyte)), ["FATAL 08P01"]);
    assert_eq!(emulator.wire().ask(&[b"Q".to_vec(), gibibyte]), ["FATAL 54000"]);
    assert_eq!(emulator.wire().ask(&[message("?", &[])]), ["FATAL 08P01"]);
    let mut wire = emulator.wire();
    for (messages, state) in [
        (vec![message("Q", b"SELECT '\xff'\0")], "22021"),
        (vec![message("Q", b"SELECT 1")], "08P01"),
        (vec![message("B", b"\0\0\xff\xff"), sync()], "08P01"),
        (vec![parse("", "SELECT $1::int"), bind("", "", &[]), sync()], "08P01"),
        (vec![bind("", "", &["\0"]), sync()], "22021"),
        (vec![message("d", b"stray"), query(&format!("SELECT {}1", "(".repeat(100_000)))], "54001"),
    ] {
        assert!(
            wire.ask(&messages).ends_with(&[format!("ERROR {state}"), "ready I".into()]),
            "{state}: {:?}",
            wire.error
        );
    }
    assert_eq!(wire.rows(&format!("SELECT length('{}')", "x".repeat(3_000_000))), ["3000000"]);
}

#[test]
fn a_client_that_leaves_or_stops_reading_stores_nothing_and_blocks_nobody() {
    let emulator = Emulator::start();
    let (mut leaving, mut stopped, mut other) = (emulator.wire(), emulator.wire(), emulator.wire());
    other.rows("CREATE TABLE t (a int PRIMARY KEY)");
    stopped.send(&[query("SELECT repeat('x', 1000) FROM generate_series(1, 2000000000)")]);
    assert_eq!(stopped.line().as_deref(), Some("columns repeat:25"));
    assert_eq!(leaving.run("COPY t FROM STDIN"), "G");
    leaving
        .send(&[message("d", String::from_iter((0..9_000).map(|a| format!("{a}\n"))).as_bytes())]);
    drop(leaving);
    let idle = Vec::from_iter((0..200).map(|_| emulator.wire()));
    assert_eq!(other.rows("INSERT INTO t VALUES (1) RETURNING a"), ["1"]);
    assert_eq!(other.rows("SELECT count(*) FROM t"), ["1"]);
    drop(idle);
}

//! E1: the encodings of the types that servers exchange and store stay the same for every published
//! level.

#[path = "../../tests/levels/samples.rs"]
mod samples;

use crate::meta::{Applied, Identity};
use crate::{Envelope, Message, Pace};
use paxos::{Base, Configuration, Entry, HardState, Position};
use proto::codec;
use proto::command::{Command, PrepareRecord, Retention};
use proto::control::{ControlReply, ControlRequest};
use proto::level::Encoded;
use proto::operation::{Call, Selection};
use proto::ranges::RangeRead;
use proto::request::{Certificate, Reply};
use proto::stamp::Stamps;
use proto::universe::{Descriptor, Founding, NodeInfo, PlacementOptions, UniverseMap};
use proto::{Error, GroupId, KeyRange, NodeId, TxnId};
use samples::Words;
use truetime::Timestamp;
use txn::client::Assignment;
use txn::server::{Holdings, OutcomeRecord};

#[test]
fn words_keep_their_bytes() {
    let mut words = Words::of(&[
        include_str!("../../tests/levels/1/words/servers.txt"),
        include_str!("../../tests/levels/2/words/servers.txt"),
        include_str!("../../tests/levels/3/words/servers.txt"),
        include_str!("../../tests/levels/4/words/servers.txt"),
        include_str!("../../tests/levels/7/words.txt"),
        include_str!("../../tests/levels/8/words.txt"),
        include_str!("../../tests/levels/9/words.txt"),
    ]);
    // Types that processes exchange.
    words.check::<Result<Reply, Error>>("Answer");
    words.check::<ControlRequest>("ControlRequest");
    words.check::<Result<ControlReply, Error>>("ControlAnswer");
    words.check::<Message>("Message");
    words.check::<Certificate>("Certificate");
    // Types in the log.
    words.check::<Entry>("Entry");
    words.check::<Command>("Command");
    words.check::<proto::staging::Step>("Step");
    // Types in `meta` records.
    words.check::<Identity>("Identity");
    words.check::<HardState>("HardState");
    words.check::<Base>("Base");
    words.check::<Applied>("Applied");
    words.check::<(Position, Configuration)>("Configuration");
    words.check::<PrepareRecord>("Prepared");
    words.check::<(TxnId, Vec<Stamps>)>("Stamps");
    words.check::<(TxnId, OutcomeRecord)>("Outcome");
    words.check::<(TxnId, txn::server::staged::Staged)>("Staged");
    words.check::<(TxnId, u32, txn::server::staged::PortionRecord)>("PortionRecord");
    words.check::<Holdings>("Holdings");
    words.check::<Retention>("Retention");
    words.check::<Timestamp>("Horizon");
    words.check::<(NodeId, Timestamp)>("Granted");
    // Types in snapshots.
    words.check::<Vec<crate::snapshot::Piece>>("Pieces");
    // Types in the root group's rows, and in a node's copy of the map.
    words.check::<Founding>("Founding");
    words.check::<Descriptor>("Descriptor");
    words.check::<NodeInfo>("NodeInfo");
    words.check::<GroupId>("Holder");
    words.check::<(GroupId, String)>("Following");
    words.check::<PlacementOptions>("PlacementOptions");
    words.check::<Assignment>("Assignment");
    words.check::<bool>("Paused");
    words.check::<UniverseMap>("UniverseMap");
    words.end();
}

#[test]
fn a_call_with_terms_keeps_its_bytes() {
    let bytes = hex::decode(include_str!("../../tests/levels/5/words/call.txt").trim()).unwrap();
    let call = Call::decode(&bytes).unwrap().unwrap();
    assert_eq!(call.clone().into_message().encoded(), bytes);
    let ranges = vec![KeyRange::prefix(b"a"), KeyRange::prefix(b"x")];
    let read = RangeRead { is_backward: true, locks_page: true, ..RangeRead::new(ranges, 9) };
    assert_eq!(call.operation.selection(), Some(&Selection::Ranges(read)));
}

#[test]
fn an_envelope_keeps_its_bytes() {
    let bytes = hex::decode(include_str!("../../tests/levels/6/envelope.txt").trim()).unwrap();
    let message = Message::AskMinNext { group: GroupId(3), at: Timestamp::from_micros(7) };
    let envelope = Envelope::new(message.clone(), Pace { vote_ms: 900, round_trip_ms: 400 });
    assert_eq!(Envelope::decode(&bytes).as_ref(), Ok(&envelope));
    assert_eq!(envelope.encoded(), bytes);
    assert_eq!(Envelope::decode(&message.encoded()), Ok(message.into()));
}

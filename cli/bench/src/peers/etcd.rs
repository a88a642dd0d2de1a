//! `meridian bench etcd`: reads and writes single keys in an etcd cluster.

use super::super::Random;
use super::super::load::{during, each};
use super::super::results::{Files, Results};
use super::{HEADER, channel, internal_error, print, refused, some_seconds};
use bytes::Bytes;
use clap::{Args, value_parser};
use client::Error;
use command::exit::Exit;
use command::interrupt::{self, or_stopped};
use prost::Message;
use tonic::Request;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::Channel;
use tonic_prost::ProstCodec;

/// Arguments for `meridian bench etcd`.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Connect to these servers, without TLS.
    #[arg(long, value_name = "HOST:PORT,…", value_delimiter = ',', required = true)]
    connect: Vec<String>,
    /// Run this many clients at the same time; several numbers are measured one after another.
    #[arg(long, value_name = "N,N", default_value = "1,64", value_delimiter = ',',
          value_parser = value_parser!(u16).range(1..=4096))]
    clients: Vec<u16>,
    /// Measure each operation for this many seconds, per number of clients.
    #[arg(long, value_name = "S", default_value = "5", value_parser = value_parser!(u32).range(1..))]
    seconds: u32,
    /// Write this many keys before the reads.
    #[arg(long, value_name = "N", default_value = "10000",
          value_parser = value_parser!(u64).range(1..=10_000_000))]
    rows: u64,
    /// Store this many bytes under each key.
    #[arg(long, value_name = "N", default_value = "100",
          value_parser = value_parser!(u32).range(0..=1_000_000))]
    value_bytes: u32,
    #[command(flatten)]
    files: Files,
}

/// Number of clients that write the keys before the reads.
const FILLING: u16 = 64;

/// Runs the command.
///
/// # Errors
/// A server does not answer, a value is wrong, or Ctrl-C is pressed.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    interrupt::install_handler();
    or_stopped(measure(&arguments)).await
}

async fn measure(arguments: &Arguments) -> Result<(), Exit> {
    let mut results = Results::begin(&arguments.files)?;
    let servers = arguments.connect.iter().map(|address| channel(address));
    let keys = Keys {
        servers: servers.collect::<Result<Vec<Channel>, Exit>>()?,
        value_bytes: arguments.value_bytes as usize,
    };
    let filling = keys.clone();
    each(FILLING, arguments.rows, move |number| filling.clone().put("read", number)).await?;
    println!("{HEADER}");
    let mut written = 0;
    for clients in &arguments.clients {
        let end = || some_seconds(arguments.seconds);
        for (name, serializable) in [("linearizable", false), ("serializable", true)] {
            let keys = keys.clone();
            let rows = arguments.rows;
            let read = move |number| keys.clone().read(number, rows, serializable);
            let (load, ()) = during(*clients, end(), read).await?;
            print(name, *clients, &load, &mut results);
        }
        let keys = keys.clone();
        let first = written;
        let put = move |number| keys.clone().put("write", first + number);
        let (load, ()) = during(*clients, end(), put).await?;
        written += load.count() as u64;
        print("put", *clients, &load, &mut results);
    }
    results.end()
}

/// Reads and writes the keys used by a run. Cheap to clone.
#[derive(Clone)]
struct Keys {
    servers: Vec<Channel>,
    value_bytes: usize,
}

impl Keys {
    async fn put(self, folder: &'static str, number: u64) -> Result<(), Error> {
        let value = Random::new(number).bytes(self.value_bytes).into();
        let request = PutRequest { key: key(folder, number), value };
        let PutResponse {} = self.call(number, "/etcdserverpb.KV/Put", request).await?;
        Ok(())
    }

    /// Reads one of the keys that were written before the measurement, and checks its value.
    async fn read(self, number: u64, rows: u64, serializable: bool) -> Result<(), Error> {
        let row = Random::new(number).next() % rows;
        let request = RangeRequest { key: key("read", row), serializable };
        let answer: RangeResponse = self.call(number, "/etcdserverpb.KV/Range", request).await?;
        match &answer.kvs[..] {
            [found] if found.value == Random::new(row).bytes(self.value_bytes) => Ok(()),
            _ => Err(internal_error(format!("key {row} is missing or has a wrong value"))),
        }
    }

    async fn call<Q, A>(&self, number: u64, method: &'static str, request: Q) -> Result<A, Error>
    where
        Q: Message + 'static,
        A: Message + Default + 'static,
    {
        let server = &self.servers[number as usize % self.servers.len()];
        let mut client = Grpc::new(server.clone());
        client.ready().await.map_err(|error| refused(tonic::Status::from_error(error.into())))?;
        let path = PathAndQuery::from_static(method);
        let codec = ProstCodec::default();
        let answer = client.unary(Request::new(request), path, codec).await;
        answer.map(tonic::Response::into_inner).map_err(refused)
    }
}

fn key(folder: &str, number: u64) -> Bytes {
    format!("bench/{folder}/{number:012}").into()
}

// The parts of etcd's messages that the benchmark uses.

#[derive(Clone, PartialEq, Message)]
struct PutRequest {
    #[prost(bytes = "bytes", tag = "1")]
    key: Bytes,
    #[prost(bytes = "bytes", tag = "2")]
    value: Bytes,
}

#[derive(Clone, PartialEq, Message)]
struct PutResponse {}

#[derive(Clone, PartialEq, Message)]
struct RangeRequest {
    #[prost(bytes = "bytes", tag = "1")]
    key: Bytes,
    #[prost(bool, tag = "7")]
    serializable: bool,
}

#[derive(Clone, PartialEq, Message)]
struct RangeResponse {
    #[prost(message, repeated, tag = "2")]
    kvs: Vec<KeyValue>,
}

#[derive(Clone, PartialEq, Message)]
struct KeyValue {
    #[prost(bytes = "bytes", tag = "1")]
    key: Bytes,
    #[prost(bytes = "bytes", tag = "5")]
    value: Bytes,
}

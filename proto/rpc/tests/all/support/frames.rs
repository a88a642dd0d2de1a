//! Connections on which tests write frames by hand, following `docs/internals/frames.md`.

use super::Node;
use bytes::BufMut;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

// Connection purposes.
pub const FOR_CALLS: u8 = 1;
pub const FOR_LINK: u8 = 2;

// Frame kinds.
pub const ASK: u8 = 1;
pub const CONTROL: u8 = 2;
pub const CANCEL: u8 = 3;
pub const REPLY: u8 = 4;
pub const PART: u8 = 5;
pub const REFUSAL: u8 = 6;
pub const STOP: u8 = 7;
pub const ALIVE: u8 = 8;
pub const BATCH: u8 = 9;

pub fn frame(kind: u8, number: u64, content: &[u8]) -> Vec<u8> {
    let mut frame = Vec::new();
    frame.put_u32(content.len() as u32);
    frame.put_u8(kind);
    frame.put_u64(number);
    frame.put_slice(content);
    frame
}

/// The client end of a connection to a node.
pub struct Client(pub TcpStream);

impl Client {
    /// Connects to a node that supports frames. `purpose` is [`FOR_CALLS`] or [`FOR_LINK`].
    pub async fn connect(to: &Node, purpose: u8) -> Client {
        let mut stream = TcpStream::connect(to.address()).await.expect("a server listens");
        let question = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\x06\x04\0\0\0\0\0\xf0\x4d\0\0\0";
        stream.write_all(&[&question[..], &[purpose]].concat()).await.expect("sent");
        let mut welcome = [0; 8];
        stream.read_exact(&mut welcome).await.expect("an answer");
        assert_eq!(&welcome, b"MERIDIAN");
        Client(stream)
    }

    pub async fn send(&mut self, kind: u8, number: u64, content: &[u8]) {
        self.0.write_all(&frame(kind, number, content)).await.expect("sent");
    }

    /// Returns the next frame's kind, number and payload, or `None` if the server has closed the
    /// connection.
    pub async fn next(&mut self) -> Option<(u8, u64, Vec<u8>)> {
        loop {
            let length = self.0.read_u32().await.ok()?;
            let kind = self.0.read_u8().await.ok()?;
            let number = self.0.read_u64().await.ok()?;
            let mut content = vec![0; length as usize];
            self.0.read_exact(&mut content).await.ok()?;
            if kind != ALIVE {
                return Some((kind, number, content));
            }
        }
    }
}

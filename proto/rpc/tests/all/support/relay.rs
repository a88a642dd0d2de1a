//! A TCP relay in front of a node. The relay can hold back the bytes that are sent to the node.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

pub struct Relay {
    pub address: String,
    holds: watch::Sender<bool>,
    held: Arc<AtomicUsize>,
    connections: Arc<AtomicUsize>,
}

impl Relay {
    pub async fn to(end: String) -> Relay {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("bound").to_string();
        let relay = Relay {
            address,
            holds: watch::Sender::new(false),
            held: Arc::default(),
            connections: Arc::default(),
        };
        let holds = relay.holds.subscribe();
        let held = relay.held.clone();
        let connections = relay.connections.clone();
        tokio::spawn(async move {
            while let Ok((near, _)) = listener.accept().await {
                connections.fetch_add(1, Ordering::SeqCst);
                let far = TcpStream::connect(&end).await.expect("somebody listens");
                tokio::spawn(carry(near, far, holds.clone(), held.clone()));
            }
        });
        relay
    }

    /// Starts or stops holding back the bytes to the node. The other direction is always open.
    pub fn hold(&self, hold: bool) {
        self.holds.send_replace(hold);
    }

    /// The number of bytes that are held back now.
    pub fn held(&self) -> usize {
        self.held.load(Ordering::SeqCst)
    }

    /// The number of connections so far.
    pub fn connections(&self) -> usize {
        self.connections.load(Ordering::SeqCst)
    }
}

async fn carry(
    near: TcpStream,
    far: TcpStream,
    mut holds: watch::Receiver<bool>,
    held: Arc<AtomicUsize>,
) {
    let ((mut asks, mut hears), (mut answers, mut listens)) = (near.into_split(), far.into_split());
    let back = copy(&mut answers, &mut hears);
    let forth = async {
        let mut waiting = Vec::new();
        let mut buffer = vec![0; 64 << 10];
        loop {
            if !*holds.borrow_and_update() {
                if listens.write_all(&waiting).await.is_err() {
                    return;
                }
                waiting.clear();
            }
            held.store(waiting.len(), Ordering::SeqCst);
            tokio::select! {
                read = asks.read(&mut buffer) => match read {
                    Ok(0) | Err(_) => return,
                    Ok(length) => waiting.extend_from_slice(&buffer[..length]),
                },
                changed = holds.changed() => if changed.is_err() {
                    return;
                },
            }
        }
    };
    tokio::select! {
        _ = back => {}
        () = forth => {}
    }
}

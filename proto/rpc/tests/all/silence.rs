//! Connections that send nothing. This test runs in its own process because it searches the log for
//! a connection's address, and the system may soon reuse that address in another test.

use crate::support::certificates::Authority;
use crate::support::{Node, Plan, log, until};
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tracing::Level;

#[tokio::test]
async fn silent_connections_are_closed() {
    log::keep();
    let authority = Authority::new("silence");
    let node = Node::start(Plan::new(1).security(authority.node(1))).await;
    let mut silent = TcpStream::connect(node.address()).await.expect("a server listens");
    let me = silent.local_addr().expect("connected").to_string();
    assert!(
        matches!(silent.read(&mut [0]).await, Ok(0) | Err(_)),
        "the server closes the connection"
    );
    until("the reason", || log::has(Level::WARN, &[&me, "no handshake within 5 s"])).await;
    // A port probe is only logged at debug level.
    let probe = TcpStream::connect(node.address()).await.expect("a server listens");
    let me = probe.local_addr().expect("connected").to_string();
    drop(probe);
    until("its end", || log::has(Level::DEBUG, &[&me, "before it sent anything"])).await;
    assert_eq!(log::lines(&me).len(), 1);
}

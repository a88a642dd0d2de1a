//! Tells which account of this host is at the other end of a connection without TLS (U6).
//!
//! In a universe with users, only the server's own account and root are trusted there, because they
//! can read its folder anyway. The kernel lists the owner of each socket, so the other program sends
//! no proof. Only Linux has that list; elsewhere no account is trusted, and users need TLS.

use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering};

/// The state of a socket that listens.
const LISTEN: &str = "0A";

static IS_REQUIRED: AtomicBool = AtomicBool::new(false);

/// From now on, this process treats other accounts as strangers: as callers, and as servers.
pub fn require() {
    IS_REQUIRED.store(true, Ordering::Relaxed);
}

pub(crate) fn is_required() -> bool {
    IS_REQUIRED.load(Ordering::Relaxed)
}

/// Whether an account may act for this process.
pub(crate) fn is_trusted(uid: u32) -> bool {
    uid == 0 || uid == own()
}

/// The account of this process.
pub fn own() -> u32 {
    rustix::process::geteuid().as_raw()
}

/// The account that holds the socket at `caller`, which is connected to `server`.
pub(crate) fn of_caller(caller: SocketAddr, server: SocketAddr) -> Option<u32> {
    let is_same = |one: SocketAddr, other: SocketAddr| {
        (one.ip().to_canonical(), one.port()) == (other.ip().to_canonical(), other.port())
    };
    owner(|socket| is_same(socket.local, caller) && is_same(socket.remote, server))
}

/// The account that listens at an address of this host.
pub fn of_listener(address: SocketAddr) -> Option<u32> {
    owner(|Socket { local, listens, .. }| {
        let is_here = local.ip().is_unspecified() || local.ip() == address.ip();
        *listens && is_here && local.port() == address.port()
    })
}

/// A line of the kernel's list.
#[derive(Debug, PartialEq, Eq)]
struct Socket {
    local: SocketAddr,
    remote: SocketAddr,
    listens: bool,
    uid: u32,
}

/// The one account that holds the sockets which are sought.
fn owner(is_sought: impl Fn(&Socket) -> bool) -> Option<u32> {
    let look = || {
        let lists = ["/proc/self/net/tcp", "/proc/self/net/tcp6"].map(std::fs::read_to_string);
        let sockets = lists.iter().flatten().flat_map(|list| list.lines().filter_map(socket));
        Vec::from_iter(sockets.filter(&is_sought).map(|socket| socket.uid))
    };
    // A reading can miss a socket while others open and close.
    let owners = std::iter::repeat_with(look).take(3).find(|owners| !owners.is_empty())?;
    owners.iter().all(|uid| *uid == owners[0]).then_some(owners[0])
}

/// Returns `None` for a socket that its program has closed. The kernel lists those as root's.
fn socket(line: &str) -> Option<Socket> {
    let fields = Vec::from_iter(line.split_ascii_whitespace());
    let [_, local, remote, state, _, _, _, uid, _, inode, ..] = fields[..] else { return None };
    let (local, remote, uid) = (address(local)?, address(remote)?, uid.parse().ok()?);
    (inode != "0").then_some(Socket { local, remote, listens: state == LISTEN, uid })
}

/// An address is written as words of 32 bits, each in the byte order of this host.
fn address(text: &str) -> Option<SocketAddr> {
    let (words, port) = text.split_once(':')?;
    let word = |at: usize| {
        Some(u32::from_str_radix(words.get(8 * at..8 * at + 8)?, 16).ok()?.to_ne_bytes())
    };
    let ip = match words.len() {
        8 => IpAddr::from(word(0)?),
        _ => IpAddr::from(
            <[u8; 16]>::try_from([word(0)?, word(1)?, word(2)?, word(3)?].concat()).ok()?,
        ),
    };
    Some(SocketAddr::new(ip, u16::from_str_radix(port, 16).ok()?))
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;
    use std::net::{TcpListener, TcpStream};

    #[test]
    fn a_socket_has_an_owner_until_it_is_closed() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let server = listener.local_addr().unwrap();
        let client = TcpStream::connect(server).unwrap();
        let (_accepted, caller) = listener.accept().unwrap();
        assert_eq!([of_listener(server), of_caller(caller, server)], [Some(own()); 2]);
        drop(client);
        // The process of another test may hold a copy of the socket for a moment, while it starts.
        while let Some(uid) = of_caller(caller, server) {
            assert_eq!(uid, own());
        }
    }

    #[cfg(target_endian = "little")]
    #[test]
    fn lines_of_the_kernel_are_read() {
        let line = |local: &str, inode: u32| {
            socket(&format!("1: {local}:1BBD 0100007F:9C40 01 0:0 00:0 0 1000 0 {inode} 1"))
        };
        let (remote, listens, uid) = ("127.0.0.1:40000".parse().unwrap(), false, 1_000);
        for (written, local) in
            [("0100007F", "127.0.0.1:7101"), ("00000000000000000000000001000000", "[::1]:7101")]
        {
            let local = local.parse().unwrap();
            assert_eq!(line(written, 77), Some(Socket { local, remote, listens, uid }));
            assert_eq!(line(written, 0), None);
        }
    }
}

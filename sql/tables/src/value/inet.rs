//! The type `inet` (G41). A value is stored as its shortest text.

use crate::error::{Result, SqlState};
use core::net::IpAddr;
use std::fmt;

/// The address of a host, with its network.
#[derive(Clone, Copy, Debug)]
pub struct Inet {
    /// The host.
    pub address: IpAddr,
    /// The number of bits that name the network.
    pub bits: u8,
}

impl Inet {
    /// Reads `address` or `address/bits`.
    ///
    /// # Errors
    /// For any other text.
    pub fn parse(text: &str) -> Result<Inet> {
        let (address, bits) =
            text.split_once('/').map_or((text, None), |(address, bits)| (address, Some(bits)));
        let read = || {
            let host = Inet { address: address.parse().ok()?, bits: 0 };
            let bits = bits.map_or(Ok(host.width()), str::parse).ok()?;
            (bits <= host.width()).then_some(Inet { bits, ..host })
        };
        read().ok_or_else(|| {
            SqlState::InvalidTextRepresentation
                .error(format!("invalid input syntax for type inet: \"{text}\""))
        })
    }

    /// The number of bits of the address.
    pub fn width(self) -> u8 {
        if self.address.is_ipv4() { 32 } else { 128 }
    }

    /// The first bits of the address, followed by zeros.
    pub fn prefix(self, bits: u8) -> u128 {
        let all = match self.address {
            IpAddr::V4(address) => u128::from(address.to_bits()) << 96,
            IpAddr::V6(address) => address.to_bits(),
        };
        all & !u128::MAX.checked_shr(bits.into()).unwrap_or(0)
    }

    /// Bytes that sort by the family, the network, its size and the host.
    pub fn sort_key(self) -> Vec<u8> {
        [
            &[self.width()][..],
            &self.prefix(self.bits).to_be_bytes(),
            &[self.bits],
            &self.prefix(128).to_be_bytes(),
        ]
        .concat()
    }
}

impl fmt::Display for Inet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.bits == self.width() {
            self.address.fmt(f)
        } else {
            write!(f, "{}/{}", self.address, self.bits)
        }
    }
}

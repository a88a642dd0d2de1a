//! The `NET.…` functions for host names and IP addresses. An address is a BYTES value, 4 bytes long
//! for IPv4 and 16 for IPv6.

use crate::declarations::Declaration;
use crate::functions::out_of_range;
use crate::{Datum, Function};
use core::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use tables::Error;
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("NET.HOST")
            .help(Group::Network, "url", "the host in a URL, or NULL")
            .example("NET.HOST('https://www.example.com:8080/path?q=1')", "www.example.com")
            .scalar(&[signature(&[String], String, &NET_HOST)]),
        spanner("NET.IPV4_FROM_INT64")
            .help(Group::Network, "number", "the IPv4 address with this number as BYTES")
            .example("NET.IP_TO_STRING(NET.IPV4_FROM_INT64(3232235521))", "192.168.0.1")
            .scalar(&[signature(&[Int64], Bytes, &NET_IPV4_FROM_INT64)]),
        spanner("NET.IPV4_TO_INT64")
            .help(Group::Network, "address", "the number of an IPv4 address")
            .example(r"NET.IPV4_TO_INT64(b'\xc0\xa8\x00\x01')", "3232235521")
            .scalar(&[signature(&[Bytes], Int64, &NET_IPV4_TO_INT64)]),
        spanner("NET.IP_FROM_STRING")
            .help(Group::Network, "text", "an IP address as BYTES; fails for other texts")
            .example("NET.IP_FROM_STRING('48.49.50.51')", "b'0123'")
            .scalar(&[signature(&[String], Bytes, &NET_IP_FROM_STRING)]),
        spanner("NET.IP_NET_MASK")
            .help(Group::Network, "bytes, prefix", "the mask of a network, with 4 or 16 bytes")
            .example("NET.IP_TO_STRING(NET.IP_NET_MASK(4, 20))", "255.255.240.0")
            .scalar(&[signature(&[Int64, Int64], Bytes, &NET_IP_NET_MASK)]),
        spanner("NET.IP_TO_STRING")
            .help(Group::Network, "address", "the text of an IP address")
            .example(r"NET.IP_TO_STRING(b'\xc0\xa8\x00\x01')", "192.168.0.1")
            .scalar(&[signature(&[Bytes], String, &NET_IP_TO_STRING)]),
        spanner("NET.IP_TRUNC")
            .help(Group::Network, "address, prefix", "the network of an IP address")
            .example(
                "NET.IP_TO_STRING(NET.IP_TRUNC(NET.IP_FROM_STRING('10.1.2.3'), 8))",
                "10.0.0.0",
            )
            .scalar(&[signature(&[Bytes, Int64], Bytes, &NET_IP_TRUNC)]),
        spanner("NET.PUBLIC_SUFFIX")
            .help(Group::Network, "url", "the public suffix of the host in a URL, or NULL")
            .example("NET.PUBLIC_SUFFIX('https://www.example.co.uk/path')", "co.uk")
            .scalar(&[signature(&[String], String, &NET_PUBLIC_SUFFIX)]),
        spanner("NET.REG_DOMAIN")
            .help(Group::Network, "url", "the public suffix with the label before it, or NULL")
            .example("NET.REG_DOMAIN('https://www.example.co.uk/path')", "example.co.uk")
            .scalar(&[signature(&[String], String, &NET_REG_DOMAIN)]),
        spanner("NET.SAFE_IP_FROM_STRING")
            .help(Group::Network, "text", "an IP address as BYTES, or NULL")
            .example("NET.SAFE_IP_FROM_STRING('localhost') IS NULL", "true")
            .scalar(&[signature(&[String], Bytes, &NET_SAFE_IP_FROM_STRING)]),
    ]
};

/// The maximum number of labels in an ICANN rule in the Public Suffix List.
const SUFFIX_LABELS_MAX: usize = 5;

/// `NET.HOST(url)`.
pub static NET_HOST: Function =
    Function::new("NET.HOST", |_, of| Ok(host(of[0].text()?).into())).infallible();

/// `NET.PUBLIC_SUFFIX(url)`.
pub static NET_PUBLIC_SUFFIX: Function =
    Function::new("NET.PUBLIC_SUFFIX", |_, of| Ok(domain(of[0].text()?, 0).into())).infallible();

/// `NET.REG_DOMAIN(url)`.
pub static NET_REG_DOMAIN: Function =
    Function::new("NET.REG_DOMAIN", |_, of| Ok(domain(of[0].text()?, 1).into())).infallible();

/// `NET.IP_FROM_STRING(text)`.
pub static NET_IP_FROM_STRING: Function = Function::new("NET.IP_FROM_STRING", |_, of| {
    let text = of[0].text()?;
    read(text)
        .map(Datum::from)
        .ok_or_else(|| out_of_range(format!("'{text}' is not an IP address")))
});

/// `NET.SAFE_IP_FROM_STRING(text)`.
pub static NET_SAFE_IP_FROM_STRING: Function =
    Function::new("NET.SAFE_IP_FROM_STRING", |_, of| Ok(read(of[0].text()?).into())).infallible();

/// `NET.IP_TO_STRING(address)`.
pub static NET_IP_TO_STRING: Function =
    Function::new("NET.IP_TO_STRING", |_, of| Ok(written(address(&of[0])?).into()));

/// `NET.IP_NET_MASK(bytes, ones)`.
pub static NET_IP_NET_MASK: Function =
    Function::new("NET.IP_NET_MASK", |_, of| match of[0].int()? {
        length @ (4 | 16) => mask(length as usize, of[1].int()?).map(Datum::from),
        other => Err(length_error(other)),
    });

/// `NET.IP_TRUNC(address, ones)`.
pub static NET_IP_TRUNC: Function = Function::new("NET.IP_TRUNC", |_, of| {
    let octets = octets(address(&of[0])?);
    let mask = mask(octets.len(), of[1].int()?)?;
    let network = octets.iter().zip(mask).map(|(octet, mask)| octet & mask);
    Ok(Datum::Bytes(network.collect()))
});

/// `NET.IPV4_FROM_INT64(number)`. A negative number is read as a signed 32-bit integer.
pub static NET_IPV4_FROM_INT64: Function = Function::new("NET.IPV4_FROM_INT64", |_, of| {
    let number = of[0].int()?;
    let bits = u32::try_from(number).or_else(|_| i32::try_from(number).map(i32::cast_unsigned));
    let refusal = |_| out_of_range(format!("{number} has more bits than an IPv4 address"));
    Ok(Datum::Bytes(bits.map_err(refusal)?.to_be_bytes().into()))
});

/// `NET.IPV4_TO_INT64(address)`.
pub static NET_IPV4_TO_INT64: Function =
    Function::new("NET.IPV4_TO_INT64", |_, of| match address(&of[0])? {
        IpAddr::V4(address) => Ok(i64::from(address.to_bits()).into()),
        IpAddr::V6(address) => Err(out_of_range(format!("{address} is not an IPv4 address"))),
    });

/// Returns the host in a URL, without changing its spelling. Returns `None` if the URL has no host.
fn host(url: &str) -> Option<&str> {
    let url = url.trim();
    let is_scheme = |text: &str| {
        text.starts_with(|char: char| char.is_ascii_alphabetic())
            && text.chars().all(|char| char.is_ascii_alphanumeric() || "+-.".contains(char))
    };
    let rest = match url.split_once("//") {
        Some(("", rest)) => rest,
        Some((before, rest)) if before.strip_suffix(':').is_some_and(is_scheme) => rest,
        _ => url,
    };
    let authority = rest.split(['/', '?', '#']).next()?;
    let host = authority.rsplit('@').next()?;
    let end =
        if host.starts_with('[') { host.find(']').map(|end| end + 1) } else { host.find(':') };
    Some(&host[..end.unwrap_or(host.len())]).filter(|host| !host.is_empty())
}

/// Returns the public suffix of a URL's host, with `more` labels before it, in the original
/// spelling. Private suffixes such as `github.io` are ignored.
fn domain(url: &str, more: usize) -> Option<&str> {
    let host = host(url)?.trim_start_matches('.');
    let name = host.trim_end_matches('.');
    if name.contains("..") {
        return None;
    }
    // The start offsets of the last label, the last two labels, and so on.
    let starts = name.rmatch_indices('.').map(|(dot, _)| dot + 1).chain([0]);
    let starts: Vec<usize> = starts.take(SUFFIX_LABELS_MAX + more).collect();
    let mut rules = starts.iter().rev().filter_map(|start| psl2::analyze(&name[*start..]));
    let dots = rules.find(psl2::Info::is_icann)?.suffix().matches('.').count();
    let with_final_dot = host.len().min(name.len() + 1);
    starts.get(dots + more).map(|start| &host[*start..with_final_dot])
}

/// Formats an address. An IPv4 address embedded in an IPv6 address keeps its dotted notation:
/// `::1.2.3.4`.
fn written(address: IpAddr) -> String {
    if let IpAddr::V6(long) = address
        && let Ok(bits @ 0x1_0000..) = u32::try_from(long.to_bits())
    {
        return format!("::{}", Ipv4Addr::from_bits(bits));
    }
    address.to_string()
}

fn read(address: &str) -> Option<Vec<u8>> {
    address.parse().ok().map(octets)
}

fn octets(of: IpAddr) -> Vec<u8> {
    match of {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    }
}

fn address(of: &Datum) -> Result<IpAddr> {
    let bytes = of.bytes()?;
    if let Ok(octets) = <[u8; 4]>::try_from(bytes) {
        return Ok(Ipv4Addr::from(octets).into());
    }
    let octets = <[u8; 16]>::try_from(bytes);
    octets.map(|octets| Ipv6Addr::from(octets).into()).map_err(|_| length_error(bytes.len() as i64))
}

/// The error for an address that is not 4 or 16 bytes long.
fn length_error(length: i64) -> Error {
    out_of_range(format!("an IP address has 4 or 16 bytes, not {length}"))
}

/// Returns a network mask of `length` bytes. Its first `ones` bits are 1.
fn mask(length: usize, ones: i64) -> Result<Vec<u8>> {
    let bits = 8 * length;
    let ones = usize::try_from(ones).ok().filter(|ones| *ones <= bits).ok_or_else(|| {
        out_of_range(format!("the length of the prefix must be from 0 to {bits}, not {ones}"))
    })?;
    let byte = |index: usize| (0xff00_u32 >> ones.saturating_sub(8 * index).min(8)) as u8;
    Ok((0..length).map(byte).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_are_found() {
        for (url, expected) in [
            ("", None),
            ("http://", None),
            ("http://abc.xyz", Some("abc.xyz")),
            ("//user:password@a.b:80/path?query", Some("a.b")),
            ("https://[::1]:80", Some("[::1]")),
            ("http://例子.中国/", Some("例子.中国")),
            ("  www.Example.Co.UK  ", Some("www.Example.Co.UK")),
            ("example.com/a//b", Some("example.com")),
            ("example.com:8080?next=http://other.org", Some("example.com")),
            ("mailto:?to=&subject=&body=", Some("mailto")),
        ] {
            assert_eq!(host(url), expected, "{url}");
        }
    }
}

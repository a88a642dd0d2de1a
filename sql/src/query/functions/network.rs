//! The `NET.…` functions for host names and IP addresses. An address is a BYTES value, 4 bytes long
//! for IPv4 and 16 for IPv6.

use super::forms::{BYTES, Form, STRING, form, int, out_of_range, text, unchecked};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use tables::internal::Result;
use tables::{Error, Type, Value};

const INT: Type = Type::Int64;
/// The maximum number of labels in an ICANN rule in the Public Suffix List.
const SUFFIX_LABELS_MAX: usize = 5;

pub(super) const FORMS: &[Form] = &[
    form("net.host", &[STRING], STRING, |of| Ok(host(text(&of[0])?).into())),
    form("net.public_suffix", &[STRING], STRING, |of| Ok(domain(text(&of[0])?, 0).into())),
    form("net.reg_domain", &[STRING], STRING, |of| Ok(domain(text(&of[0])?, 1).into())),
    form("net.ip_from_string", &[STRING], BYTES, |of| {
        let written = text(&of[0])?;
        let refusal = || out_of_range(format!("'{written}' is not an IP address"));
        read(written).ok_or_else(refusal).map(Value::Bytes)
    }),
    form("net.safe_ip_from_string", &[STRING], BYTES, |of| Ok(read(text(&of[0])?).into())),
    form("net.ip_to_string", &[BYTES], STRING, |of| Ok(written(address(&of[0])?).into())),
    form("net.ip_net_mask", &[INT, INT], BYTES, |of| {
        let length = match int(&of[0])? {
            4 => 4,
            16 => 16,
            other => return Err(length_error(other)),
        };
        mask(length, int(&of[1])?).map(Value::Bytes)
    }),
    form("net.ip_trunc", &[BYTES, INT], BYTES, |of| {
        let octets = octets(address(&of[0])?);
        let mask = mask(octets.len(), int(&of[1])?)?;
        let network = octets.iter().zip(mask).map(|(octet, mask)| octet & mask);
        Ok(network.collect::<Vec<u8>>().into())
    }),
    form("net.ipv4_from_int64", &[INT], BYTES, |of| {
        // A negative number is read as a signed 32-bit integer.
        let number = int(&of[0])?;
        let bits = u32::try_from(number)
            .ok()
            .or_else(|| Some(i32::try_from(number).ok()?.cast_unsigned()));
        let refusal = || out_of_range(format!("{number} has more bits than an IPv4 address"));
        Ok(bits.ok_or_else(refusal)?.to_be_bytes().to_vec().into())
    }),
    form("net.ipv4_to_int64", &[BYTES], INT, |of| match address(&of[0])? {
        IpAddr::V4(address) => Ok(i64::from(address.to_bits()).into()),
        IpAddr::V6(address) => Err(out_of_range(format!("{address} is not an IPv4 address"))),
    }),
];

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

fn address(of: &Value) -> Result<IpAddr> {
    let Value::Bytes(bytes) = of else { return Err(unchecked()) };
    if let Ok(octets) = <[u8; 4]>::try_from(&bytes[..]) {
        return Ok(Ipv4Addr::from(octets).into());
    }
    let octets = <[u8; 16]>::try_from(&bytes[..]);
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

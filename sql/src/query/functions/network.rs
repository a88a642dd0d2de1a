//! The `NET.…` functions for host names and IP addresses. An address is a BYTES value, 4 bytes long
//! for IPv4 and 16 for IPv6.

use super::forms::{BYTES, Form, STRING, form};
use scalar::functions::strings as body;
use tables::Type;

const INT: Type = Type::Int64;

pub(super) const FORMS: &[Form] = &[
    form("net.host", &[STRING], STRING, &body::NET_HOST),
    form("net.public_suffix", &[STRING], STRING, &body::NET_PUBLIC_SUFFIX),
    form("net.reg_domain", &[STRING], STRING, &body::NET_REG_DOMAIN),
    form("net.ip_from_string", &[STRING], BYTES, &body::NET_IP_FROM_STRING),
    form("net.safe_ip_from_string", &[STRING], BYTES, &body::NET_SAFE_IP_FROM_STRING),
    form("net.ip_to_string", &[BYTES], STRING, &body::NET_IP_TO_STRING),
    form("net.ip_net_mask", &[INT, INT], BYTES, &body::NET_IP_NET_MASK),
    form("net.ip_trunc", &[BYTES, INT], BYTES, &body::NET_IP_TRUNC),
    form("net.ipv4_from_int64", &[INT], BYTES, &body::NET_IPV4_FROM_INT64),
    form("net.ipv4_to_int64", &[BYTES], INT, &body::NET_IPV4_TO_INT64),
];

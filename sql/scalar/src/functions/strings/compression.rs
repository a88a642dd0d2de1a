//! Compression with Zstandard.

use crate::declarations::Declaration;
use crate::functions::out_of_range;
use crate::{Datum, Function};
use std::io::{self, Read};
use tables::Result;
use tables::encoding::row::CELL_BYTES_MAX;
use zstd::zstd_safe::CParameter;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("ZSTD_COMPRESS")
            .help(Group::Bytes, "value[, level]", "a Zstandard frame; the levels are -5 to 22")
            .example("LENGTH(ZSTD_COMPRESS('tea'))", "12")
            .scalar(&[
                signature(&[String, Int64], Bytes, &COMPRESS).optional(1),
                signature(&[Bytes, Int64], Bytes, &COMPRESS).optional(1),
            ]),
        spanner("ZSTD_DECOMPRESS_TO_BYTES")
            .help(Group::Bytes, "bytes[, size_limit]", "the content of Zstandard frames")
            .example("LENGTH(ZSTD_DECOMPRESS_TO_BYTES(ZSTD_COMPRESS(b'tea')))", "3")
            .scalar(&[signature(&[Bytes, Int64], Bytes, &TO_BYTES).optional(1)]),
        spanner("ZSTD_DECOMPRESS_TO_STRING")
            .help(Group::Bytes, "bytes[, size_limit]", "the text in Zstandard frames")
            .example("ZSTD_DECOMPRESS_TO_STRING(ZSTD_COMPRESS('tea'))", "tea")
            .scalar(&[signature(&[Bytes, Int64], String, &TO_STRING).optional(1)]),
    ]
};

const DEFAULT_LEVEL: i64 = 3;

/// The logarithm of the size of the compressor's tables. The highest levels would otherwise take
/// hundreds of MiB.
const TABLE_LOG: u32 = 18;

/// The logarithm of the largest buffer that a frame may ask for. It holds the largest value.
const WINDOW_LOG_MAX: u32 = 24;

static COMPRESS: Function = Function::new("ZSTD_COMPRESS", |_, of| {
    let level = of.get(1).map_or(Ok(DEFAULT_LEVEL), Datum::int)?;
    if !(-5..=22).contains(&level) {
        return Err(out_of_range(format!("ZSTD_COMPRESS has the levels -5 to 22, not {level}")));
    }
    let frame = compress(of[0].bytes()?, level as i32);
    frame.map(Datum::from).map_err(|error| out_of_range(format!("ZSTD_COMPRESS: {error}")))
});

static TO_BYTES: Function =
    Function::new("ZSTD_DECOMPRESS_TO_BYTES", |_, of| content(of).map(Datum::from));

static TO_STRING: Function = Function::new("ZSTD_DECOMPRESS_TO_STRING", |_, of| {
    let text = String::from_utf8(content(of)?);
    text.map(Datum::from).map_err(|_| out_of_range("the decompressed value is not UTF-8"))
});

fn compress(bytes: &[u8], level: i32) -> io::Result<Vec<u8>> {
    let mut compressor = zstd::bulk::Compressor::new(level)?;
    compressor.set_parameter(CParameter::HashLog(TABLE_LOG))?;
    compressor.set_parameter(CParameter::ChainLog(TABLE_LOG))?;
    compressor.compress(bytes)
}

/// Decompresses the first argument. The second one can lower the limit on the result.
fn content(of: &[Datum]) -> Result<Vec<u8>> {
    let limit = u64::try_from(of.get(1).map_or(Ok(i64::MAX), Datum::int)?);
    let limit = limit.map_err(|_| out_of_range("size_limit must not be negative"))?;
    let limit = limit.min(CELL_BYTES_MAX as u64);
    let content = decompress(of[0].bytes()?, limit + 1)
        .map_err(|error| out_of_range(format!("cannot decompress the value: {error}")))?;
    if content.len() as u64 > limit {
        return Err(out_of_range(format!("the decompressed value is longer than {limit} bytes")));
    }
    Ok(content)
}

fn decompress(frames: &[u8], bytes_max: u64) -> io::Result<Vec<u8>> {
    let mut decoder = zstd::Decoder::with_buffer(frames)?;
    decoder.window_log_max(WINDOW_LOG_MAX)?;
    let mut content = Vec::new();
    decoder.take(bytes_max).read_to_end(&mut content)?;
    Ok(content)
}

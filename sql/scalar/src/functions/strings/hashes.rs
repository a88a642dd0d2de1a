//! Hashes of STRING and BYTES, and random UUIDs.

use crate::declarations::Declaration;
use crate::functions::casts;
use crate::{Call, Context, Datum, Function, Volatility};
use md5::Md5;
use sha1::Sha1;
use sha2::{Digest, Sha256, Sha512};
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        spanner("FARM_FINGERPRINT")
            .help(Group::Bytes, "value", "the FarmHash fingerprint as INT64")
            .example("FARM_FINGERPRINT('abc')", "2640714258260161385")
            .scalar(&[
                signature(&[String], Int64, &FARM_FINGERPRINT),
                signature(&[Bytes], Int64, &FARM_FINGERPRINT),
            ]),
        spanner("GENERATE_UUID")
            .help(Group::Other, "", "a random UUID as STRING")
            .example("GENERATE_UUID()", "")
            .scalar(&[signature(&[], String, &GENERATE_UUID)]),
        spanner("MD5")
            .help(Group::Bytes, "value", "the MD5 hash, which is not secure")
            .example("TO_HEX(MD5('abc'))", "900150983cd24fb0d6963f7d28e17f72")
            .scalar(&[signature(&[String], Bytes, &MD5), signature(&[Bytes], Bytes, &MD5)]),
        spanner("NEW_UUID")
            .help(Group::Other, "", "a random UUID")
            .example("NEW_UUID()", "")
            .scalar(&[signature(&[], Uuid, &NEW_UUID)]),
        spanner("SHA1")
            .help(Group::Bytes, "value", "the SHA-1 hash, which is not secure")
            .example("TO_HEX(SHA1('abc'))", "a9993e364706816aba3e25717850c26c9cd0d89d")
            .scalar(&[signature(&[String], Bytes, &SHA1), signature(&[Bytes], Bytes, &SHA1)]),
        spanner("SHA256")
            .help(Group::Bytes, "value", "the SHA-256 hash")
            .example("LEFT(TO_HEX(SHA256('abc')), 8)", "ba7816bf")
            .scalar(&[signature(&[String], Bytes, &SHA256), signature(&[Bytes], Bytes, &SHA256)]),
        spanner("SHA512")
            .help(Group::Bytes, "value", "the SHA-512 hash")
            .example("LEFT(TO_HEX(SHA512('abc')), 8)", "ddaf35a1")
            .scalar(&[signature(&[String], Bytes, &SHA512), signature(&[Bytes], Bytes, &SHA512)]),
    ]
};

/// `MD5`.
pub static MD5: Function = Function::new("MD5", hash::<Md5>).infallible();
/// `SHA1`.
pub static SHA1: Function = Function::new("SHA1", hash::<Sha1>).infallible();
/// `SHA256`.
pub static SHA256: Function = Function::new("SHA256", hash::<Sha256>).infallible();
/// `SHA512`.
pub static SHA512: Function = Function::new("SHA512", hash::<Sha512>).infallible();
/// `FARM_FINGERPRINT`.
pub static FARM_FINGERPRINT: Function = Function::new("FARM_FINGERPRINT", |_, of| {
    Ok(tables::fingerprint(of[0].bytes()?).cast_signed().into())
})
.infallible();

/// `NEW_UUID()`: a random UUID of version 4.
pub static NEW_UUID: Function = Function::new("NEW_UUID", |call, _| Ok(uuid(call.context)))
    .infallible()
    .with_volatility(Volatility::Volatile);
/// `GENERATE_UUID()`: the same as a STRING.
pub static GENERATE_UUID: Function =
    Function::new("GENERATE_UUID", |call, _| Ok(casts::text(&uuid(call.context), None)?.into()))
        .infallible()
        .with_volatility(Volatility::Volatile);

fn hash<D: Digest>(_: &Call<'_>, of: &[Datum]) -> Result<Datum> {
    Ok(Datum::from(&D::digest(of[0].bytes()?)[..]))
}

fn uuid(context: &Context<'_>) -> Datum {
    let bits = u128::from(context.random()) << 64 | u128::from(context.random());
    let mut bytes = bits.to_be_bytes();
    bytes[6] = bytes[6] & 0x0f | 0x40; // the version
    bytes[8] = bytes[8] & 0x3f | 0x80; // the variant
    Datum::Uuid(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uuids_depend_on_the_seed_and_the_call() {
        let context = Context::new(None, 0, 1);
        let first = uuid(&context);
        assert_eq!(first, uuid(&Context::new(None, 0, 1)));
        for other in [context, Context::new(None, 0, 2)] {
            assert_ne!(first, uuid(&other));
        }
        assert_eq!(first.to_string().split('-').nth(2).map(|group| &group[..1]), Some("4"));
    }
}

//! Hashes of STRING and BYTES, and random UUIDs.

use super::farm;
use crate::functions::casts;
use crate::{Call, Context, Datum, Function, Volatility};
use md5::Md5;
use sha1::Sha1;
use sha2::{Digest, Sha256, Sha512};
use tables::internal::Result;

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
    Ok(farm::fingerprint(of[0].bytes()?).cast_signed().into())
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

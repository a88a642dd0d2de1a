//! Reads the fields of a message. No bytes can make it panic.

use crate::postgres::input::violation;
use sql::postgres::{Formats, Request, Target};

/// The bytes of a message that have not been read yet.
pub(super) struct Body<'b>(pub &'b [u8]);

impl<'b> Body<'b> {
    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.0.split_off(..N)?.try_into().ok()
    }

    pub fn int(&mut self) -> Option<i32> {
        self.array().map(i32::from_be_bytes)
    }

    /// Bytes that end with a zero.
    fn bytes(&mut self) -> Option<&'b [u8]> {
        let end = self.0.iter().position(|byte| *byte == 0)?;
        self.0.split_off(..=end).map(|bytes| &bytes[..end])
    }

    pub fn text(&mut self) -> Option<&'b str> {
        str::from_utf8(self.bytes()?).ok()
    }

    fn list<T>(&mut self, mut item: impl FnMut(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        (0..u16::from_be_bytes(self.array()?)).map(|_| item(self)).collect()
    }

    fn formats(&mut self) -> Option<Formats> {
        self.list(|body| {
            body.array().map(u16::from_be_bytes).filter(|code| *code <= 1).map(|code| code == 1)
        })
        .map(Formats)
    }

    /// A value with its length. The inner `None` is NULL.
    pub fn value(&mut self) -> Option<Option<&'b [u8]>> {
        match self.int()? {
            -1 => Some(None),
            length => self.0.split_off(..usize::try_from(length).ok()?).map(Some),
        }
    }

    fn target(&mut self) -> Option<Target<'b>> {
        match self.array()? {
            [b'S'] => self.text().map(Target::Statement),
            [b'P'] => self.text().map(Target::Portal),
            _ => None,
        }
    }

    fn request(&mut self, kind: u8, is_last: bool) -> Option<Request<'b>> {
        Some(match kind {
            b'Q' => Request::Query(self.bytes()?),
            b'P' => Request::Parse {
                name: self.text()?,
                text: self.bytes()?,
                types: self.list(|body| body.array().map(u32::from_be_bytes))?,
            },
            b'B' => Request::Bind {
                portal: self.text()?,
                statement: self.text()?,
                formats: self.formats()?,
                values: self.list(Self::value)?,
                results: self.formats()?,
            },
            b'D' => Request::Describe(self.target()?),
            b'E' => Request::Execute {
                portal: self.text()?,
                limit: u64::try_from(self.int()?).ok().filter(|limit| *limit > 0),
                is_last,
            },
            b'C' => Request::Close(self.target()?),
            _ => return None,
        })
    }
}

/// `is_last` says that no statement follows this message before `Sync`.
pub(super) fn request(kind: u8, body: &[u8], is_last: bool) -> Request<'_> {
    let mut body = Body(body);
    let request = body.request(kind, is_last).filter(|_| body.0.is_empty());
    request.unwrap_or_else(|| Request::Invalid(violation("invalid message format")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_that_is_cut_or_too_long_is_invalid() {
        let bind = b"p\0s\0\0\x01\0\x01\0\x02\xff\xff\xff\xff\0\0\0\x02hi\0\0";
        let Request::Bind { portal: "p", statement: "s", formats, values, .. } =
            request(b'B', bind, false)
        else {
            panic!("it is valid")
        };
        assert_eq!((formats.is_binary(1), values), (true, vec![None, Some(&b"hi"[..])]));
        let longer = [&bind[..], b"x"].concat();
        for body in (0..bind.len()).map(|length| &bind[..length]).chain([&longer[..]]) {
            assert!(matches!(request(b'B', body, false), Request::Invalid(_)), "{body:?}");
        }
    }
}

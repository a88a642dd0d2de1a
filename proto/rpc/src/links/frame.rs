//! Link frames, each holding several messages and one checksum.

use crate::wire::Frame;
use bytes::Bytes;
use crc32fast::Hasher;

/// Builds a frame from `messages`, in order, and adds their checksum.
pub(crate) fn frame(messages: Vec<Bytes>) -> Frame {
    let checksum = checksum(&messages);
    Frame { hello: None, messages, checksum }
}

/// Extracts the messages from a frame. A link's first frame, which holds the `Hello`, is handled
/// elsewhere.
///
/// # Errors
/// Fails if the frame is damaged or unexpected. The link must then be closed.
pub(crate) fn messages(frame: Frame) -> Result<Vec<Bytes>, String> {
    if frame.hello.is_some() {
        return Err("a second Hello".into());
    }
    if checksum(&frame.messages) == frame.checksum {
        Ok(frame.messages)
    } else {
        Err(format!("bad checksum of a frame of {} messages", frame.messages.len()))
    }
}

/// CRC-32 over every message and its length. TCP's checksum misses some damaged segments, and does
/// not detect memory errors in hosts and routers.
fn checksum(messages: &[Bytes]) -> u32 {
    let mut hasher = Hasher::new();
    for message in messages {
        hasher.update(message);
        hasher.update(&(message.len() as u64).to_be_bytes());
    }
    hasher.finalize()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_messages_are_detected() {
        let whole = frame(vec![Bytes::from_static(b"ab"), Bytes::from_static(b"c")]);
        assert_eq!(messages(whole.clone()).expect("whole").len(), 2);
        let mut cut = whole.clone();
        cut.messages = vec![Bytes::from_static(b"a"), Bytes::from_static(b"bc")];
        assert!(messages(cut).expect_err("another cut").contains("checksum"));
        let mut flipped = whole.clone();
        flipped.messages[0] = Bytes::from_static(b"aB");
        assert!(messages(flipped).is_err());
        let mut shorter = whole.clone();
        shorter.messages.pop();
        assert!(messages(shorter).is_err());
        let hello = Frame { hello: Some(Default::default()), ..whole };
        assert!(messages(hello).expect_err("hello").contains("Hello"));
    }
}

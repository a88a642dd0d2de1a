//! A message between servers, with the pace and the run of its sender.

use crate::peers::Run;
use crate::server::Message;
use proto::codec::CodecError;
use proto::codec::Extended;
use proto::level::Encoded;
use serde::{Deserialize, Serialize};

/// What a server says about its timing with each message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pace {
    /// A vote that the message grants lasts at least this long (L8).
    pub vote_ms: u32,
    /// The longest round trip that the sender has measured itself. Only leaders can measure.
    pub round_trip_ms: u32,
}

/// An addition to a message, as it is sent.
#[derive(Serialize, Deserialize)]
enum Extra {
    Pace(Pace),
    Run(Run),
}

/// A message and the pace of its sender.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Envelope {
    /// The message.
    pub message: Message,
    /// Without it, a vote lasts [`lease_ms`](crate::Settings::lease_ms),
    /// and no vote is shorter. So it is always safe to leave the pace out.
    pub pace: Option<Pace>,
    /// The sender's run (Y2). `None` within a process.
    pub run: Option<Run>,
}

impl Envelope {
    /// Puts a message into an envelope.
    pub fn new(message: Message, pace: Pace) -> Envelope {
        Envelope { message, pace: Some(pace), run: None }
    }

    /// Decodes a message with or without extras.
    ///
    /// # Errors
    /// The bytes are damaged, or from a newer program.
    pub fn decode(bytes: &[u8]) -> Result<Envelope, CodecError> {
        let (message, extras): (Message, _) = Extended::decode(bytes)?.into_parts();
        let mut envelope = Envelope::from(message);
        for extra in extras {
            match extra {
                Extra::Pace(pace) => envelope.pace = Some(pace),
                Extra::Run(run) => envelope.run = Some(run),
            }
        }
        Ok(envelope)
    }
}

impl From<Message> for Envelope {
    fn from(message: Message) -> Envelope {
        Envelope { message, pace: None, run: None }
    }
}

impl Encoded for Envelope {
    fn encoded(&self) -> Vec<u8> {
        let extras = self.pace.map(Extra::Pace).into_iter().chain(self.run.map(Extra::Run));
        Extended::new(&self.message, extras.collect()).encode()
    }
}

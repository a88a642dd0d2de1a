//! A client in the same process, for the simulator and the checkers.

use super::{Client, Connection, Formats, Reply, Report, Request, Target};
use futures::future::{BoxFuture, ready};
use tables::Result;

/// What a connection has answered to one batch.
#[derive(Debug, Default)]
pub struct Transcript {
    /// The names of the columns of the last result, if there was one.
    pub names: Option<Vec<String>>,
    /// The OIDs of the types of the last result.
    pub types: Vec<u32>,
    /// The rows of all statements, as texts.
    pub rows: Vec<Vec<Option<String>>>,
    /// The tag of each statement that has succeeded.
    pub tags: Vec<String>,
    /// The error that has ended the batch.
    pub error: Option<Report>,
    /// The data for a `COPY`.
    input: Option<Vec<u8>>,
    /// The statements of the batch that follow the running one.
    later: Vec<String>,
}

impl Connection {
    /// Sends a simple query. A `COPY` in it gets `input`.
    pub async fn ask(&mut self, script: &str, input: &str) -> Transcript {
        let mut client = Transcript { input: Some(input.into()), ..Transcript::default() };
        self.handle(Request::Query(script.as_bytes()), &mut client).await;
        client
    }

    /// Sends statements without parameters through the extended protocol, and then one `Sync`.
    pub async fn ask_extended(&mut self, statements: &[&str]) -> Transcript {
        let mut client = Transcript::default();
        for (index, text) in statements.iter().enumerate() {
            client.later = statements[index + 1..].iter().map(|text| (*text).to_owned()).collect();
            self.send_extended(text, &[], index + 1 == statements.len(), &mut client).await;
        }
        self.handle(Request::Sync, &mut client).await;
        client
    }

    /// Sends one statement with the texts of its parameters.
    pub async fn ask_with(&mut self, text: &str, values: &[String]) -> Transcript {
        let mut client = Transcript::default();
        self.send_extended(text, values, true, &mut client).await;
        self.handle(Request::Sync, &mut client).await;
        client
    }

    /// Plans the next statements with these settings, and lets their scans count all rows.
    pub fn vary(&mut self, settings: Option<engine::Settings>) {
        self.varied = settings.map(Box::new);
    }

    async fn send_extended(
        &mut self,
        text: &str,
        values: &[String],
        is_last: bool,
        client: &mut Transcript,
    ) {
        for request in requests(text, values, is_last) {
            self.handle(request, client).await;
        }
    }
}

fn requests<'r>(text: &'r str, values: &'r [String], is_last: bool) -> [Request<'r>; 4] {
    let [formats, results] = [Formats::default(), Formats::default()];
    let values = values.iter().map(|value| Some(value.as_bytes())).collect();
    [
        Request::Parse { name: "", text: text.as_bytes(), types: Vec::new() },
        Request::Bind { portal: "", statement: "", formats, values, results },
        Request::Describe(Target::Portal("")),
        Request::Execute { portal: "", limit: None, is_last },
    ]
}

fn values(row: &[u8]) -> Vec<Option<String>> {
    let (mut values, mut rest) = (Vec::new(), &row[size_of::<i16>()..]);
    while let Some((length, after)) = rest.split_first_chunk() {
        let length = usize::try_from(i32::from_be_bytes(*length)).ok();
        values.push(length.map(|length| String::from_utf8_lossy(&after[..length]).into_owned()));
        rest = &after[length.unwrap_or(0)..];
    }
    values
}

impl Client for Transcript {
    fn send(&mut self, reply: Reply<'_>) {
        match reply {
            Reply::Columns(columns, _) => {
                self.names = Some(columns.iter().map(|column| column.name.clone()).collect());
                self.types = columns.iter().map(|column| column.type_oid).collect();
            }
            Reply::Row(row) => self.rows.push(values(row)),
            Reply::Done(tag) => self.tags.push(tag.to_owned()),
            Reply::Error(report) => self.error = Some(report.clone()),
            _ => {}
        }
    }

    fn pace(&mut self) -> Option<BoxFuture<'_, Result<()>>> {
        None
    }

    fn copied(&mut self) -> BoxFuture<'_, Result<Option<Vec<u8>>>> {
        Box::pin(ready(Ok(self.input.take())))
    }

    fn arrived(&self) -> Vec<Request<'_>> {
        self.later.iter().flat_map(|text| requests(text, &[], false)).collect()
    }
}

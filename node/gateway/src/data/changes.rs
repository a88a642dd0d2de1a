//! `SELECT ChangeRecord FROM READ_s(…)`, which reads a change stream (F14 to F17).
//!
//! Clients hold rows back until a resume token arrives, so each row has one. It names a commit
//! timestamp and the number of its records that were sent, so any server accepts it.

use super::chunks::cut;
use super::records;
use super::results::{MESSAGE_BYTES, Sender};
use crate::convert::failure::{self, Request};
use crate::gateway::Session;
use bytes::{Buf, BufMut, Bytes};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::transaction_options::Mode;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::transaction_options::read_only::TimestampBound as Wanted;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::transaction_selector::Selector;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::{
    ExecuteSqlRequest, PartialResultSet, ResultSetMetadata, StructType,
};
use sql::Parsed;
use sql::catalog::Dialect;
use sql::{Code, Params, Value, Watch};
use std::ops::RangeInclusive;
use std::time::Duration;
use tonic::Status;
use truetime::Timestamp;
use txn::client::TimestampBound;

const HEARTBEAT_MS: RangeInclusive<u64> = 100..=300_000;
/// How far in the future a start may be.
const AHEAD_MAX: Duration = Duration::from_secs(600);
/// The length of a resume token. Those of other queries are longer.
const TOKEN_BYTES: usize = 12;
/// Stands for all records of a timestamp.
const ALL: u32 = u32::MAX;
const MICROSECOND: Duration = Duration::from_micros(1);

/// The checked arguments of a call.
struct Arguments {
    /// The start, as it was given.
    start: Value,
    /// The timestamp before the first one that is wanted (F15).
    after: Timestamp,
    until: Timestamp,
    partition: Option<String>,
    heartbeat: Duration,
}

/// Sends rows to the client.
struct Output<'s> {
    sender: &'s Sender,
    metadata: Option<ResultSetMetadata>,
    dialect: Dialect,
    /// The type of a row in GoogleSQL.
    row_type: StructType,
}

/// Whether a resume token is that of a change stream.
pub(super) fn is_token(token: &Bytes) -> bool {
    token.len() == TOKEN_BYTES
}

pub(super) fn misused() -> Status {
    failure::invalid(
        "Change stream queries must be strong reads executed via single use transactions using the ExecuteStreamingSql API",
    )
}

/// Answers a query. `call` has the name of the stream, and the query for its arguments.
pub(super) async fn read(
    session: &Session,
    request: &ExecuteSqlRequest,
    (stream, arguments): (String, Parsed),
    params: &Params,
    sender: &Sender,
) -> Result<(), Status> {
    if !is_strong_and_single(request) {
        return Err(misused());
    }
    let Arguments { start, after, until, partition, heartbeat } =
        evaluate(session, &arguments, params).await?;
    let resume = match request.resume_token.clone() {
        token if token.is_empty() => None,
        mut token if is_token(&token) => {
            Some((Timestamp::from_micros(token.get_u64()), token.get_u32()))
        }
        _ => return Err(failure::invalid("The resume token belongs to another query")),
    };
    let position =
        resume.map_or(after, |(at, sent)| if sent == ALL { at } else { at.minus(MICROSECOND) });
    let watch = session
        .database
        .watch(&stream)
        .after(position.max(after))
        .until(until)
        .heartbeat(heartbeat)
        .start()
        .await;
    let watch = watch.map_err(|error| match error.code() {
        Code::UnknownObject => {
            failure::invalid(format!("Table-valued function not found: READ_{stream}"))
        }
        _ => failure::status(&error, Request::Sql),
    })?;
    let token = format!("{}-{stream}-{}", session.database.name(), watch.id()).to_lowercase();
    let (dialect, row_type) = (session.database.dialect(), records::row_type());
    let sent_type = match dialect {
        Dialect::GoogleSql => row_type.clone(),
        Dialect::Postgres => records::json_row_type(&stream),
    };
    let metadata = ResultSetMetadata { row_type: Some(sent_type), ..Default::default() };
    let mut output =
        Output { sender, metadata: resume.is_none().then_some(metadata), dialect, row_type };
    match partition {
        None if resume.is_some() => {}
        None => output.send(records::child(start, &token), after, ALL).await?,
        Some(own) if own == token => {
            tokio::select! {
                biased;
                () = sender.closed() => return Ok(()),
                ended = output.follow(watch, resume) => ended?,
            }
        }
        Some(_) => {
            return Err(failure::invalid(
                "The partition_token does not belong to this change stream",
            ));
        }
    }
    output.message(PartialResultSet { last: true, ..Default::default() }).await
}

fn is_strong_and_single(request: &ExecuteSqlRequest) -> bool {
    match request.transaction.as_ref().and_then(|of| of.selector.as_ref()) {
        None => true,
        Some(Selector::SingleUse(options)) => match &options.mode {
            Some(Mode::ReadOnly(mode)) => {
                matches!(mode.timestamp_bound, None | Some(Wanted::Strong(_)))
            }
            mode => mode.is_none(),
        },
        // Some clients resume with the empty id of their single-use transaction.
        Some(Selector::Id(id)) => id.is_empty() && is_token(&request.resume_token),
        Some(Selector::Begin(_)) => false,
    }
}

async fn evaluate(session: &Session, query: &Parsed, params: &Params) -> Result<Arguments, Status> {
    let found = async {
        let reads = session.database.begin_read_only(TimestampBound::Strong).await?;
        let row = reads.run_parsed(query, params).await?.collect().await?.concat();
        Ok::<_, sql::Error>((row, session.database.client().now()?.latest()))
    };
    let (row, now) = found.await.map_err(|error| failure::of_statement(&error, query.text()))?;
    let [start, end, partition, Value::Int64(heartbeat)] = &row[..] else {
        return Err(failure::invalid("heartbeat_milliseconds must not be null"));
    };
    let heartbeat = u64::try_from(*heartbeat).ok().filter(|ms| HEARTBEAT_MS.contains(ms));
    let heartbeat = heartbeat.ok_or_else(|| {
        Status::out_of_range("heartbeat_milliseconds must be within min 100 and max 300000")
    })?;
    let first =
        start.timestamp().ok_or_else(|| failure::invalid("start_timestamp must not be null"))?;
    let last = end.timestamp();
    if last.is_some_and(|last| last < first) {
        return Err(failure::invalid(
            "If end_timestamp is specified, start_timestamp must be <= end_timestamp",
        ));
    }
    let at = |micros: i64| Timestamp::from_micros(micros.max(0).cast_unsigned());
    let after = at(first.micros - i64::from(first.nanos == 0));
    if after.since(now) > AHEAD_MAX {
        return Err(Status::out_of_range("Specified start_timestamp is too far in the future"));
    }
    Ok(Arguments {
        start: start.clone(),
        after,
        until: last.map_or(Timestamp::MAX, |last| at(last.micros)),
        partition: (!partition.is_null()).then(|| partition.to_string()),
        heartbeat: Duration::from_millis(heartbeat),
    })
}

impl Output<'_> {
    /// Sends the records after `resume`. A client that stops reading stops this loop too.
    async fn follow(
        &mut self,
        mut watch: Watch,
        resume: Option<(Timestamp, u32)>,
    ) -> Result<(), Status> {
        watch.in_pages();
        // The number of records of this timestamp so far.
        let mut sent = 0;
        while let Some(batch) =
            watch.next().await.map_err(|error| failure::status(&error, Request::Sql))?
        {
            let at = batch.timestamp();
            if batch.records().is_empty() && sent == 0 {
                self.send(records::heartbeat(at), at, ALL).await?;
            }
            let skipped = resume.filter(|(own, _)| *own == at).map_or(0, |(_, sent)| sent);
            for record in batch.records() {
                sent += 1;
                if sent > skipped {
                    self.send(records::data(at, record, self.dialect), at, sent).await?;
                }
            }
            if !batch.continues() {
                sent = 0;
            }
        }
        Ok(())
    }

    async fn send(
        &mut self,
        row: prost_types::Value,
        at: Timestamp,
        sent: u32,
    ) -> Result<(), Status> {
        let mut rest = Some(match self.dialect {
            Dialect::GoogleSql => row,
            Dialect::Postgres => records::in_json(row, &self.row_type),
        });
        while let Some(value) = rest {
            let part;
            (part, rest) = cut(value, MESSAGE_BYTES);
            let mut token = Vec::new();
            if rest.is_none() {
                token.put_u64(at.micros());
                token.put_u32(sent);
            }
            let (chunked_value, resume_token) = (rest.is_some(), token.into());
            self.message(PartialResultSet {
                values: vec![part],
                chunked_value,
                resume_token,
                ..Default::default()
            })
            .await?;
        }
        Ok(())
    }

    async fn message(&mut self, message: PartialResultSet) -> Result<(), Status> {
        let sent = self
            .sender
            .send(Ok(PartialResultSet { metadata: self.metadata.take(), ..message }))
            .await;
        sent.map_err(|_| Status::cancelled("The client has disconnected"))
    }
}

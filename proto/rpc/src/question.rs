//! Both ends of the `Questions` service (`proto/question.proto`). Most questions are rare, so
//! each has its own connection.

use crate::connection::CallError;
use crate::dial::{Dialled, Target, channel};
use crate::security::Security;
use crate::server::{Backend, caller};
use proto::Error;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};
use tonic::transport::Channel;
use tonic::{Code, Request, Response, Status, async_trait};
use wire::questions_client::QuestionsClient;
use wire::questions_server::{Questions, QuestionsServer};
use wire::{Answer, Question};

#[allow(dead_code, missing_docs, clippy::all)]
mod wire {
    tonic::include_proto!("meridian.question.v1");
}

/// The timeout for opening the connection.
const CONNECT_WITHIN: Duration = Duration::from_secs(3);
/// The maximum size of an answer, in bytes.
const ANSWER_BYTES_MAX: usize = 64 << 20;

/// Asks a server of the universe `cluster`.
///
/// # Errors
/// See [`CallError`].
pub async fn ask(
    to: &Target,
    security: &Security,
    cluster: &str,
    text: String,
    within: Duration,
) -> Result<String, CallError> {
    let began = Instant::now();
    let mut line = Line::open(to, security, within).await?;
    line.ask(cluster, text, within.saturating_sub(began.elapsed())).await
}

/// A connection for several questions.
pub struct Line {
    to: Target,
    dialled: Dialled<Channel>,
}

impl Line {
    /// Connects to a server.
    ///
    /// # Errors
    /// [`CallError::Unreachable`].
    pub async fn open(
        to: &Target,
        security: &Security,
        within: Duration,
    ) -> Result<Line, CallError> {
        let limit = CONNECT_WITHIN.min(within);
        let dialled =
            timeout(limit, channel(to, security)).await.unwrap_or_else(|_| Err(late(limit)));
        let dialled =
            dialled.map_err(|reason| CallError::Unreachable { to: to.clone(), reason })?;
        Ok(Line { to: to.clone(), dialled })
    }

    /// Like [`ask`], on this connection.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn ask(
        &mut self,
        cluster: &str,
        text: String,
        within: Duration,
    ) -> Result<String, CallError> {
        let Dialled { client, state } = &self.dialled;
        let mut client =
            QuestionsClient::new(client.clone()).max_decoding_message_size(ANSWER_BYTES_MAX);
        let asked = client.ask(Question { cluster: cluster.to_owned(), text });
        let lost = |reason| CallError::Lost { to: self.to.clone(), reason };
        match timeout(within, asked).await.map_err(|_| lost(late(within)))? {
            Ok(answer) => Ok(answer.into_inner().text),
            Err(status) if status.code() == Code::FailedPrecondition => {
                Err(Error::FailedPrecondition(status.message().to_owned()).into())
            }
            Err(status) => Err(lost(state.broken().unwrap_or_else(|| status.message().to_owned()))),
        }
    }
}

fn late(limit: Duration) -> String {
    format!("no answer within {} ms", limit.as_millis())
}

/// The service that passes questions to `handler`.
pub(crate) fn service(handler: Arc<dyn Backend>) -> QuestionsServer<Service> {
    QuestionsServer::new(Service { handler })
}

pub(crate) struct Service {
    handler: Arc<dyn Backend>,
}

#[async_trait]
impl Questions for Service {
    async fn ask(&self, request: Request<Question>) -> Result<Response<Answer>, Status> {
        let caller = caller(&request)?;
        // A full server answers too: its peers' probes must not take it for unreachable.
        let Question { cluster, text } = request.get_ref();
        if *cluster != self.handler.cluster() {
            return Err(Status::failed_precondition("the server belongs to another universe"));
        }
        let answer = self.handler.answer(caller, text).await;
        let text = answer.map_err(|error| Status::failed_precondition(error.to_string()))?;
        Ok(Response::new(Answer { text }))
    }
}

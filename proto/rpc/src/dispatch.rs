//! Gives each gRPC request to its service. The router of tonic would bring a web framework into
//! every program that connects.

use std::convert::Infallible;
use std::task::{Context, Poll};
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tonic::codegen::{BoxFuture, Service};
use tonic::server::NamedService;

/// A service that tonic has generated. It is always ready.
pub(crate) trait Generated:
    Service<Request<Body>, Response = Response<Body>, Error = Infallible, Future = Answer>
    + NamedService
{
}

impl<S> Generated for S where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible, Future = Answer>
        + NamedService
{
}

type Answer = BoxFuture<Response<Body>, Infallible>;

/// The three services of a port.
#[derive(Clone)]
pub(crate) struct Dispatch<M, D, Q> {
    /// It also answers unknown paths, with `UNIMPLEMENTED`.
    pub meridian: M,
    pub disk: D,
    pub questions: Q,
}

impl<M: Generated, D: Generated, Q: Generated> Service<Request<Body>> for Dispatch<M, D, Q> {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Answer;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Answer {
        match request.uri().path().split('/').nth(1) {
            Some(name) if name == D::NAME => self.disk.call(request),
            Some(name) if name == Q::NAME => self.questions.call(request),
            _ => self.meridian.call(request),
        }
    }
}

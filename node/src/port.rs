//! A port beside the node's own.

use crate::Error;
use std::net::SocketAddr;
use tokio::net::TcpListener;

/// A port that is bound, but not served yet. Connections wait until it is.
pub(crate) struct Port {
    /// The flag that names the port.
    flag: &'static str,
    pub address: SocketAddr,
    /// A socket of Tokio belongs to one runtime, so the runtime that serves it converts it.
    listener: std::net::TcpListener,
}

impl Port {
    /// Binds the address that `flag` has given.
    pub async fn bind(flag: &'static str, address: &str) -> Result<Port, Error> {
        let bind = async {
            let listener = TcpListener::bind(address).await?.into_std()?;
            Ok::<_, std::io::Error>(Port { flag, address: listener.local_addr()?, listener })
        };
        bind.await.map_err(|error| Error::Port {
            flag,
            address: address.to_owned(),
            cause: error.to_string(),
        })
    }

    /// Serves the port until `serve` ends, on the runtime that polls this future.
    pub async fn serve<F, E>(self, serve: impl FnOnce(TcpListener) -> F) -> Result<(), Error>
    where
        F: Future<Output = Result<(), E>>,
        E: ToString,
    {
        let Port { flag, address, listener } = self;
        let failed = |cause| Error::Port { flag, address: address.to_string(), cause };
        let listener =
            TcpListener::from_std(listener).map_err(|error| failed(error.to_string()))?;
        serve(listener).await.map_err(|error| failed(error.to_string()))
    }
}

//! The transport between the two agents of a database: signed JSON over plain HTTP.
//!
//! The messages hold no secret, but a forged one could extend a lease or delay a promotion. Each
//! agent therefore signs what it sends, and the controllers distribute the public keys.

use std::io::ErrorKind;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use biplane_files::write_through;
use biplane_model::Address;
use biplane_net::names::Names;
use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::HOST;
use hyper::{HeaderMap, Request, StatusCode};
use hyper_util::rt::TokioIo;
use ring::rand::SystemRandom;
use ring::signature::{ED25519, Ed25519KeyPair, KeyPair as _, UnparsedPublicKey};
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use super::kept::AgentStoreError;
use super::limits::{APP_REQUEST_BYTES, PEER_BODY_BYTES, PEER_TIMEOUT};

/// The path at which an agent answers the other one.
pub(super) const PATH: &str = "/peer";
/// The header with the signature of the body, in Base64.
pub(super) const SIGNATURE: &str = "biplane-signature";
/// The name of the key file in the agent's data directory.
const KEY_FILE: &str = "peer.key";

/// An agent's Ed25519 key.
#[derive(Debug)]
pub struct PeerKey(Ed25519KeyPair);

impl PeerKey {
    /// Reads the key in `dir`, or creates it. The caller must hold the lock of `FenceStore`.
    ///
    /// # Errors
    /// Fails if the file cannot be read or written, or holds no key.
    pub fn open(dir: &Path) -> Result<Self, AgentStoreError> {
        let file = dir.join(KEY_FILE);
        let create = || {
            let key = Ed25519KeyPair::generate_pkcs8(&SystemRandom::new());
            let key = key.map_err(|_| std::io::Error::other("the system has no entropy"))?;
            write_through(&file, &file.with_extension("key.new"), key.as_ref())?;
            Ok(key.as_ref().to_vec())
        };
        let bytes = match std::fs::read(&file) {
            Err(error) if error.kind() == ErrorKind::NotFound => create(),
            read => read,
        };
        let bytes = bytes.map_err(|why| AgentStoreError::File { file: file.clone(), why })?;
        Ed25519KeyPair::from_pkcs8(&bytes).map(Self).map_err(|_| AgentStoreError::Unreadable {
            file,
            why: "it holds no key; make sure that a controller can receive a new one".to_owned(),
        })
    }

    /// Returns the public key, in Base64.
    pub fn public(&self) -> String {
        STANDARD.encode(self.0.public_key())
    }

    pub fn sign(&self, body: Vec<u8>) -> Signed {
        Signed { signature: STANDARD.encode(self.0.sign(&body)), body: body.into() }
    }
}

/// A message, and the signature that came with it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Signed {
    pub body: Bytes,
    pub(super) signature: String,
}

impl Signed {
    /// Returns whether the owner of the public key `key` has signed exactly this body.
    pub fn is_by(&self, key: &str) -> bool {
        let decoded = STANDARD.decode(key).ok().zip(STANDARD.decode(&self.signature).ok());
        decoded.is_some_and(|(key, signature)| {
            UnparsedPublicKey::new(&ED25519, key).verify(&self.body, &signature).is_ok()
        })
    }

    pub(super) async fn read(headers: &HeaderMap, body: Incoming) -> Result<Self, String> {
        let signature = headers.get(SIGNATURE).and_then(|value| value.to_str().ok());
        let signature = signature.unwrap_or_default().to_owned();
        let body = Limited::new(body, PEER_BODY_BYTES).collect().await;
        Ok(Self { body: body.map_err(|error| error.to_string())?.to_bytes(), signature })
    }
}

#[derive(Debug)]
struct Connection {
    address: Address,
    sender: SendRequest<Full<Bytes>>,
    _task: AbortOnDropHandle<hyper::Result<()>>,
}

/// Sends requests to the other plane's agent. It keeps one connection open between them, which
/// saves a round trip between the sites.
#[derive(Debug)]
pub struct PeerClient {
    names: Names,
    idle: Mutex<Option<Connection>>,
}

impl PeerClient {
    pub const fn new(names: Names) -> Self {
        Self { names, idle: Mutex::new(None) }
    }

    /// Sends `request`, and returns the reply, whose signature the caller must verify.
    ///
    /// # Errors
    /// Says why there was no reply within [`PEER_TIMEOUT`].
    pub async fn ask(&self, address: &Address, request: Signed) -> Result<Signed, String> {
        let deadline = Instant::now() + PEER_TIMEOUT;
        let reply = tokio::time::timeout_at(deadline, self.exchange(address, request, deadline));
        reply.await.unwrap_or_else(|_| Err(format!("no reply within {PEER_TIMEOUT:?}")))
    }

    async fn exchange(
        &self,
        address: &Address,
        request: Signed,
        deadline: Instant,
    ) -> Result<Signed, String> {
        let idle = self.idle().take().filter(|it| it.address == *address && it.sender.is_ready());
        let mut connection = match idle {
            Some(connection) => connection,
            None => self.connect(address, deadline).await?,
        };
        let request = Request::post(PATH)
            .header(HOST, address.to_string())
            .header(SIGNATURE, request.signature)
            .body(Full::new(request.body))
            .map_err(|error| error.to_string())?;
        let response = connection.sender.send_request(request).await;
        let (head, body) = response.map_err(|error| error.to_string())?.into_parts();
        if head.status != StatusCode::OK {
            return Err(format!("it answered {}, so it has no such database", head.status));
        }
        let reply = Signed::read(&head.headers, body).await?;
        *self.idle() = Some(connection);
        Ok(reply)
    }

    async fn connect(&self, address: &Address, deadline: Instant) -> Result<Connection, String> {
        let stream = self.names.reach(address, deadline).await;
        let stream = stream.map_err(|error| error.to_string())?;
        // The connection works without this option.
        let _ = stream.set_nodelay(true);
        let (sender, connection) = http1::Builder::new()
            .max_buf_size(APP_REQUEST_BYTES)
            .handshake(TokioIo::new(stream))
            .await
            .map_err(|error| error.to_string())?;
        let task = AbortOnDropHandle::new(tokio::spawn(connection));
        Ok(Connection { address: address.clone(), sender, _task: task })
    }

    fn idle(&self) -> MutexGuard<'_, Option<Connection>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

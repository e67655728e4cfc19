//! The connection between the two agents: TLS with a key that both derive from their shared secret, and in it
//! a `Hello`, a `Reply`, rsync's own protocol in frames, the sender's `Reply` and the receiver's.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use biplane_files::{TEXT_BYTES, read_text};
use rustls::pki_types::{PrivatePkcs8KeyDer, ServerName};
use rustls::server::WebPkiClientVerifier;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use super::record::Point;
use crate::engine::EngineError;

/// Time for a connection and its handshake.
pub(super) const CONNECT: Duration = Duration::from_secs(5);
/// Time without a sign of life after which rsync gives a copy up.
pub(super) const SILENCE: Duration = Duration::from_secs(30);

const NAME: &str = "files.biplane.invalid";
/// The fewest characters of a secret.
const SECRET_MIN: usize = 24;
/// Maximum size of one message between two agents.
const FRAME_BYTES: usize = 256 << 10;
/// The PKCS #8 encoding of an Ed25519 key, up to its seed (RFC 8410).
const KEY_PREFIX: [u8; 16] =
    [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];

pub(super) type Stream = TlsStream<TcpStream>;

/// The first message of a connection.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Hello {
    /// All paths of the sender's store.
    pub(super) paths: Vec<String>,
    /// The one that this connection is for.
    pub(super) path: String,
    pub(super) purpose: Purpose,
    /// The features of the sender's rsync. Absent if it runs none.
    pub(super) features: Option<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Purpose {
    /// Makes the standby's directory equal to the source's. If that one is empty, nothing is deleted.
    Copy { point: Point, parent: Option<Point>, is_empty: bool },
    /// Adds files that were set aside to the source's directory, unless it has such names.
    Restore,
    /// Only tests the key and the paths.
    Check,
}

/// An error says what failed, for operators.
pub(super) type Reply = Result<(), String>;

/// Both ends' identity.
#[derive(Clone, Debug)]
pub(super) struct Key {
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
}

fn unusable(file: &Path, why: impl std::fmt::Display) -> EngineError {
    EngineError(format!("cannot use the key {}: {why}", file.display()))
}

/// Reads the file of the shared secret, and returns the seed from which both hosts derive their [`Key`].
pub(super) fn read_seed(file: &Path) -> Result<[u8; 32], EngineError> {
    let text = read_text(file, TEXT_BYTES).map_err(|error| unusable(file, error))?;
    let secret = text.trim();
    if secret.len() < SECRET_MIN {
        return Err(unusable(
            file,
            "it is too short; write the output of `openssl rand -hex 32` into it, the same on both hosts",
        ));
    }
    Ok(Sha256::digest(secret).into())
}

impl Key {
    pub(super) fn read(file: &Path) -> Result<Self, EngineError> {
        Self::of_seed(&read_seed(file)?).map_err(|error| unusable(file, error))
    }

    fn of_seed(seed: &[u8]) -> Result<Self, Box<dyn std::error::Error>> {
        let key = PrivatePkcs8KeyDer::from([&KEY_PREFIX, seed].concat());
        let pair = rcgen::KeyPair::from_pkcs8_der_and_sign_algo(&key, &rcgen::PKCS_ED25519)?;
        let certificate =
            rcgen::CertificateParams::new([NAME.to_owned()])?.self_signed(&pair)?.der().clone();
        let mut roots = RootCertStore::empty();
        roots.add(certificate.clone())?;
        let (roots, provider) =
            (Arc::new(roots), Arc::new(rustls::crypto::ring::default_provider()));
        let versions = [&rustls::version::TLS13];
        let verifier =
            WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider))
                .build()?;
        let client = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&versions)?
            .with_root_certificates(roots)
            .with_client_auth_cert(vec![certificate.clone()], key.clone_key().into())?;
        let server = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&versions)?
            .with_client_cert_verifier(verifier)
            .with_single_cert(vec![certificate], key.into())?;
        Ok(Self { client: Arc::new(client), server: Arc::new(server) })
    }

    pub(super) async fn connect(&self, stream: TcpStream) -> io::Result<Stream> {
        prepare(&stream)?;
        let name = ServerName::try_from(NAME).map_err(io::Error::other)?;
        match TlsConnector::from(Arc::clone(&self.client)).connect(name, stream).await {
            Ok(stream) => Ok(stream.into()),
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                Err(io::Error::other("it has another `key`, or is no agent's port for files"))
            }
            Err(error) => Err(error),
        }
    }

    pub(super) async fn accept(&self, stream: TcpStream) -> io::Result<Stream> {
        prepare(&stream)?;
        Ok(TlsAcceptor::from(Arc::clone(&self.server)).accept(stream).await?.into())
    }
}

/// A reply may take as long as a walk of the whole tree, so only TCP can tell a lost host from a busy one.
fn prepare(stream: &TcpStream) -> io::Result<()> {
    use rustix::net::sockopt;
    stream.set_nodelay(true)?;
    sockopt::set_socket_keepalive(stream, true)?;
    sockopt::set_tcp_keepidle(stream, CONNECT)?;
    sockopt::set_tcp_keepintvl(stream, CONNECT)?;
    Ok(sockopt::set_tcp_user_timeout(
        stream,
        u32::try_from(SILENCE.as_millis()).unwrap_or(u32::MAX),
    )?)
}

async fn write_frame(
    stream: &mut (impl AsyncWrite + Unpin + Send),
    bytes: &[u8],
) -> io::Result<()> {
    let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
    stream.write_all(&[&length.to_be_bytes(), bytes].concat()).await?;
    stream.flush().await
}

async fn read_frame(stream: &mut (impl AsyncRead + Unpin + Send)) -> io::Result<Vec<u8>> {
    let length = usize::try_from(stream.read_u32().await?).ok().filter(|it| *it <= FRAME_BYTES);
    let mut bytes = vec![0; length.ok_or_else(|| io::Error::other("a message is too long"))?];
    stream.read_exact(&mut bytes).await?;
    Ok(bytes)
}

pub(super) async fn send(stream: &mut Stream, message: &(impl Serialize + Sync)) -> io::Result<()> {
    write_frame(stream, &serde_json::to_vec(message)?).await
}

pub(super) async fn receive<T: DeserializeOwned>(stream: &mut Stream) -> io::Result<T> {
    Ok(serde_json::from_slice(&read_frame(stream).await?)?)
}

/// Carries rsync's protocol in both directions, until each has ended with an empty frame.
pub(super) async fn relay(
    stream: &mut Stream,
    mut from_rsync: impl AsyncRead + Unpin + Send,
    mut to_rsync: impl AsyncWrite + Unpin + Send,
) -> io::Result<()> {
    let (mut incoming, mut outgoing) = tokio::io::split(stream);
    let up = async {
        let mut buffer = vec![0; FRAME_BYTES];
        loop {
            let length = from_rsync.read(&mut buffer).await.unwrap_or(0);
            write_frame(&mut outgoing, &buffer[..length]).await?;
            if length == 0 {
                return Ok(());
            }
        }
    };
    let down = async move {
        loop {
            let bytes = read_frame(&mut incoming).await?;
            if bytes.is_empty() {
                let _ = to_rsync.shutdown().await;
                return io::Result::Ok(());
            }
            // An rsync that has exited explains itself in its status.
            let _ = to_rsync.write_all(&bytes).await;
        }
    };
    tokio::try_join!(up, down).map(drop)
}

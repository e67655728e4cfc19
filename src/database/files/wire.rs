//! The connection between the two agents: TLS with a key that both derive from their shared secret.
//!
//! The side that connects sends a [`Request`], and gets one [`Reply`]. After `Begin`, it sends the stream of `btrfs send` and
//! `End` without waiting, so a copy takes one round trip. The next can follow before the reply.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use biplane_files::{TEXT_BYTES, read_text};
use biplane_model::Address;
use biplane_net::names::Names;
use rustls::pki_types::{PrivatePkcs8KeyDer, ServerName};
use rustls::server::WebPkiClientVerifier;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use super::pool::{CopyId, Notes};
use crate::engine::EngineError;

/// Time for a connection and its handshake.
pub(super) const CONNECT: Duration = Duration::from_secs(5);
/// Time without a sign of life after which a connection counts as broken.
const SILENCE: Duration = Duration::from_secs(30);

const NAME: &str = "files.biplane.invalid";
/// The fewest characters of a secret.
const SECRET_MIN: usize = 24;
/// Maximum size of one message between two agents.
const FRAME_BYTES: usize = 4 << 20;
/// Maximum size of one piece of a stream.
pub(super) const PIECE_BYTES: usize = 256 << 10;
/// The first byte of such a piece. No JSON begins with it.
const PIECE: u8 = 0;
/// The PKCS #8 encoding of an Ed25519 key, up to its seed (RFC 8410).
const KEY_PREFIX: [u8; 16] =
    [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];

pub(super) type Stream = TlsStream<TcpStream>;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Request {
    /// The first of a connection, with all paths of the sender's store. The reply is a [`Welcome`].
    Hello {
        paths: Vec<String>,
    },
    /// Tells an idle standby that it has all. The reply is its newest copy.
    Ping,
    /// A stream follows, from this byte on. The reply comes after `End`, or earlier with an error. For a copy it is
    /// that of a ping, and for a set a [`Merged`].
    Begin {
        transfer: Transfer,
        offset: u64,
    },
    End(Box<Ending>),
}

/// One snapshot on its way.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Transfer {
    pub(super) copy: CopyId,
    /// The newest copy that both hosts have.
    pub(super) base: Option<CopyId>,
    /// The same, if the stream holds only the difference to it.
    pub(super) parent: Option<CopyId>,
    /// About the size of a stream without a parent.
    pub(super) bytes: u64,
    pub(super) purpose: Purpose,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Purpose {
    /// The standby's next copy.
    Copy,
    /// A set, of which the source adds the files that it lacks below these paths.
    Restore { only: Vec<std::ffi::OsString> },
    /// A set that replaces the source's files.
    RollBack,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Ending {
    /// Absent if they are those of the connection's last copy.
    pub(super) notes: Option<Notes>,
    /// The number of existing files that this copy deletes or changes.
    pub(super) touched: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Welcome {
    /// Why this host takes no copy now.
    pub(super) refusal: Option<String>,
    pub(super) copies: Vec<CopyId>,
    pub(super) newest: Option<CopyId>,
    /// A transfer whose connection broke, and the bytes that have arrived.
    pub(super) partial: Option<(CopyId, u64)>,
}

/// The changes that a set has made on the source.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Merged {
    pub(super) added: u64,
    /// The number of files that stay as they are, although the set's differ.
    pub(super) left: u64,
    /// The first of those.
    pub(super) names: Vec<String>,
    /// After a roll-back, the set with the files that it has replaced.
    pub(super) replaced: Option<CopyId>,
}

/// An error says what failed, for operators.
pub(super) type Reply<T> = Result<T, String>;

pub(super) enum Frame {
    Piece(Vec<u8>),
    Request(Request),
}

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
        let (roots, provider) = (Arc::new(roots), biplane_net::identity::provider());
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

    async fn connect(&self, stream: TcpStream) -> io::Result<Stream> {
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

/// A reply may take as long as a sync of a large copy, so only TCP can tell a lost host from a busy one.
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

pub(super) async fn send(
    stream: &mut (impl AsyncWrite + Unpin + Send),
    message: &(impl Serialize + Sync),
) -> io::Result<()> {
    write_frame(stream, &serde_json::to_vec(message)?).await
}

pub(super) async fn send_piece(
    stream: &mut (impl AsyncWrite + Unpin + Send),
    piece: &[u8],
) -> io::Result<()> {
    write_frame(stream, &[&[PIECE], lz4_flex::block::compress(piece).as_slice()].concat()).await
}

pub(super) async fn receive<T: DeserializeOwned>(
    stream: &mut (impl AsyncRead + Unpin + Send),
) -> io::Result<T> {
    Ok(serde_json::from_slice(&read_frame(stream).await?)?)
}

pub(super) async fn receive_frame(stream: &mut Stream) -> io::Result<Frame> {
    let bytes = read_frame(stream).await?;
    Ok(match bytes.strip_prefix(&[PIECE]) {
        Some(piece) => {
            Frame::Piece(lz4_flex::block::decompress(piece, PIECE_BYTES).map_err(io::Error::other)?)
        }
        None => Frame::Request(serde_json::from_slice(&bytes)?),
    })
}

/// Connects to the other host's agent, and makes sure that it has the same key and paths.
pub(super) async fn greet(
    settings: &super::FilesSettings,
    address: &Address,
) -> Reply<(Stream, Welcome)> {
    let key = Key::read(&settings.key).map_err(|error| error.0)?;
    let exchange = async {
        let names = Names::of_system();
        let socket =
            names.socket(address, Instant::now() + CONNECT).await.map_err(io::Error::other)?;
        let mut stream = key.connect(TcpStream::connect(socket).await?).await?;
        send(&mut stream, &Request::Hello { paths: settings.names() }).await?;
        let welcome: Reply<Welcome> = receive(&mut stream).await?;
        io::Result::Ok(welcome.map(|it| (stream, it)))
    };
    match timeout(CONNECT, exchange).await.unwrap_or_else(|error| Err(error.into())) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Err(format!(
            "the agent at {address} has closed the connection: check its version and its `key`"
        )),
        Err(error) => Err(format!("the agent at {address} cannot be reached: {error}")),
        Ok(reply) => reply,
    }
}

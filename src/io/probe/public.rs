//! A TLS handshake for a site's public name, as a user's client makes it.

use std::sync::Arc;

use biplane_net::identity::{Issuer, judge_as_client};
use rustls::pki_types::{ServerName, UnixTime};
use rustls::{AlertDescription, ClientConfig};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::verify::AnyCertificate;

/// Completes a handshake with any certificate, and closes the connection.
pub(super) async fn unverified_handshake(
    stream: TcpStream,
    server: &ServerName<'static>,
) -> Result<TlsStream<TcpStream>, String> {
    let provider = biplane_net::identity::provider();
    let verifier = Arc::new(AnyCertificate::new(&provider));
    let builder =
        ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let builder = builder.map_err(|error| error.to_string())?.dangerous();
    // New settings have no session to resume, so the server presents its current certificate.
    let config = builder.with_custom_certificate_verifier(verifier).with_no_client_auth();

    let connected = TlsConnector::from(Arc::new(config)).connect(server.clone(), stream).await;
    let mut stream =
        connected.map_err(|error| match error.get_ref().and_then(|it| it.downcast_ref()) {
            Some(rustls::Error::AlertReceived(
                AlertDescription::AccessDenied | AlertDescription::UnrecognisedName,
            )) => {
                format!("it presents no certificate for {}", server.to_str())
            }
            _ => format!("the TLS handshake fails: {error}"),
        })?;
    let _ = stream.shutdown().await;
    Ok(stream)
}

/// Completes a handshake, and closes the connection. The caller limits the time.
///
/// # Errors
/// Says why a user's client would fail.
pub async fn public_handshake(stream: TcpStream, name: &str) -> Result<Issuer, String> {
    let server = ServerName::try_from(name.to_owned()).map_err(|error| error.to_string())?;
    // The chain is judged afterwards, because an unknown issuer must not hide a wrong name.
    let stream = unverified_handshake(stream, &server).await?;
    judge_as_client(
        stream.get_ref().1.peer_certificates().unwrap_or_default(),
        &server,
        UnixTime::now(),
    )
}

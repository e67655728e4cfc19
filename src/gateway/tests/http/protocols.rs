//! Tests TLS, HTTP/2, gRPC and WebSocket.

use std::path::Path;

use biplane_net::identity::{CompanyFiles, api_client_tls, sites_tls, unused_sites};
use hyper::server::conn::http2;
use hyper_util::rt::TokioExecutor;
use hyper_util::service::TowerToHyperService;
use rustls::SignatureScheme;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::client::TlsStream;
use tokio_rustls::{TlsAcceptor, TlsConnector};
use tonic_health::ServingStatus;

use super::super::super::UpstreamTls;
use super::super::super::limits::REPLAY_BYTES;
use super::*;

pub(super) async fn http2_client(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
) -> h2::client::SendRequest<Bytes> {
    let (sender, connection) = in_time(h2::client::handshake(stream)).await.expect("a handshake");
    tokio::spawn(connection);
    sender
}

/// Writes a self-signed certificate for `host`, and its key.
fn certificate(dir: &Path, file: &str, host: &str) -> CompanyFiles {
    certificate_with(&rcgen::KeyPair::generate().expect("a key"), dir, file, host)
}

fn certificate_with(key: &rcgen::KeyPair, dir: &Path, file: &str, host: &str) -> CompanyFiles {
    let named = rcgen::CertificateParams::new([host.to_owned()]).expect("a name");
    let made = named.self_signed(key).expect("a certificate");
    let files = CompanyFiles {
        certificate: dir.join(format!("{file}.crt")),
        key: dir.join(format!("{file}.key")),
    };
    let windows = format!("\u{feff}{}", made.pem().replace('\n', "\r\n"));
    std::fs::write(&files.certificate, windows).expect("written");
    std::fs::write(&files.key, key.serialize_pem()).expect("written");
    files
}

/// Connects as a client that trusts only this certificate.
async fn secure(
    world: &World,
    (trusted, host): (&CompanyFiles, &str),
    protocol: &str,
) -> std::io::Result<TlsStream<TcpStream>> {
    let mut tls = Arc::unwrap_or_clone(api_client_tls(&trusted.certificate).expect("an authority"));
    tls.alpn_protocols = vec![protocol.into()];
    let host = host.to_owned().try_into().expect("a name");
    in_time(TlsConnector::from(Arc::new(tls)).connect(host, world.connect().await)).await
}

pub(super) async fn text(mut body: h2::RecvStream) -> String {
    let mut all = Vec::new();
    while let Some(piece) = in_time(body.data()).await {
        all.extend(piece.expect("a piece"));
    }
    String::from_utf8(all).expect("text")
}

#[tokio::test]
async fn sni_selects_certificate_and_reload_picks_up_renewal() {
    let dir = tempfile::tempdir().expect("a directory");
    let [first, below, exact] =
        [("first", "127.0.0.1"), ("below", "*.shop.test"), ("exact", "www.shop.test")]
            .map(|(file, host)| certificate(dir.path(), file, host));
    let certificates = vec![first.clone(), below.clone(), exact.clone()];
    let site = Site::start_with(|it, _| it.certificates.clone_from(&certificates)).await;
    for client in [(&exact, "WWW.shop.test"), (&below, "api.shop.test"), (&first, "127.0.0.1")] {
        let stream = secure(&site.world, client, "http/1.1").await.expect(client.1);
        assert_eq!(Client::on(stream).await.get().await, "200 east");
    }
    assert_contains(
        &site.world.exchange("GET / HTTP/1.0\r\n\r\n").await,
        &[" 400 ", "expects TLS"],
    );

    let mut settings = GatewaySettings::new(name(GatewayName::new("g1")), Incarnation(5));
    let http = Some(mode(|it, _| it.certificates = certificates));
    settings.listeners =
        vec![Listen { http, ..Listen::new(local(), name(ServiceName::new("web"))) }];
    std::fs::copy(&first.key, &exact.key).expect("copied");
    let refused =
        site.world.gateway().change(settings.clone()).expect_err("another key").to_string();
    assert!(refused.contains("exact.key is not the key of"), "{refused}");
    secure(&site.world, (&exact, "www.shop.test"), "h2").await.expect("the old one stays");
    certificate(dir.path(), "exact", "www.shop.test");
    secure(&site.world, (&exact, "www.shop.test"), "h2").await.expect_err("it is not read yet");
    site.world.gateway().change(settings).expect("it is whole");
    // Retry, because the old listener still serves the connections in its accept queue.
    in_time(async { while secure(&site.world, (&exact, "www.shop.test"), "h2").await.is_err() {} })
        .await;
}

#[tokio::test]
async fn renewal_may_lose_only_a_name_that_no_client_has_used() {
    let dir = tempfile::tempdir().expect("a directory");
    let own = certificate(dir.path(), "own", "*.shop.test");
    let site = Site::start_with(|it, _| it.certificates = vec![own.clone()]).await;
    secure(&site.world, (&own, "www.shop.test"), "h2").await.expect("TLS");
    let mut settings = GatewaySettings::new(name(GatewayName::new("g1")), Incarnation(5));
    let http = Some(mode(|it, _| it.certificates = vec![own]));
    settings.listeners =
        vec![Listen { http, ..Listen::new(local(), name(ServiceName::new("web"))) }];

    certificate(dir.path(), "own", "shop.test");
    let refused = site.world.gateway().change(settings.clone()).expect_err("a lost name");
    assert_contains(&refused.to_string(), &["lacks www.shop.test"]);
    certificate(dir.path(), "own", "www.shop.test");
    site.world.gateway().change(settings).expect("it has the name in use");
}

#[tokio::test]
async fn client_gets_the_certificate_of_a_name_whose_key_it_can_verify() {
    let dir = tempfile::tempdir().expect("a directory");
    let certificates = [("ecdsa", &rcgen::PKCS_ECDSA_P256_SHA256), ("eddsa", &rcgen::PKCS_ED25519)]
        .map(|(file, kind)| {
            certificate_with(
                &rcgen::KeyPair::generate_for(kind).expect("a key"),
                dir.path(),
                file,
                "shop.test",
            )
        });
    assert!(unused_sites(&certificates).is_empty());
    let site = Site::start_with(|it, _| it.certificates = certificates.to_vec()).await;
    let schemes = [SignatureScheme::ECDSA_NISTP256_SHA256, SignatureScheme::ED25519];
    for (files, scheme) in certificates.iter().zip(schemes) {
        let mut provider = Arc::unwrap_or_clone(biplane_net::identity::provider());
        let known = &mut provider.signature_verification_algorithms.mapping;
        *known = known.chunks(1).find(|it| it[0].0 == scheme).expect("ring has it");
        let mut roots = rustls::RootCertStore::empty();
        let pem = std::fs::read_to_string(&files.certificate).expect("written");
        let trusted = CertificateDer::from_pem_slice(pem.trim_start_matches('\u{feff}').as_bytes());
        roots.add(trusted.expect("PEM")).expect("a certificate");
        let tls = rustls::ClientConfig::builder_with_provider(Arc::new(provider));
        let tls = tls.with_safe_default_protocol_versions().expect("TLS");
        let tls =
            TlsConnector::from(Arc::new(tls.with_root_certificates(roots).with_no_client_auth()));
        let host = "shop.test".try_into().expect("a name");
        in_time(tls.connect(host, site.world.connect().await)).await.expect("a handshake");
    }
}

#[tokio::test]
async fn tls_plane_may_close_without_notice_unless_that_truncates_its_response() {
    let dir = tempfile::tempdir().expect("a directory");
    let own = certificate(dir.path(), "own", "127.0.0.1");
    let acceptor = TlsAcceptor::from(sites_tls(std::slice::from_ref(&own)).expect("TLS"));
    let plane = TcpListener::bind(local()).await.expect("a port");
    let tls = Some(UpstreamTls { ca: Some(own.certificate), server_name: None });
    let addresses = [plane.local_addr().expect("an address"); 2];
    let world = http_world(addresses, mode(|_, it| it.tls = tls)).await;
    for (length, is_whole) in [("", true), ("Content-Length: 9\r\n", false)] {
        let serve = async {
            let (stream, _) = plane.accept().await.expect("a connection");
            let mut stream = acceptor.accept(stream).await.expect("a handshake");
            assert!(stream.read(&mut [0; 1024]).await.expect("a request") > 0);
            let response = format!("HTTP/1.1 200 OK\r\n{length}\r\npage");
            stream.write_all(response.as_bytes()).await.expect("sends");
            stream.flush().await.expect("sends");
            // The page must not arrive together with the end.
            tokio::time::sleep(Duration::from_millis(50)).await;
        };
        let mut client = world.client().await;
        let (response, ()) = tokio::join!(client.send("GET /", ""), serve);
        assert_eq!(in_time(response.into_body().collect()).await.is_ok(), is_whole, "{length}");
    }
}

#[tokio::test]
async fn http2_request_reaches_plane_over_http1_or_http2() {
    let dir = tempfile::tempdir().expect("a directory");
    let own = certificate(dir.path(), "own", "shop.test");
    for (http2, line) in [(false, "PUT /a HTTP/1.1\n"), (true, "PUT http://shop.test/a HTTP/2.0\n")]
    {
        let site =
            Site::start_with(|it, to| (it.certificates, to.http2) = (vec![own.clone()], http2))
                .await;
        let stream = secure(&site.world, (&own, "shop.test"), "h2").await.expect("TLS");
        let mut client = http2_client(stream).await;
        let request = || {
            Request::put("https://shop.test/a")
                .header("cookie", "a=1")
                .header("cookie", "b=2")
                .body(())
                .expect("a request")
        };
        let (response, mut upload) = client.send_request(request(), false).expect("sends");
        upload.send_data("whole".into(), true).expect("sends");
        let seen = text(in_time(response).await.expect("a response").into_body()).await;
        for part in [line, "cookie: a=1; b=2\n", "x-forwarded-proto: https\n", "\n\nwhole"] {
            assert!(seen.contains(part), "{seen}");
        }
        assert_eq!(seen.contains("host: shop.test\n"), !http2);

        for (sent, reason) in [(2, h2::Reason::CANCEL), (3, h2::Reason::NO_ERROR)] {
            let (_response, mut upload) = client.send_request(request(), false).expect("sends");
            upload.send_data("half".into(), false).expect("sends");
            until(|| site.east.requests() == sent).await;
            upload.send_reset(reason);
            let uploads = || site.east.state.uploads.lock().expect("no panic").clone();
            until(|| uploads().len() == sent).await;
            assert!(!uploads()[sent - 1], "{reason}: a part must not look whole");
        }
    }
}

#[tokio::test]
async fn tls_plane_needs_trusted_certificate_with_matching_name() {
    let dir = tempfile::tempdir().expect("a directory");
    let [own, other] = ["own", "other"].map(|file| certificate(dir.path(), file, "plane.test"));
    let acceptor = TlsAcceptor::from(sites_tls(std::slice::from_ref(&own)).expect("TLS"));
    let east = Server::start("east", Some(acceptor)).await;
    for (trusted, host, http2, expected) in [
        (&own, Some("plane.test"), false, "200 east"),
        (&own, Some("plane.test"), true, "200 east"),
        (&own, None, false, "502 gateway"),
        (&other, Some("plane.test"), false, "502 gateway"),
    ] {
        let tls = UpstreamTls {
            ca: Some(trusted.certificate.clone()),
            server_name: host.map(str::to_owned),
        };
        let world =
            http_world([east.address; 2], mode(|_, it| (it.tls, it.http2) = (Some(tls), http2)))
                .await;
        assert_eq!(world.client().await.post().await, expected, "{host:?}");
    }
}

#[tokio::test]
async fn grpc_keeps_trailers_and_ignores_response_timeout() {
    let (reporter, service) = tonic_health::server::health_reporter();
    let listener = TcpListener::bind(local()).await.expect("a port");
    let address = listener.local_addr().expect("an address");
    tokio::spawn(async move {
        // One connection serves all calls.
        let (stream, _) = listener.accept().await.expect("a client");
        let service = TowerToHyperService::new(service);
        let _ = http2::Builder::new(TokioExecutor::new())
            .serve_connection(TokioIo::new(stream), service)
            .await;
    });
    let brief = Duration::from_millis(10);
    let world = http_world([address; 2], mode(|_, it| it.response_timeout = brief)).await;
    let mut client = http2_client(world.connect().await).await;
    let mut call = async |method: &str| {
        let request = Request::post(format!("http://shop.test/grpc.health.v1.Health/{method}"));
        let request = request.header("content-type", "application/grpc").header("te", "trailers");
        let (response, mut upload) =
            client.send_request(request.body(()).expect("a request"), false).expect("sends");
        tokio::time::sleep(5 * brief).await;
        // Sending may fail, because an unknown method is refused before its message is read.
        let _ = upload.send_data(vec![0; 5].into(), true);
        in_time(response).await.expect("a response")
    };
    let next = async |body: &mut h2::RecvStream| {
        in_time(body.data()).await.map(|it| it.expect("a message").to_vec())
    };
    let [serving, not_serving] = [1, 2].map(|status| Some(vec![0, 0, 0, 0, 2, 8, status]));
    let mut watch = call("Watch").await.into_body();
    assert_eq!(next(&mut watch).await, serving);
    let mut check = call("Check").await.into_body();
    assert_eq!(next(&mut check).await, serving);
    let trailers = in_time(check.trailers()).await.expect("an end").expect("trailers");
    assert_eq!(trailers["grpc-status"], "0");
    let unknown = call("Other").await;
    assert!(unknown.headers()["grpc-status"] == "12" && unknown.body().is_end_stream());
    reporter.set_service_status("", ServingStatus::NotServing).await;
    assert_eq!(next(&mut watch).await, not_serving);
}

#[tokio::test]
async fn websocket_survives_drain_and_ends_with_cut() {
    let site = Site::start_with(|it, _| it.idle_timeout = Duration::from_millis(500)).await;
    let mut stream = site.world.connect().await;
    let request = "GET /socket HTTP/1.1\r\nhost: a\r\nconnection: keep-alive, Upgrade\r\nupgrade: WebSocket\r\n\r\n";
    stream.write_all(request.as_bytes()).await.expect("sends");
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(in_time(stream.read_u8()).await.expect("a response").into());
    }
    assert!(head.starts_with("HTTP/1.1 101 ") && head.contains("upgrade: websocket"), "{head}");
    site.world.publish(2, "west", OnSwitch::Drain).await;
    tokio::time::sleep(Duration::from_millis(1200)).await;
    assert!(echoes(&mut stream).await);
    assert_eq!(site.world.gateway().connections(), 1);
    site.world.publish(3, "west", OnSwitch::Cut).await;
    until(|| site.world.gateway().connections() == 0).await;
    assert!(!echoes(&mut stream).await);
    let unasked = site.world.client().await.ask("POST /socket", "").await;
    assert_eq!(unasked, "502 gateway", "a plane cannot switch protocols by itself");
}

/// Starts an HTTP/2 plane. On its first connection it reads each body and refuses the request. On
/// later ones it echoes the body, but ends the response to `/half` with a reset.
async fn refusing_plane() -> SocketAddr {
    let listener = TcpListener::bind(local()).await.expect("a port");
    let address = listener.local_addr().expect("an address");
    let answer = async |first: bool,
                        request: Request<h2::RecvStream>,
                        mut reply: h2::server::SendResponse<Bytes>| {
        let half = request.uri().path() == "/half";
        let mut body = request.into_body();
        let mut all = Vec::new();
        while let Some(piece) = body.data().await {
            body.flow_control().release_capacity(piece.as_ref().map_or(0, Bytes::len))?;
            all.extend(piece?);
        }
        if first {
            reply.send_reset(h2::Reason::REFUSED_STREAM);
            return Ok(());
        }
        let mut stream = reply.send_response(Response::new(()), false)?;
        stream.send_data(all.into(), !half)?;
        if half {
            tokio::time::sleep(Duration::from_millis(200)).await;
            stream.send_reset(h2::Reason::NO_ERROR);
        }
        Ok::<_, h2::Error>(())
    };
    tokio::spawn(async move {
        let mut first = true;
        while let Ok((stream, _)) = listener.accept().await {
            let first = std::mem::take(&mut first);
            tokio::spawn(async move {
                let Ok(mut connection) = h2::server::handshake(stream).await else { return };
                while let Some(Ok((request, reply))) = connection.accept().await {
                    tokio::spawn(answer(first, request, reply));
                }
            });
        }
    });
    address
}

#[tokio::test]
async fn refused_http2_request_is_replayed_unless_body_is_large() {
    for bytes in [0, REPLAY_BYTES, REPLAY_BYTES + 1] {
        let planes = [refusing_plane().await, closed_port()];
        let world = http_world(planes, mode(|_, it| it.http2 = true)).await;
        let mut client = world.client().await;
        let body = "x".repeat(bytes);
        let response = client.send("POST /", &body).await;
        if bytes > REPLAY_BYTES {
            assert_eq!(response.status(), 502);
        } else {
            assert!(response.collect().await.expect("a body").to_bytes() == body, "{bytes}");
            assert_eq!(world.requests("east").await["failed"], 0);
        }
        let half = client.send("POST /half", "x").await;
        assert!(in_time(half.collect()).await.is_err(), "a part must not look whole");
    }
}

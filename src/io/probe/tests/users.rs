//! Tests checks against setups that users have: unusual servers, HTTP/2, private certificate
//! authorities, secrets and public endpoints.

use biplane_model::{BasicAuth, FieldValue, GrpcProbe, RequestFields, TlsProbe};
use rustls::sign::{CertifiedKey, SingleCertAndKey};

use super::grpc::h2_server;
use super::*;

/// A timeout that is long enough for a busy machine, for tests that are not about timing.
const AMPLE: Duration = Duration::from_secs(8);

impl Probing {
    async fn amply(&mut self, address: SocketAddr, kind: ProbeKind) -> Result<(), ProbeFault> {
        let target = Arc::new(ProbeTarget { endpoint: at(address), kind, timeout: AMPLE });
        self.runner.start(ProbeOrder::new(ProbeId(7), target));
        self.result().await.outcome
    }
}

fn wants(text: &str) -> ProbeKind {
    ProbeKind::Http(HttpProbe { body_contains: text.to_owned(), ..get() })
}

/// Starts a TLS server that responds with these bytes and closes the connection without
/// `close_notify`.
async fn abrupt(answer: &'static str) -> (SocketAddr, RootCertStore) {
    let (acceptor, roots) = tls_acceptor(good_for(30), b"");
    let (listener, address) = listen().await;
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let Ok(mut stream) = acceptor.accept(stream).await else { continue };
            let _ = stream.read(&mut [0; 4096]).await;
            let _ = stream.write_all(answer.as_bytes()).await;
            let _ = stream.flush().await;
            let (mut socket, _) = stream.into_inner();
            let _ = socket.shutdown().await;
        }
    });
    (address, roots)
}

#[tokio::test]
async fn missing_close_notify_is_accepted_unless_response_is_incomplete() {
    let over_tls = |text: &str| {
        let tls = true;
        let host = "shop.test".to_owned();
        let body_contains = text.to_owned();
        ProbeKind::Http(HttpProbe { tls, tls_verify: true, host, body_contains, ..get() })
    };
    let (address, roots) = abrupt("HTTP/1.0 200 OK\r\n\r\nservice up\n").await;
    let mut probing = probing_with(4, &[], roots);
    assert_eq!(probing.amply(address, over_tls("service up")).await, Ok(()));
    for cut in [
        "HTTP/1.1 200 OK\r\ncontent-length: 50\r\n\r\nservice up\n",
        "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n4\r\nserv\r\n",
        "HTTP/1.1 200 OK",
    ] {
        let (address, roots) = abrupt(cut).await;
        let mut probing = probing_with(4, &[], roots);
        let outcome = probing.amply(address, over_tls("")).await;
        assert!(matches!(outcome, Err(ProbeFault::Broken(_))), "{cut}: {outcome:?}");
    }
}

#[tokio::test]
async fn unfinished_body_fault_reports_status_and_bytes_received() {
    let (listener, address) = listen().await;
    let mut probing = probing();
    probing.start(at(address), ProbeKind::Http(get()));
    let (mut endless, _) = listener.accept().await.expect("a probe");
    read_request(&mut endless).await;
    let chunk = "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\nb\r\nservice up\n\r\n";
    endless.write_all(chunk.as_bytes()).await.expect("writes");
    let output = wrong(probing.result().await.outcome);
    let due = "status 200, but the body did not end within 500 ms (11 bytes came)";
    assert_eq!(output, due);
}

#[tokio::test]
async fn additional_status_passes_and_redirect_fault_shows_location() {
    let mut probing = probing();
    let either = HttpProbe { also: vec![(401, 401)], ..get() };
    let login = server("HTTP/1.1 401 Unauthorized\r\ncontent-length: 0\r\n\r\n").await;
    assert_eq!(probing.http(login, either.clone()).await, Ok(()));
    let moved = "HTTP/1.1 301 Moved\r\nLocation: /plain\r\ncontent-length: 0\r\n\r\n";
    let output = wrong(probing.http(server(moved).await, either).await);
    assert_eq!(output, "status 301 (to /plain), not 200 to 299 or 401");
}

/// Starts a server that speaks only HTTP/2.
async fn in_http2() -> SocketAddr {
    h2_server(|request, mut respond| async move {
        let Ok(mut body) = respond.send_response(hyper::Response::new(()), false) else { return };
        let output = format!(
            "{} {}",
            request.uri(),
            request.headers()["accept-encoding"].to_str().expect("ASCII")
        );
        let _ = body.send_data(output.into(), true);
    })
    .await
}

#[tokio::test]
async fn probe_falls_back_to_http2_unless_check_forbids_it() {
    let address = in_http2().await;
    let output = format!("http://{address}/healthz?deep=1 identity");
    let mut probing = probing();
    for http2 in [None, Some(true)] {
        let probe = HttpProbe { http2, body_contains: output.clone(), ..get() };
        assert_eq!(probing.amply(address, ProbeKind::Http(probe)).await, Ok(()), "{http2:?}");
    }
    let never = HttpProbe { http2: Some(false), ..get() };
    let output = wrong(probing.amply(address, ProbeKind::Http(never)).await);
    assert_eq!(output, "it supports only HTTP/2, but the check has http2 = false");
    // An HTTP/1.1 server passes by default, and fails if the check requires HTTP/2.
    let old = server(ok_with("old")).await;
    assert_eq!(probing.amply(old, wants("old")).await, Ok(()));
    let only = HttpProbe { http2: Some(true), ..get() };
    assert!(probing.amply(old, ProbeKind::Http(only)).await.is_err());
}

#[tokio::test]
async fn http_version_is_negotiated_by_alpn() {
    let plain = in_http2().await;
    let (acceptor, roots) = tls_acceptor(good_for(30), b"h2");
    let (listener, address) = listen().await;
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let Ok(mut stream) = acceptor.accept(stream).await else { continue };
            let mut onward = TcpStream::connect(plain).await.expect("the server lives");
            let _ = tokio::io::copy_bidirectional(&mut stream, &mut onward).await;
        }
    });
    let mut probing = probing_with(4, &[], roots);
    for (http2, passes) in [(None, true), (Some(true), true), (Some(false), false)] {
        let tls = true;
        let host = "shop.test".to_owned();
        let body_contains = "https://shop.test/healthz".to_owned();
        let probe = HttpProbe { tls, tls_verify: true, host, body_contains, http2, ..get() };
        let outcome = probing.amply(address, ProbeKind::Http(probe)).await;
        assert_eq!(outcome.is_ok(), passes, "{http2:?}: {outcome:?}");
    }
}

/// Starts a probe and returns the request that it sends.
async fn first_request(probing: &Probing, probe: HttpProbe) -> String {
    let (listener, address) = listen().await;
    probing.start(at(address), ProbeKind::Http(probe));
    let (mut stream, _) = listener.accept().await.expect("a probe");
    let request = read_request(&mut stream).await;
    let _ = stream.write_all(ok_with("").as_bytes()).await;
    request
}

fn sending(secrets: &std::path::Path) -> ProbeSettings {
    ProbeSettings { secrets: vec![secrets.to_owned()], ..ProbeSettings::default() }
}

#[tokio::test]
async fn secrets_from_local_files_are_sent_in_headers() {
    let home = tempfile::tempdir().expect("a directory");
    let file = |name: &str, text: &str| {
        let path = home.path().join(name);
        std::fs::write(&path, text).expect("written");
        path.to_str().expect("plain").to_owned()
    };
    let file_of_token = file("token", "t0k3n\r\n");
    let password_file = file("password", "secret\n");
    let headers = [
        (
            "x-auth".to_owned(),
            FieldValue::File { file: file_of_token, prefix: "Token ".to_owned() },
        ),
        ("x-tenant".to_owned(), FieldValue::Text("bücher".to_owned())),
        ("accept".to_owned(), FieldValue::Text("text/html".to_owned())),
    ];
    let basic_auth = Some(BasicAuth { user: "probe".to_owned(), password_file });
    let fields = Some(Box::new(RequestFields { headers: headers.into(), basic_auth }));
    let mut probing = probing_by(sending(home.path()), &[], RootCertStore::empty());
    let request = first_request(&probing, HttpProbe { fields, ..get() }).await;
    assert_eq!(probing.result().await.outcome, Ok(()));
    for line in [
        "x-auth: Token t0k3n\r\n",
        "x-tenant: bücher\r\n",
        "authorization: Basic cHJvYmU6c2VjcmV0\r\n",
        "accept: text/html\r\n",
        "accept-encoding: identity\r\n",
    ] {
        assert!(request.contains(line), "{line}: {request}");
    }
    assert!(!request.contains("*/*"), "{request}");
}

#[tokio::test]
async fn check_with_a_secret_runs_only_against_listed_hosts() {
    let home = tempfile::tempdir().expect("a directory");
    let password = home.path().join("password");
    std::fs::write(&password, "s3cr3t").expect("written");
    let password_file = password.to_str().expect("plain").to_owned();
    let basic_auth = Some(BasicAuth { user: "probe".to_owned(), password_file });
    let fields = Some(Box::new(RequestFields { basic_auth, ..RequestFields::default() }));
    let address = server("HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").await;
    let with_only = |host: &str| {
        let hosts = vec![host.parse().expect("a host")];
        let secret_hosts = biplane_net::secret_hosts::SecretHosts::Only(hosts);
        let settings = ProbeSettings { secret_hosts, ..sending(home.path()) };
        probing_by(settings, &[], RootCertStore::empty())
    };
    let http = ProbeKind::Http(HttpProbe { fields: fields.clone(), ..get() });
    assert_eq!(with_only("127.0.0.0/8").amply(address, http.clone()).await, Ok(()));
    let mut probing = with_only("corp.example");
    for kind in [http, ProbeKind::Grpc(GrpcProbe { fields, ..GrpcProbe::default() })] {
        let outcome = probing.amply(address, kind).await;
        let is_refused =
            matches!(&outcome, Err(ProbeFault::NotProbed(why)) if why.contains("`secret_hosts`"));
        assert!(is_refused, "{outcome:?}");
    }
    assert_eq!(probing.amply(address, ProbeKind::Http(get())).await, Ok(()), "it has no secret");
}

#[tokio::test]
async fn secret_echoed_by_target_is_redacted() {
    let home = tempfile::tempdir().expect("a directory");
    let token = home.path().join("token");
    std::fs::write(&token, "s3cr3t").expect("written");
    let file = token.to_str().expect("plain").to_owned();
    let value = FieldValue::File { file: file.clone(), prefix: String::new() };
    let headers = [("x-token".to_owned(), value)].into();
    let fields = Some(Box::new(RequestFields { headers, basic_auth: None }));
    let header = Some(("x-said".to_owned(), "well".to_owned()));
    let answer = "HTTP/1.1 200 OK\r\ncontent-length: 0\r\nX-Said: no token s3cr3t\r\n\r\n";
    let address = server(answer).await;
    let mut probing = probing_by(sending(home.path()), &[], RootCertStore::empty());
    let probe = HttpProbe { fields: fields.clone(), header, ..get() };
    let output = wrong(probing.amply(address, ProbeKind::Http(probe)).await);
    assert_eq!(output, "header `x-said` is `no token ***`, not `well`");
    // A node that may not read the file does not blame the target.
    let grpc = GrpcProbe { fields, ..GrpcProbe::default() };
    let mut without = probing_by(sending(&home.path().join("else")), &[], RootCertStore::empty());
    let outcome = without.amply(address, ProbeKind::Grpc(grpc)).await;
    let Err(ProbeFault::NotProbed(why)) = outcome else { panic!("{outcome:?}") };
    assert!(why.starts_with(&format!("this host cannot read {file}: ")), "{why}");
}

/// Creates a certificate authority with this common name.
fn authority(name: &str) -> rcgen::CertifiedIssuer<'static, rcgen::KeyPair> {
    let mut wanted = CertificateParams::new(Vec::new()).expect("no names");
    wanted.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    wanted.distinguished_name.push(rcgen::DnType::CommonName, name);
    rcgen::CertifiedIssuer::self_signed(wanted, rcgen::KeyPair::generate().expect("a key"))
        .expect("signs")
}

/// Starts a TLS server that presents this certificate.
pub(super) async fn serve(chain: CertificateDer<'static>, key: rcgen::KeyPair) -> SocketAddr {
    let key = PrivateKeyDer::try_from(key.serialize_der()).expect("a key");
    let provider = biplane_net::identity::provider();
    let config = rustls::ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("versions")
        .with_no_client_auth()
        // Use a certificate resolver, because `with_single_cert` makes `rustls` validate the
        // certificate.
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(CertifiedKey::new(
            vec![chain],
            rustls::crypto::ring::sign::any_supported_type(&key).expect("a key"),
        ))));
    let acceptor = TlsAcceptor::from(Arc::new(config));
    let (listener, address) = listen().await;
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let _ = acceptor.accept(stream).await;
        }
    });
    address
}

/// Returns a `tls` check that verifies `host` against `ca`.
pub(super) fn tls_check(ca: String, host: &str) -> ProbeKind {
    ProbeKind::Tls(TlsProbe { host: host.to_owned(), tls_verify: true, days: 0, ca })
}

#[tokio::test]
async fn certificate_without_alternative_names_matches_common_name() {
    let own = authority("own");
    let mut probing = probing();
    for (common, host, good) in [
        ("shop.test", "Shop.test", true),
        ("*.shop.test", "www.shop.test", true),
        ("*.shop.test", "a.www.shop.test", false),
        ("*.test", "shop.test", false),
        ("shop.test", "other.test", false),
    ] {
        let key = rcgen::KeyPair::generate().expect("a key");
        let mut wanted = good_for(30);
        wanted.subject_alt_names.clear();
        wanted.distinguished_name.push(rcgen::DnType::CommonName, common);
        let signed = wanted.signed_by(&key, &own).expect("signs");
        let address = serve(signed.der().clone(), key).await;
        let outcome = probing.amply(address, tls_check(own.pem(), host)).await;
        assert_eq!(outcome.is_ok(), good, "{common} for {host}: {outcome:?}");
    }
    // The common name is ignored if there are alternative names.
    let key = rcgen::KeyPair::generate().expect("a key");
    let mut wanted = good_for(30);
    wanted.distinguished_name.push(rcgen::DnType::CommonName, "other.test");
    let address = serve(wanted.signed_by(&key, &own).expect("signs").der().clone(), key).await;
    let outcome = probing.amply(address, tls_check(own.pem(), "other.test")).await;
    assert!(matches!(outcome, Err(ProbeFault::Tls(_))), "{outcome:?}");
}

#[tokio::test]
async fn configured_ca_or_self_signed_certificate_is_the_only_trust_anchor() {
    let own = authority("own");
    let other = authority("other");
    let key = rcgen::KeyPair::generate().expect("a key");
    let signed = good_for(30).signed_by(&key, &own).expect("signs");
    let address = serve(signed.der().clone(), key).await;
    let mut probing = probing();
    assert_eq!(probing.amply(address, tls_check(own.pem(), "shop.test")).await, Ok(()));
    for (ca, host) in [(other.pem(), "shop.test"), (own.pem(), "other.test")] {
        let outcome = probing.amply(address, tls_check(ca, host)).await;
        assert!(matches!(outcome, Err(ProbeFault::Tls(_))), "{host}: {outcome:?}");
    }

    // A self-signed server certificate that is marked as a CA, as `openssl req -x509` creates it.
    let key = rcgen::KeyPair::generate().expect("a key");
    let mut wanted = good_for(30);
    wanted.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let itself = wanted.self_signed(&key).expect("signs");
    let home = tempfile::tempdir().expect("a directory");
    let file = home.path().join("server.pem");
    std::fs::write(&file, itself.pem()).expect("written");
    let file = file.to_str().expect("plain").to_owned();
    let address = serve(itself.der().clone(), key).await;
    assert_eq!(probing.amply(address, tls_check(file.clone(), "shop.test")).await, Ok(()));
    let outcome = probing.amply(address, tls_check(file, "other.test")).await;
    assert!(matches!(outcome, Err(ProbeFault::Tls(_))), "{outcome:?}");
    let outcome =
        probing.amply(address, tls_check("/nowhere/ca.pem".to_owned(), "shop.test")).await;
    assert!(matches!(outcome, Err(ProbeFault::NotProbed(_))), "{outcome:?}");
}

#[tokio::test]
async fn public_endpoint_that_closes_immediately_fails() {
    let probing = probing();
    let door = |address: SocketAddr| {
        let target = ProbeTarget { endpoint: at(address), kind: ProbeKind::Tcp, timeout: AMPLE };
        probing.runner.checks().front_door(target)
    };
    // One server waits for the client, like PostgreSQL. The other speaks first, like a mail server.
    let (silent, address) = listen().await;
    let holds = tokio::spawn(async move { silent.accept().await.expect("a probe") });
    door(address).await.unwrap();
    drop(holds);
    let (talks, address) = listen().await;
    tokio::spawn(async move {
        let (mut stream, _) = talks.accept().await.expect("a probe");
        let _ = stream.write_all(b"220 mail.test\r\n").await;
    });
    door(address).await.unwrap();
    // This server closes at once, like a proxy without a backend.
    let (shuts, address) = listen().await;
    tokio::spawn(async move {
        while let Ok((stream, _)) = shuts.accept().await {
            drop(stream)
        }
    });
    let why = door(address).await.expect_err("nobody is behind it").to_string();
    assert!(why.contains("the server closed the connection at once"), "{why}");
}

#[tokio::test]
async fn public_endpoint_that_drops_silent_clients_is_checked_by_http() {
    let probing = probing();
    for (status, open) in [(200, true), (404, true), (503, false)] {
        let (listener, address) = listen().await;
        tokio::spawn(async move {
            drop(listener.accept().await);
            let (mut stream, _) = listener.accept().await.expect("a second connection");
            let _ = stream.read(&mut [0; 1024]).await;
            let answer = format!("HTTP/1.1 {status} Said\r\ncontent-length: 0\r\n\r\n");
            let _ = stream.write_all(answer.as_bytes()).await;
        });
        let target = ProbeTarget { endpoint: at(address), kind: ProbeKind::Tcp, timeout: AMPLE };
        assert_eq!(probing.runner.checks().front_door(target).await.is_ok(), open, "{status}");
    }
}

//! Differential tests against `curl`: a check must accept the responses that `curl` accepts.

use rustls::pki_types::pem::PemObject as _;

use super::*;

/// The rest of a valid response after its status line.
const REST: &str = "Content-Length: 2\r\n\r\nok";
const CHUNKED: &str = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";

/// Returns responses in the styles of many servers, each with the body `ok`, and whether `curl`
/// 7.88 accepts them.
fn answers() -> Vec<(String, bool)> {
    let begins = |line: &str| format!("{line}{REST}");
    let chunks = |text: &str| format!("{CHUNKED}{text}");
    let known = |fields: &str| format!("HTTP/1.1 200 OK\r\n{fields}\r\n\r\nok");
    vec![
        (begins("HTTP/1.1 200 OK\r\n"), true),
        (begins("HTTP/1.0 200 OK\r\n"), true),
        (begins("http/1.1 200 ok\r\n"), true),
        (begins("HTTP/1.1 200\r\n"), true),
        (begins("HTTP/1.1 200OK\r\n"), true),
        (begins("HTTP/1.1  200 OK\r\n"), true),
        (begins("HTTP/1.1 200 Gut ü\r\n"), true),
        (begins("HTTP/2 200\r\n"), true),
        (begins("HTTP/2.0 200 OK\r\n"), true),
        (begins("HTTP/1.1 200 OK\r\r\n"), true),
        (begins("HTTP/1.1 200 OK\n"), true),
        (begins("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n"), true),
        (begins("HTTP/1.1 103 Early Hints\r\nLink: </s.css>\r\n\r\nHTTP/1.1 200 OK\r\n"), true),
        (begins("HTTP/3 200\r\n"), false),
        (begins("HTTP/1.1 20 OK\r\n"), false),
        (begins("HTTP/1.1 2000 OK\r\n"), false),
        (begins("HTTP/1.1 099 OK\r\n"), false),
        (begins("ICY 200 OK\r\n"), false),
        (begins("\r\nHTTP/1.1 200 OK\r\n"), false),
        ("HTTP/1.1 200 OK\n\nok".to_owned(), true),
        ("HTTP/1.1 200 OK\r\r\nContent-Length: 2\r\r\n\r\r\nok".to_owned(), true),
        (known("Content-Length: +2"), true),
        (known("Content-Length: 2, 2"), true),
        (known("Content-Length: 2 bytes"), true),
        (known("Content-Length : 2"), true),
        (known("Content-Length: 1\r\nContent-Length: 2"), true),
        (known("Content-Length: 99999999999999999999999"), true),
        (known("Content-Length: 3"), false),
        (known("Content-Length: -1"), false),
        (known("Content-Length: two"), false),
        (known("Content-Length:"), false),
        (known("X: a\r\n b\r\n   \r\n c"), true),
        (known("X(y): z\r\n: x\r\nX: a\x01b\r\nX: ä"), true),
        (known(&"X: y\r\n".repeat(300)[..1798]), true),
        (known(&format!("X: {}", "y".repeat(60_000))), true),
        (known("Transfer-Encoding: identity\r\nContent-Length: 2"), true),
        (chunks("2\r\nok\r\n0\r\n\r\n"), true),
        (chunks("2\nok\n0\n\n"), true),
        (chunks("0002;a=b  \r\nok\r\n0\r\nX: y\r\n\r\n"), true),
        (chunks("1\r\no\r\n1\r\r\nk\r\n0\r\n\r\n"), true),
        (chunks("2\r\nok0\r\n\r\n"), false),
        (chunks("2\r\nok\r\n"), false),
        (chunks("2\r\nok\r\n0\r\n"), false),
        (chunks("\r\nok\r\n0\r\n\r\n"), false),
        (
            CHUNKED.replace("chunked\r\n", "Chunked\r\nContent-Length: 99\r\n")
                + "2\r\nok\r\n0\r\n\r\n",
            true,
        ),
        (CHUNKED.replace("1.1", "1.0") + "2\r\nok\r\n0\r\n\r\n", true),
    ]
}

/// Runs `curl` and returns its output, or `None` if it rejects the response.
async fn curl(address: SocketAddr) -> Option<Vec<u8>> {
    let mut curl = tokio::process::Command::new("curl");
    curl.args(["--silent", "--noproxy", "*", "--max-time", "20"]).arg(format!("http://{address}/"));
    let output = curl.output().await.expect("this test needs curl");
    output.status.success().then_some(output.stdout)
}

#[tokio::test]
#[ignore = "needs curl"]
async fn recorded_verdicts_match_installed_curl() {
    for (answer, taken) in answers() {
        let shown: String = answer.chars().take(200).collect();
        let output = curl(server(answer).await).await;
        assert_eq!(output.as_deref(), taken.then_some(&b"ok"[..]), "{shown:?}");
    }
}

#[tokio::test]
async fn check_accepts_same_responses_as_curl() {
    let mut probing = probing();
    for (answer, taken) in answers() {
        let shown: String = answer.chars().take(200).collect();
        let address = server(answer).await;
        let probe = HttpProbe { body_contains: "ok".to_owned(), ..get() };
        let outcome = probing.patiently(at(address), ProbeKind::Http(probe)).await;
        assert_eq!(outcome.is_ok(), taken, "{shown:?}: {outcome:?}");
    }
}

#[tokio::test]
async fn unterminated_head_and_malformed_headers_are_tolerated() {
    let mut probing = probing();
    for answer in [
        "HTTP/1.1 200 OK\r\n",
        "HTTP/1.1 200 OK\r\nx: y",
        "HTTP/1.1 200 OK\r\nno colon here\r\n\r\nservice up\n",
        "HTTP/1.1 204 None\r\nContent-Length: 2\r\n\r\n",
    ] {
        let address = server(answer).await;
        let outcome = probing.patiently(at(address), ProbeKind::Http(get())).await;
        assert_eq!(outcome, Ok(()), "{answer}");
    }
}

#[tokio::test]
async fn non_http_greeting_fails_without_waiting_for_timeout() {
    let (listener, address) = listen().await;
    let probing = probing();
    let mut probing = probing;
    probing.start(at(address), ProbeKind::Http(get()));
    let (mut stream, _) = listener.accept().await.expect("a probe");
    stream.write_all(b"\x4a\0\0\0\x0a8.0.36\0").await.expect("writes");
    let output = wrong(probing.result().await.outcome);
    assert!(output.starts_with("no HTTP answer: it begins with `J"), "{output}");
}

/// Runs `openssl` in `dir`.
fn openssl(dir: &std::path::Path, args: &str) {
    let mut openssl = std::process::Command::new("openssl");
    let output = openssl.args(args.split(' ')).current_dir(dir).output();
    let output = output.expect("this test needs openssl");
    assert!(output.status.success(), "{args}: {}", String::from_utf8_lossy(&output.stderr));
}

#[tokio::test]
#[ignore = "needs openssl"]
async fn certificates_generated_by_openssl_are_verified() {
    let home = tempfile::tempdir().expect("a directory");
    let dir = home.path();
    let key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
    openssl(dir, &format!("req -x509 {key} -keyout ca.key -out ca.pem -subj /CN=own -days 9"));
    std::fs::write(
        dir.join("policy"),
        "certificatePolicies=critical,1.2.3.4\nsubjectAltName=DNS:shop.test\n",
    )
    .expect("written");
    std::fs::write(dir.join("strange"), "1.2.3.4=critical,ASN1:NULL\n").expect("written");
    let limits = "-addext nameConstraints=permitted;DNS:other.test";
    openssl(dir, &format!("req -x509 -key ca.key -out limited.pem -subj /CN=own -days 9 {limits}"));
    openssl(dir, &format!("req -new {key} -keyout s.key -out s.csr -subj /CN=shop.test"));
    let sign = "x509 -req -in s.csr -CA ca.pem -CAkey ca.key -CAcreateserial -days 9 -out s.pem";
    let own =
        "req -x509 -key s.key -CA ca.pem -CAkey ca.key -subj /CN=shop.test -days 9 -out s.pem";
    for (made, good) in [
        (sign.to_owned(), true),
        (own.to_owned(), true),
        (format!("{sign} -extfile policy"), true),
        (format!("{sign} -extfile strange"), false),
        ("x509 -req -in s.csr -signkey s.key -days 9 -out s.pem".to_owned(), false),
    ] {
        openssl(dir, &made);
        let read = |name: &str| std::fs::read_to_string(dir.join(name)).expect("it is there");
        let chain = CertificateDer::from_pem_slice(read("s.pem").as_bytes()).expect("one");
        let key = rcgen::KeyPair::from_pem(&read("s.key")).expect("a key");
        let address = users::serve(chain, key).await;
        for (host, fits) in [("shop.test", true), ("other.test", false)] {
            let mut probing = probing();
            let outcome =
                probing.patiently(at(address), users::tls_check(read("ca.pem"), host)).await;
            assert_eq!(outcome.is_ok(), good && fits, "{made}, {host}: {outcome:?}");
        }
        let limited = probing()
            .patiently(at(address), users::tls_check(read("limited.pem"), "shop.test"))
            .await;
        assert!(limited.is_err(), "{made}: its authority may not sign for this name");
        // Without `tls_verify`, the server only has to prove that it has the key.
        let tls = HttpProbe { tls: true, ..get() };
        let outcome = probing().patiently(at(address), ProbeKind::Http(tls)).await;
        assert!(!matches!(outcome, Err(ProbeFault::Tls(_))), "{made}: {outcome:?}");
    }
}

//! Tests of webhooks and programs, with real sockets and processes.

use std::time::Duration;

use biplane_model::{BasicAuth, FieldValue, RequestFields};
use biplane_net::signature::signature;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use super::*;

const SECRET: &[u8] = b"sixteen bytes or more";

fn name() -> NotifyName {
    NotifyName::new("pager").unwrap()
}

fn told(kind: NotifyKind) -> Notification {
    let id = Some(EventId { index: 12, nth: 1 });
    let settings = Notify {
        kind,
        format: None,
        timeout: Duration::from_secs(5),
        alive: None,
        console: None,
        site: None,
        audience: Default::default(),
    };
    Notification { target: name(), settings, id, body: r#"{"phase":"raised"}"#.to_owned() }
}

fn notifier(local: Local) -> Notifier {
    Notifier::new([(name(), local)].into())
}

fn hook() -> Notifier {
    notifier(Local { secret: Some(SECRET.to_vec()), ..Local::default() })
}

/// Starts a webhook that responds to one request with these bytes. Its task returns the request.
async fn receiver(answer: &'static [u8]) -> (NotifyKind, tokio::task::JoinHandle<String>) {
    receiver_that(false, answer).await
}

/// Like `receiver`. If `stays`, it keeps the connection open until the client closes it.
async fn receiver_that(
    stays: bool,
    answer: impl Into<Vec<u8>>,
) -> (NotifyKind, tokio::task::JoinHandle<String>) {
    let answer = answer.into();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/hook?x=1", listener.local_addr().unwrap());
    let task = tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut asked = Vec::new();
        while !String::from_utf8_lossy(&asked).contains(r#""raised"}"#) {
            let mut bytes = [0; 4096];
            match stream.read(&mut bytes).await.unwrap() {
                0 => break,
                read => asked.extend_from_slice(&bytes[..read]),
            }
        }
        stream.write_all(&answer).await.unwrap();
        if stays {
            let _ = stream.read(&mut [0]).await;
        }
        String::from_utf8(asked).unwrap()
    });
    (NotifyKind::Webhook { url }, task)
}

#[tokio::test]
async fn webhook_body_has_verifiable_signature() {
    let (kind, asked) = receiver(b"HTTP/1.1 204 No Content\r\n\r\n").await;
    hook().tell(told(kind)).await.expect("a receipt");
    let asked = asked.await.unwrap();
    assert!(asked.starts_with("POST /hook?x=1 HTTP/1.1\r\n"), "{asked}");
    let field = |name: &str| {
        let line = asked.lines().find(|line| line.to_lowercase().starts_with(name));
        line.and_then(|line| Some(line.split_once(": ")?.1.to_owned())).expect("a field")
    };
    assert_eq!(field("biplane-notice"), "e12-1");
    let signature = field("biplane-signature");
    let seconds: u64 = signature[2..].split_once(',').unwrap().0.parse().unwrap();
    let body = asked.rsplit_once("\r\n\r\n").unwrap().1.as_bytes();
    assert_eq!(signature, biplane_net::signature::signature(SECRET, seconds, body));
    assert_ne!(signature, biplane_net::signature::signature(b"another secret!!", seconds, body));
    assert_ne!(signature, biplane_net::signature::signature(SECRET, seconds + 1, body));
}

#[tokio::test]
async fn delivery_without_trusted_authorities_names_ssl_cert_file() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("https://{}/hook", listener.local_addr().unwrap());
    let error = hook().tell(told(NotifyKind::Webhook { url })).await.unwrap_err().to_string();
    assert!(error.contains("SSL_CERT_FILE") && error.contains("[notify] table"), "{error}");
}

/// Uses the key and the text of RFC 4231, test case 2, with the time prefixed to the text.
#[test]
fn signature_is_hmac_sha_256() {
    let known = "t=0,v1=";
    assert!(signature(b"Jefe", 0, b"what do ya want for nothing?").starts_with(known));
    use hmac::Mac as _;
    let mut mac = <hmac::Hmac<sha2::Sha256> as hmac::KeyInit>::new_from_slice(b"Jefe").unwrap();
    mac.update(b"0.what do ya want for nothing?");
    let hex: String = mac.finalize().into_bytes().iter().map(|b| format!("{b:02x}")).collect();
    assert_eq!(signature(b"Jefe", 0, b"what do ya want for nothing?"), format!("t=0,v1={hex}"));
}

#[tokio::test]
async fn only_success_status_confirms_delivery() {
    for answer in [
        &b"HTTP/1.1 500 No\r\ncontent-length: 0\r\n\r\n"[..],
        b"HTTP/1.1 302 Found\r\nlocation: http://127.0.0.1:1/\r\n\r\n",
        b"no http at all\r\n\r\n",
        b"",
    ] {
        let (kind, asked) = receiver(answer).await;
        let why = hook().tell(told(kind)).await.expect_err("no receipt").to_string();
        assert!(!why.is_empty() && why.len() <= limits::WHY_CHARS, "{why}");
        asked.await.unwrap();
    }
    let kind = NotifyKind::Webhook { url: "http://127.0.0.1:1/".to_owned() };
    let why = hook().tell(told(kind)).await.expect_err("nobody listens").to_string();
    assert!(why.starts_with("no connection to 127.0.0.1:1"), "{why}");
}

#[tokio::test]
async fn configured_headers_are_sent_and_their_secrets_are_redacted() {
    let auth = BasicAuth { user: "Aladdin".to_owned(), password_file: "password".to_owned() };
    let headers = [("x-scope-orgid", "shop"), ("user-agent", "ours")];
    let headers = headers.map(|(name, text)| (name.to_owned(), FieldValue::Text(text.to_owned())));
    let fields = RequestFields { headers: headers.into(), basic_auth: Some(auth) };
    let headers = RequestHeaders::build(&fields, |_| Ok(b"open sesame".to_vec())).unwrap();
    let notifier = notifier(Local { secret: Some(SECRET.to_vec()), headers, ..Local::default() });
    let (kind, asked) = receiver(b"HTTP/1.1 401 No\r\n\r\nopen sesame is wrong").await;
    let why = notifier.tell(told(kind)).await.expect_err("no receipt").to_string();
    assert!(why.ends_with("status 401: *** is wrong"), "{why}");
    let asked = asked.await.unwrap();
    for line in ["authorization: Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ==", "x-scope-orgid: shop"] {
        assert!(asked.lines().any(|it| it == line), "{asked}");
    }
    let agents: Vec<&str> = asked.lines().filter(|it| it.starts_with("user-agent")).collect();
    assert_eq!(agents, ["user-agent: ours"]);
}

#[tokio::test]
async fn errors_never_quote_the_token() {
    let failure = async |token: &str, answer: String| {
        let (kind, _asked) = receiver_that(false, answer).await;
        let NotifyKind::Webhook { url } = kind else { panic!("{kind:?}") };
        let kind = NotifyKind::Webhook { url: url.replace("hook", TOKEN) };
        let (secret, token) = (Some(SECRET.to_vec()), Some(token.to_owned()));
        let notifier = notifier(Local { secret, token, ..Local::default() });
        let why = notifier.tell(told(kind)).await.expect_err("no receipt").to_string();
        assert!(!why.contains("hush"), "{why}");
        why
    };
    assert!(failure("hush<hush", String::new()).await.contains("percent-encode the token"));
    let long = "hush".repeat(40);
    let echoed = format!("HTTP/1.1 404 No\r\n\r\nCannot POST /{long}");
    assert!(failure(&long, echoed).await.ends_with("Cannot POST /***"));
    let cut = format!("HTTP/1.1 404 No\r\n\r\n{}{long}", " ".repeat(limits::ANSWER_BYTES - 10));
    assert!(failure(&long, cut).await.ends_with("***…"));
    let moved = format!("HTTP/1.1 308 Moved\r\nlocation: https://new.test/{long}\r\n\r\n");
    assert!(failure(&long, moved).await.contains("moved to https://new.test/*** ("));
}

#[tokio::test]
async fn endless_response_head_fails_delivery() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    let flood = tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut sent = 0;
        stream.write_all(b"HTTP/1.1 200 OK\r\n").await.unwrap();
        while stream.write_all(b"x-more: and more and more and more\r\n").await.is_ok() {
            sent += 1;
        }
        sent
    });
    let kind = NotifyKind::Webhook { url };
    let told = tokio::time::timeout(Duration::from_secs(20), hook().tell(told(kind))).await;
    drop(told.expect("it ends").expect_err("no receipt"));
    assert!(flood.await.unwrap() > 0);
}

/// Returns the result of a delivery to a webhook that sends `answer` and keeps the connection open.
async fn told_by(answer: String) -> Result<(), DeliveryError> {
    let (kind, _asked) = receiver_that(true, answer).await;
    let told = tokio::time::timeout(Duration::from_secs(20), hook().tell(told(kind))).await;
    told.expect("it ends")
}

#[tokio::test]
async fn response_head_size_and_field_count_limits_are_exact() {
    let front = "HTTP/1.1 204 No Content\r\n";
    let value = "y".repeat(limits::HEAD_BYTES - front.len() - "x: \r\n\r\n".len());
    told_by(format!("{front}x: {value}\r\n\r\n")).await.expect("a receipt");
    let fields = |count: usize| format!("{front}{}\r\n", "x: y\r\n".repeat(count));
    told_by(fields(limits::HEAD_FIELDS)).await.expect("a receipt");
    // A head that reaches the size limit without ending, and one with a field too many.
    for beyond in [format!("{front}x: {value}yyyy"), fields(limits::HEAD_FIELDS + 1)] {
        let why = told_by(beyond).await.expect_err("no receipt").to_string();
        assert!(why.contains("message head is too large"), "{why}");
    }
}

#[tokio::test]
async fn error_message_is_truncated_to_limit() {
    let why = async |length: usize| {
        let program = vec![format!("/{}", "x".repeat(length - 1))];
        let notifier = notifier(Local { program, ..Local::default() });
        notifier
            .tell(told(NotifyKind::Program {}))
            .await
            .expect_err("there is no such program")
            .to_string()
    };
    let words = why(10).await.chars().count() - 10;
    let whole = why(limits::WHY_CHARS - words).await;
    assert_eq!(whole.chars().count(), limits::WHY_CHARS);
    assert!(whole.ends_with("(os error 2)"), "{whole}");
    let cut = why(limits::WHY_CHARS - words + 1).await;
    assert_eq!(cut.chars().count(), limits::WHY_CHARS);
    assert!(cut.ends_with("(os error 2"), "{cut}");
}

#[tokio::test]
async fn missing_secret_or_program_error_names_setting() {
    let kind = NotifyKind::Webhook { url: "http://127.0.0.1:1/".to_owned() };
    let none = Notifier::default();
    let why = none.tell(told(kind)).await.expect_err("no secret").to_string();
    assert!(why.contains("[notify.pager] secret"), "{why}");
    let why = none.tell(told(NotifyKind::Program {})).await.expect_err("no program").to_string();
    assert!(why.contains("[notify.pager] program"), "{why}");
}

fn program(script: &str) -> Notifier {
    let program = ["/bin/sh", "-c", script].map(str::to_owned).to_vec();
    notifier(Local { program, ..Local::default() })
}

#[tokio::test]
async fn program_gets_message_and_exit_status_confirms_delivery() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("told");
    let script =
        format!("cat > {0}; echo $BIPLANE_NOTICE $BIPLANE_NOTIFY $HOME >> {0}", file.display());
    program(&script).tell(told(NotifyKind::Program {})).await.expect("a receipt");
    let text = std::fs::read_to_string(&file).unwrap();
    assert_eq!(text, "{\"phase\":\"raised\"}\ne12-1 pager\n");
    let why = program("exit 3")
        .tell(told(NotifyKind::Program {}))
        .await
        .expect_err("a failure")
        .to_string();
    assert!(why.contains("exit status: 3"), "{why}");
}

#[tokio::test]
async fn cancelled_delivery_kills_program_and_its_children() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("pid");
    let script = format!("sleep 600 & echo $! > {}; wait", file.display());
    let notifier = program(&script);
    let attempt = tokio::spawn(async move { notifier.tell(told(NotifyKind::Program {})).await });
    let pid = loop {
        let text = std::fs::read_to_string(&file).unwrap_or_default();
        match text.trim().parse::<i32>() {
            Ok(pid) => break pid,
            Err(_) => tokio::time::sleep(Duration::from_millis(5)).await,
        }
    };
    attempt.abort();
    let alive =
        || std::fs::read_to_string(format!("/proc/{pid}/stat")).is_ok_and(|s| !s.contains(") Z "));
    let began = std::time::Instant::now();
    while alive() && began.elapsed() < Duration::from_secs(20) {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    assert!(!alive(), "what it started lives on");
}

#[tokio::test]
async fn children_are_killed_when_program_exits() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("pid");
    let script = format!("sleep 600 & echo $! > {}", file.display());
    program(&script).tell(told(NotifyKind::Program {})).await.expect("a receipt");
    let pid: i32 = std::fs::read_to_string(&file).unwrap().trim().parse().unwrap();
    let alive =
        || std::fs::read_to_string(format!("/proc/{pid}/stat")).is_ok_and(|s| !s.contains(") Z "));
    let began = std::time::Instant::now();
    while alive() && began.elapsed() < Duration::from_secs(20) {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    assert!(!alive(), "what it started lives on");
}

#[test]
fn webhook_urls_are_parsed_or_rejected() {
    let read = |text: &str| Url::parse(text);
    let address = read("https://pager.example:8443/a?b=c").unwrap();
    assert_eq!((address.tls, address.port, address.path.as_str()), (true, 8443, "/a?b=c"));
    assert_eq!(read("http://[2001:db8::1]/").unwrap().host, "2001:db8::1");
    assert_eq!(read("http://host").unwrap().port, 80);
    for wrong in ["", "pager", "ftp://a/", "https://", "https://u:p@host/", "http:///x"] {
        assert!(read(wrong).is_err(), "{wrong}");
    }
}

#[tokio::test]
async fn delivery_falls_back_to_second_address_when_first_is_silent() {
    let (kind, asked) = receiver(b"HTTP/1.1 204 No Content\r\n\r\n").await;
    let NotifyKind::Webhook { url } = kind else { panic!("{kind:?}") };
    let port: u16 = url.split([':', '/']).nth(4).unwrap().parse().unwrap();
    // Fill this listener's backlog, so that it accepts no further connection.
    let silent = tokio::net::TcpSocket::new_v4().unwrap();
    silent.bind(([127, 0, 0, 2], port).into()).unwrap();
    let silent = silent.listen(0).unwrap();
    let mut filling = Vec::new();
    let connect = || tokio::net::TcpStream::connect(silent.local_addr().unwrap());
    while let Ok(taken) = tokio::time::timeout(Duration::from_millis(100), connect()).await {
        filling.push(taken.unwrap());
    }
    let etc = tempfile::tempdir().unwrap();
    let hosts = etc.path().join("hosts");
    let resolv_conf = etc.path().join("resolv.conf");
    std::fs::write(&hosts, "127.0.0.2 hook.test\n127.0.0.1 hook.test\n").unwrap();
    let names = Names::of_files(hosts, resolv_conf, 1);
    let url = url.replace("127.0.0.1", "hook.test");
    hook().with_names(names).tell(told(NotifyKind::Webhook { url })).await.expect("a receipt");
    assert!(asked.await.unwrap().to_lowercase().contains("\r\nhost: hook.test:"));
}

#[tokio::test]
async fn secrets_go_only_to_listed_hosts() {
    let mut headers = RequestHeaders::default();
    headers.put("x-key", "s3cret").unwrap();
    let only = |host: &str| SecretHosts::Only(vec![host.parse().unwrap()]);
    let (kind, asked) = receiver(b"HTTP/1.1 204 No Content\r\n\r\n").await;
    let mut notification = told(kind.clone());
    notification.settings.format = Some(Format::Slack);
    for local in [
        Local { secret: Some(SECRET.to_vec()), ..Local::default() },
        Local { token: Some("s3cret".to_owned()), ..Local::default() },
        Local { headers, ..Local::default() },
    ] {
        let notifier = notifier(Local { hosts: only("corp.example"), ..local });
        let refused = notifier.tell(notification.clone()).await.unwrap_err();
        assert!(format!("{refused:?}").contains("127.0.0.1 is not in `secret_hosts`"));
        let checked = notifier.preflight(&name(), &notification.settings).await;
        assert!(matches!(checked, Err(PreflightError::Settings(_))), "{checked:?}");
    }
    let local =
        Local { secret: Some(SECRET.to_vec()), hosts: only("127.0.0.1"), ..Local::default() };
    notifier(local).tell(told(kind)).await.expect("a receipt");
    assert!(!asked.await.unwrap().contains("s3cret"));
}

//! Tests tunnels through a proxy, and the hosts that are reached without it.

use std::time::Duration;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use super::*;

fn endpoint(host: &str, port: u16) -> Endpoint {
    Endpoint { host: host.to_owned(), port }
}

/// Starts a proxy that sends `answer` to its first client and then keeps the connection open.
async fn proxy_that_answers(answer: &'static str) -> Outbound {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = endpoint("127.0.0.1", listener.local_addr().unwrap().port());
    tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut head = Vec::new();
        while !head.ends_with(b"\r\n\r\n") {
            head.push(stream.read_u8().await.unwrap());
        }
        assert!(head.starts_with(b"CONNECT chat.test:443 HTTP/1.1\r\n"));
        stream.write_all(answer.as_bytes()).await.unwrap();
        let _ = stream.read_to_end(&mut head).await;
    });
    let proxy = Proxy { address, basic_auth: None, except: Vec::new() };
    Outbound::new(Names::of_servers(&[]), Some(Arc::new(proxy)))
}

async fn connect(answer: &'static str, within: Duration) -> Result<Stream, String> {
    let outbound = proxy_that_answers(answer).await;
    let stream = outbound
        .connect(&Url::parse("http://chat.test:443").unwrap(), None, Instant::now() + within)
        .await;
    stream.map_err(|error| error.to_string())
}

#[tokio::test]
async fn bytes_that_follow_the_answer_belong_to_the_tunnel() {
    let answer = "HTTP/1.0 200 Connection established\r\n\r\nhello";
    let mut stream = connect(answer, Duration::from_secs(30)).await.unwrap();
    let mut first = [0; 5];
    stream.read_exact(&mut first).await.unwrap();
    assert_eq!(&first, b"hello");
}

#[tokio::test]
async fn each_refusal_names_the_proxy_and_its_cause() {
    for (answer, cause) in [
        ("HTTP/1.1 407 X\r\nproxy-authenticate: Basic realm=x\r\n\r\n", "demands a login"),
        ("HTTP/1.1 407 X\r\nproxy-authenticate: NTLM\r\n\r\n", "no Basic login"),
        ("HTTP/1.1 403 X\r\n\r\n", "forbids"),
        ("HTTP/1.1 503 X\r\n\r\n", "status 503"),
        ("SSH-2.0-server\r\n", "no HTTP answer"),
    ] {
        let output = connect(answer, Duration::from_secs(30)).await.err().unwrap();
        assert!(output.starts_with("the proxy 127.0.0.1:") && output.contains(cause), "{output}");
    }
}

#[tokio::test]
async fn silent_proxy_ends_at_the_deadline() {
    let output = connect("", Duration::from_millis(300)).await.err().unwrap();
    assert!(output.contains("in time"), "{output}");
}

#[test]
fn loopback_and_exceptions_are_reached_directly() {
    let except = ["Corp.example", ".svc", "*.lab.test.", "10.0.0.0/8", "[2001:db8::1]"];
    let except = except.map(|text| text.parse().unwrap()).into();
    let proxy = Proxy { address: endpoint("proxy.test", 3128), basic_auth: None, except };
    let direct = ["localhost", "127.0.0.9", "::1", "corp.example", "A.CORP.example.", "10.1.2.3"];
    for host in direct.into_iter().chain(["kubernetes.default.svc", "a.lab.test", "2001:db8::1"]) {
        assert!(!proxy.serves(&endpoint(host, 443)), "{host}");
    }
    for host in ["notcorp.example", "corp.example.com", "11.0.0.1", "localhost.test"] {
        assert!(proxy.serves(&endpoint(host, 443)), "{host}");
    }
    for wrong in
        ["", "*", "a.test,b.test", "a.test:443", "http://a.test", "10.0.0", "10.*", "::/200"]
    {
        assert!(wrong.parse::<Exception>().is_err(), "{wrong}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn accepted_domain_excepts_itself(text in "[a-cA-C0-1.*:/\\[\\] é-]{0,8}") {
        if let Ok(Exception::Domain(domain)) = text.parse() {
            let except = vec![Exception::Domain(domain.clone())];
            let proxy = Proxy { address: endpoint("proxy.test", 1), basic_auth: None, except };
            prop_assert!(!proxy.serves(&endpoint(&domain, 443)));
        }
    }
}

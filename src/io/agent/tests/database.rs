//! Tests of the transport between two agents, and of hooks that print a result.

use std::sync::Arc;

use biplane_model::Address;
use biplane_net::names::Names;

use super::*;

#[test]
fn key_is_private_survives_restarts_and_signs_exact_bytes() {
    let [own, other] = [(); 2].map(|()| tempfile::tempdir().expect("a directory"));
    let open = |dir: &tempfile::TempDir| PeerKey::open(dir.path()).expect("a disk");
    let signed = open(&own).sign(b"reply".to_vec());
    assert!(signed.is_by(&open(&own).public()));
    assert!(!signed.is_by(&open(&other).public()) && !signed.is_by(""));
    assert!(!Signed { body: "reply ".into(), ..signed }.is_by(&open(&own).public()));
    let file = own.path().join("peer.key");
    assert_eq!(file.metadata().expect("it exists").permissions().mode() & 0o777, 0o600);
    std::fs::write(file, "damaged").expect("a disk");
    assert!(PeerKey::open(own.path()).is_err());
}

#[tokio::test]
async fn peer_keeps_its_connection_and_large_or_foreign_requests_are_refused() {
    let dir = tempfile::tempdir().expect("a directory");
    let key = PeerKey::open(dir.path()).expect("a disk");
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = Address::Socket(listener.local_addr().expect("it listens"));
    let stop = CancellationToken::new();
    let served = tokio::spawn(serve_tcp(Arc::new(FixedStatus), listener, stop.clone()));
    let client = PeerClient::new(Names::of_servers(&[]));
    for refused in [b"other".to_vec(), vec![0; limits::PEER_BODY_BYTES + 1]] {
        assert!(client.ask(&address, key.sign(refused)).await.is_err());
    }
    let request = key.sign(b"position".to_vec());
    assert_eq!(client.ask(&address, request.clone()).await.as_ref(), Ok(&request));
    // Without the listener, only the open connection can carry a request.
    stop.cancel();
    served.await.expect("it ends");
    assert_eq!(client.ask(&address, request.clone()).await, Ok(request));
}

#[tokio::test]
async fn query_returns_standard_output_only_and_explains_failures() {
    let query = async |script| query_hook(&shell(script).program, &[("WORD", "x".into())]).await;
    let printed = query("echo noise >&2; printf %s $WORD").await;
    assert_eq!(printed.as_deref(), Ok("x"));
    let failed = query("echo no server >&2; exit 3").await.expect_err("it fails");
    assert!(failed.starts_with("exit status 3"), "{failed}");
    assert!(query("yes").await.expect_err("it is endless").contains("more than"));
}

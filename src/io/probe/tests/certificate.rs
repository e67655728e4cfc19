//! Tests of `tls` checks.

use biplane_model::TlsProbe;

use super::*;

fn days(days: u32) -> TlsProbe {
    TlsProbe { host: "shop.test".to_owned(), tls_verify: true, days, ..TlsProbe::default() }
}

/// Starts a TLS server whose certificate is valid for `good` more days. The channel reports the
/// server name (SNI) of each handshake.
async fn server_for(
    good: i64,
    protocol: &[u8],
) -> (SocketAddr, RootCertStore, mpsc::Receiver<Option<String>>) {
    let (acceptor, roots) = tls_acceptor(good_for(good), protocol);
    let (listener, address) = listen().await;
    let (names, asked) = mpsc::channel(16);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let Ok(stream) = acceptor.accept(stream).await else { continue };
            let _ = names.try_send(stream.get_ref().1.server_name().map(str::to_owned));
        }
    });
    (address, roots, asked)
}

#[tokio::test]
async fn valid_certificate_passes_however_soon_it_ends() {
    let (address, roots, mut asked) = server_for(30, b"").await;
    let mut probing = probing_with(4, &[], roots);
    probing.start(at(address), ProbeKind::Tls(days(30)));
    let result = probing.result().await;
    assert_eq!(result.outcome, Ok(()));
    assert!(result.timings.tls > Duration::ZERO);
    assert_eq!(asked.recv().await, Some(Some("shop.test".to_owned())));
    assert_eq!(probing.ask(address, ProbeKind::Tls(days(31))).await, Ok(()));
}

#[tokio::test]
async fn expired_certificate_fails_even_without_verification() {
    let (address, roots, _asked) = server_for(-2, b"").await;
    let mut probing = probing_with(4, &[], roots);
    let outcome = probing.ask(address, ProbeKind::Tls(days(0))).await;
    let Err(ProbeFault::Tls(output)) = outcome else { panic!("{outcome:?}") };
    assert!(output.contains("expired"), "{output}");
    let unverified = TlsProbe { tls_verify: false, ..days(0) };
    let output = wrong(probing.ask(address, ProbeKind::Tls(unverified)).await);
    assert!(output.starts_with("the certificate expired on 20"), "{output}");
}

#[tokio::test]
async fn wrong_name_or_unknown_authority_fails_verification() {
    let (address, roots, _asked) = server_for(30, b"").await;
    let other = TlsProbe { host: "other.test".to_owned(), ..days(1) };
    let mut knowing = probing_with(4, &[], roots);
    let outcome = knowing.ask(address, ProbeKind::Tls(other.clone())).await;
    assert!(matches!(outcome, Err(ProbeFault::Tls(_))), "{outcome:?}");
    let unverified = TlsProbe { tls_verify: false, ..other };
    assert_eq!(knowing.ask(address, ProbeKind::Tls(unverified)).await, Ok(()));

    let (_, others, _asked) = server_for(30, b"").await;
    let mut stranger = probing_with(4, &[], others);
    let outcome = stranger.ask(address, ProbeKind::Tls(days(1))).await;
    assert!(matches!(outcome, Err(ProbeFault::Tls(_))), "{outcome:?}");
}

#[tokio::test]
async fn tls_check_ignores_application_protocol() {
    let (address, roots, _asked) = server_for(30, b"imap").await;
    let mut probing = probing_with(4, &[], roots);
    assert_eq!(probing.ask(address, ProbeKind::Tls(days(1))).await, Ok(()));
}

#[tokio::test]
async fn invalid_handshake_is_tls_fault_and_slow_handshake_times_out() {
    let (listener, address) = listen().await;
    let mut probing = probing();
    for garbage in [&b"220 mail.test ESMTP\r\n"[..], &[0x16, 3, 3, 0xff, 0xff], &[0x15; 70_000]] {
        probing.start(at(address), ProbeKind::Tls(days(1)));
        let (mut stream, _) = listener.accept().await.expect("a probe");
        let _ = stream.write_all(garbage).await;
        let outcome = probing.result().await.outcome;
        assert!(matches!(outcome, Err(ProbeFault::Tls(_))), "{outcome:?}");
    }
    probing.start(at(address), ProbeKind::Tls(days(1)));
    let (mut stream, _) = listener.accept().await.expect("a probe");
    // Send the header of a long record, then its content one byte at a time.
    stream.write_all(&[0x16, 3, 3, 0x20, 0, 2, 0, 0x1f]).await.expect("writes");
    let drip = tokio::spawn(async move {
        let mut beat = tokio::time::interval(Duration::from_millis(20));
        while stream.write_all(&[0]).await.is_ok() {
            beat.tick().await;
        }
    });
    assert_eq!(probing.result().await.outcome, Err(ProbeFault::TimedOut));
    let ended = tokio::time::timeout(Duration::from_secs(5), drip).await;
    assert!(ended.is_ok(), "the probe's socket was closed");
}

//! Tests the runner's behaviour when the result channel is full.

use super::*;

/// A probe that ran waits for room in the channel. The result of a skipped probe is dropped
/// instead.
#[tokio::test]
async fn full_channel_delays_real_results_and_drops_skipped_ones() {
    let (_listener, address) = listen().await;
    let (sender, mut results) = mpsc::channel(1);
    let settings = ProbeSettings { in_flight: 3, ..ProbeSettings::default() };
    let roots = RootCertStore::empty();
    let names = Names::of_servers(&[]);
    let runner = ProbeRunner::with_roots(settings, Moment::default, sender, names, roots);
    // The first three probes run and wait for the channel. The last two exceed the concurrency
    // limit.
    for id in 0..5 {
        let target =
            Arc::new(ProbeTarget { endpoint: at(address), kind: ProbeKind::Tcp, timeout: TIMEOUT });
        runner.start(ProbeOrder::new(ProbeId(id), target));
    }
    let mut came = Vec::new();
    for _ in 0..4 {
        let result = tokio::time::timeout(Duration::from_secs(10), results.recv()).await;
        let result = result.expect("in time").expect("the runner lives");
        came.push((result.id.0, result.outcome.is_ok()));
    }
    // The result of the first skipped probe fitted into the channel. That of the second was
    // dropped.
    came.sort_unstable();
    assert_eq!(came, [(0, true), (1, true), (2, true), (3, false)]);
    assert!(results.try_recv().is_err());
}

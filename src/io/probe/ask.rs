//! Runs a single probe: resolves the name, connects, does the TLS handshake and hands over to the
//! protocol's module.
//!
//! A future is as large as its largest step, and is copied when its task starts. So all steps that a
//! plain HTTP or TCP probe does not take are boxed.

use std::net::SocketAddr;
use std::pin::pin;

use biplane_model::{
    HttpProbe, MetricSample, Moment, ProbeConnection, ProbeFault, ProbeId, ProbeKind, ProbeOrder,
    ProbeResult, ProbeTarget, ProbeTimings,
};
use biplane_net::names::{self, Names};
use biplane_net::secret_hosts::SecretHosts;
use biplane_net::stream::{Duplex, Stream};
use tokio::io::AsyncReadExt as _;
use tokio::time::Instant;

use super::exec::Programs;
use super::files::Files;
use super::kept::{KeptConnection, KeptConnections};
use super::meters::Meters;
use super::progress::{Collected, Progress, Stage};
use super::tls::{Protocol, Tls, Trust};
use super::{certificate, dns, fault, grpc, http, limits, prometheus, sent};

/// The clock, resolver, TLS settings, programs, files and metrics that all probes share.
pub(super) struct ProbeEnv {
    pub(super) now: Box<dyn Fn() -> Moment + Send + Sync>,
    pub(super) names: Names,
    pub(super) tls: Tls,
    pub(super) programs: Programs,
    pub(super) files: Files,
    pub(super) secret_hosts: SecretHosts,
    pub(super) meters: Meters,
    pub(super) kept: KeptConnections,
}

/// The condition under which a TCP probe passes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TcpCriterion {
    /// The target accepts the connection.
    Accepted,
    /// The connection must also stay open. A proxy accepts connections before it knows whether it
    /// has a backend, and closes them if it has none.
    StaysOpen,
}

/// Returns a result with all timings zero.
pub(super) const fn immediate_result(
    id: ProbeId,
    began: Moment,
    outcome: Result<(), ProbeFault>,
) -> ProbeResult {
    let timings = ProbeTimings {
        connect: std::time::Duration::ZERO,
        tls: std::time::Duration::ZERO,
        first_byte: std::time::Duration::ZERO,
        total: std::time::Duration::ZERO,
    };
    ProbeResult { id, began, outcome, timings }
}

impl ProbeEnv {
    /// Runs a probe of a health check, on the connection that its order names.
    pub(super) async fn carry_out(&self, order: &ProbeOrder) -> ProbeResult {
        let mut progress = Progress::new((self.now)());
        if order.connection != ProbeConnection::Own {
            let kept = self.kept.take(&order.target);
            progress.connection = kept.filter(|_| order.connection == ProbeConnection::Kept);
            progress.keep_alive = true;
        }
        let result = self.run(order.id, &order.target, TcpCriterion::Accepted, &mut progress).await;
        if let Some(connection) = progress.connection.filter(|_| result.outcome.is_ok()) {
            self.kept.keep(&order.target, connection);
        }
        result
    }

    pub(super) async fn probe(
        &self,
        id: ProbeId,
        target: &ProbeTarget,
        taken: TcpCriterion,
    ) -> ProbeResult {
        self.run(id, target, taken, &mut Progress::new((self.now)())).await
    }

    /// Runs a Prometheus query and returns its samples, each with the values of the two given
    /// labels.
    pub(super) async fn query(
        &self,
        target: &ProbeTarget,
        labels: [String; 2],
    ) -> Result<Vec<MetricSample>, ProbeFault> {
        let mut progress = Progress::new((self.now)());
        progress.collected = Some(Collected { labels, samples: Vec::new() });
        self.run(ProbeId(0), target, TcpCriterion::Accepted, &mut progress).await.outcome?;
        Ok(progress.collected.map(|it| it.samples).unwrap_or_default())
    }

    async fn run(
        &self,
        id: ProbeId,
        target: &ProbeTarget,
        taken: TcpCriterion,
        progress: &mut Progress,
    ) -> ProbeResult {
        let start = Instant::now();
        let deadline = start + target.timeout;
        let travel = progress.travel.clone();
        let outcome = {
            let steps = pin!(self.steps(target, taken, deadline, progress));
            travel.within(deadline, steps).await
        };
        let took = start.elapsed();
        let outcome = match outcome {
            Some(Err(ProbeFault::TimedOut)) | None => Err(progress.timeout_fault(target, took)),
            Some(outcome) => outcome,
        };
        let outcome = outcome.map_err(|fault| sent::hide(&progress.sent, fault));
        let timings = ProbeTimings { total: took, ..progress.timings };
        ProbeResult { id, began: progress.began, outcome, timings }
    }

    async fn steps(
        &self,
        target: &ProbeTarget,
        taken: TcpCriterion,
        deadline: Instant,
        progress: &mut Progress,
    ) -> Result<(), ProbeFault> {
        let endpoint = &target.endpoint;
        if let ProbeKind::Exec(probe) = &target.kind {
            // The program resolves the name itself.
            progress.stage = Stage::Target;
            return Box::pin(self.programs.run(endpoint, probe, target.timeout)).await;
        }
        progress.sent = sent::headers(&self.files, &self.secret_hosts, target).await?;
        if let Some(connection) = progress.connection.take() {
            progress.stage = Stage::Target;
            progress.began = (self.now)();
            progress.travel.connected(connection.round_trip, 1);
            match ask_and_keep(connection, target, progress).await {
                // The request may have crossed the server's close of an idle connection.
                Err(ProbeFault::Broken(_)) if progress.timings.first_byte.is_zero() => {}
                outcome => return outcome,
            }
        }
        let trust = match over_tls(&target.kind) {
            Some(tls) => Some(self.tls.trust(&self.files, tls.verify, target.kind.ca()).await?),
            None => None,
        };
        progress.stage = Stage::Names;
        let resolving = Instant::now();
        let addresses = self.names.addresses(endpoint, deadline).await.map_err(fault::of_name)?;
        progress.travel.resolved(resolving.elapsed());
        progress.stage = Stage::Target;
        progress.began = (self.now)();
        if let ProbeKind::Dns(probe) = &target.kind {
            return Box::pin(dns::ask(&addresses, probe, deadline, &mut progress.timings)).await;
        }
        if taken == TcpCriterion::Accepted && target.kind == ProbeKind::Tcp {
            return check_accepts(&addresses, deadline, progress).await;
        }
        let call = Call { target, trust: trust.as_ref(), addresses: &addresses, deadline };
        let outcome = self.call(&call, false, progress).await;
        if target.kind == ProbeKind::Tcp && matches!(outcome, Err(ProbeFault::Broken(_))) {
            // A web server may close the connection of a silent client, so retry with an HTTP
            // request. A proxy without a backend then closes again or replies 5xx.
            let page =
                HttpProbe { path: "/".to_owned(), status: (100, 499), ..HttpProbe::default() };
            let target = &ProbeTarget { kind: ProbeKind::Http(page), ..target.clone() };
            return self.call(&Call { target, ..call }, false, progress).await.or(outcome);
        }
        if !progress.in_http2 {
            return outcome;
        }
        // The server speaks only HTTP/2. Retry with it, unless the check forbids that.
        if wants_http2(&target.kind) == Some(false) {
            let what = "it supports only HTTP/2, but the check has http2 = false".to_owned();
            return Err(ProbeFault::WrongAnswer(what));
        }
        self.call(&call, true, progress).await
    }

    /// Opens one connection and runs the probe's protocol over it.
    async fn call(
        &self,
        call: &Call<'_>,
        http2: bool,
        progress: &mut Progress,
    ) -> Result<(), ProbeFault> {
        let Call { target, trust, addresses, deadline } = *call;
        (progress.stage, progress.in_http2) = (Stage::Target, false);
        let connecting = Instant::now();
        let deadline = deadline + progress.travel.allowance();
        let stream = match target.kind {
            ProbeKind::Tcp => Box::pin(names::connect(addresses, deadline)).await,
            _ => names::connect_to_send(addresses, deadline).await,
        };
        let stream = stream.map_err(|error| fault::of_socket(&error))?;
        progress.timings.connect = connecting.elapsed();
        progress.travel.connected(progress.timings.connect, target.kind.round_trips());
        let http2 = http2 || wants_http2(&target.kind) == Some(true);
        let writes_once =
            trust.is_none() && !http2 && matches!(target.kind, ProbeKind::Http(_) | ProbeKind::Tcp);
        if !writes_once {
            // A failure only adds latency; the probe does not depend on this option.
            let _ = stream.set_nodelay(true);
        }
        let (Some(tls), Some(trust)) = (over_tls(&target.kind), trust) else {
            if target.kind == ProbeKind::Tcp {
                return check_stays_open(stream, target).await;
            }
            return run_protocol(Box::new(stream), target, http2, progress).await;
        };
        let shaking = Instant::now();
        // Only a connection in HTTP/1.1 is kept.
        let protocol = if progress.keep_alive && !http2 { Protocol::Http1 } else { tls.protocol };
        let handshake = self.tls.handshake(stream, &target.endpoint, tls.host, trust, protocol);
        let stream = Box::new(Box::pin(handshake).await?);
        progress.timings.tls = shaking.elapsed();
        if let ProbeKind::Tls(_) = &target.kind {
            return certificate::judge(&stream);
        }
        let http2 = http2 || stream.get_ref().1.alpn_protocol() == Some(b"h2");
        run_protocol(stream, target, http2, progress).await
    }
}

/// The target, trusted authorities, resolved addresses and deadline of one probe.
struct Call<'a> {
    target: &'a ProbeTarget,
    trust: Option<&'a Trust>,
    addresses: &'a [SocketAddr],
    deadline: Instant,
}

/// Returns whether the check requires or forbids HTTP/2, or `None` if the target may choose.
fn wants_http2(kind: &ProbeKind) -> Option<bool> {
    match kind {
        ProbeKind::Http(probe) => probe.http2,
        _ => None,
    }
}

/// Runs the probe's application protocol over an established connection, plain or TLS.
async fn run_protocol(
    stream: Stream,
    target: &ProbeTarget,
    http2: bool,
    progress: &mut Progress,
) -> Result<(), ProbeFault> {
    if progress.keep_alive && !http2 {
        let round_trip = progress.timings.connect;
        let connection = KeptConnection { stream, round_trip, opened: Instant::now() };
        return Box::pin(ask_and_keep(connection, target, progress)).await;
    }
    let endpoint = &target.endpoint;
    let headers = progress.sent.to_map();
    let how = (http2, &headers);
    match &target.kind {
        ProbeKind::Http(probe) => http::ask(stream, endpoint, probe, how, progress).await,
        ProbeKind::Grpc(probe) => {
            Box::pin(grpc::ask(stream, endpoint, probe, &headers, &mut progress.timings)).await
        }
        ProbeKind::Prometheus(probe) => {
            Box::pin(prometheus::ask(stream, endpoint, probe, how, progress)).await
        }
        // These kinds exchange nothing over the connection.
        ProbeKind::Tcp | ProbeKind::Tls(_) | ProbeKind::Dns(_) | ProbeKind::Exec(_) => Ok(()),
    }
}

/// Sends the request of an HTTP check, and leaves the connection in `progress` if it can take another.
async fn ask_and_keep(
    mut connection: KeptConnection,
    target: &ProbeTarget,
    progress: &mut Progress,
) -> Result<(), ProbeFault> {
    let ProbeKind::Http(probe) = &target.kind else {
        return Err(ProbeFault::NotProbed("only an HTTP check can keep its connection".to_owned()));
    };
    let headers = progress.sent.to_map();
    let stream: Box<dyn Duplex + '_> = Box::new(&mut connection.stream);
    http::ask(stream, &target.endpoint, probe, (false, &headers), progress).await?;
    progress.connection = progress.keep_alive.then_some(connection);
    Ok(())
}

/// Passes if the port accepts connections. The server's program sees none: MySQL would block this
/// host after a hundred connections without a login.
async fn check_accepts(
    addresses: &[SocketAddr],
    deadline: Instant,
    progress: &mut Progress,
) -> Result<(), ProbeFault> {
    let connecting = Instant::now();
    let knocked = names::knock_at(addresses, deadline + progress.travel.allowance()).await;
    knocked.map_err(|error| fault::of_socket(&error))?;
    progress.timings.connect = connecting.elapsed();
    progress.travel.connected(progress.timings.connect, ProbeKind::Tcp.round_trips());
    Ok(())
}

/// Passes if the connection is still open after a short wait, or if the server sends data.
async fn check_stays_open(
    mut stream: tokio::net::TcpStream,
    target: &ProbeTarget,
) -> Result<(), ProbeFault> {
    let time_limit = limits::CONNECTION_STAYS.min(target.timeout / 2);
    match tokio::time::timeout(time_limit, stream.read(&mut [0])).await {
        Ok(Ok(0)) => Err(ProbeFault::Broken("the server closed the connection at once".to_owned())),
        Ok(Err(error)) => Err(fault::of_socket(&error)),
        Ok(Ok(_)) | Err(_) => Ok(()),
    }
}

/// The TLS settings of a probe.
struct OverTls<'a> {
    /// The host name that the check configures, or empty for the endpoint's host.
    host: &'a str,
    /// Whether the server's certificate is verified.
    verify: bool,
    protocol: Protocol,
}

fn over_tls(kind: &ProbeKind) -> Option<OverTls<'_>> {
    let (host, verify, protocol) = match kind {
        ProbeKind::Http(probe) if probe.tls => {
            let protocol = match probe.http2 {
                None => Protocol::Http,
                Some(true) => Protocol::Http2,
                Some(false) => Protocol::Http1,
            };
            (&probe.host, probe.tls_verify, protocol)
        }
        ProbeKind::Prometheus(probe) if probe.tls => {
            (&probe.host, probe.tls_verify, Protocol::Http)
        }
        ProbeKind::Grpc(probe) if probe.tls => (&probe.host, probe.tls_verify, Protocol::Http2),
        ProbeKind::Tls(probe) => (&probe.host, probe.tls_verify, Protocol::Any),
        _ => return None,
    };
    Some(OverTls { host, verify, protocol })
}

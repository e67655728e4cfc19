//! The lifecycle of a gateway process: startup, configuration reload, handover of its listening
//! sockets to a successor, and shutdown.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use biplane_config::text_of;
use biplane_gateway::{
    Gateway, GatewayError, Predecessor, Sockets, Successor, TakeoverFault, TakeoverListener,
    TlsError, hand_over,
};
use biplane_io::agent::AgentStoreError;
use biplane_io::telemetry::Metrics;

use super::renewal::FirstOrder;
use super::withdrawal::Published;
use crate::config::{GatewaySettings, parse_gateway};
use tokio::process::Command;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::mpsc;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};
use tokio_util::sync::CancellationToken;

use crate::gateway::{GatewayParts, GatewayStartError, RunningGateway};
use crate::limits::{
    GATEWAY_DESCRIPTORS, GATEWAY_FILES_EVERY, TAKEOVER_DIRECTORY, TAKEOVER_ROUTES,
};
use crate::reload::{off_thread, require_file};
use crate::{descriptors, service};

/// The start options of a gateway process.
#[derive(Debug)]
pub struct GatewayStartOptions {
    /// The path of `gateway.toml`, which is reloaded when it changes.
    pub file: PathBuf,
    /// Whether to take over from a process that is running with this file, if there is one.
    pub takeover: bool,
    /// Inherited listening sockets.
    pub given: Sockets,
}

/// Runs a gateway until `stop` is cancelled, or until another process has taken over and this one's
/// connections have ended.
pub fn run(
    begin: GatewayStartOptions,
    settings: GatewaySettings,
    metrics: Metrics,
    stop: CancellationToken,
) -> crate::Process<'static, GatewayStartError> {
    Box::pin(run_until_stopped(begin, settings, metrics, stop))
}

async fn run_until_stopped(
    begin: GatewayStartOptions,
    settings: GatewaySettings,
    metrics: Metrics,
    stop: CancellationToken,
) -> Result<(), GatewayStartError> {
    let signals = Signals::catch()?;
    // Resolve the path now, before an upgrade replaces the executable.
    let program = own_program();
    // Any later change of these files triggers a reload.
    let watched = file_names(&begin.file, &settings);
    let seen = stamps(&watched).await;
    let parts = GatewayParts::read(&settings, Some(metrics.clone()))?;
    let needed = u64::try_from(settings.connections).unwrap_or(u64::MAX).saturating_mul(2);
    descriptors::raise_limit("this gateway", needed.saturating_add(GATEWAY_DESCRIPTORS));
    let GatewayStartOptions { file, takeover, given } = begin;
    let mut running = start(takeover, given, parts).await?;
    running.renew_certificates(FirstOrder::AfterStoredPause).await;
    let listener = settings.data_dir.as_deref().and_then(open_takeover_listener);
    service::ready();
    let life = GatewayProcess {
        file,
        program,
        metrics,
        settings,
        running,
        watched,
        seen,
        retries: false,
        refuses_certificate: false,
    };
    life.until(stop, signals, listener).await;
    Ok(())
}

/// Starts the gateway. With `takeover`, it replaces the running process.
async fn start(
    takeover: bool,
    given: Sockets,
    parts: GatewayParts,
) -> Result<RunningGateway, GatewayStartError> {
    let former = if takeover { request_sockets(&parts).await? } else { None };
    let (former, mut given) = match former {
        // Without a token this process gets no routes or leases, which the former one may have.
        Some(_) if parts.token.is_empty() => return Err(GatewayStartError::NoToken),
        Some((former, sockets)) => (Some(former), sockets),
        None => (None, given),
    };
    let mut running = RunningGateway::prepare(parts, &mut given)?;
    for address in given.left() {
        tracing::warn!(%address, "closes a socket that it was given: gateway.toml has no [[listen]] for it");
    }
    drop(given);
    let Some(former) = former else {
        running.begin();
        let held = running.hold_leases();
        tolerate_unusable_data_dir(&running, held)?;
        running.make_kernel_gate().await?;
        return Ok(running);
    };
    // Check the data directory before the old process stops accepting. A failure after that would
    // leave no gateway running.
    running.can_write()?;
    wait_for_routes(running.gateway()).await;
    blocking(move || former.ready()).await?;
    running.begin();
    tracing::info!("has taken over from the previous process");
    hold_leases_after(&mut running).await?;
    running.make_kernel_gate().await?;
    Ok(running)
}

/// Requests the listening sockets of the running process, if there is one.
async fn request_sockets(
    parts: &GatewayParts,
) -> Result<Option<(Predecessor, Sockets)>, GatewayStartError> {
    let dir = parts.data_dir.clone().ok_or(GatewayStartError::NoDirectory)?;
    let name = parts.settings.name.clone();
    let found = blocking(move || Predecessor::ask(&dir, &name)).await?;
    if found.is_none() {
        tracing::info!("no process of this gateway runs: there is nothing to take over");
    }
    Ok(found)
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, TakeoverFault> + Send + 'static,
) -> Result<T, TakeoverFault> {
    let done = tokio::task::spawn_blocking(work).await;
    done.unwrap_or_else(|error| Err(io::Error::other(error).into()))
}

/// Waits until every listener has a route, or until a timeout.
async fn wait_for_routes(gateway: &Gateway) {
    let mut changes = gateway.changes();
    let lacking = || gateway.unknown_routes();
    let complete = async { while !lacking().is_empty() && changes.changed().await.is_ok() {} };
    if timeout(TAKEOVER_ROUTES, complete).await.is_err() {
        for route in lacking() {
            tracing::warn!(%route, "takes over without a route for one of its listeners");
        }
    }
}

/// Starts holding leases after a takeover. The old process unlocks the data directory once it has
/// returned its leases.
async fn hold_leases_after(running: &mut RunningGateway) -> Result<(), GatewayStartError> {
    let began = Instant::now();
    let mut has_logged = false;
    loop {
        match running.hold_leases() {
            // The old process still holds the lock. Until it unlocks the directory, this process
            // serves only shared groups.
            Err(GatewayStartError::Kept(error @ AgentStoreError::Taken { .. })) => {
                if began.elapsed() > TAKEOVER_DIRECTORY && !std::mem::replace(&mut has_logged, true)
                {
                    tracing::error!(
                        "gets no leases until the earlier process releases them: {error}"
                    );
                }
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
            held => return tolerate_unusable_data_dir(running, held),
        }
    }
}

/// Tolerates an unusable data directory, unless a packet-filter fence is configured. The gateway
/// then serves shared groups but no exclusive ones.
fn tolerate_unusable_data_dir(
    running: &RunningGateway,
    held: Result<(), GatewayStartError>,
) -> Result<(), GatewayStartError> {
    match held {
        Err(GatewayStartError::Kept(error))
            if !running.has_kernel_gate() && !matches!(error, AgentStoreError::Taken { .. }) =>
        {
            tracing::error!(
                "serves no exclusive group until `data_dir` can be used; it is tried again: {error}"
            );
            Ok(())
        }
        held => held,
    }
}

/// Returns the path by which this executable was invoked, if it resolves to it. That path may be a
/// symlink that later points to a newer version.
fn own_program() -> Option<PathBuf> {
    let own = std::env::current_exe().ok()?;
    let called = PathBuf::from(std::env::args_os().next()?);
    let mut places = vec![std::env::current_dir().ok()?.join(&called)];
    if called.components().count() == 1 {
        let path = std::env::var_os("PATH").unwrap_or_default();
        places = std::env::split_paths(&path).map(|dir| dir.join(&called)).collect();
    }
    let leads_here = |place: &PathBuf| std::fs::canonicalize(place).is_ok_and(|real| real == own);
    Some(places.into_iter().find(leads_here).unwrap_or(own))
}

/// Returns the files that the gateway's configuration depends on.
fn file_names(file: &Path, settings: &GatewaySettings) -> Vec<PathBuf> {
    let named = named_files(settings).into_iter().map(|(_, path)| path);
    let mut all: Vec<_> = std::iter::once(file).chain(named).map(Path::to_owned).collect();
    if let Some(acme) = &settings.acme {
        all.push(acme.account_key.clone());
        all.extend(acme.names.iter().map(|name| acme.certificate(name)));
    }
    all
}

/// Returns the files that `gateway.toml` names, each after a description of its key.
fn named_files(settings: &GatewaySettings) -> Vec<(String, &Path)> {
    let mut all = vec![
        ("`ca`".to_owned(), settings.ca.as_path()),
        ("`token`".to_owned(), settings.token.as_path()),
    ];
    for listen in &settings.listen {
        let Some(http) = &listen.http else { continue };
        for (number, files) in (1..).zip(&http.certificates) {
            let entry = format!("entry {number} of `certificates` at {}", listen.address);
            all.push((format!("`certificate` in {entry}"), &files.certificate));
            all.push((format!("`key` in {entry}"), &files.key));
        }
        all.extend(
            http.error_page
                .as_deref()
                .map(|page| (format!("`error_page` at {}", listen.address), page)),
        );
        all.extend(http.upstreams.iter().filter_map(|(route, upstream)| {
            Some((format!("`ca` in [upstreams.{route}]"), upstream.tls.as_ref()?.ca.as_deref()?))
        }));
    }
    all
}

async fn stamps(files: &[PathBuf]) -> Vec<Stamp> {
    let stamp = |file: &PathBuf| {
        let found = std::fs::metadata(file).ok()?;
        Some((found.modified().ok()?, found.len()))
    };
    let files = files.to_vec();
    let stamps = tokio::task::spawn_blocking(move || files.iter().map(stamp).collect());
    stamps.await.unwrap_or_default()
}

fn open_takeover_listener(dir: &Path) -> Option<TakeoverListener> {
    let opened = TakeoverListener::open(dir);
    let why = |error: &io::Error| {
        tracing::warn!("no other process can take over from this one: {}: {error}", dir.display());
    };
    opened.inspect_err(why).ok()
}

/// A file's modification time and size.
type Stamp = Option<(SystemTime, u64)>;

/// The signals that a gateway handles, other than those for termination.
struct Signals {
    /// SIGHUP.
    reload: Signal,
    /// SIGUSR2.
    replace: Signal,
}

impl Signals {
    /// Installs the handlers, so that these signals do not terminate the process.
    fn catch() -> io::Result<Self> {
        let reload = SignalKind::hangup();
        let replace = SignalKind::user_defined2();
        Ok(Self { reload: signal(reload)?, replace: signal(replace)? })
    }
}

/// The reason why a reload changed nothing.
struct Rejection {
    /// The text for the log, which may quote `gateway.toml`.
    why: String,
    /// The text for the alarm. It leaves the host, so it must not quote what may be a secret.
    alarm: String,
}

impl From<String> for Rejection {
    fn from(why: String) -> Self {
        Self { alarm: why.lines().next().unwrap_or_default().to_owned(), why }
    }
}

/// The state of a running gateway process.
struct GatewayProcess {
    file: PathBuf,
    program: Option<PathBuf>,
    metrics: Metrics,
    /// The settings in effect.
    settings: GatewaySettings,
    running: RunningGateway,
    /// The files that the last readable `gateway.toml` names. If it was rejected because one of
    /// them is missing, the arrival of that file must cause another attempt.
    watched: Vec<PathBuf>,
    /// The stamps of the configuration files when they were last read.
    seen: Vec<Stamp>,
    /// Whether the last reload failed because no controller could be reached with the changed `ca`
    /// or `token`, or because of a certificate's dates or a missing directory. Such files may work
    /// later without another change, so the reload is retried.
    retries: bool,
    /// Whether the last reload failed because a certificate that is not valid would have replaced a valid one.
    refuses_certificate: bool,
}

impl GatewayProcess {
    async fn until(
        mut self,
        stop: CancellationToken,
        mut signals: Signals,
        listener: Option<TakeoverListener>,
    ) {
        let (ready, mut successors) = mpsc::channel(1);
        let mut published = Published::default();
        let mut look = interval(GATEWAY_FILES_EVERY);
        look.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut alive = interval(service::watched_every().unwrap_or(GATEWAY_FILES_EVERY));
        alive.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                () = stop.cancelled() => break,
                _ = alive.tick() => service::alive(),
                Some(()) = signals.reload.recv() => {
                    tracing::info!(signal = "SIGHUP", "reads {} again", self.file.display());
                    self.seen = stamps(&self.watched).await;
                    service::reloading();
                    self.retries = false;
                    self.reload().await;
                    self.running.renew_certificates(FirstOrder::AtOnce).await;
                    service::ready();
                }
                _ = look.tick() => {
                    self.reload_if_due().await;
                    self.running.hold_leases_again();
                    published.watch(self.running.gateway(), &self.settings.public_addresses);
                }
                Some(()) = signals.replace.recv() => self.start_next(),
                Some(stream) = accept_takeover_request(listener.as_ref()) => {
                    self.reload_if_due().await;
                    if self.refuses_certificate {
                        tracing::error!("refuses a takeover, because the new process would serve a certificate that is not valid: replace that first");
                    } else {
                        tokio::spawn(pass_sockets(self.running.gateway_handle(), stream, ready.clone()));
                    }
                }
                Some(successor) = successors.recv() => {
                    // The takeover socket's file belongs to the successor, so do not remove it.
                    drop(listener);
                    return self.running.hand_over(successor, &stop).await;
                }
            }
        }
        service::stopping();
        if let Some(listener) = listener {
            listener.close();
        }
        self.running.leave().await;
    }

    /// Reloads the configuration if a file has changed, or a failed reload may work now.
    async fn reload_if_due(&mut self) {
        let now = stamps(&self.watched).await;
        if now != self.seen {
            (self.seen, self.retries) = (now, false);
            self.reload().await;
        } else if self.retries {
            self.reload().await;
        }
    }

    /// Reads the files, tries changed credentials and applies the new settings.
    async fn load(&mut self) -> Result<GatewaySettings, Rejection> {
        let file = self.file.clone();
        let parsed = off_thread(move || Ok(read_settings(&file))).await??;
        self.watched = file_names(&self.file, &parsed);
        let (settings, metrics) = (parsed.clone(), self.metrics.clone());
        let parts = off_thread(move || read_parts(&parsed, metrics)).await?;
        if parts.token.is_empty() && !self.running.parts.token.is_empty() {
            return Err(format!("{} holds no token", settings.token.display()).into());
        }
        self.running.may_adopt(&parts).await.inspect_err(|_| self.retries = true)?;
        self.running.change(parts).await.map_err(|error| {
            self.refuses_certificate =
                matches!(error, GatewayError::Tls { why: TlsError::Validity(_), .. });
            self.retries = self.refuses_certificate || matches!(error, GatewayError::File { .. });
            error.to_string()
        })?;
        Ok(settings)
    }

    /// Reloads the configuration. An invalid file changes nothing.
    async fn reload(&mut self) {
        let earlier_retries = std::mem::take(&mut self.retries);
        self.refuses_certificate = false;
        let changed = self.load().await;
        if earlier_retries && self.retries {
            return;
        }
        let file = self.file.display();
        match changed {
            Ok(settings) => {
                let later = needs_restart(&self.settings, &settings);
                if !later.is_empty() {
                    let keys = later.join(", ");
                    // A successor finds this process through the data directory, so a takeover
                    // cannot change `data_dir`.
                    let how = if later.contains(&"data_dir") {
                        "stop this one, and start it again"
                    } else {
                        "`biplane gateway --takeover`, or SIGUSR2 to this one"
                    };
                    tracing::warn!("{file}: a change of {keys} needs a new process: {how}");
                }
                let listeners = settings.listen.len();
                tracing::info!(listeners, "reloaded {file}");
                service::status("");
                // Keys that need a restart keep their values from startup.
                let GatewaySettings { name, admin, host, data_dir, kernel_gate, log, .. } =
                    self.settings.clone();
                self.settings =
                    GatewaySettings { name, admin, host, data_dir, kernel_gate, log, ..settings };
            }
            Err(Rejection { why, alarm }) => {
                service::status(&format!("{file} is not used: {why}"));
                tracing::error!("{file} is not used, and nothing has changed: {why}");
                self.running.report_rejected(alarm);
            }
        }
    }

    /// Spawns a successor that takes over. If the executable was replaced, the successor runs the
    /// new version.
    fn start_next(&self) {
        tracing::info!(signal = "SIGUSR2", "starts a process that takes over");
        let Some(program) = &self.program else {
            return tracing::error!(
                "cannot start it: this process does not know its program's file"
            );
        };
        match successor(program).spawn() {
            Ok(mut next) => {
                tokio::spawn(async move {
                    match next.wait().await {
                        // The successor took over, and was later replaced in turn.
                        Ok(ended) if ended.success() => {}
                        ended => tracing::error!(
                            ?ended,
                            "the process that was to take over has ended: this one keeps running"
                        ),
                    }
                });
            }
            Err(error) => tracing::error!("cannot start {}: {error}", program.display()),
        }
    }
}

/// Returns this process's command line with `--takeover` added.
fn successor(program: &Path) -> Command {
    let mut command = Command::new(program);
    let mut args = std::env::args_os().skip(1);
    while let Some(arg) = args.next() {
        // Drop `--parent`, because the successor must outlive this process.
        if arg == "--parent" {
            args.next();
        } else if arg != "--takeover" && !arg.as_encoded_bytes().starts_with(b"--parent=") {
            command.arg(arg);
        }
    }
    // The service manager's watchdog must follow the main process, whose PID changes.
    command.arg("--takeover").env_remove("WATCHDOG_PID");
    command
}

/// Passes the listening sockets to a process that asks to take over. Once that successor is ready,
/// sends its handle on the `ready` channel.
async fn pass_sockets(
    gateway: Arc<Gateway>,
    stream: std::os::unix::net::UnixStream,
    ready: mpsc::Sender<Successor>,
) {
    let name = gateway.report().gateway;
    let sockets = gateway.sockets();
    drop(gateway);
    match blocking(move || hand_over(stream, &name, &sockets)).await {
        Ok(successor) => {
            let _ = ready.send(successor).await;
        }
        Err(error) => {
            tracing::warn!(
                "a process asked to take over and did not: {error}; this one keeps running"
            );
        }
    }
}

async fn accept_takeover_request(
    listener: Option<&TakeoverListener>,
) -> Option<std::os::unix::net::UnixStream> {
    match listener {
        Some(listener) => listener.next().await.ok(),
        None => std::future::pending().await,
    }
}

fn read_settings(file: &Path) -> Result<GatewaySettings, Rejection> {
    let name = file.display().to_string();
    let bytes = std::fs::read(file).map_err(|error| format!("{name}: {error}"))?;
    text_of(&name, bytes).and_then(|text| parse_gateway(file, &text)).map_err(|faults| {
        let line = faults.list().first().map_or(1, |fault| faults.position(fault).line);
        let alarm =
            format!("line {line} of {name} is not valid: `biplane config check {name}` shows why");
        Rejection { why: faults.to_string(), alarm }
    })
}

fn read_parts(settings: &GatewaySettings, metrics: Metrics) -> Result<GatewayParts, String> {
    named_files(settings).iter().try_for_each(|(key, path)| require_file(key, path))?;
    GatewayParts::read(settings, Some(metrics)).map_err(|error| error.to_string())
}

/// Returns the changed keys that take effect only in a new process.
fn needs_restart(old: &GatewaySettings, new: &GatewaySettings) -> Vec<&'static str> {
    let differ = [
        ("name", old.name != new.name),
        ("admin", old.admin != new.admin),
        ("host", old.host != new.host),
        ("data_dir", old.data_dir != new.data_dir),
        ("[kernel_gate]", old.kernel_gate != new.kernel_gate),
        ("[log]", old.log != new.log),
    ];
    differ.into_iter().filter_map(|(key, differs)| differs.then_some(key)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn process_with_an_empty_token_does_not_take_over() {
        let dir = tempfile::tempdir().unwrap();
        let ca = rcgen::generate_simple_self_signed(["ca".to_owned()]).unwrap().cert;
        std::fs::write(dir.path().join("ca.pem"), ca.pem()).unwrap();
        std::fs::write(dir.path().join("token"), "\n").unwrap();
        let text = r#"
            name = "front"
            controllers = ["127.0.0.1:1"]
            ca = "ca.pem"
            token = "token"
            data_dir = "."
            admin = "127.0.0.1:2"
            listen = [{ address = "127.0.0.1:3", route = "shop" }]
        "#;
        let settings = parse_gateway(&dir.path().join("gateway.toml"), text).unwrap();
        let parts = GatewayParts::read(&settings, None).unwrap();
        let listener = TakeoverListener::open(dir.path()).unwrap();
        let former = async {
            let stream = listener.next().await.unwrap();
            let sockets: [std::net::TcpListener; 0] = [];
            blocking(move || hand_over(stream, &settings.name, &sockets)).await
        };
        let (started, successor) = tokio::join!(start(true, Sockets::default(), parts), former);
        assert!(matches!(started, Err(GatewayStartError::NoToken)), "{started:?}");
        assert!(successor.is_err());
    }
}

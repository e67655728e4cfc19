//! `biplane observer`: runs health checks and reports the results to the controllers.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use biplane_io::probe::{ProbeRunner, ProbeSettings};
use biplane_io::transport::{Incoming, ObserverTransport, Roster, TransportSettings};
use biplane_kernel::controller::{
    Event, Level, Observer, ObserverBoot, ObserverInput, ObserverOutput,
};
use biplane_kernel::ledger::{Cluster, Observer as Configured};
use biplane_model::{Lineage, MemberName, Moment};
use biplane_net::identity::{
    Changes, IdentityError, OwnCertificate, TlsFiles, observer_name, peer_member,
};
use biplane_net::names::Names;
use biplane_storage::{Incarnations, StoreError, last_incarnation, raise_incarnation};

use crate::config::ObserverSettings;
use tokio::sync::mpsc;
use tokio::time::{MissedTickBehavior, interval};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use crate::certificates::Certificates;
use crate::clock::Clock;
use crate::limits::{INCOMING, LONGEST_SLEEP, PROBED, PROBES, WALL_CLOCK_EVERY};
use crate::node::roster::peer;
use crate::service;

/// An error that prevents an observer from starting, or makes it exit.
#[derive(Debug, thiserror::Error)]
pub enum ObserverError {
    /// The observer is not in the cluster file.
    #[error(
        "the cluster file has no observer `{0}`: add [observers.{0}] with id and site there and run `biplane config apply`, or correct `observer` in observer.toml"
    )]
    NoObserver(MemberName),
    /// A certificate or key cannot be used.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The data directory cannot be used.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The observer exited because its votes cannot count.
    #[error("{0}")]
    Left(String),
}

/// Runs until `stop` is cancelled.
pub fn run(
    settings: &ObserverSettings,
    cluster: Arc<Cluster>,
    stop: CancellationToken,
) -> crate::Process<'_, ObserverError> {
    Box::pin(run_until_stopped(settings, cluster, stop))
}

async fn run_until_stopped(
    settings: &ObserverSettings,
    cluster: Arc<Cluster>,
    stop: CancellationToken,
) -> Result<(), ObserverError> {
    let name = &settings.observer;
    let mine = cluster.observers.values().find(|other| other.name == *name).cloned();
    let mine = mine.ok_or_else(|| ObserverError::NoObserver(name.clone()))?;
    let files = TlsFiles {
        ca: settings.ca.clone(),
        certificate: settings.certificate.clone(),
        key: settings.key.clone(),
    };
    let certificates = certificates(files, name, &cluster)?;
    let visiting = transport_settings(&mine, &cluster, &certificates);
    let data = raised(&settings.data_dir, name, &cluster)?;
    let boot = ObserverBoot {
        me: mine.id,
        cluster: Arc::clone(&cluster),
        incarnation: data.incarnation,
        certificate_until: certificates.own.get().until(),
        seed: Clock.seed(),
    };
    let machine = Observer::start(Clock.now(), boot);
    let reloads = certificates.own.changes();
    let _reload = AbortOnDropHandle::new(tokio::spawn(certificates.keep_current()));
    let (sender, incoming) = mpsc::channel(INCOMING);
    let visits = ObserverTransport::start(visiting, sender);
    let (results, probed) = mpsc::channel(PROBED);
    let probes = ProbeSettings {
        in_flight: PROBES,
        exec: settings.exec.clone(),
        secrets: settings.secrets.clone(),
        secret_hosts: settings.secret_hosts.clone(),
        ..ProbeSettings::default()
    };
    let names = Names::of_system();
    let name_store = tokio::spawn(names.clone().keep_in(settings.data_dir.clone()));
    let _name_store = AbortOnDropHandle::new(name_store);
    let runner = ProbeRunner::new(probes, move || Clock.now(), results, names);
    tracing::info!(
        observer = %name,
        id = %mine.id,
        cluster = %cluster.name,
        incarnation = data.incarnation.0,
        "observer started"
    );
    service::ready();
    let running = RunningObserver {
        cluster: cluster.name.clone(),
        machine,
        visits,
        runner,
        reloads,
        wake: Clock.now(),
        left: None,
    };
    let ended = running.until(stop, incoming, probed).await;
    service::stopping();
    ended.map_or(Ok(()), |why| Err(ObserverError::Left(why)))
}

fn raised(dir: &Path, name: &MemberName, cluster: &Cluster) -> Result<Incarnations, StoreError> {
    raise_incarnation(dir, &owner(name, cluster)).map_err(|error| error.at(dir))
}

/// Reads the data directory as a start does, without locking or changing it.
///
/// # Errors
/// Fails if the observer would refuse the directory's content.
pub fn check_data_dir(dir: &Path, name: &MemberName, cluster: &Cluster) -> Result<(), StoreError> {
    last_incarnation(dir, &owner(name, cluster)).map(drop).map_err(|error| error.at(dir))
}

fn owner(name: &MemberName, cluster: &Cluster) -> String {
    format!("observer {name} of cluster {}", cluster.name)
}

fn certificates(
    files: TlsFiles,
    name: &MemberName,
    cluster: &Cluster,
) -> Result<Certificates, IdentityError> {
    let file = files.certificate.display().to_string();
    let full = observer_name(name.as_str(), cluster.name.as_str());
    let certificates = Certificates::read(files, vec![full.clone()], false)?;
    if certificates.own.get().is_for(&full) {
        return Ok(certificates);
    }
    let observer = name.to_string();
    let cluster = cluster.name.to_string();
    Err(IdentityError::NotObserver { file, observer, cluster })
}

fn transport_settings(
    mine: &Configured,
    cluster: &Arc<Cluster>,
    certificates: &Certificates,
) -> TransportSettings {
    let peers =
        cluster.members.values().map(|controller| peer(controller, &cluster.name)).collect();
    let known = Arc::clone(cluster);
    TransportSettings {
        me: mine.id,
        cluster: cluster.name.to_string(),
        listen: ([127, 0, 0, 1], 0).into(),
        peers,
        tls: certificates.member.clone(),
        identify: Arc::new(move |chain| {
            let controllers =
                known.members.values().map(|controller| (controller.id, &controller.name));
            peer_member(chain, controllers, known.name.as_str())
        }),
        observers: Arc::new(|_| None),
        lineage: Lineage::default(),
    }
}

/// The observer's state machine and the I/O that carries out its outputs.
struct RunningObserver {
    cluster: MemberName,
    machine: Observer,
    visits: ObserverTransport,
    runner: ProbeRunner,
    reloads: Changes<Arc<OwnCertificate>>,
    wake: Moment,
    left: Option<String>,
}

impl RunningObserver {
    /// Runs until `stop` is cancelled. Returns the reason if the observer exits by itself.
    async fn until(
        mut self,
        stop: CancellationToken,
        mut incoming: mpsc::Receiver<Incoming>,
        mut probed: mpsc::Receiver<biplane_model::ProbeResult>,
    ) -> Option<String> {
        let mut wall = interval(WALL_CLOCK_EVERY);
        wall.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut alive = interval(service::watched_every().unwrap_or(WALL_CLOCK_EVERY));
        alive.set_missed_tick_behavior(MissedTickBehavior::Delay);
        while self.left.is_none() {
            let time_limit = self.time_limit();
            let input = tokio::select! {
                () = stop.cancelled() => break,
                _ = wall.tick() => ObserverInput::WallClock(Clock.wall()),
                _ = alive.tick() => {
                    service::alive();
                    continue;
                }
                Some(news) = incoming.recv() => match news {
                    Incoming::Frame { from, frame } => ObserverInput::Told { from, frame },
                    // The observer does not need to know the outcome of its sends.
                    Incoming::Unreachable(_) | Incoming::BulkSent { .. } => continue,
                },
                own = self.reloads.next() => ObserverInput::Certificate(own.until()),
                Some(result) = probed.recv() => ObserverInput::Probed(result),
                () = tokio::time::sleep(time_limit) => ObserverInput::TimePassed,
            };
            self.turn(input);
        }
        self.visits.stop().await;
        tracing::info!("observer stopped");
        self.left
    }

    fn time_limit(&self) -> Duration {
        self.wake.since(Clock.now()).min(LONGEST_SLEEP)
    }

    /// Handles one input. The clock is read after the input was taken.
    fn turn(&mut self, input: ObserverInput) {
        self.machine.handle(Clock.now(), input);
        while let Some(output) = self.machine.poll() {
            match output {
                ObserverOutput::Send { to, frame } => self.visits.send(to, frame),
                ObserverOutput::Members(controllers) => {
                    let peers =
                        controllers.iter().map(|controller| peer(controller, &self.cluster));
                    self.visits.rosters().set(Roster::of(peers.collect()));
                }
                ObserverOutput::Probe(order) => self.runner.start(order),
                ObserverOutput::Event(event) => log_event(&event),
                ObserverOutput::Leave(why) => self.left = Some(why),
                ObserverOutput::WaitUntil(moment) => self.wake = moment,
            }
        }
    }
}

fn log_event(event: &Event) {
    let Event { level, kind, text, .. } = event;
    match level {
        Level::Error => tracing::error!(kind, "{text}"),
        Level::Warn => tracing::warn!(kind, "{text}"),
        Level::Info => tracing::info!(kind, "{text}"),
        Level::Debug => tracing::debug!(kind, "{text}"),
    }
}

//! Starts, stops and checks the systemd units of a group.
//!
//! Each unit gets a drop-in with a condition: it starts only while a file in `/run` permits that. So a reboot, an
//! upgrade of its package or an administrator's `systemctl start` starts nothing on the standby.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use biplane_model::{GroupName, Url};
use biplane_net::headers::RequestHeaders;
use biplane_net::names::Names;
use biplane_net::outbound::{Outbound, Request, ResponseLimits};
use biplane_net::program::{command, stop_options};
use http::Method;
use tokio::time::{Instant, sleep, timeout};

use super::locked;
use crate::config::ApplicationSettings;
use crate::reload::off_thread;

const PERMITS: &str = "/run/biplane-units";
const DROP_INS: &str = "/etc/systemd/system";
const DROP_IN: &str = "biplane.conf";

/// Time between two looks at units that start or are killed.
const POLL: Duration = Duration::from_millis(50);
/// Time between two looks at the drop-ins, and at whether the units exist.
const GUARD_EVERY: Duration = Duration::from_secs(10);
/// The number of restarts by systemd after which a start has failed, so that users need not wait for `start_timeout`.
const RESTARTS_IN_START: u32 = 3;
/// Timeout of one request for the health page.
const HEALTH_TIMEOUT: Duration = Duration::from_secs(4);

#[derive(Debug)]
pub(super) struct Units {
    group: GroupName,
    settings: ApplicationSettings,
    /// The units that the group's timers, sockets and paths start.
    triggered: Mutex<Option<BTreeSet<String>>>,
    /// Why the units could not be started here, or could start without a lease.
    problem: Mutex<Option<String>>,
    /// Whether this process has started or checked the units.
    has_acted: AtomicBool,
    outbound: Outbound,
}

/// Returns the standard output, or else the error output.
async fn systemctl(
    words: &[&str],
    units: impl IntoIterator<Item = &String>,
) -> Result<String, SystemctlError> {
    let output = command("systemctl")
        .args(words)
        .args(stop_options(words[0]))
        .args(units)
        .kill_on_drop(true)
        .output()
        .await;
    let output = output.map_err(|error| SystemctlError {
        why: format!("cannot run systemctl: {error}"),
        printed: String::new(),
    })?;
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    if output.status.success() {
        return Ok(printed);
    }
    let why = String::from_utf8_lossy(&output.stderr)
        .lines()
        .next()
        .unwrap_or("systemctl failed")
        .to_owned();
    Err(SystemctlError { why, printed })
}

struct SystemctlError {
    why: String,
    printed: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum UnitState {
    Active,
    /// Inactive or failed. None of its processes runs.
    Down,
    Deactivating,
    /// It starts, or waits to be restarted.
    Activating,
}

/// Returns the state of each unit.
async fn states(units: &[String]) -> Result<Vec<(&String, UnitState)>, String> {
    // It fails unless all are active.
    let (printed, why) = match systemctl(&["is-active"], units).await {
        Ok(printed) => (printed, "systemctl did not name every unit's state".to_owned()),
        Err(SystemctlError { printed, why }) => (printed, why),
    };
    let state = |word| match word {
        "active" | "reloading" | "refreshing" => UnitState::Active,
        "inactive" | "failed" | "unknown" => UnitState::Down,
        "deactivating" => UnitState::Deactivating,
        _ => UnitState::Activating,
    };
    let states = Vec::from_iter(units.iter().zip(printed.lines().map(state)));
    if states.len() == units.len() { Ok(states) } else { Err(why) }
}

/// Returns the values of a property in the output of `systemctl show`.
fn values<'a>(shown: &'a str, property: &'a str) -> impl Iterator<Item = &'a str> {
    shown.lines().filter_map(move |it| it.strip_prefix(property)?.strip_prefix('='))
}

fn permit(unit: &str) -> PathBuf {
    Path::new(PERMITS).join(unit)
}

impl Units {
    pub(super) fn new(group: GroupName, settings: ApplicationSettings) -> Self {
        let outbound = Outbound::new(Names::of_system(), None);
        Self {
            group,
            settings,
            triggered: Mutex::default(),
            problem: Mutex::default(),
            has_acted: AtomicBool::new(false),
            outbound,
        }
    }

    pub(super) fn problem(&self) -> Option<String> {
        locked(&self.problem).clone()
    }

    pub(super) const fn start_timeout(&self) -> Duration {
        self.settings.limits.start
    }

    /// Returns the group's units, and those that they start. A job that runs is part of the application.
    async fn all(&self) -> Vec<String> {
        let known = locked(&self.triggered).clone();
        let triggered = match known {
            Some(known) => known,
            None => self.find_triggered().await,
        };
        let own = &self.settings.units;
        own.iter().cloned().chain(triggered.into_iter().filter(|it| !own.contains(it))).collect()
    }

    async fn find_triggered(&self) -> BTreeSet<String> {
        let triggers =
            Vec::from_iter(self.settings.units.iter().filter(|it| !it.ends_with(".service")));
        let shown = if triggers.is_empty() {
            Ok(String::new())
        } else {
            systemctl(&["show", "--property=Triggers"], triggers).await
        };
        let Ok(shown) = shown else { return locked(&self.triggered).clone().unwrap_or_default() };
        let found = BTreeSet::from_iter(
            values(&shown, "Triggers").flat_map(str::split_whitespace).map(str::to_owned),
        );
        locked(&self.triggered).insert(found).clone()
    }

    /// Starts the units, and waits until they serve. `progress` gets what it is waiting for.
    pub(super) async fn start(&self, progress: &Mutex<String>) -> Result<(), String> {
        let units = &self.settings.units;
        self.has_acted.store(true, Ordering::Relaxed);
        self.launch(units).await?;
        let began = Instant::now();
        loop {
            let states = states(units).await?;
            // A worker that has not finished its last stop starts again by itself, and users need not wait for it.
            let is_up = |state| {
                state == UnitState::Active
                    || (state == UnitState::Deactivating && self.settings.health.is_some())
            };
            let awaited = match states.iter().find(|(_, state)| !is_up(*state)) {
                Some((unit, state)) => {
                    if *state == UnitState::Activating && Self::keeps_crashing(unit).await {
                        return Err(format!(
                            "{unit} keeps crashing; `journalctl -u {unit}` there says why"
                        ));
                    }
                    if *state == UnitState::Down && !self.has_job(unit).await {
                        // Its job may have ended between the two questions.
                        if self::states(std::slice::from_ref(unit))
                            .await?
                            .iter()
                            .all(|(_, it)| *it == UnitState::Down)
                        {
                            return Err(format!(
                                "{unit} has ended; `journalctl -u {unit}` there says why"
                            ));
                        }
                    }
                    Err(format!("{unit} is not active; `journalctl -u {unit}` there says why"))
                }
                None => self.ask_health().await,
            };
            match awaited {
                Ok(()) => return Ok(()),
                Err(why) => *locked(progress) = why,
            }
            sleep(POLL.max(began.elapsed() / 20)).await;
        }
    }

    /// Permits all units, and has systemd start these.
    async fn launch(&self, units: &[String]) -> Result<(), String> {
        let all = self.all().await;
        let permitted = std::fs::create_dir_all(PERMITS)
            .and_then(|()| all.iter().try_for_each(|it| std::fs::write(permit(it), "")));
        permitted.map_err(|error| format!("cannot write to {PERMITS}: {error}"))?;
        // A unit that has failed too often would refuse to start.
        let _ = systemctl(&["reset-failed"], units).await;
        systemctl(&["start", "--no-block"], units).await.map(drop).map_err(|error| error.why)
    }

    fn forbid(all: &[String]) -> Result<(), String> {
        let remove = |unit: &String| {
            std::fs::remove_file(permit(unit))
                .or_else(|it| if it.kind() == ErrorKind::NotFound { Ok(()) } else { Err(it) })
        };
        all.iter()
            .try_for_each(remove)
            .map_err(|error| format!("cannot write to {PERMITS}: {error}"))
    }

    /// Stops the units as `systemctl stop` does.
    pub(super) async fn stop(&self) -> Result<(), String> {
        let all = self.all().await;
        Self::forbid(&all)?;
        // It also fails for a unit that does not exist, so the states decide.
        let stopped = systemctl(&["stop"], &all).await;
        match states(&all).await?.into_iter().find(|(_, state)| *state != UnitState::Down) {
            Some((unit, _)) => {
                Err(stopped.err().map_or_else(|| format!("{unit} still runs"), |it| it.why))
            }
            None => Ok(()),
        }
    }

    /// Kills the units' processes, and returns when none is left.
    pub(super) async fn kill(&self) -> Result<(), String> {
        let all = self.all().await;
        // First, or `Restart=` and timers would start the units again.
        Self::forbid(&all)?;
        loop {
            let running =
                states(&all).await?.into_iter().filter(|(_, state)| *state != UnitState::Down);
            let running = Vec::from_iter(running.map(|(unit, _)| unit));
            if running.is_empty() {
                return Ok(());
            }
            // Both fail for a unit that has just ended.
            let _ = systemctl(&["kill", "--signal=KILL"], running.iter().copied()).await;
            let _ = systemctl(&["stop", "--no-block"], running).await;
            sleep(POLL / 5).await;
        }
    }

    /// Checks that the units serve. One that an administrator or a package is restarting counts as well.
    pub(super) async fn check(&self) -> Result<(), String> {
        let units = &self.settings.units;
        // An agent that has taken over a running application may have been given further units.
        if !self.has_acted.swap(true, Ordering::Relaxed) {
            let added = Vec::from_iter(units.iter().filter(|it| !permit(it).exists()).cloned());
            if !added.is_empty() {
                return self.launch(&added).await;
            }
        }
        let failure =
            match states(units).await?.into_iter().find(|(_, state)| *state != UnitState::Active) {
                Some((unit, _)) => format!("{unit} is not active"),
                None => match self.ask_health().await {
                    Ok(()) => return Ok(()),
                    Err(why) => why,
                },
            };
        let shown = systemctl(&["show", "--property=Job", "--property=NRestarts"], units)
            .await
            .unwrap_or_default();
        // systemd counts only its own restarts, so a unit that keeps crashing gets no patience.
        let is_restarted = |unit: &str| {
            values(unit, "Job").any(|it| !it.is_empty())
                && values(unit, "NRestarts").all(|it| it == "0")
        };
        if shown.split("\n\n").any(is_restarted) { Ok(()) } else { Err(failure) }
    }

    /// `reset-failed` has set the count of restarts to zero.
    async fn keeps_crashing(unit: &String) -> bool {
        let shown = systemctl(&["show", "--property=NRestarts"], [unit]).await.unwrap_or_default();
        values(&shown, "NRestarts")
            .any(|it| it.parse().is_ok_and(|count: u32| count >= RESTARTS_IN_START))
    }

    async fn has_job(&self, unit: &String) -> bool {
        systemctl(&["show", "--property=Job"], [unit])
            .await
            .is_ok_and(|shown| values(&shown, "Job").any(|it| !it.is_empty()))
    }

    async fn ask_health(&self) -> Result<(), String> {
        let Some(url) = &self.settings.health else { return Ok(()) };
        let page = format!("{}{}", url.origin(), url.path);
        match timeout(HEALTH_TIMEOUT, self.status_of(url)).await {
            // A redirect, such as to a login, shows as much as a page.
            Ok(Ok(200..400)) => Ok(()),
            Ok(Ok(status)) => Err(format!("{page} answers with status {status}")),
            Ok(Err(why)) => {
                Err(format!("{page}: {why}; does the application listen at that address?"))
            }
            Err(_) => Err(format!("{page} does not answer within {} s", HEALTH_TIMEOUT.as_secs())),
        }
    }

    async fn status_of(&self, url: &Url) -> Result<u16, String> {
        let request = Request {
            method: Method::GET,
            url,
            target: &url.path,
            user_agent: "biplane-agent",
            headers: RequestHeaders::default(),
            body: bytes::Bytes::new(),
            tls: None,
            connect_by: Instant::now() + HEALTH_TIMEOUT,
            limits: ResponseLimits::body(64 << 10),
        };
        Ok(self.outbound.send(request).await.map_err(|error| error.to_string())?.status().as_u16())
    }

    /// Keeps the drop-ins in place, until the future is dropped.
    pub(super) async fn keep_guarding(&self) {
        loop {
            let problem = self.guard().await.err();
            if let Some(why) = problem.as_ref().filter(|_| problem != self.problem()) {
                tracing::error!(group = %self.group, "{why}");
            }
            *locked(&self.problem) = problem;
            sleep(GUARD_EVERY).await;
        }
    }

    async fn guard(&self) -> Result<(), String> {
        self.find_triggered().await;
        let (group, all) = (self.group.clone(), self.all().await);
        let written = off_thread(move || {
            write_drop_ins(Path::new(DROP_INS), &group, &all)
                .map_err(|error| format!("cannot write to {DROP_INS}: {error}"))
        });
        if written.await? {
            systemctl(&["daemon-reload"], []).await.map_err(|error| error.why)?;
        }
        let units = &self.settings.units;
        let shown =
            systemctl(&["show", "--property=LoadState"], units).await.map_err(|error| error.why)?;
        match units.iter().zip(values(&shown, "LoadState")).find(|(_, state)| *state != "loaded") {
            Some((unit, state)) => Err(format!(
                "the unit {unit} is {state}: install it, or correct `units` in agent.toml"
            )),
            None => Ok(()),
        }
    }
}

/// Gives exactly these units the group's drop-in. Returns whether that has changed a file.
fn write_drop_ins(directory: &Path, group: &GroupName, units: &[String]) -> io::Result<bool> {
    let head = format!(
        "# Written by Biplane's agent: this unit starts only while this host has the lease of the group {group}.\n"
    );
    let file_of = |unit: &String| directory.join(format!("{unit}.d")).join(DROP_IN);
    let mut has_changed = false;
    for entry in std::fs::read_dir(directory)? {
        let file = entry?.path().join(DROP_IN);
        if !units.iter().any(|it| file_of(it) == file)
            && std::fs::read_to_string(&file).is_ok_and(|it| it.starts_with(&head))
        {
            std::fs::remove_file(file)?;
            has_changed = true;
        }
    }
    for unit in units {
        // A persistent timer would make up for the runs that the other plane has made.
        let of_timer = if unit.ends_with(".timer") { "[Timer]\nPersistent=false\n" } else { "" };
        let text =
            format!("{head}[Unit]\nConditionPathExists={}\n{of_timer}", permit(unit).display());
        let file = file_of(unit);
        if !std::fs::read_to_string(&file).is_ok_and(|it| it == text) {
            std::fs::create_dir_all(directory.join(format!("{unit}.d")))?;
            biplane_files::Draft::create(&file.with_extension("next"), biplane_files::SHARED)?
                .replace(&file, text.as_bytes())?;
            has_changed = true;
        }
    }
    Ok(has_changed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unit_that_leaves_its_group_loses_its_drop_in_and_no_other_does() {
        let dir = tempfile::tempdir().unwrap();
        let write = |group: &str, units: &[&str]| {
            write_drop_ins(
                dir.path(),
                &GroupName::new(group).unwrap(),
                &Vec::from_iter(units.iter().map(ToString::to_string)),
            )
            .unwrap()
        };
        let read = |unit: &str| {
            std::fs::read_to_string(dir.path().join(format!("{unit}.d/biplane.conf"))).ok()
        };
        assert!(write("app", &["web.service", "job.timer"]) && write("app-2", &["other.service"]));
        assert!(!write("app", &["web.service", "job.timer"]));
        assert!(read("job.timer").unwrap().contains(
            "ConditionPathExists=/run/biplane-units/job.timer\n[Timer]\nPersistent=false"
        ));
        assert!(write("app", &["web.service"]));
        assert_eq!(
            ["web.service", "job.timer", "other.service"].map(|it| read(it).is_some()),
            [true, false, true]
        );
    }
}

//! Asks systemd about units, and gives it orders.

use biplane_net::program::{command, stop_options};

const PROPERTIES: &str = "--property=Id,Names,LoadState,ActiveState,SubState,Result,Persistent,Job,NRestarts,Restart,Type,RemainAfterExit,User,\
    WorkingDirectory,Environment,ExecStartPre,ExecStart,ExecStartPost,ExecStop,ExecStopPost,TimersCalendar,FragmentPath,\
    DropInPaths,Documentation,DefaultDependencies,Triggers,TriggeredBy,Wants,Requires,BindsTo,Upholds,ConsistsOf,BoundBy,\
    WantedBy,RequiredBy,UpheldBy,Before,After,MainPID";

/// Returns the standard output, or else the first line of the error output.
pub(in crate::agent) async fn systemctl(
    words: &[&str],
    units: impl IntoIterator<Item = impl AsRef<str>>,
) -> Result<String, String> {
    let mut systemctl = command("systemctl");
    systemctl.args(words).args(stop_options(words[0])).arg("--").kill_on_drop(true);
    for unit in units {
        systemctl.arg(unit.as_ref());
    }
    let output =
        systemctl.output().await.map_err(|error| format!("cannot run systemctl: {error}"))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let why = String::from_utf8_lossy(&output.stderr);
    Err(why.lines().next().unwrap_or("systemctl failed").to_owned())
}

/// Returns these units as they are now, in the same order.
pub(super) async fn show(names: &[String]) -> Result<Vec<Unit>, String> {
    if names.is_empty() {
        return Ok(Vec::new());
    }
    let shown = systemctl(&["show", PROPERTIES], names).await?;
    let units = Vec::from_iter(shown.split("\n\n").map(Unit::new));
    if units.len() != names.len() {
        return Err("systemctl did not describe every unit".to_owned());
    }
    Ok(units)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum UnitState {
    Active,
    /// Inactive or failed. Its processes may still run.
    Down,
    Deactivating,
    /// It starts, or waits to be restarted.
    Activating,
}

/// The output of `systemctl show` for one unit.
#[derive(Clone, Debug)]
pub(super) struct Unit {
    /// Its own name, and not an alias.
    pub(super) name: String,
    shown: String,
}

impl Unit {
    pub(super) fn new(shown: &str) -> Self {
        let unit = Self { name: String::new(), shown: shown.to_owned() };
        Self { name: unit.value("Id").to_owned(), ..unit }
    }

    fn values(&self, property: &str) -> impl Iterator<Item = &str> {
        self.shown.lines().filter_map(move |it| it.strip_prefix(property)?.strip_prefix('='))
    }

    pub(super) fn value(&self, property: &str) -> &str {
        self.values(property).next().unwrap_or_default()
    }

    /// Returns the names in these properties. `systemctl` quotes one that has a backslash.
    pub(super) fn names(&self, properties: &[&str]) -> Vec<String> {
        let names = properties.iter().flat_map(|it| self.value(it).split_whitespace());
        names.map(|it| it.trim_matches('"').replace("\\\\", "\\")).collect()
    }

    /// Returns the command lines in a property such as `ExecStart`.
    pub(super) fn commands(&self, property: &str) -> impl Iterator<Item = &str> {
        self.values(property).filter_map(|it| {
            Some(it.split_once(" ; argv[]=")?.1.rsplit_once(" ; ignore_errors=")?.0)
        })
    }

    pub(super) fn state(&self) -> UnitState {
        match self.value("ActiveState") {
            "active" | "reloading" | "refreshing" => UnitState::Active,
            "inactive" | "failed" => UnitState::Down,
            "deactivating" => UnitState::Deactivating,
            _ => UnitState::Activating,
        }
    }

    pub(super) fn has_failed(&self) -> bool {
        self.value("ActiveState") == "failed"
    }

    /// Returns whether systemd is about to start or stop it.
    pub(super) fn has_job(&self) -> bool {
        !self.value("Job").is_empty()
    }

    /// Returns the number of times that systemd has restarted it by itself.
    pub(super) fn restarts(&self) -> u32 {
        self.value("NRestarts").parse().unwrap_or_default()
    }

    pub(super) fn is_a(&self, kind: &str) -> bool {
        self.name.rsplit_once('.').is_some_and(|(_, own)| own == kind)
    }

    /// Returns whether it counts as active without any process.
    pub(super) fn remains(&self) -> bool {
        self.value("RemainAfterExit") == "yes"
    }
}

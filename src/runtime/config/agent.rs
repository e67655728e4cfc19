//! Parses `agent.toml`, the configuration of an agent that runs beside a service on a plane's host.

mod application;
mod databases;
mod files;
mod mysql;
mod patroni;
mod postgresql;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use biplane_config::cluster::{named_sections, socket};
use biplane_config::reader::{Reader, Section, path};
use biplane_config::{AGENT_PORT, Faults, limits};
use biplane_database::EngineSettings;
use biplane_database::mysql::{MysqlSettings, Start};
use biplane_io::packet_filter::GateSettings;
use biplane_kernel::lease::{CheckRule, HookKind};
use biplane_model::{Address, GroupName, HolderName, HostName, PlaneName, labelled};
use biplane_net::secret_hosts::SecretHosts;

pub(crate) use self::application::ApplicationSettings;
pub use self::databases::AgentDatabase;
pub(crate) use self::databases::{StoreEngine, StoreSettings};
use super::files::{LogSettings, read_controllers, read_log};
use super::hosts::read_secret_hosts;
use super::packet_filter::{read_kernel_gate, read_nft};

/// The rule for units, unless the file has its own: ten seconds of failures, in which a slow page does not count as one.
const UNITS_CHECK: CheckRule = CheckRule {
    every: Duration::from_secs(1),
    limit: Duration::from_secs(5),
    stops: false,
    fall: 10,
};

/// The settings in `agent.toml`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AgentSettings {
    /// The agent's name, unique among the agents and gateways of the cluster.
    pub name: HolderName,
    /// The name by which fencing devices know this host. Defaults to the agent's name.
    pub host: HostName,
    /// The plane of this host.
    pub plane: PlaneName,
    /// The controllers' API addresses.
    pub controllers: Vec<Address>,
    /// The cluster's CA certificate.
    pub ca: PathBuf,
    /// The file with the API token.
    pub token: PathBuf,
    /// The directory in which the agent records which epochs were fenced.
    pub data_dir: PathBuf,
    /// The address of an HTTP endpoint at which applications ask whether they may be active. An
    /// agent with a database always has one.
    pub listen: Option<SocketAddr>,
    /// The Unix socket for the same endpoint.
    pub socket: Option<PathBuf>,
    /// Timeout for the `fence` hook at startup, before the cluster's lease settings are known.
    pub first_fence: Duration,
    /// How a hook is killed at its deadline.
    pub kill_hooks_by: KillHooksBy,
    /// The watchdog device, and the timeout that is set in its driver.
    pub watchdog: Option<(PathBuf, Duration)>,
    /// The packet-filter fence: traffic that passes this host only while the agent holds a lease.
    pub kernel_gate: Option<GateSettings>,
    /// Present if the agent watches crossings, and makes the cut of a drill.
    pub isolation: Option<IsolationSettings>,
    /// The hooks of each group. They are empty if a built-in engine runs the group.
    pub groups: BTreeMap<GroupName, Hooks>,
    /// The databases, each under the name of its group.
    pub databases: BTreeMap<GroupName, AgentDatabase>,
    /// The groups whose processes a planned move stops ahead of the fence.
    pub(crate) applications: BTreeMap<GroupName, ApplicationSettings>,
    /// The stores of each group that has more than one built-in database server, the first one first.
    pub(crate) stores: BTreeMap<GroupName, Vec<StoreSettings>>,
    /// The hosts that may get the logins of the databases.
    pub secret_hosts: SecretHosts,
    pub log: LogSettings,
}

impl AgentSettings {
    /// Returns the full names of the systemd units that run a group's database servers.
    pub(crate) fn units_of_stores(&self, group: &GroupName) -> Vec<String> {
        let stores =
            self.stores.get(group).into_iter().flatten().filter_map(|it| match &it.engine {
                StoreEngine::BuiltIn(engine) => Some(engine),
                StoreEngine::Hooks(_) => None,
            });
        let engines =
            self.databases.get(group).and_then(|it| it.engine.as_ref()).into_iter().chain(stores);
        let units = engines.filter_map(|engine| match engine {
            EngineSettings::Postgresql(it) => it.unit.as_deref(),
            EngineSettings::Mysql(MysqlSettings { start: Start::Unit(unit), .. }) => Some(unit),
            EngineSettings::Mysql(_) | EngineSettings::Patroni(_) | EngineSettings::Files(_) => {
                None
            }
        });
        BTreeSet::from_iter(units.map(|it| format!("{}.service", it.trim_end_matches(".service"))))
            .into_iter()
            .collect()
    }

    /// Returns whether this file differs from `old` only by further groups.
    pub(crate) fn only_adds_to(&self, old: &Self) -> bool {
        let mut rest = self.clone();
        let is_old = |group: &GroupName| old.groups.contains_key(group);
        rest.groups.retain(|group, _| is_old(group));
        rest.databases.retain(|group, _| is_old(group));
        rest.applications.retain(|group, _| is_old(group));
        rest.stores.retain(|group, _| is_old(group));
        // The first database brings a listener.
        rest.listen.take_if(|_| old.listen.is_none());
        rest == *old
    }
}

labelled! {
    /// How the processes of a failed hook are killed.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub enum KillHooksBy {
        /// By its cgroup if the agent can create one, otherwise by its process group.
        #[default]
        Auto = "auto",
        /// By its cgroup. The agent does not start if it cannot create one.
        Cgroup = "cgroup",
        /// By its process group.
        ProcessGroup = "process-group",
    }
}

/// The table `isolation`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IsolationSettings {
    /// The path of `nft`.
    pub nft: PathBuf,
    /// The users who run Biplane on this host. If present, only they and the database reach the other
    /// plane's services under a cut.
    pub own_users: Option<Vec<String>>,
    /// The program that makes the cut instead of nftables, with its arguments. Empty if there is none.
    pub hook: Vec<String>,
}

/// The hooks of one group, each a program followed by its arguments.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Hooks {
    /// Starts the service.
    pub activate: Vec<String>,
    /// Stops the service gracefully. If empty, only `fence` is used.
    pub deactivate: Vec<String>,
    /// Stops the service immediately. Must succeed only when none of it is still running.
    pub fence: Vec<String>,
    /// Checks the health of the active service. If empty, the agent does not check it.
    pub check: Vec<String>,
    /// How often `check` runs, and what its failure does.
    pub check_rule: Option<CheckRule>,
    /// Prints a database's role and position as JSON. If empty, the group has no database.
    pub state: Vec<String>,
    /// Makes the database a standby of the other plane.
    pub follow: Vec<String>,
    /// Turns synchronous commits on or off. Only `max_loss = "none"` needs it.
    pub synchronous: Vec<String>,
    /// Writes a drill's mark into the database, and prints the marks that it holds.
    pub mark: Vec<String>,
}

impl Hooks {
    /// Returns a hook's program and arguments, or nothing if it is not configured.
    pub(crate) fn program(&self, hook: HookKind) -> &[String] {
        match hook {
            HookKind::Activate | HookKind::Start => &self.activate,
            HookKind::Deactivate | HookKind::Stop => &self.deactivate,
            HookKind::Fence => &self.fence,
            HookKind::Check => &self.check,
            HookKind::Follow => &self.follow,
            HookKind::Synchronous | HookKind::Asynchronous => &self.synchronous,
            HookKind::State => &self.state,
            HookKind::Mark => &self.mark,
        }
    }
}

/// Parses `agent.toml`. `file` names it in errors, and relative paths are resolved against its
/// directory.
pub fn parse_agent(file: &Path, text: &str) -> Result<AgentSettings, Faults> {
    Reader::read(&file.display().to_string(), text, |top| read_file(file, top))
}

fn read_file(file: &Path, top: &Section<'_>) -> Option<AgentSettings> {
    let name = top.parsed("name", "a name for this agent", HolderName::new);
    let host = top.parsed_or_none("host", "the name of this host", HostName::new);
    let plane = top.parsed("plane", "the plane of this host", PlaneName::new);
    let controllers = read_controllers(top);
    let ca = path(file, top, "ca", "the path of ca.crt");
    let token = path(file, top, "token", "the path of a file that holds a token");
    let data_dir = path(file, top, "data_dir", "the path of a directory");
    let listen = top.parsed_or_none("listen", "ADDRESS:PORT", socket);
    let asked = top.has("socket").then(|| path(file, top, "socket", "the path of a socket"));
    let first_fence = top.time("first_fence", &limits::FIRST_FENCE);
    let kill_hooks_by = top.choice("kill_hooks_by", &KillHooksBy::ALL.map(|by| (by.as_str(), by)));
    let watchdog = read_watchdog(file, top);
    let (mut groups, mut applications) = read_groups(top);
    let (databases, stores) =
        databases::read(file, top, &mut groups, &applications, data_dir.as_deref());
    // With only a `fence`, a stop has nothing to wait for. Hooks that have a `state` run a database.
    applications.retain(|group, it: &mut ApplicationSettings| {
        let has_stop = |hooks: &Hooks| {
            hooks.state.is_empty()
                && (!hooks.deactivate.is_empty() || databases.contains_key(group))
        };
        !it.units.is_empty() || groups.get(group).is_some_and(has_stop)
    });
    let usual = SocketAddr::from((Ipv4Addr::UNSPECIFIED, AGENT_PORT));
    let listen = listen.or_else(|| (!databases.is_empty()).then_some(usual));
    let kernel_gate = read_kernel_gate(top, Some(plane.as_ref()));
    check_pass_groups(top, kernel_gate.as_ref(), &groups);
    let isolation = top.section("isolation").map(|section| read_isolation(&section));
    let secret_hosts = read_secret_hosts(top);
    let log = read_log(top);
    let own = || name.as_ref().and_then(|name| HostName::new(name.as_str()).ok());
    Some(AgentSettings {
        host: host.or_else(own)?,
        name: name?,
        plane: plane?,
        controllers,
        ca: ca?,
        token: token?,
        data_dir: data_dir?,
        listen,
        socket: asked.flatten(),
        first_fence,
        kill_hooks_by,
        watchdog,
        kernel_gate,
        isolation,
        groups,
        databases,
        applications,
        stores,
        secret_hosts,
        log,
    })
}

fn read_isolation(section: &Section<'_>) -> IsolationSettings {
    let hook = program(section, "hook");
    let users = section.list("own_users", "a list of users, for example [\"biplane\"]");
    let own_users =
        section.has("own_users").then(|| users.into_iter().map(|it| it.value).collect());
    for key in ["nft", "own_users"].into_iter().filter(|key| section.has(key) && !hook.is_empty()) {
        section.fault(
            &section.place_of(key),
            key,
            "has no effect with `hook`".to_owned(),
            "remove one of them",
        );
    }
    let nft = read_nft(section);
    section.finish();
    IsolationSettings { nft, own_users, hook }
}

fn read_watchdog(file: &Path, top: &Section<'_>) -> Option<(PathBuf, Duration)> {
    let timeout = top.time_or_none("watchdog_timeout", &limits::WATCHDOG_TIMEOUT);
    if !top.has("watchdog") {
        if top.has("watchdog_timeout") {
            let what = "has no effect without `watchdog`".to_owned();
            let write = "write watchdog = \"/dev/watchdog0\", or remove this key";
            top.fault(&top.place_of("watchdog_timeout"), "watchdog_timeout", what, write);
        }
        return None;
    }
    let device = path(file, top, "watchdog", "the path of a watchdog device");
    if !top.has("watchdog_timeout") {
        let what = "is missing: the timeout of the device, which the agent does not change";
        let write =
            "write the timeout that is set in the driver, for example watchdog_timeout = \"7s\"";
        top.fault(&top.place_of("watchdog"), "watchdog_timeout", what.to_owned(), write);
    }
    device.zip(timeout)
}

/// Reads the `check` hook, its interval and its action on failure.
fn read_check(section: &Section<'_>) -> (Vec<String>, Option<CheckRule>) {
    let check = program(section, "check");
    let has_units = section.has("units");
    // A count of a few failures would outlast no restart at the short interval.
    let of_units =
        if section.has("check_failures") { UNITS_CHECK.limit } else { UNITS_CHECK.every };
    let usual = has_units.then_some(of_units).or(limits::AGENT_CHECK_INTERVAL.default);
    let every = section.time(
        "check_interval",
        &limits::TimeLimit { default: usual, ..limits::AGENT_CHECK_INTERVAL },
    );
    let stops = section.choice("on_check_failure", &[("tell", false), ("stop", true)]);
    let limit = if has_units { every.max(UNITS_CHECK.limit) } else { every };
    let patience =
        (UNITS_CHECK.every * UNITS_CHECK.fall).as_millis().div_ceil(every.as_millis().max(1));
    let usual = u64::try_from(patience)
        .ok()
        .filter(|_| has_units)
        .map(|it| it.max(2))
        .or(limits::CHECK_FAILURES.default);
    let fall = section.number(
        "check_failures",
        &limits::NumberLimit { default: usual, ..limits::CHECK_FAILURES },
    );
    let fall = fall.and_then(|count| u32::try_from(count).ok()).unwrap_or(1);
    if check.is_empty() && !has_units {
        let keys = ["check_interval", "check_failures", "on_check_failure"];
        for key in keys.into_iter().filter(|key| section.has(key)) {
            let what = "has no effect without `check`".to_owned();
            section.fault(
                &section.place_of(key),
                key,
                what,
                "add a `check` program, or remove this key",
            );
        }
        return (check, None);
    }
    (check, Some(CheckRule { every, limit, stops, fall }))
}

fn read_groups(
    top: &Section<'_>,
) -> (BTreeMap<GroupName, Hooks>, BTreeMap<GroupName, ApplicationSettings>) {
    let (mut groups, mut applications) = (BTreeMap::new(), BTreeMap::new());
    for (name, section) in named_sections(top, "groups", GroupName::new) {
        let (check, check_rule) = read_check(&section);
        let hooks = Hooks { check, check_rule, ..read_hooks(&section) };
        if !section.has("units") {
            require_programs(&section, &["activate", "fence"]);
        }
        check_database_hooks(&section, &hooks);
        for key in ["activate", "deactivate", "fence", "state"]
            .into_iter()
            .filter(|it| section.has("units") && section.has(it))
        {
            let write = "remove it; a database with hooks goes into [databases.NAME], with engine = \"hooks\"";
            section.fault(
                &section.place_of(key),
                key,
                "has no effect with `units`".to_owned(),
                write,
            );
        }
        applications.insert(name.value.clone(), application::read(&section));
        section.finish();
        groups.insert(name.value, hooks);
    }
    if !top.has("groups") && !top.has("databases") && !top.has("isolation") {
        let what = "is missing: the agent has no group to run".to_owned();
        let write = "write [groups.NAME] with units, or with activate and fence, or [databases.NAME], or [isolation]";
        top.fault(&top.place, "groups", what, write);
    }
    (groups, applications)
}

/// Reads all hooks but `check`.
fn read_hooks(section: &Section<'_>) -> Hooks {
    Hooks {
        activate: program(section, "activate"),
        deactivate: program(section, "deactivate"),
        fence: program(section, "fence"),
        state: program(section, "state"),
        follow: program(section, "follow"),
        synchronous: program(section, "synchronous"),
        mark: program(section, "mark"),
        ..Hooks::default()
    }
}

/// Requires `state` and `follow` of a group that has any of a database's hooks.
fn check_database_hooks(section: &Section<'_>, hooks: &Hooks) {
    let all = [&hooks.state, &hooks.follow, &hooks.synchronous, &hooks.mark];
    if all.iter().all(|hook| hook.is_empty()) {
        return;
    }
    for key in ["state", "follow"].into_iter().filter(|key| section.is_empty(key)) {
        let what = "is missing: a database needs both `state` and `follow`".to_owned();
        let write = "write a program and its arguments; see docs/guides/database-hooks.md";
        section.fault(&section.place_of(key), key, what, write);
    }
}

/// Rejects `kernel_gate` entries for groups that this agent does not run, because the agent would
/// never hold their lease.
fn check_pass_groups(
    top: &Section<'_>,
    gate: Option<&GateSettings>,
    groups: &BTreeMap<GroupName, Hooks>,
) {
    let passes = gate.into_iter().flat_map(|gate| &gate.passes);
    for pass in passes.filter(|pass| !groups.contains_key(&pass.way.0)) {
        let what = format!("{} is not a group of this agent", pass.way.0);
        let write = "write [groups.NAME] for it, or remove the pass";
        top.fault(&top.place_of("kernel_gate"), "kernel_gate", what, write);
    }
}

const PROGRAM: &str = "a program and its arguments, for example [\"/usr/local/bin/db-stop\"]";

fn program(section: &Section<'_>, key: &'static str) -> Vec<String> {
    let words = section.list(key, PROGRAM);
    if let Some(first) = words.first()
        && !Path::new(&first.value).is_absolute()
    {
        let what = format!("`{}` is not an absolute path", first.value);
        section.fault(&first.place, key, what, "write the absolute path of the program");
    }
    words.into_iter().map(|word| word.value).collect()
}

fn require_programs(section: &Section<'_>, keys: &[&'static str]) {
    for &key in keys.iter().filter(|key| section.is_empty(key) || !section.has(key)) {
        let what = "is missing: the agent needs it to start and stop the service".to_owned();
        section.fault(&section.place_of(key), key, what, &format!("write {PROGRAM}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(top: &str, group: &str) -> Result<AgentSettings, String> {
        let text = format!(
            "name = \"a\"\nplane = \"east\"\ncontrollers = [\"192.0.2.1:7400\"]\nca = \"ca\"\ntoken = \"t\"\ndata_dir = \"d\"\n\
             {top}\n[groups.db]\nactivate = [\"/a\"]\nfence = [\"/f\"]\n{group}\n"
        );
        parse_agent(Path::new("/etc/agent.toml"), &text).map_err(|faults| faults.to_string())
    }

    #[test]
    fn check_and_watchdog_keys_have_defaults_and_reject_partial_settings() {
        let plain = parsed("", "").expect("it is whole");
        let hooks = &plain.groups.values().next().expect("one group");
        assert_eq!((plain.watchdog, hooks.check_rule, plain.kernel_gate), (None, None, None));
        assert_eq!(plain.kill_hooks_by, KillHooksBy::Auto);
        let all = parsed(
            "kill_hooks_by = \"cgroup\"\nwatchdog = \"/dev/watchdog0\"\nwatchdog_timeout = \"7s\"",
            "check = [\"/c\"]\non_check_failure = \"stop\"\ncheck_failures = 3",
        )
        .expect("it is whole");
        assert_eq!(all.kill_hooks_by, KillHooksBy::Cgroup);
        assert_eq!(all.watchdog, Some((PathBuf::from("/dev/watchdog0"), Duration::from_secs(7))));
        let rule = CheckRule {
            every: Duration::from_secs(10),
            limit: Duration::from_secs(10),
            stops: true,
            fall: 3,
        };
        assert_eq!(all.groups.values().next().and_then(|hooks| hooks.check_rule), Some(rule));
        for (top, group, expected) in [
            ("watchdog = \"/dev/watchdog0\"", "", "the timeout of the device"),
            ("watchdog_timeout = \"7s\"", "", "has no effect without `watchdog`"),
            ("", "check_interval = \"1s\"", "has no effect without `check`"),
            ("", "check = [\"c\"]", "is not an absolute path"),
            ("kill_hooks_by = \"hand\"", "", "\"process-group\""),
            (
                "kernel_gate.passes = [{ group = \"x\", port = 1 }]",
                "",
                "x is not a group of this agent",
            ),
        ] {
            let faults = parsed(top, group).expect_err(expected);
            assert!(faults.contains(expected), "{faults}");
        }
    }
}

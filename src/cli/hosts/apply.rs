//! `biplane apply`: changes the hosts until they match the cluster's directory, while users are served.
//!
//! Each host records what its services still need, so a command that is repeated goes on where the last one stopped.

use std::collections::BTreeMap;

use biplane_api::ConfigBody;
use biplane_kernel::controller::{MemberChanges, Status};
use biplane_model::MemberName;

use super::fleet::{self, Links, Machine, together};
use super::inventory::Inventory;
use super::plan::{Plan, verb};
use super::steps::{Need, Service, Step};
use super::wanted::{CLUSTER_FILE, cluster_text, forget_birth_token};
use super::{Operator, checks, word};
use crate::exit::{Exit, Failure};
use crate::setup::config::text_of;
use crate::{Context, print_json};

/// The reason of each configuration that comes from the directory. Any other was applied from elsewhere.
pub(super) const REASON: &str = "biplane apply";

/// Arguments of `biplane apply`.
#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub struct ApplyArgs {
    /// Show what differs, without changing it
    #[arg(long)]
    dry_run: bool,
    /// Discard the edits that were made on a host, or by `biplane config apply`
    #[arg(long)]
    overwrite: bool,
    /// Confirm removals and doubtful changes in the cluster file in advance
    #[arg(long, short)]
    yes: bool,
    /// The caller has checked that activating the cluster file discards no edit.
    #[arg(skip)]
    has_compared: bool,
}

impl ApplyArgs {
    pub(super) fn confirmed() -> Self {
        Self { yes: true, has_compared: true, ..Self::default() }
    }
}

pub(crate) fn run(args: ApplyArgs, context: &Context) -> Result<Exit, Failure> {
    let operator = Operator::of(context)?;
    let inventory = Inventory::read(&operator.dir)?;
    let links =
        fleet::connect(&operator, inventory.hosts.iter().map(|(name, host)| (name, &host.ssh)))?;
    let change = Change::prepare(&operator, &inventory, &links, args)?;
    let differences = change.differences();
    if differences.is_empty() {
        operator.say(&format!("the hosts match {}", operator.dir.display()));
    } else if !args.dry_run {
        change.make(&operator)?;
        operator.say(&format!("the hosts now match {}", operator.dir.display()));
    }
    if operator.json {
        print_json(&serde_json::json!({ "differences": differences, "applied": !args.dry_run }))?;
    }
    Ok(Exit::Done)
}

/// A change that has passed its checks.
pub(super) struct Change<'a> {
    inventory: &'a Inventory,
    links: &'a Links,
    machines: Vec<Machine<'a>>,
    plans: Vec<Plan>,
    is_cluster_file_active: bool,
    args: ApplyArgs,
}

impl<'a> Change<'a> {
    /// Shows what differs, and fails if a check finds an obstacle. Changes nothing.
    pub(super) fn prepare(
        operator: &Operator,
        inventory: &'a Inventory,
        links: &'a Links,
        args: ApplyArgs,
    ) -> Result<Self, Failure> {
        let machines = fleet::survey(&operator.dir, inventory, links)?;
        let plans = machines.iter().map(|it| Plan::of(inventory, it)).collect::<Result<_, _>>()?;
        checks::refuse(&checks::obstacles(inventory, &machines)?)?;
        let mut change =
            Self { inventory, links, machines, plans, is_cluster_file_active: true, args };
        let mut edits = Vec::new();
        for (Machine { name, .. }, plan) in change.machines.iter().zip(&change.plans) {
            edits.extend(
                plan.edited.iter().map(|it| format!("{} was edited on {name}", it.display())),
            );
        }
        if change.has_quorum() {
            let active = operator.until("the controllers", || active_configuration(operator))?;
            change.is_cluster_file_active = active.text == cluster_text(&operator.dir)?;
            edits.extend(
                active.stranger.filter(|_| !change.is_cluster_file_active && !args.has_compared),
            );
        }
        for (place, lines) in change.differences() {
            operator.say(&format!("{place}:\n  {}", lines.join("\n  ")));
        }
        if !edits.is_empty() && !args.overwrite {
            let dir = operator.dir.display();
            let next = format!(
                "copy those edits into {dir}, or discard them with `biplane apply --overwrite`. Nothing was changed"
            );
            return Err(Failure::failed(edits.join("\n"), next));
        }
        change.ask_the_cluster(operator)?;
        Ok(change)
    }

    fn has_quorum(&self) -> bool {
        self.machines.iter().filter(|it| it.found.runs(Service::Controller)).count() >= 2
    }

    /// Fails if the running cluster would refuse this program or the cluster file.
    fn ask_the_cluster(&self, operator: &Operator) -> Result<(), Failure> {
        if !self.has_quorum() || self.machines.iter().any(|it| !it.found.runs(Service::Controller))
        {
            // A controller that is joining or down comes first. The later steps ask again.
            return Ok(());
        }
        if self.plans.iter().any(|it| it.install.package.is_some()) {
            operator.until("the end of a move", || operator.command(&["upgrade", "check"]))?;
        }
        if self.is_cluster_file_active {
            return Ok(());
        }
        let diff = ["config", "diff", &word(&operator.dir.join(CLUSTER_FILE))];
        if self.args.dry_run {
            return operator.command_aloud(&diff);
        }
        operator.until("the controllers", || no_replacement(operator))?;
        operator.command(&diff)
    }

    pub(super) fn differences(&self) -> BTreeMap<String, Vec<String>> {
        let hosts =
            self.machines.iter().zip(&self.plans).filter(|(_, plan)| !plan.lines.is_empty());
        let mut all = BTreeMap::from_iter(
            hosts.map(|(it, plan)| (format!("on {}", it.name), plan.lines.clone())),
        );
        if !self.is_cluster_file_active {
            all.insert("the cluster".to_owned(), vec![format!("activate {CLUSTER_FILE}")]);
        }
        all
    }

    /// Installs everything first, which disturbs no process. Then the services take it up, one at a time.
    pub(super) fn make(self, operator: &Operator) -> Result<(), Failure> {
        let changing =
            self.machines.iter().zip(self.plans).filter(|(_, plan)| plan.installs_something());
        together(changing, |(Machine { name, link, .. }, plan)| {
            operator.say(&format!("{name}: installing"));
            link.take::<()>(&Step::Install(plan.install))
        })?;
        // This comes before a controller's first start.
        self.machines.iter().try_for_each(|it| forget_birth_token(&operator.dir, it.name))?;
        let machines = fleet::survey(&operator.dir, self.inventory, self.links)?;
        refresh_each(operator, &machines, Service::Network)?;
        if let Some(blocked) = checks::private_way(&machines)?.pop() {
            return Err(Failure::failed(blocked, "repeat the command afterwards"));
        }
        refresh_controllers(operator, &machines)?;
        let active = operator
            .until("the controllers to elect a leader", || active_configuration(operator))?;
        if active.text != cluster_text(&operator.dir)? {
            let file = word(&operator.dir.join(CLUSTER_FILE));
            let version = active.version.to_string();
            let mut words =
                vec!["config", "apply", &file, "--reason", REASON, "--version", &version];
            words.extend(self.args.yes.then_some("--yes"));
            operator.command_aloud(&words)?;
        }
        refresh_each(operator, &machines, Service::Agent)?;
        refresh_each(operator, &machines, Service::Gateway)
    }
}

pub(super) struct ActiveConfiguration {
    version: u64,
    pub(super) text: String,
    /// Says who has applied it, unless it came from the directory.
    pub(super) stranger: Option<String>,
}

pub(super) fn active_configuration(operator: &Operator) -> Result<ActiveConfiguration, Failure> {
    let body: ConfigBody = operator.get("/v1/config")?;
    let version = body.version;
    // The first is the file with which the controllers have started.
    let origin = body.origin.as_ref().filter(|it| version > 1 && it.reason != REASON);
    let stranger = origin.map(|it| {
        format!("{} has applied another cluster file, which `biplane config show` prints", it.by)
    });
    Ok(ActiveConfiguration { version, text: text_of(body)?, stranger })
}

fn no_replacement(operator: &Operator) -> Result<(), Failure> {
    let changes: MemberChanges = operator.get("/v1/members/changes")?;
    let Some(joining) = changes.replacement else { return Ok(()) };
    let what = format!("controller {} has not joined yet: {}", joining.name, joining.waits_for);
    Err(Failure::failed(
        what,
        "`biplane controller list` shows its progress. Then repeat the command",
    ))
}

fn need_of(machine: &Machine<'_>, service: Service) -> Option<Need> {
    machine.found.needs.get(&service).copied().filter(|_| machine.wanted.has(service))
}

fn refresh(operator: &Operator, machine: &Machine<'_>, service: Service) -> Result<(), Failure> {
    let Some(need) = need_of(machine, service) else { return Ok(()) };
    operator.say(&format!("{}: {}ing {service}", machine.name, verb(need)));
    machine.link.take(&Step::Refresh(service))
}

/// Stops at the first host that fails, so that the others keep serving.
fn refresh_each(
    operator: &Operator,
    machines: &[Machine<'_>],
    service: Service,
) -> Result<(), Failure> {
    machines.iter().try_for_each(|it| refresh(operator, it, service))
}

/// Restarts a controller only while the quorum can spare it, and the leader last.
fn refresh_controllers(operator: &Operator, machines: &[Machine<'_>]) -> Result<(), Failure> {
    let (mut restarting, others): (Vec<_>, Vec<_>) =
        machines.iter().partition(|it| need_of(it, Service::Controller) == Some(Need::NewProcess));
    others.into_iter().try_for_each(|it| refresh(operator, it, Service::Controller))?;
    operator.until("all controllers to vote", || no_replacement(operator))?;
    let Some(first) = restarting.first().map(|it| it.name) else { return Ok(()) };
    let status: Status = operator.until("the controllers", || operator.get("/v1/status"))?;
    restarting.sort_by_key(|it| status.leader.as_ref() == Some(it.name));
    let can_spare = |name: &MemberName| {
        let check = || operator.command(&["upgrade", "check", "--restart", name.as_str()]);
        operator.until(&format!("a quorum without {name}"), check)
    };
    for machine in &restarting {
        can_spare(machine.name)?;
        refresh(operator, machine, Service::Controller)?;
    }
    // The last one is back once the quorum can spare another.
    let last = restarting.last().map_or(first, |it| it.name);
    machines.iter().find(|it| it.name != last).map_or(Ok(()), |it| can_spare(it.name))
}

//! `biplane upgrade check`: checks that this binary can join the cluster. It reads the
//! status of any released version, so that it can tell an older cluster what to do.

use std::collections::BTreeMap;
use std::path::PathBuf;

use biplane_api::ConfigBody;
use biplane_api::client::ApiClient;
use biplane_config::parse_cluster;
use biplane_kernel::controller::{
    ControllerState, MemberStatus, OLDER_CLUSTER_ADVICE, ObserverKind, Status, UpgradeStatus,
};
use biplane_kernel::ledger::{PREVIOUS_RULESET, RULESET};
use biplane_model::{MemberName, Quorum};
use futures_util::future::join_all;
use serde::Serialize;

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::output::table::Table;
use crate::setup::config_check;
use crate::{Context, print, print_json};

/// The version of this program.
const VERSION: &str = env!("CARGO_PKG_VERSION");
/// Maximum number of log entries that a controller may lag for `upgrade check` to count it as
/// caught up.
const LAG_MAX: u64 = 1_000;

/// The upgrade state of one controller.
#[derive(Debug, Serialize)]
struct Controller {
    name: MemberName,
    role: String,
    /// `None` for a witness, and for a controller that does not respond.
    version: Option<String>,
    /// The newest ruleset that it supports. `None` if no controller that answered knows it.
    ruleset: Option<u32>,
    /// Whether it runs this version. For a witness, only the ruleset is compared.
    upgraded: bool,
    /// Whether it counts towards the quorum and has caught up.
    healthy: bool,
}

/// Queries one controller for its name, its version, and the rulesets of all controllers.
async fn ask(client: ApiClient) -> Option<(MemberName, Option<String>, Option<UpgradeStatus>)> {
    let name = client.get_json::<Status>("/v1/status?stale=true").await.ok()?.node;
    let metrics = client.get_text("/metrics").await.unwrap_or_default();
    let version = metrics.lines().find_map(|line| {
        let (version, _) = line.strip_prefix("biplane_build_info{version=\"")?.split_once('"')?;
        Some(version.to_owned())
    });
    Some((name, version, client.get_json("/v1/upgrade?stale=true").await.ok()))
}

/// Returns the state of each controller. With `must_answer`, one that has an API is healthy only if
/// it answers this program: the status shows a stopped controller as a follower for some seconds,
/// and again after each election.
async fn controllers(reach: &Reach, status: &Status, must_answer: bool) -> Vec<Controller> {
    let answers = join_all(reach.each().await.into_iter().map(ask)).await;
    let answers: Vec<_> = answers.into_iter().flatten().collect();
    let mut rulesets = BTreeMap::new();
    for known in answers.iter().filter_map(|(_, _, upgrade)| Some(&upgrade.as_ref()?.known)) {
        rulesets.extend(known.iter().filter_map(|(name, ruleset)| Some((name, (*ruleset)?))));
    }
    let controller = |member: &MemberStatus| {
        let own = answers.iter().find(|(name, ..)| *name == member.name);
        let version = own.and_then(|(_, version, _)| version.clone());
        let ruleset = rulesets.get(&member.name).copied();
        let runs =
            member.role == ControllerState::Leader || member.role == ControllerState::Follower;
        let is_silent = must_answer && member.api.is_some() && own.is_none();
        Controller {
            name: member.name.clone(),
            role: member.role.clone(),
            upgraded: ruleset == Some(RULESET)
                && version.as_deref().map_or(runs, |it| it == VERSION),
            healthy: runs && !is_silent && member.lag.is_none_or(|lag| lag <= LAG_MAX),
            version,
            ruleset,
        }
    };
    status
        .members
        .iter()
        .filter(|member| member.kind != ObserverKind::Standalone)
        .map(controller)
        .collect()
}

/// Returns the controller to restart next. Unhealthy ones come first, because restarting them costs
/// nothing, and the leader comes last.
fn next_of(all: &[Controller]) -> Option<&Controller> {
    all.iter()
        .filter(|it| !it.upgraded)
        .min_by_key(|it| (it.healthy, it.role == ControllerState::Leader))
}

fn named<'a>(all: &'a [Controller], name: &MemberName) -> Result<&'a Controller, Failure> {
    all.iter().find(|it| it.name == *name).ok_or_else(|| {
        let known: Vec<&str> = all.iter().map(|it| it.name.as_str()).collect();
        let what = format!("the cluster has no controller `{name}`");
        Failure::failed(what, format!("name one of {}", known.join(", ")))
    })
}

/// Lists the reasons not to restart `next` with this program yet.
fn problems_of(status: &Status, all: &[Controller], next: Option<&Controller>) -> Vec<String> {
    let mut problems = Vec::new();
    if status.ruleset > RULESET {
        let ruleset = status.ruleset;
        problems.push(format!(
            "this program cannot join: it knows ruleset {RULESET}, and the cluster uses {ruleset}"
        ));
    }
    if status.ruleset < PREVIOUS_RULESET {
        let advice = if all.iter().all(|it| it.ruleset >= Some(PREVIOUS_RULESET)) {
            "run `biplane upgrade finish` first".to_owned()
        } else if let Some(early) = all.iter().find(|it| it.ruleset == Some(RULESET)) {
            format!(
                "start the previous program on {} again. Then {OLDER_CLUSTER_ADVICE}",
                early.name
            )
        } else {
            OLDER_CLUSTER_ADVICE.to_owned()
        };
        let ruleset = status.ruleset;
        problems.push(format!("the cluster uses ruleset {ruleset}, and this program needs {PREVIOUS_RULESET} to join it: {advice}"));
    }
    let Some(next) = next else { return problems };
    let others = all.iter().filter(|it| it.healthy && it.name != next.name).count();
    let unwell = all.iter().filter(|it| !it.healthy && it.name != next.name);
    let unwell: Vec<&str> = unwell.map(|it| it.name.as_str()).collect();
    if !unwell.is_empty() && !Quorum::of(all.len()).reached(others) {
        problems.push(format!(
            "without {} there is no quorum: first bring back {}",
            next.name,
            unwell.join(", ")
        ));
    }
    // A controller that is down can disturb no switchover by its restart.
    for group in status.groups.iter().filter(|_| next.role != ControllerState::Lost) {
        if let Some(id) = &group.switchover {
            problems.push(format!("switchover {id} of {} has not ended", group.name));
        }
    }
    problems
}

pub(super) async fn run(
    reach: &Reach,
    files: &[PathBuf],
    restart: Option<&MemberName>,
    context: &Context,
) -> Result<Exit, Failure> {
    let status: Status = reach.client.get_json("/v1/status").await?;
    let config: ConfigBody = reach.client.get_json("/v1/config").await?;
    let all = controllers(reach, &status, restart.is_some()).await;
    let next = restart.map(|name| named(&all, name)).transpose()?.or_else(|| next_of(&all));
    let mut problems = problems_of(&status, &all, next);
    let name = format!("configuration {}", config.version);
    if let Some(Err(faults)) = config.text.map(|text| parse_cluster(&name, &text)) {
        problems.push(format!("this program rejects the active configuration:\n{faults}"));
    }
    let mut warnings = Vec::new();
    for file in files {
        match config_check::accepted(file) {
            Ok(idle) => warnings.extend(idle),
            Err(faults) => problems.push(faults),
        }
    }
    problems.extend(files.iter().filter_map(|file| config_check::tls_fault_of(file)));
    let next = next.map(|next| &next.name);
    if context.shared.json {
        print_json(&serde_json::json!({
            "version": VERSION, "knows": RULESET, "ruleset": status.ruleset,
            "controllers": all, "next": next, "problems": problems, "warnings": warnings,
        }))?;
    } else {
        print(&described(&status, &all, next, &problems, &warnings));
    }
    if problems.is_empty() {
        return Ok(Exit::Done);
    }
    Err(Failure::failed(
        "the upgrade should not go on now",
        "solve the problems above, and check again",
    ))
}

fn described(
    status: &Status,
    all: &[Controller],
    next: Option<&MemberName>,
    problems: &[String],
    warnings: &[String],
) -> String {
    let mut table = Table::new(&["CONTROLLER", "ROLE", "VERSION", "KNOWS RULESET", "UPGRADED"]);
    for it in all {
        let [version, ruleset] = [it.version.clone(), it.ruleset.map(|it| it.to_string())]
            .map(|known| known.unwrap_or_else(|| "unknown".to_owned()));
        let upgraded = crate::output::render::yes_no(it.upgraded).to_owned();
        table.row([it.name.to_string(), it.role.clone(), version, ruleset, upgraded]);
    }
    let mut text = format!(
        "this program: version {VERSION}, knows ruleset {RULESET}\ncluster {}: uses ruleset {}\n\n{}\n",
        status.cluster,
        status.ruleset,
        table.render()
    );
    for warning in warnings {
        text.push_str(&format!("warning: {warning}\n"));
    }
    for problem in problems {
        text.push_str(&format!("problem: {problem}\n"));
    }
    if problems.is_empty() {
        text.push_str(&match next {
            Some(next) => {
                format!("next: restart {next} with this program, then check again\n")
            }
            None if status.ruleset < RULESET => {
                "next: upgrade observers, gateways and agents, then `biplane upgrade finish`\n"
                    .to_owned()
            }
            None => "all controllers run this program, and its ruleset is in force\n".to_owned(),
        });
    }
    text
}

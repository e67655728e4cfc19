//! `biplane drill plan | start | isolate | site | status | abort | list | report`: tests of a failover.

mod page;
mod site;

use std::time::Duration;

use biplane_api::{DrillBegun, DrillBody};
use biplane_kernel::controller::{DrillPlan, DrillReport};
use biplane_kernel::drill::{Drill, DrillKind, SiteDrill, SiteDrillKind, State, TestRow};
use biplane_model::{
    DrillId, GroupName, PlaneName, ReasonKind, RuleName, Verdict, VerificationResult,
};

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::operate::follow::{self, PollTarget};
use crate::operate::freeze::{in_ms, span};
use crate::output::render::{millis, printable};
use crate::output::show;
use crate::output::show::comparison::labelled;
use crate::output::table::Table;
use crate::team::TeamFilter;
use crate::{Context, block_on, output, print, print_json, typed};

/// Interval at which the command line polls a running drill.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Commands on drills.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum DrillCommand {
    /// Show what a drill would do, and what prevents it
    Plan(PlanArgs),
    /// Switch a group to the other plane and back, and measure how long users waited
    Start(StartArgs),
    /// Cut the standby off from the active plane, and find the pages that need it. No user moves
    Isolate(site::IsolateArgs),
    /// Move all groups to one plane and back, to show that it can carry all users
    Site(site::SiteArgs),
    /// Show a drill
    Status(WhichArgs),
    /// Abort a drill. Its group stays on its old plane, or returns there at once
    Abort(AbortArgs),
    /// List stored drills, newest first
    List(ListArgs),
    /// Show a drill with every step of its switchovers
    Report(ReportArgs),
}

/// The group and the kind of a drill.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct WhatArgs {
    /// The group
    #[arg(value_parser = typed::name::<GroupName>)]
    group: GroupName,
    /// `switch`: a planned switchover. `outage`: Biplane treats the active plane as failed and decides by quorum.
    /// `controllers`: the leader hands over, and no group moves. `dry-run`: only check. `errors`, `delay`: gateways
    /// fail or delay real requests, and Biplane must notice it
    #[arg(long, value_name = "KIND", default_value = "switch", value_parser = kind)]
    kind: DrillKind,
    /// Ignore this safety rule during the drill. The record says so. Repeat the option for more rules
    #[arg(long = "override", value_name = "RULE", value_parser = typed::name::<RuleName>)]
    overrides: Vec<RuleName>,
    /// Share of the active plane's requests that fail or are delayed [default: for `errors` 20, or twice `max_errors`;
    /// for `delay` 100]
    #[arg(long, value_name = "1..100", value_parser = clap::value_parser!(u8).range(1..=100))]
    percent: Option<u8>,
    /// Time by which a `delay` drill delays requests, at most 1m [default: 500ms]
    #[arg(long, value_name = "TIME", value_parser = span)]
    delay: Option<Duration>,
    /// Time after which the fault ends in any case, at most 15m [default: for `errors` 1m, for `delay` 5m, or the goal]
    #[arg(long = "for", value_name = "TIME", value_parser = span)]
    lasts: Option<Duration>,
}

impl WhatArgs {
    /// Returns the request for a plan of this drill.
    fn dry_run(self, stay: Option<Duration>) -> DrillBody {
        DrillBody {
            group: self.group,
            kind: self.kind,
            goal_ms: None,
            stay_ms: in_ms(stay),
            overrides: self.overrides.into_iter().collect(),
            percent: self.percent,
            delay_ms: in_ms(self.delay),
            for_ms: in_ms(self.lasts),
            dry_run: true,
            reason: String::new(),
        }
    }
}

/// Arguments of `plan`.
#[derive(Clone, Debug, clap::Args)]
pub struct PlanArgs {
    #[command(flatten)]
    what: WhatArgs,
    /// How long the group would stay on the other plane, for example 10m [default: 1m]
    #[arg(long, value_name = "TIME", value_parser = span)]
    stay: Option<Duration>,
}

/// Arguments of `start`.
#[derive(Clone, Debug, clap::Args)]
pub struct StartArgs {
    #[command(flatten)]
    what: WhatArgs,
    /// Recovery goal, for example 5s. The drill fails if the other plane serves users later
    #[arg(long, value_name = "TIME", value_parser = span)]
    goal: Option<Duration>,
    /// How long the group stays on the other plane, for example 10m [default: 1m]
    #[arg(long, value_name = "TIME", value_parser = span)]
    stay: Option<Duration>,
    /// Reason, stored in the record
    #[arg(long, value_name = "TEXT", default_value = "")]
    reason: String,
    /// Start the drill and return at once
    #[arg(long)]
    no_wait: bool,
}

/// Arguments of `status`.
#[derive(Clone, Debug, clap::Args)]
pub struct WhichArgs {
    /// The drill, for example d120-0, or `last` for the newest [default: the running one, else the newest]
    #[arg(value_name = "last|ID")]
    which: Option<String>,
}

/// Arguments of `report`.
#[derive(Clone, Debug, clap::Args)]
pub struct ReportArgs {
    #[command(flatten)]
    which: WhichArgs,
    /// Write a self-contained HTML page that includes the recovery times of earlier drills: > report.html
    #[arg(long)]
    html: bool,
}

/// Arguments of `abort`.
#[derive(Clone, Debug, clap::Args)]
pub struct AbortArgs {
    /// The drill, for example d120-0 [default: the running one]
    #[arg(value_name = "ID")]
    which: Option<DrillId>,
    /// Reason, stored in the record
    #[arg(long, value_name = "TEXT", default_value = "")]
    reason: String,
}

/// Arguments of `list`.
#[derive(Clone, Debug, clap::Args)]
pub struct ListArgs {
    /// Only drills of this group
    #[arg(long, value_name = "GROUP", value_parser = typed::name::<GroupName>)]
    group: Option<GroupName>,
    /// Only the drills of whole planes. `--json` lists them only with this option
    #[arg(long, conflicts_with_all = ["group", "team"])]
    planes: bool,
    #[command(flatten)]
    filter: TeamFilter,
}

fn kind(text: &str) -> Result<DrillKind, String> {
    DrillKind::from_name(text).ok_or_else(|| {
        if matches!(text, "isolate" | "isolation" | "site") {
            return "that drill tests a whole plane: use `biplane drill isolate` or `biplane drill site`".to_owned();
        }
        let all = DrillKind::ALL.map(DrillKind::as_str).join(", ");
        format!("`{text}` is not a kind of drill: use one of {all}")
    })
}

pub(crate) fn run(command: DrillCommand, context: &Context) -> Result<Exit, Failure> {
    let reach = Reach::open(&context.shared)?;
    let json = context.shared.json;
    if let DrillCommand::Status(which) | DrillCommand::Report(ReportArgs { which, .. }) = &command
        && let Some(drill) = block_on(of_plane(&reach, which))?
    {
        match command {
            DrillCommand::Report(ReportArgs { html: true, .. }) => {
                crate::print_unwrapped(&site::page(&drill))
            }
            _ => output(json, &drill, || site::words(&drill))?,
        }
        return reach.shown();
    }
    match command {
        DrillCommand::Isolate(args) => block_on(site::isolate(&reach, args, json))?,
        DrillCommand::Site(args) => block_on(site::start(&reach, SiteDrillKind::Site, args, json))?,
        DrillCommand::Plan(args) => block_on(plan(&reach, args, json))?,
        DrillCommand::Start(args) => block_on(start(&reach, args, json))?,
        DrillCommand::Status(which) => {
            let report = block_on(one(&reach, &which))??;
            output(json, &report.drill, || words(&report.drill) + &waits(&report))?;
            reach.shown()
        }
        DrillCommand::Report(ReportArgs { which, html }) => {
            let report = block_on(one(&reach, &which))??;
            if html {
                let all: Vec<Drill> = block_on(reach.show("/v1/drills"))??;
                let Drill { group, began, ended, .. } = &report.drill;
                let ended = ended.map(|ended| ended.wall);
                let chart = crate::report::chart::around(&reach, group.as_str(), began.wall, ended);
                print(&page::write(&report, &all, &chart))
            } else if json {
                print_json(&report)?
            } else {
                print(&whole(&report))
            }
            reach.shown()
        }
        DrillCommand::Abort(args) => block_on(abort(&reach, args, json))?,
        DrillCommand::List(args) => {
            let mut drills: Vec<Drill> = block_on(reach.show("/v1/drills"))??;
            drills.retain(|drill| args.group.as_ref().is_none_or(|group| drill.group == *group));
            let is_selected = args.filter.selection(&reach)?;
            drills.retain(|drill| is_selected(&drill.group));
            let of_planes = if args.group.is_none() && args.filter.team.is_none() {
                block_on(site::all(&reach))?
            } else {
                Vec::new()
            };
            if args.planes {
                output(json, &of_planes, || site::table(&of_planes))?;
            } else {
                output(json, &drills, || match (drills.is_empty(), of_planes.is_empty()) {
                    (_, true) => table(&drills),
                    (true, false) => site::table(&of_planes),
                    (false, false) => format!("{}\n{}", table(&drills), site::table(&of_planes)),
                })?;
            }
            reach.shown()
        }
    }
}

async fn plan(reach: &Reach, args: PlanArgs, json: bool) -> Result<Exit, Failure> {
    let body = args.what.dry_run(args.stay);
    let plan = reach.client.post_json::<_, DrillPlan>("/v1/drills", &body, None).await?.body;
    output(json, &plan, || plan_words(&plan))?;
    Ok(if plan.obstacles.is_empty() { Exit::Done } else { Exit::Failed })
}

fn plan_words(plan: &DrillPlan) -> String {
    let DrillPlan { group, kind, home, to, steps, obstacles, warnings, reasons } = plan;
    let mut text = format!("drill `{kind}` of {group}, {}:\n", way(home, to));
    for (index, step) in steps.iter().enumerate() {
        text.push_str(&format!("  {}. {}\n", index + 1, printable(step)));
    }
    if obstacles.is_empty() {
        text.push_str("no obstacles now\n");
    }
    for obstacle in obstacles {
        text.push_str(&format!("obstacle: {}\n", printable(obstacle)));
    }
    text.extend(warnings.iter().map(|warning| labelled("warning", warning)));
    if reasons.list("obstacles", obstacles).iter().any(|it| it.is_kind(ReasonKind::HoldRule)) {
        text.push_str("to ignore a rule, name it: --override RULE\n");
    }
    text
}

async fn start(reach: &Reach, args: StartArgs, json: bool) -> Result<Exit, Failure> {
    let StartArgs { what, goal, stay, reason, no_wait } = args;
    let body = DrillBody { goal_ms: in_ms(goal), dry_run: false, reason, ..what.dry_run(stay) };
    if let Ok(group) = reach.client.get_json(&format!("/v1/groups/{}", body.group)).await {
        super::switch::warn(json, &show::database::warnings(&group));
    }
    let sent = reach.client.post_json::<_, DrillBegun>("/v1/drills", &body, None).await;
    let DrillBegun { drill, url } =
        sent.map_err(|error| Failure::unsettled(error, &check_with("list")))?.body;
    if no_wait {
        // A refused drill has already ended, so report the refusal even with `--no-wait`.
        let path = format!("/v1/drills/{drill}");
        if let Ok(DrillReport { drill, .. }) = reach.client.get_json::<DrillReport>(&path).await
            && drill.verdict == Some(Verdict::Refused)
        {
            return ended(&drill);
        }
        let begun = DrillBegun { drill, url: reach.url(&url) };
        output(json, &begun, || format!("drill {drill} started: biplane drill status {drill}\n"))?;
        return Ok(Exit::Done);
    }
    let drill = until_ended(reach, drill, json).await?;
    if json {
        print_json(&drill)?;
    }
    ended(&drill)
}

/// Polls a drill until it ends, and prints each change.
async fn until_ended(reach: &Reach, id: DrillId, json: bool) -> Result<Drill, Failure> {
    let shown_by = format!("biplane drill status {id}");
    let path = format!("/v1/drills/{id}");
    let what = format!("drill {id}");
    let followed = PollTarget { path, what, shown_by: &shown_by, every: POLL_INTERVAL };
    let mut last_printed = None;
    let mut waited = None;
    let mut warned = json;
    let ended = |DrillReport { drill, waits_for, capacity_warning, .. }: &DrillReport| {
        if let Some(warning) = capacity_warning.as_ref().filter(|_| !warned) {
            print(&labelled("warning", warning));
            warned = true;
        }
        if waited != *waits_for && !json {
            if let Some(what) = waits_for {
                print(&format!("{id} waits for: {}\n", printable(what)));
            }
            waited.clone_from(waits_for);
        }
        if last_printed != Some(drill.state) && !json {
            last_printed = Some(drill.state);
            print(&news(drill));
        }
        drill.state == State::Ended
    };
    Ok(follow::poll_until_settled(&reach.client, followed, ended).await?.drill)
}

/// Describes the direction of a drill, or the plane on which its group stays.
fn way(home: &PlaneName, to: &PlaneName) -> String {
    if home == to { format!("which stays on {home}") } else { format!("from {home} to {to}") }
}

fn news(drill: &Drill) -> String {
    let Drill { id, kind, group, home, to, state, .. } = drill;
    match state {
        State::Leaving => {
            let fault =
                drill.live_fault().map(|it| labelled("fault", &it.reason(home).to_string()));
            format!("{id}: {kind} of {group}, {}\n{}", way(home, to), fault.unwrap_or_default())
        }
        State::Away => {
            let took =
                drill.took_ms.map_or_else(String::new, |took| format!(" after {}", millis(took)));
            if *kind == DrillKind::Controllers {
                return format!("{id}: another controller leads{took}\n");
            }
            match &drill.verification {
                Some(found) if found.result == VerificationResult::Verified => {
                    format!("{id}: {group} is served by {to}{took}\n")
                }
                _ => format!("{id}: the route of {group} leads to {to}{took}, not verified\n"),
            }
        }
        State::Returning => format!("{id}: {group} returns to {home}\n"),
        State::Ended => words(drill),
    }
}

fn ended(drill: &Drill) -> Result<Exit, Failure> {
    if drill.verdict == Some(Verdict::Succeeded) {
        return Ok(Exit::Done);
    }
    let verdict = drill.verdict.map_or("not over", Verdict::as_str);
    let next = match drill.verdict {
        Some(Verdict::Refused) => {
            let kind = if drill.kind.injects() {
                format!(" --kind {}", drill.kind)
            } else {
                String::new()
            };
            format!(
                "`biplane status` shows freezes, excluded planes and running drills; `biplane drill plan {}{kind}` shows what \
                 prevents this drill",
                drill.group
            )
        }
        _ => format!(
            "see every step: biplane drill report {}; `biplane ready {}` shows what to repair",
            drill.id, drill.group
        ),
    };
    Err(Failure::failed(
        format!("drill {} {verdict}: {}", drill.id, printable(&drill.why.to_string())),
        next,
    ))
}

/// Returns the drill that `args` names, if it is one of a whole plane.
async fn of_plane(reach: &Reach, args: &WhichArgs) -> Option<SiteDrill> {
    let mut drills = site::all(reach).await.into_iter();
    if let Some(id) = args.which.as_ref().filter(|it| *it != "last") {
        return drills.find(|it| it.id.to_string() == *id);
    }
    let is_running = |it: &SiteDrill| it.ended.is_none() && args.which.is_none();
    if let Some(running) = drills.clone().find(is_running) {
        return Some(running);
    }
    let newest = drills.next()?;
    let of_groups: Vec<Drill> = reach.show("/v1/drills").await.ok()?;
    let precedes = |it: &Drill| it.id > newest.id || (it.verdict.is_none() && args.which.is_none());
    (!of_groups.iter().any(precedes)).then_some(newest)
}

async fn one(reach: &Reach, args: &WhichArgs) -> Result<DrillReport, Failure> {
    let which = match &args.which {
        Some(which) => which.clone(),
        None => {
            let drills: Vec<Drill> = reach.show("/v1/drills").await?;
            let live =
                drills.iter().find(|drill| drill.verdict.is_none()).or_else(|| drills.first());
            let next = "start one: biplane drill start GROUP";
            live.ok_or_else(|| Failure::failed("no drill has run yet", next))?.id.to_string()
        }
    };
    if which != "last" && which.parse::<DrillId>().is_err() {
        let what = format!("`{which}` is not a drill");
        return Err(Failure::usage(what, "write its id, for example d120-0, or `last`"));
    }
    Ok(reach.show(&format!("/v1/drills/{which}")).await?)
}

async fn abort(reach: &Reach, args: AbortArgs, json: bool) -> Result<Exit, Failure> {
    let AbortArgs { which, reason } = args;
    let is_meant = |it: &SiteDrill| which.map_or_else(|| it.ended.is_none(), |id| it.id == id);
    let of_plane = site::all(reach).await.into_iter().find(is_meant).map(|it| it.id);
    let id = match which.or(of_plane) {
        Some(id) => id,
        None => only_running_drill(reach).await?,
    };
    let path = format!("/v1/drills/{id}/abort");
    reach.order(&path, &reason, &check_with(&format!("status {id}"))).await?;
    if of_plane.is_some() {
        let drill = site::until_ended(reach, id, json).await?;
        return if drill.verdict == Some(Verdict::Interrupted) {
            Ok(Exit::Done)
        } else {
            site::ended(&drill)
        };
    }
    let drill = until_ended(reach, id, json).await?;
    if json {
        print_json(&drill)?;
    }
    if drill.verdict == Some(Verdict::Interrupted) { Ok(Exit::Done) } else { ended(&drill) }
}

/// Returns the only running drill. Fails if there is none, or more than one.
async fn only_running_drill(reach: &Reach) -> Result<DrillId, Failure> {
    let drills: Vec<Drill> = reach.client.get_json("/v1/drills").await?;
    let live: Vec<&Drill> = drills.iter().filter(|drill| drill.verdict.is_none()).collect();
    match live[..] {
        [one] => Ok(one.id),
        [] => {
            Err(Failure::failed("no drill is running", "`biplane drill list` shows earlier drills"))
        }
        _ => {
            let each: Vec<String> =
                live.iter().map(|d| format!("{} ({})", d.id, d.group)).collect();
            let what = format!("{} drills are running: {}", live.len(), each.join(", "));
            Err(Failure::usage(what, "name one: biplane drill abort ID"))
        }
    }
}

/// Returns the advice for a request whose outcome is unknown.
fn check_with(verb: &str) -> String {
    format!("`biplane drill {verb}` shows it; a group can only have one drill at a time")
}

/// Formats what a running drill waits for, or else the time until its group returns, and any
/// capacity warning.
fn waits(report: &DrillReport) -> String {
    let next = match &report.waits_for {
        Some(what) => Some(format!("waits for: {}\n", printable(what))),
        None => report.left_ms.map(|left| format!("returns in: {}\n", millis(left))),
    };
    let warning = report.capacity_warning.as_ref().map(|it| labelled("warning", it));
    next.into_iter().chain(warning).collect()
}

fn words(drill: &Drill) -> String {
    let Drill { id, kind, group, home, to, by, why, .. } = drill;
    let word = drill.result();
    let mut text =
        format!("drill {id}: {kind} of {group}, {}, by {}: {word}\n", way(home, to), printable(by));
    let mut line = |label: &str, value: String| {
        if !value.is_empty() {
            text.push_str(&format!("{label}: {}\n", printable(&value)));
        }
    };
    line("reason", drill.reason.clone());
    line("why", why.to_string());
    line(
        "problem",
        drill.trouble.clone().filter(|trouble| trouble != why).unwrap_or_default().to_string(),
    );
    let done = match kind {
        DrillKind::Controllers => "another controller led after",
        _ if drill.is_unverified() || drill.trouble.is_some() => "switchover took",
        _ => "recovery time",
    };
    line(done, drill.took_ms.map(millis).unwrap_or_default());
    line("goal", drill.goal_ms.map(millis).unwrap_or_default());
    test_rows(drill).for_each(|row| line("test row", row));
    text.extend(fault_facts(drill).iter().map(|(label, value)| labelled(label, value)));
    text
}

/// Describes the fault of a drill and how it was noticed, as labels and values.
fn fault_facts(drill: &Drill) -> Vec<(&'static str, String)> {
    let Some(fault) = &drill.fault else { return Vec::new() };
    let lasted = fault.ended.map(|ended| ended.at.0.saturating_sub(drill.began.at.0));
    let mut facts = vec![
        ("fault", fault.reason(&drill.home).to_string()),
        ("fault lasted", lasted.map(millis).unwrap_or_default()),
        ("noticed after", fault.noticed_ms.map(millis).unwrap_or_default()),
        ("evidence", fault.evidence.to_string()),
        ("shift", fault.shift.map(|id| id.to_string()).unwrap_or_default()),
    ];
    facts.retain(|(_, value)| !value.is_empty());
    facts
}

/// Describes each test row of a drill that moves a database.
fn test_rows(drill: &Drill) -> impl Iterator<Item = String> {
    let rows = drill.data.as_ref().map_or(&[][..], |data| &data.rows);
    rows.iter().map(move |TestRow { plane, epoch, missing_on }| {
        let last = rows.last().filter(|last| last.epoch != *epoch);
        let fate = match (missing_on, last) {
            (Some(missing), _) => format!(", MISSING on {missing}"),
            (None, Some(last)) => format!(", found on {} at epoch {}", last.plane, last.epoch),
            (None, None) => String::new(),
        };
        format!("written on {plane} at epoch {epoch}{fate}")
    })
}

fn whole(report: &DrillReport) -> String {
    let mut text = words(&report.drill) + &waits(report);
    for record in [&report.there, &report.home_again, &report.instead].into_iter().flatten() {
        text.push('\n');
        text.push_str(&show::switchover(record));
    }
    text
}

/// Formats a time briefly enough for a list of drills to fit 80 columns.
fn minute(at: biplane_model::WallTime) -> String {
    at.to_string().chars().take("YYYY-MM-DDThh:mm".len()).collect()
}

fn table(drills: &[Drill]) -> String {
    let mut table = Table::new(&["DRILL", "KIND", "GROUP", "BEGAN (UTC)", "TOOK", "RESULT", "WHY"]);
    for drill in drills {
        let word = drill.result();
        table.row([
            drill.id.to_string(),
            drill.kind.to_string(),
            drill.group.to_string(),
            minute(drill.began.wall),
            drill.took_ms.map(millis).unwrap_or_default(),
            word.to_owned(),
            drill.why.to_string(),
        ]);
    }
    table.render_or("no drill has run yet: `biplane drill plan GROUP` shows what one would do")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn drill(verdict: &str) -> Drill {
        serde_json::from_value(serde_json::json!({
            "id": "d9-0", "kind": "switch", "group": "shop", "home": "east", "to": "west", "by": "ann", "stay_ms": 1000,
            "state": "ended", "began": { "at": 1, "wall": 1 }, "took_ms": 1250, "goal_ms": 1000, "verdict": verdict,
            "why": "west went down",
        }))
        .unwrap()
    }

    #[test]
    fn only_a_successful_drill_exits_with_success() {
        assert_eq!(ended(&drill("succeeded")), Ok(Exit::Done));
        for verdict in ["failed", "interrupted", "refused"] {
            let failure = ended(&drill(verdict)).unwrap_err();
            assert!(failure.what.contains("west went down"), "{failure}");
        }
    }

    #[test]
    fn drill_summary_shows_recovery_time_and_goal() {
        let text = words(&drill("failed"));
        assert!(text.contains("recovery time: 1.2 s") && text.contains("goal: 1.0 s"), "{text}");
        assert!(table(&[drill("failed")]).contains("d9-0"));
        assert!(table(&[]).contains("drill plan"));
    }

    #[test]
    fn unknown_drill_kind_error_lists_the_valid_kinds() {
        assert_eq!(kind("outage"), Ok(DrillKind::Outage));
        assert!(kind("x").unwrap_err().contains("dry-run"));
    }

    #[test]
    fn list_fits_80_columns() {
        let text = table(&[drill("interrupted")]);
        assert!(text.lines().all(|line| line.len() <= 80), "{text}");
    }
}

//! `biplane drill isolate | site`: the drills of a whole plane.

use std::time::Duration;

use biplane_api::{DrillBegun, SiteDrillBody};
use biplane_kernel::controller::SiteDrillPlan;
use biplane_kernel::drill::{
    CarriedLoad, CutScope, PageResult, SiteDrill, SiteDrillKind as Kind, SiteDrillState as State,
    limits,
};
use biplane_model::{DrillId, Field as _, PlaneName, Verdict, span_words, whole_ms};

use super::POLL_INTERVAL;
use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::operate::follow::{self, PollTarget};
use crate::operate::freeze::{in_ms, span, span_or_zero};
use crate::output::render::{listed, millis, printable, wrapped};
use crate::output::show::comparison::labelled;
use crate::output::table::Table;
use crate::{output, print, print_json, typed};

const PATH: &str = "/v1/site-drills";

/// The options of both kinds.
#[derive(Clone, Debug, clap::Args)]
pub struct IsolateArgs {
    /// The plane to test [default: the one with fewer groups]
    #[arg(value_parser = typed::name::<PlaneName>)]
    plane: Option<PlaneName>,
    /// How long the test lasts, at least 10s [default: for `isolate` 1m, for `site` 10m]
    #[arg(long, value_name = "TIME", value_parser = span)]
    stay: Option<Duration>,
    /// Reason, stored in the record
    #[arg(long, value_name = "TEXT", default_value = "")]
    reason: String,
    /// Show what the drill would do, and what prevents it
    #[arg(long, conflicts_with = "no_wait")]
    dry_run: bool,
    /// Start the drill and return at once
    #[arg(long)]
    no_wait: bool,
}

/// Arguments of `site`.
#[derive(Clone, Debug, clap::Args)]
pub struct SiteArgs {
    #[command(flatten)]
    common: IsolateArgs,
    /// How long the plane has 10 % of the users, and then 50 %. With 0s, each group moves at once [default: 15s]
    #[arg(long, value_name = "TIME", value_parser = span_or_zero)]
    step: Option<Duration>,
    /// Cut the plane off from the other one while it has the users. They may fail for some seconds
    #[arg(long)]
    cut: bool,
}

pub(super) async fn isolate(reach: &Reach, args: IsolateArgs, json: bool) -> Result<Exit, Failure> {
    start(reach, Kind::Isolation, SiteArgs { common: args, step: None, cut: false }, json).await
}

pub(super) async fn start(
    reach: &Reach,
    kind: Kind,
    args: SiteArgs,
    json: bool,
) -> Result<Exit, Failure> {
    let SiteArgs { common: IsolateArgs { plane, stay, reason, dry_run, no_wait }, step, cut } =
        args;
    let longest = if cut || kind == Kind::Isolation { limits::CUT_MAX } else { limits::STAY_MAX };
    if stay.is_some_and(|stay| !(limits::SITE_STAY_MIN..=longest).contains(&stay)) {
        let next = format!(
            "write a time from {} to {}",
            span_words(limits::SITE_STAY_MIN),
            span_words(longest)
        );
        return Err(Failure::usage("--stay is out of range for this drill", next));
    }
    let body = SiteDrillBody {
        kind,
        plane,
        stay_ms: in_ms(stay),
        step_ms: step.map(whole_ms),
        cut,
        dry_run: true,
        reason,
    };
    let plan = reach.client.post_json::<_, SiteDrillPlan>(PATH, &body, None).await?.body;
    if dry_run {
        output(json, &plan, || plan_words(kind, &plan))?;
        return Ok(if plan.obstacles.is_empty() { Exit::Done } else { Exit::Failed });
    }
    if !json && plan.obstacles.is_empty() {
        plan.warnings.iter().for_each(|it| print(&labelled("warning", it)));
    }
    let sent = reach
        .client
        .post_json::<_, DrillBegun>(PATH, &SiteDrillBody { dry_run, ..body }, None)
        .await;
    let DrillBegun { drill: id, url } =
        sent.map_err(|it| Failure::unsettled(it, "`biplane drill list` shows it"))?.body;
    if no_wait {
        // A refused drill has already ended.
        if let Ok(drill) = reach.client.get_json::<SiteDrill>(&format!("{PATH}/{id}")).await
            && drill.verdict == Some(Verdict::Refused)
        {
            return ended(&drill);
        }
        let begun = DrillBegun { drill: id, url: reach.url(&url) };
        output(json, &begun, || format!("drill {id} started: biplane drill status {id}\n"))?;
        return Ok(Exit::Done);
    }
    ended(&until_ended(reach, id, json).await?)
}

/// Returns the stored drills, newest first. Empty if the request fails.
pub(super) async fn all(reach: &Reach) -> Vec<SiteDrill> {
    reach.show(PATH).await.unwrap_or_default()
}

/// Polls a drill until it ends, and prints each change and the result.
pub(super) async fn until_ended(
    reach: &Reach,
    id: DrillId,
    json: bool,
) -> Result<SiteDrill, Failure> {
    let shown_by = format!("biplane drill status {id}");
    let followed = PollTarget {
        path: format!("{PATH}/{id}"),
        what: format!("drill {id}"),
        shown_by: &shown_by,
        every: POLL_INTERVAL,
    };
    let mut printed = String::new();
    let has_ended = |drill: &SiteDrill| {
        if let Some(news) = news(drill).filter(|it| *it != printed && !json) {
            print(&labelled(&id.to_string(), &news));
            printed = news;
        }
        drill.state == State::Ended
    };
    let drill = follow::poll_until_settled(&reach.client, followed, has_ended).await?;
    if json {
        print_json(&drill)?;
    } else if drill.verdict != Some(Verdict::Refused) {
        print(&words(&drill));
    }
    Ok(drill)
}

fn news(drill: &SiteDrill) -> Option<String> {
    let SiteDrill { plane, home, .. } = drill;
    let stay = millis(drill.stay_ms);
    Some(match (drill.state, drill.cut) {
        (State::Moving, _) => {
            format!("the groups move to {plane}; `biplane status` shows their steps")
        }
        (State::Settling, _) => {
            "all groups have arrived; waiting until both planes are healthy".to_owned()
        }
        (State::Staying, Some(cut)) if cut.made.is_none() => {
            format!("waiting for the agents of {plane}")
        }
        (State::Staying, Some(_)) if drill.kind == Kind::Isolation => {
            format!("{plane} gets no replies from {home} for {stay}; all users stay on {home}")
        }
        (State::Staying, Some(_)) => format!("{plane} serves all users for {stay}, without {home}"),
        (State::Staying, None) => format!("{plane} serves all users for {stay}"),
        (State::Searching, Some(cut)) => match cut.scope {
            CutScope::Only(crossing) => format!("cutting off only {crossing}"),
            CutScope::All | CutScope::Nothing => {
                "waiting for the failed pages to recover".to_owned()
            }
        },
        (State::Returning, _) => format!("the groups return to {home}, if that is healthy"),
        (State::Searching | State::Ended, _) => return None,
    })
}

pub(super) fn ended(drill: &SiteDrill) -> Result<Exit, Failure> {
    let next = match drill.verdict {
        _ if drill.is_unverified() => {
            return Err(Failure::failed(
                format!("drill {} has tested no page", drill.id),
                "set `mirror` in gateway.toml and repeat it while there are users, or run `biplane drill site --cut`",
            ));
        }
        Some(Verdict::Succeeded) => return Ok(Exit::Done),
        _ if !drill.findings.is_empty() => {
            let what = format!("drill {} failed on {}", drill.id, drill.plane);
            return Err(Failure::failed(
                what,
                "`biplane ready` shows each finding until a later drill passes",
            ));
        }
        Some(Verdict::Refused) => "the same command with --dry-run shows what prevents the drill",
        _ => "`biplane status` shows where the groups are",
    };
    Err(Failure::failed(
        format!("drill {} {}: {}", drill.id, drill.result(), printable(&drill.why.to_string())),
        next,
    ))
}

fn plan_words(kind: Kind, plan: &SiteDrillPlan) -> String {
    let SiteDrillPlan { plane, home, agents, cut, obstacles, warnings } = plan;
    let mut text = wrapped(
        &match kind {
            Kind::Isolation => {
                format!("{plane} would get no replies from {home}, where all users would stay")
            }
            Kind::Site => format!("all groups would move from {home} to {plane}, stay, and return"),
        },
        "  ",
    );
    if let Some(cut) = cut.as_ref().filter(|_| !agents.is_empty()) {
        text += &labelled("agents", &listed(agents));
        text += &labelled("cut off", &listed(&cut.networks));
        text += &labelled("never cut", &listed(&cut.passes));
        text += &labelled("open for Biplane and replication", &listed(&cut.services));
    }
    text.extend(warnings.iter().map(|it| labelled("warning", it)));
    text.extend(obstacles.iter().map(|it| labelled("obstacle", it)));
    text + if obstacles.is_empty() { "no obstacles now\n" } else { "" }
}

/// Describes a drill, with what it has tested and what not.
pub(super) fn words(drill: &SiteDrill) -> String {
    let SiteDrill { id, kind, plane, by, .. } = drill;
    let mut text =
        format!("drill {id}: {kind} drill of {plane}, by {}: {}\n", printable(by), drill.result());
    text.extend(facts(drill).iter().map(|(label, value)| labelled(label, value)));
    text
}

pub(super) fn facts(drill: &SiteDrill) -> Vec<(&'static str, String)> {
    let pages = |wanted| {
        let pages =
            drill.pages.iter().flat_map(|(group, pages)| pages.iter().map(move |it| (group, it)));
        listed(
            pages
                .filter(|(_, (_, it))| **it == wanted)
                .map(|(group, (path, _))| format!("{path} ({group})")),
        )
    };
    let mut facts =
        vec![("reason", drill.reason.clone()), ("now", news(drill).unwrap_or_default())];
    facts.extend(drill.findings.iter().map(|it| ("found", it.text.to_string())));
    facts.extend(drill.findings.is_empty().then(|| ("why", drill.why.to_string())));
    // A finding that ends the drill early leaves too little time for the other pages.
    let is_whole = (drill.verdict == Some(Verdict::Succeeded) || !drill.broken.is_empty())
        && drill.uncut().next().is_none();
    let networks = drill.extent.iter().flat_map(|it| &it.networks);
    let crossings = drill.crossings.iter().filter(|it| drill.uncut().all(|uncut| uncut != *it));
    let load = drill.load.as_ref().filter(|_| drill.findings.is_empty());
    let limit = load.and_then(CarriedLoad::suggested_limit);
    facts.extend([
        ("pages tested", if is_whole { pages(PageResult::Works) } else { String::new() }),
        ("some copies failed", pages(PageResult::Doubtful)),
        ("too few copies", pages(PageResult::Unsure)),
        ("networks", listed(networks)),
        ("cut off", listed(crossings.map(|it| it.reason()))),
        (
            "requests a minute",
            listed(
                load.iter()
                    .flat_map(|it| &it.per_minute)
                    .map(|(group, rate)| format!("{group} {rate}")),
            ),
        ),
        (
            "suggested limit",
            limit
                .map(|it| {
                    format!(
                        "in_flight = {{ {} = {it} }} lets this load pass, summed over the gateways",
                        drill.plane
                    )
                })
                .unwrap_or_default(),
        ),
    ]);
    let gaps = drill.not_tested.iter().filter(|_| drill.ended.is_some());
    facts.extend(gaps.map(|it| ("not tested", it.clone())));
    facts.retain(|(_, value)| !value.is_empty());
    facts
}

pub(super) fn page(drill: &SiteDrill) -> String {
    use crate::output::page::{page, text};
    let title = format!("Drill {}: {} drill of {}", drill.id, drill.kind, drill.plane);
    let head = [
        ("result", drill.result().to_owned()),
        ("began", drill.began.wall.to_string()),
        ("by", drill.by.clone()),
    ];
    let row = |(label, value): (&str, String)| {
        format!("<tr><th>{label}</th><td>{}</td></tr>\n", text(&value))
    };
    let rows: String = head.into_iter().chain(facts(drill)).map(row).collect();
    page(&title, &format!("<h1>{}</h1>\n<table>\n{rows}</table>\n", text(&title)))
}

pub(super) fn table(drills: &[SiteDrill]) -> String {
    let mut table = Table::new(&["DRILL", "KIND", "PLANE", "BEGAN (UTC)", "RESULT", "WHY"]);
    for it in drills {
        table.row([
            it.id.to_string(),
            it.kind.to_string(),
            it.plane.to_string(),
            super::minute(it.began.wall),
            it.result().to_owned(),
            it.why.to_string(),
        ]);
    }
    table.render_or("no plane has been drilled yet: see `biplane drill isolate --dry-run`")
}

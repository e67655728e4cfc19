//! One run of the chaos suite: starts a cluster, injects faults and checks the outcome.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::PoisonError;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{JoinHandle, sleep};
use std::time::{Duration, Instant};

use biplane_harness::cluster::{NODES, write};
use biplane_harness::process::run_words;
use biplane_model::AccessRole;
use serde_json::{Value, json};

use super::admins::{self, ADMINS};
use super::api::Api;
use super::books::tally;
use super::distance::Distance;
use super::files::{self, GROUPS};
use super::history::{AdminRequest, AdminResponse, History};
use super::receiver::Receiver;
use super::schedule::Schedule;
use super::strike::FaultInjector;
use super::users;
use super::verdict::{Evidence, judge, until};
use super::watchers;
use super::world::World;

/// Timeout for a new cluster to become healthy.
const START: Duration = Duration::from_secs(60);
/// How long the clients keep running after the last fault has ended.
const AFTER: Duration = Duration::from_secs(1);

/// The parameters of a run.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub(crate) seed: u64,
    pub(crate) length: Duration,
    pub(crate) dir: PathBuf,
    pub(crate) biplane: PathBuf,
}

/// Executes a run. Findings (violations) are part of the `Ok` value, and an error means that the
/// test environment failed.
pub(crate) fn run(plan: &Plan) -> Result<Value, String> {
    let length = u64::try_from(plan.length.as_millis()).unwrap_or(u64::MAX);
    let schedule = Schedule::draw(plan.seed, length);
    let files = files::make(&plan.dir, &plan.biplane)?;
    // One listener of each mode, in turns, so that the same faults and checks apply to both.
    files::use_http_mode(&files, usize::from(plan.seed % 2 == 1))?;
    let words: Vec<String> = schedule.troubles.iter().map(ToString::to_string).collect();
    write(&plan.dir.join("schedule"), &(words.join("\n") + "\n"))?;
    let mut world = World::build(files, schedule.odd)?;
    let distance = Distance::draw(plan.seed);
    let _delay_line = distance.map(|it| it.start(&world.files.log("distance"))).transpose()?;
    start_all(&mut world)?;
    let receiver = Receiver::start(plan.seed)?;
    let tls = world.files.tls()?;
    let admin = world.files.token()?;
    let first_apis: Vec<Api> = (0..NODES.len()).map(|node| Api::new(node, &tls, &admin)).collect();
    until(START, || check_healthy(&first_apis[0]))?;
    let tokens = (0..ADMINS)
        .map(|number| new_token(&first_apis[0], &format!("c{number}")))
        .collect::<Result<Vec<_>, _>>()?;
    wait_until_events_are_stored(&first_apis[0])?;
    let first = [first_state(&first_apis[0], 0)?, first_state(&first_apis[0], 1)?];

    world.began = Instant::now();
    let history = History::new(world.began);
    let (seen, watched) = (users::SharedObservations::default(), watchers::AllWatched::default());
    let stop = Arc::new(AtomicBool::new(false));
    let mut threads = watchers::start(world.began, &tls, &admin, &watched, &stop);
    threads.extend(users::start(world.began, &world.lives, &seen, &stop));
    threads.extend(admins::start(plan.seed, &tls, &tokens, &history, &stop));
    let (watched_too, history_too) = (Arc::clone(&watched), history.clone());
    let mut strikes =
        FaultInjector::new(world, watched_too, history_too, tls.clone(), admin.clone());
    trouble(&mut strikes, &schedule, length)?;
    sleep(AFTER);
    halt(&stop, threads, &mut strikes);

    let operations = history.operations();
    let counts = tally(&operations);
    write(&plan.dir.join("history"), &written(&operations))?;
    let verdict = judge(Evidence {
        strikes: &mut strikes,
        tls: &tls,
        token: &admin,
        seen: &seen,
        watched: &watched,
        first,
        operations,
        biplane: &plan.biplane,
        receiver: &receiver,
    });
    if !verdict.findings.is_empty() {
        keep_data(&strikes.world);
    }
    let kinds: BTreeMap<&str, (u64, u64)> =
        strikes.counts.iter().map(|(kind, counts)| (kind.name(), *counts)).collect();
    let seen = seen.lock().unwrap_or_else(PoisonError::into_inner);
    Ok(json!({
        "seed": plan.seed, "kinds": kinds, "operations": counts, "automatic": verdict.automatic,
        "verified": verdict.verified, "replayed": verdict.replayed,
        "converged_ms": verdict.converged_ms, "distance": distance.map(|it| it.to_string()),
        "outage_ms": seen.longest, "served": seen.served, "served_by_http": seen.served_by_http, "failed": seen.failed,
        "resolved": seen.resolved, "findings": verdict.findings,
    }))
}

pub(crate) fn start_all(world: &mut World) -> Result<(), String> {
    for plane in 0..2 {
        world.start_plane(plane)?;
    }
    for node in 0..NODES.len() {
        world.start_node(node)?;
    }
    world.start_gateway()
}

/// Checks that all observers see every service up, and that the gateway serves every group.
pub(crate) fn check_healthy(api: &Api) -> Result<(), String> {
    let status = api.get("/v1/status").map_err(|error| error.to_string())?;
    let mut services = 0;
    for group in status["groups"].as_array().into_iter().flatten() {
        for service in group["services"].as_array().into_iter().flatten() {
            for shown in
                service["planes"].as_object().into_iter().flat_map(|planes| planes.values())
            {
                let reports = shown["reports"].as_object().into_iter().flatten();
                if shown["verdict"] != "up" || reports.filter(|seen| seen.1 == "up").count() < 3 {
                    return Err(format!("{}: {shown}", service["name"]));
                }
                services += 1;
            }
        }
    }
    if services == 6 && status["gateways"].as_array().is_some_and(|list| list.len() == 1) {
        return (0..GROUPS.len()).try_for_each(|group| users::fetch(group).map(|_| ()));
    }
    Err(format!("{services} services on planes, gateways: {}", status["gateways"]))
}

fn new_token(api: &Api, name: &str) -> Result<String, String> {
    let mut again = 0;
    until(START, || {
        again += 1;
        let name = if again == 1 { name.to_owned() } else { format!("{name}-{again}") };
        api.make_token(&name, AccessRole::Operator).map_err(|error| error.to_string())
    })
}

/// Waits until the cluster stores events, which it does only once all controllers support the
/// required ruleset. The final checks rely on the events.
fn wait_until_events_are_stored(api: &Api) -> Result<(), String> {
    until(START, || {
        for on in [true, false] {
            api.ask(&AdminRequest::Freeze { group: 0, on, reason: "the beginning".to_owned() });
        }
        let kept = api.get("/v1/events").map_err(|error| error.to_string())?;
        let some = kept["events"]
            .as_array()
            .is_some_and(|list| list.iter().any(|event| event["kind"] == "freeze"));
        if some { Ok(()) } else { Err("no events are kept".to_owned()) }
    })
}

fn first_state(api: &Api, group: usize) -> Result<(u64, String), String> {
    until(START, || match api.ask(&AdminRequest::Group { group }) {
        AdminResponse::Group { epoch, plane, frozen: None } => Ok((epoch, plane)),
        other => Err(format!("{other:?}")),
    })
}

/// Injects the faults of the schedule, and ends all of them before it returns.
fn trouble(strikes: &mut FaultInjector, schedule: &Schedule, length: u64) -> Result<(), String> {
    let mut next = 0;
    loop {
        let now = strikes.world.now();
        end_due(strikes, now)?;
        while let Some(trouble) = schedule.troubles.get(next).filter(|trouble| trouble.at <= now) {
            // A late injector must not combine faults that the schedule keeps apart.
            end_due(strikes, trouble.at)?;
            strikes.begin(next, trouble)?;
            next += 1;
        }
        strikes.advance_drifting_clocks()?;
        let ended = strikes.world.ended();
        if !ended.is_empty() {
            strikes.findings.extend(ended);
            return heal(strikes);
        }
        if now >= length {
            return heal(strikes);
        }
        sleep(Duration::from_millis(20));
    }
}

fn end_due(strikes: &mut FaultInjector, now: u64) -> Result<(), String> {
    strikes.due(now).into_iter().try_for_each(|number| strikes.end(number))
}

fn heal(strikes: &mut FaultInjector) -> Result<(), String> {
    end_due(strikes, u64::MAX)?;
    strikes.healed = strikes.world.now();
    Ok(())
}

fn halt(stop: &AtomicBool, threads: Vec<JoinHandle<()>>, strikes: &mut FaultInjector) {
    stop.store(true, Ordering::Relaxed);
    for thread in threads {
        if thread.join().is_err() {
            strikes.findings.push("a client of the suite panicked".to_owned());
        }
    }
}

fn written(operations: &[super::history::Operation]) -> String {
    let line = |operation: &super::history::Operation| {
        format!("{} {} {}\n", operation.call, operation.end, operation.words())
    };
    operations.iter().map(line).collect()
}

/// Copies the nodes' data into the run's directory, because their tmpfs disks vanish with this
/// process.
fn keep_data(world: &World) {
    for (node, name) in NODES.iter().enumerate() {
        let (from, to) = (world.files.data(node), world.files.root().join(format!("data-{name}")));
        let copied = run_words(&["cp", "-a", path(&from), path(&to)]);
        if let Err(why) = copied {
            eprintln!("{why}");
        }
    }
}

fn path(path: &Path) -> &str {
    path.to_str().expect("our paths are ASCII")
}

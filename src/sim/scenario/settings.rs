//! Parses and writes a scenario's `cluster …` and `world …` lines. Each setting has one line, which
//! is omitted for the default value.

use std::collections::BTreeSet;

use biplane_kernel::lease::Rejoin;
use biplane_kernel::ledger::{Budget, FlapLimit, Mode, WhenBothDown};
use biplane_kernel::policy::{Demand, Rule};
use biplane_model::{GroupName, MaxLoss, SiteName};

use super::users;
use super::words::{duration, micros, number, span, thousandths, time};
use crate::cluster::{DatabaseShape, OptionalPolicies, Shape, group};
use crate::disk::DiskLatency;
use crate::distance::Distance;
use crate::network::NetworkConditions;
use crate::queue::{MS, Micros, SECOND};
use crate::world::Params;

pub(super) fn cluster(shape: &mut Shape, words: &[&str]) -> Result<(), String> {
    match words {
        ["mode", "auto"] => shape.mode = Mode::Auto,
        ["mode", "ask"] => shape.mode = Mode::Ask,
        ["mode", "observe"] => shape.mode = Mode::Observe,
        ["both_down", "keep"] => shape.when_both_down = WhenBothDown::Keep,
        ["both_down", "refuse"] => shape.when_both_down = WhenBothDown::Refuse,
        ["dwell", span] => shape.dwell = duration(span)?,
        ["failback", span] => shape.failback = Some(at_least(span, SECOND)?),
        ["split", share] => {
            let share = Some(number(share)?).filter(|share| (1..100).contains(share));
            shape.split = Some(share.ok_or("write the percentage of users on west, from 1 to 99")?);
        }
        ["max_errors", percent] => shape.users.max_errors = Some(users::read_max_errors(percent)?),
        ["when_slow", word] => shape.users.when_slow = Some(users::read_when_slow(word)?),
        ["interval", span] => shape.interval = at_least(span, MS)?,
        ["election", span] => shape.election_max = at_least(span, 200 * MS)?,
        ["rule", rule @ ..] => shape.rule = Some(read_rule(rule)?),
        ["groups", "1"] => shape.two_groups = false,
        ["groups", "2"] => shape.two_groups = true,
        ["groups", "12"] => (shape.two_groups, shape.many_groups) = (true, true),
        ["follower"] => (shape.two_groups, shape.follower) = (true, true),
        ["ways_in"] => shape.ways_in = true,
        ["journey"] => (shape.hooks, shape.journey) = (true, true),
        ["all_gateways"] => (shape.ways_in, shape.all_gateways) = (true, true),
        ["observers", count @ ("0" | "1" | "2")] => shape.observers = number(count)?,
        ["receivers", count @ ("1" | "2")] => shape.receivers = number(count)?,
        ["exclusive", span] => {
            shape.exclusive = Some(at_least(span, 500 * MS)?);
        }
        ["database", settings @ ..] => shape.database = Some(read_database(settings)?),
        ["hooks", "off"] => shape.hooks = false,
        ["hooks", "on"] => shape.hooks = true,
        ["wake", "within", span] => shape.wake = Some(at_least(span, SECOND)?),
        ["devices"] => shape.devices = true,
        ["gateways", "hold", "leases"] => shape.carriers = true,
        ["on_loss", "keep"] => shape.keep = true,
        ["on_loss", "stop"] => shape.keep = false,
        ["two_persons"] => shape.arranged.two_persons = true,
        ["license", span] => shape.arranged.license = Some(at_least(span, SECOND)?),
        ["abort", span] => shape.arranged.abort = Some(at_least(span, MS)?),
        ["shared", "log"] => shape.arranged.shared = true,
        ["drills"] => shape.arranged.drills = true,
        ["freezes", span] => shape.arranged.freezes = Some(at_least(span, SECOND)?),
        ["references"] => shape.references = true,
        ["twins"] => shape.twins = true,
        ["fall", fall, "rise", rise] => {
            shape.fall_rise = (nonzero_count(fall)?, nonzero_count(rise)?)
        }
        ["budget", switches, "in", window] => {
            let budget = Budget::written(number(switches)?, duration(window)?);
            shape.budget = Some(budget);
        }
        ["flap_limit", downs, "in", window] => {
            let limit = FlapLimit { downs: number(downs)?, window: duration(window)? };
            shape.flap_limit = Some(limit);
        }
        _ => {
            return Err(format!(
                "`cluster {}` is not a setting: write mode auto|ask|observe, both_down keep|refuse, dwell TIME, failback TIME, split PERCENT, max_errors PERCENT, when_slow ask|auto, rule …, \
                 interval TIME, election TIME, groups 1|2|12, follower, ways_in, all_gateways, journey, observers 0|1|2, receivers 1|2, exclusive TIME, database …, on_loss stop|keep, devices, gateways hold leases, hooks on|off, wake within TIME, two_persons, license TIME, abort TIME, shared log, drills, freezes TIME, \
                 references, twins, fall N rise N, budget N in TIME or flap_limit N in TIME",
                words.join(" ")
            ));
        }
    }
    Ok(())
}

/// Parses the pairs of key and value that follow `cluster database`.
fn read_database(words: &[&str]) -> Result<DatabaseShape, String> {
    let max_loss = MaxLoss::AtMost(std::time::Duration::from_secs(10));
    let mut database =
        DatabaseShape { max_loss, rejoin: Rejoin::Ask, peer: true, application: None };
    for pair in words.chunks(2) {
        match pair {
            ["max_loss", "none"] => database.max_loss = MaxLoss::None,
            ["max_loss", span] => database.max_loss = MaxLoss::AtMost(at_least(span, 3 * SECOND)?),
            ["application", span] => database.application = Some(at_least(span, 0)?),
            ["rejoin", "ask"] => database.rejoin = Rejoin::Ask,
            ["rejoin", "auto"] => database.rejoin = Rejoin::Auto,
            ["on_loss", "peer"] => database.peer = true,
            ["on_loss", "stop"] => database.peer = false,
            _ => {
                return Err(format!(
                    "`{}` is not a setting of a database: write max_loss TIME|none, rejoin ask|auto, on_loss peer|stop or application TIME",
                    pair.join(" ")
                ));
            }
        }
    }
    Ok(database)
}

fn write_database(DatabaseShape { max_loss, rejoin, peer, application }: DatabaseShape) -> String {
    let max_loss = match max_loss {
        MaxLoss::None => "none".to_owned(),
        MaxLoss::AtMost(limit) => span(limit),
    };
    let on_loss = if peer { "peer" } else { "stop" };
    let application =
        application.map(|it| format!(" application {}", span(it))).unwrap_or_default();
    format!("cluster database max_loss {max_loss} rejoin {rejoin} on_loss {on_loss}{application}")
}

/// Parses a safety rule, which constrains where the groups `mail` and `shop` may be and how they
/// move.
fn read_rule(words: &[&str]) -> Result<Rule, String> {
    let known = |name: &str| match name {
        "mail" | "shop" => Ok(BTreeSet::from([group(name)])),
        _ => Err(format!("`{name}` is not a group: write mail, shop")),
    };
    let both = BTreeSet::from([group("mail"), group("shop")]);
    let (demand, of) = match words {
        ["at_least", "1"] => (Demand::AtLeast { count: 1 }, both),
        ["at_most", "1", "yields", name] => {
            (Demand::AtMost { count: 1, yields: known(name)? }, both)
        }
        [name, "gate", first] if name != first => {
            (Demand::Gate { groups: known(first)? }, known(name)?)
        }
        [name, "after", first] if name != first => {
            (Demand::After { groups: known(first)? }, known(name)?)
        }
        _ => {
            return Err(format!(
                "`rule {}` is not a rule: write rule at_least 1, rule at_most 1 yields GROUP, rule GROUP after GROUP or rule GROUP gate GROUP",
                words.join(" ")
            ));
        }
    };
    Ok(Rule { demand, of, on: None })
}

fn write_rule(rule: &Rule) -> String {
    let names = |groups: &BTreeSet<GroupName>| {
        groups.iter().map(GroupName::as_str).collect::<Vec<_>>().join(" ")
    };
    match &rule.demand {
        Demand::AtLeast { count } => format!("cluster rule at_least {count}"),
        Demand::AtMost { count, yields } => {
            format!("cluster rule at_most {count} yields {}", names(yields))
        }
        Demand::After { groups } => {
            format!("cluster rule {} after {}", names(&rule.of), names(groups))
        }
        Demand::Gate { groups } => {
            format!("cluster rule {} gate {}", names(&rule.of), names(groups))
        }
    }
}

/// Maximum for `world drift`, in parts per million. A larger drift is a fault, set with
/// `clock of WHO runs PPM`.
const DRIFT_MOST: i64 = 100_000;

fn nonzero_count(text: &str) -> Result<u32, String> {
    let count = number(text)?;
    if count == 0 {
        Err("`0` would be reached before anything is seen".to_owned())
    } else {
        Ok(count)
    }
}

fn at_least(text: &str, least: Micros) -> Result<std::time::Duration, String> {
    let span = micros(text)?;
    if span < least {
        return Err(format!("`{text}` is too short: {} at least", time(least)));
    }
    duration(text)
}

pub(super) fn world(params: &mut Params, words: &[&str]) -> Result<(), String> {
    let Params { weather: conditions, pace, .. } = params;
    match words {
        ["delay", min, "to", most] => {
            conditions.delay_min = micros(min)?;
            conditions.delay_spread = micros(most)?
                .checked_sub(conditions.delay_min)
                .ok_or("a delay ends after it begins")?;
        }
        ["distance", span] => params.distance = Distance { round_trip: micros(span)?, far: None },
        ["distance", span, "to", site @ ("east" | "west" | "third")] => {
            params.distance = Distance { round_trip: micros(span)?, far: SiteName::new(site).ok() };
        }
        ["loss", loss] => conditions.loss = thousandths(loss)?,
        ["duplicates", duplicates, "within", replay] => {
            conditions.duplicates = thousandths(duplicates)?;
            conditions.replay = micros(replay)?;
        }
        ["held", held, "for", span] => {
            conditions.held = thousandths(held)?;
            conditions.held_for = micros(span)?;
        }
        ["writes", min, "to", most] => {
            pace.min = micros(min)?;
            pace.spread =
                micros(most)?.checked_sub(pace.min).ok_or("a write ends after it begins")?;
        }
        ["stalls", stalls, "within", stall] => {
            pace.stalls = thousandths(stalls)?;
            pace.stall = micros(stall)?;
        }
        ["probes", "lost", loss] => params.probe_loss = thousandths(loss)?,
        ["drift", ppm] => {
            let drift = number(ppm)?;
            if !(0..=DRIFT_MOST).contains(&drift) {
                return Err(format!("`{ppm}`: a clock drifts by 0 to {DRIFT_MOST} millionths"));
            }
            params.drift_ppm = drift;
        }
        ["log", entries, "entries"] => params.log_entries = number(entries)?,
        ["gateways", count @ ("1" | "2")] => params.gateways = number(count)?,
        ["users", settings @ ..] => params.workload = Some(users::read_workload(settings)?),
        ["ahead", span] => params.ahead = micros(span)?,
        ["old", "version"] => params.old_version = true,
        ["old", "version", "raised", "after", span] => {
            (params.old_version, params.raise_after) = (true, Some(micros(span)?));
        }
        ["storage", "model"] => params.redb = false,
        ["storage", "redb"] => params.redb = true,
        _ => {
            return Err(format!(
                "`world {}` is not a setting: write delay TIME to TIME, distance TIME [to east|west|third], loss N, duplicates N within TIME, held N for \
                 TIME, writes TIME to TIME, stalls N within TIME, probes lost N, drift PPM, ahead TIME, log N entries, gateways 1|2, users …, old version [raised after TIME] \
                 or storage model|redb; N is of a thousand",
                words.join(" ")
            ));
        }
    }
    Ok(())
}

/// Returns a line for each setting that differs from its default.
pub(super) fn write(params: &Params) -> Vec<String> {
    let usual = Params::fair(params.seed);
    let mut lines = write_shape(&params.shape, &usual.shape);
    lines.extend(write_conditions(&params.weather, &usual.weather));
    lines.extend(write_pace(&params.pace, &usual.pace));
    if params.distance != usual.distance {
        let Distance { round_trip, far } = &params.distance;
        let far = far.as_ref().map(|site| format!(" to {site}")).unwrap_or_default();
        lines.push(format!("world distance {}{far}", time(*round_trip)));
    }
    if params.probe_loss != usual.probe_loss {
        lines.push(format!("world probes lost {}", params.probe_loss));
    }
    if params.drift_ppm != usual.drift_ppm {
        lines.push(format!("world drift {}", params.drift_ppm));
    }
    if params.log_entries != usual.log_entries {
        lines.push(format!("world log {} entries", params.log_entries));
    }
    if params.gateways != usual.gateways {
        lines.push(format!("world gateways {}", params.gateways));
    }
    lines.extend(params.workload.map(users::write_workload));
    if params.ahead != usual.ahead {
        lines.push(format!("world ahead {}", time(params.ahead)));
    }
    if params.old_version {
        let timed = params.raise_after.map(|wait| format!(" raised after {}", time(wait)));
        lines.push(format!("world old version{}", timed.unwrap_or_default()));
    }
    if params.redb {
        lines.push("world storage redb".to_owned());
    }
    lines
}

fn write_shape(shape: &Shape, usual: &Shape) -> Vec<String> {
    let mut lines = Vec::new();
    match shape.mode {
        Mode::Auto => {}
        Mode::Ask => lines.push("cluster mode ask".to_owned()),
        Mode::Observe => lines.push("cluster mode observe".to_owned()),
    }
    if shape.when_both_down != usual.when_both_down {
        lines.push("cluster both_down refuse".to_owned());
    }
    for (name, now, before) in [
        ("dwell", shape.dwell, usual.dwell),
        ("interval", shape.interval, usual.interval),
        ("election", shape.election_max, usual.election_max),
    ] {
        if now != before {
            lines.push(format!("cluster {name} {}", span(now)));
        }
    }
    if let Some(after) = shape.failback {
        lines.push(format!("cluster failback {}", span(after)));
    }
    lines.extend(shape.split.map(|share| format!("cluster split {share}")));
    if shape.two_groups {
        lines.push(format!("cluster groups {}", if shape.many_groups { 12 } else { 2 }));
    }
    lines.extend(shape.follower.then(|| "cluster follower".to_owned()));
    lines.extend(shape.ways_in.then(|| "cluster ways_in".to_owned()));
    lines.extend(shape.journey.then(|| "cluster journey".to_owned()));
    lines.extend(shape.all_gateways.then(|| "cluster all_gateways".to_owned()));
    lines.extend(shape.rule.as_ref().map(write_rule));
    if shape.observers != usual.observers {
        lines.push(format!("cluster observers {}", shape.observers));
    }
    if shape.receivers != usual.receivers {
        lines.push(format!("cluster receivers {}", shape.receivers));
    }
    if let Some(lease) = shape.exclusive {
        lines.push(format!("cluster exclusive {}", span(lease)));
    }
    lines.extend(shape.database.map(write_database));
    if shape.hooks {
        lines.push("cluster hooks on".to_owned());
    }
    lines.extend(shape.wake.map(|within| format!("cluster wake within {}", span(within))));
    if shape.keep {
        lines.push("cluster on_loss keep".to_owned());
    }
    if shape.devices {
        lines.push("cluster devices".to_owned());
    }
    if shape.carriers {
        lines.push("cluster gateways hold leases".to_owned());
    }
    lines.extend(write_arranged(&shape.arranged));
    lines.extend(users::write_policy(shape.users));
    if shape.references {
        lines.push("cluster references".to_owned());
    }
    if shape.twins {
        lines.push("cluster twins".to_owned());
    }
    if shape.fall_rise != usual.fall_rise {
        let (fall, rise) = shape.fall_rise;
        lines.push(format!("cluster fall {fall} rise {rise}"));
    }
    if let Some(Budget { switches, window, .. }) = shape.budget {
        lines.push(format!("cluster budget {switches} in {}", span(window)));
    }
    if let Some(FlapLimit { downs, window }) = shape.flap_limit {
        lines.push(format!("cluster flap_limit {downs} in {}", span(window)));
    }
    lines
}

fn write_arranged(arranged: &OptionalPolicies) -> Vec<String> {
    let OptionalPolicies { two_persons, license, abort, shared, drills, freezes } = arranged;
    let words = [(*two_persons, "two_persons"), (*shared, "shared log"), (*drills, "drills")];
    let words = words.iter().filter(|(is, _)| *is).map(|(_, word)| (*word).to_owned());
    let spans = [("license", license), ("abort", abort), ("freezes", freezes)];
    let spans = spans.iter().filter_map(|(word, it)| it.map(|it| format!("{word} {}", span(it))));
    words.chain(spans).map(|words| format!("cluster {words}")).collect()
}

fn write_conditions(conditions: &NetworkConditions, usual: &NetworkConditions) -> Vec<String> {
    let mut lines = Vec::new();
    let delays = |conditions: &NetworkConditions| (conditions.delay_min, conditions.delay_spread);
    if delays(conditions) != delays(usual) {
        let min = conditions.delay_min;
        let most = conditions.delay_min + conditions.delay_spread;
        lines.push(format!("world delay {} to {}", time(min), time(most)));
    }
    if conditions.loss > 0 {
        lines.push(format!("world loss {}", conditions.loss));
    }
    if conditions.duplicates > 0 {
        let within = time(conditions.replay);
        lines.push(format!("world duplicates {} within {within}", conditions.duplicates));
    }
    if conditions.held > 0 {
        lines.push(format!("world held {} for {}", conditions.held, time(conditions.held_for)));
    }
    lines
}

fn write_pace(pace: &DiskLatency, usual: &DiskLatency) -> Vec<String> {
    let mut lines = Vec::new();
    if (pace.min, pace.spread) != (usual.min, usual.spread) {
        lines.push(format!("world writes {} to {}", time(pace.min), time(pace.min + pace.spread)));
    }
    if pace.stalls > 0 {
        lines.push(format!("world stalls {} within {}", pace.stalls, time(pace.stall)));
    }
    lines
}

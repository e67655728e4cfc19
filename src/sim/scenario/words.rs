//! Parses and formats the tokens of scenarios: names, times and the targets of faults.

use std::time::Duration;

use biplane_model::{GroupName, PlaneName, ServiceName};

use crate::action::ProcessSelector;
use crate::cluster::{EXTRA, OBSERVERS, PLANES, SPARE};
use crate::queue::{MS, Micros, SECOND};
use crate::receivers;

/// The names of the services by index: those of the group `shop`, then that of the group `mail`.
pub(super) const SERVICES: [&str; 4] = ["log", "pay", "web", "web-mail"];
/// The names of the controllers by index.
pub(super) const MEMBERS: [&str; 3] = ["east", "west", "third"];
/// Maximum value of any time in a scenario.
const LONGEST: Micros = 3600 * SECOND;

/// Splits off a trailing `for TIME`. Returns the preceding words and the time, if present.
pub(super) fn split_duration<'a, 'b>(
    words: &'a [&'b str],
) -> (&'a [&'b str], Result<Option<Micros>, String>) {
    match words {
        [rest @ .., "for", span] => (rest, micros(span).map(Some)),
        _ => (words, Ok(None)),
    }
}

/// Formats ` for TIME`, or an empty string for `None`.
pub(super) fn for_word(span: Option<Micros>) -> String {
    span.map_or_else(String::new, |span| format!(" for {}", time(span)))
}

/// Parses a time such as `200ms`, `3s` or `1500us`.
pub(super) fn micros(text: &str) -> Result<Micros, String> {
    let wrong = || format!("`{text}` is not a time: write 300ms or 2s");
    let units = [("us", 1), ("ms", MS), ("s", SECOND)];
    let (number, unit) = units
        .iter()
        .find_map(|(name, unit)| Some((text.strip_suffix(name)?, *unit)))
        .ok_or_else(wrong)?;
    let number: u64 = number.parse().map_err(|_| wrong())?;
    number.checked_mul(unit).filter(|at| *at <= LONGEST).ok_or_else(wrong)
}

/// Formats a time in the largest unit that is exact.
pub(super) fn time(span: Micros) -> String {
    if span.is_multiple_of(SECOND) {
        format!("{}s", span / SECOND)
    } else if span.is_multiple_of(MS) {
        format!("{}ms", span / MS)
    } else {
        format!("{span}us")
    }
}

pub(super) fn duration(text: &str) -> Result<Duration, String> {
    micros(text).map(Duration::from_micros)
}

pub(super) fn span(duration: Duration) -> String {
    time(Micros::try_from(duration.as_micros()).unwrap_or(LONGEST))
}

pub(super) fn number<N: std::str::FromStr>(text: &str) -> Result<N, String> {
    text.parse().map_err(|_| format!("`{text}` is not a number"))
}

/// Parses a number that has an upper limit.
pub(super) fn at_most<N>(text: &str, most: N) -> Result<N, String>
where
    N: std::str::FromStr + PartialOrd + std::fmt::Display,
{
    let number = text.parse().ok().filter(|number| *number <= most);
    number.ok_or_else(|| format!("`{text}` is not a number from 0 to {most}"))
}

/// Parses an agent's number, which starts at 1, into its index.
pub(super) fn agent(which: &str) -> Result<usize, String> {
    let which = number::<usize>(which)?;
    which.checked_sub(1).ok_or_else(|| "agents are counted from 1".to_owned())
}

pub(super) fn both<A, B>(a: Result<A, String>, b: Result<B, String>) -> Result<(A, B), String> {
    Ok((a?, b?))
}

pub(super) fn plane(name: &str) -> Result<usize, String> {
    let at = PLANES.iter().position(|plane| *plane == name);
    at.ok_or_else(|| format!("`{name}` is not a plane: east or west"))
}

pub(super) fn plane_name(name: &str) -> Result<PlaneName, String> {
    plane(name)?;
    PlaneName::new(name).map_err(|error| error.to_string())
}

pub(super) fn group(name: &str) -> Result<GroupName, String> {
    if !matches!(name, "shop" | "mail" | EXTRA | SPARE) {
        return Err(format!(
            "`{name}` is not a group: shop, mail with `cluster groups 2`, {EXTRA} after `configure 3`, or {SPARE} after \
             `configure 8`"
        ));
    }
    GroupName::new(name).map_err(|error| error.to_string())
}

pub(super) fn service_at(name: &str) -> Result<usize, String> {
    let at = SERVICES.iter().position(|service| *service == name);
    at.ok_or_else(|| {
        format!("`{name}` is not a service: web, pay or log, and web-mail with `cluster groups 2`")
    })
}

pub(super) fn service_name(name: &str) -> Result<ServiceName, String> {
    service_at(name)?;
    ServiceName::new(name).map_err(|error| error.to_string())
}

/// Returns the name of the service at this index.
pub(super) fn service_word(place: usize) -> &'static str {
    SERVICES.get(place).copied().unwrap_or("web")
}

/// Parses the name of a controller or standalone observer into its index. Observers follow the
/// controllers.
pub(super) fn place(name: &str) -> Result<usize, String> {
    let mut names = MEMBERS.into_iter().chain(OBSERVERS.map(|(name, _)| name));
    let at = names.position(|known| known == name);
    at.ok_or_else(|| {
        format!(
            "`{name}` is not a member: east, west or third, or an observer (far, near) with `cluster observers N`"
        )
    })
}

/// Parses the name of a controller into its index.
pub(super) fn member(name: &str) -> Result<usize, String> {
    let at = place(name)?;
    if at < MEMBERS.len() { Ok(at) } else { Err(format!("`{name}` is an observer, not a member")) }
}

/// Returns the name of the controller or standalone observer at this index.
pub(super) fn place_word(place: usize) -> &'static str {
    let beside = place.checked_sub(MEMBERS.len());
    beside.map_or_else(|| controller_word(place), observer_word)
}

/// Returns the name of the controller at this index.
pub(super) fn controller_word(place: usize) -> &'static str {
    MEMBERS.get(place).copied().unwrap_or("third")
}

fn observer_word(nth: usize) -> &'static str {
    OBSERVERS.get(nth).map_or("near", |(name, _)| *name)
}

/// Like `who`, but rejects standalone observers, which have no API, log or disk.
pub(super) fn node(name: &str) -> Result<ProcessSelector, String> {
    match who(name)? {
        ProcessSelector::Observer(_) => Err(format!(
            "`{name}` is an observer: it can be crashed, started, cut off and blinded, its way to a plane roughened, and its clock can run wrong"
        )),
        who => Ok(who),
    }
}

/// Parses a controller, a standalone observer or a role such as `leader`.
pub(super) fn who(name: &str) -> Result<ProcessSelector, String> {
    Ok(match name {
        "leader" => ProcessSelector::Leader,
        "follower" => ProcessSelector::Follower,
        "all" => ProcessSelector::All,
        _ => {
            let at = place(name).map_err(|what| format!("{what}, leader, follower or all"))?;
            at.checked_sub(MEMBERS.len())
                .map_or(ProcessSelector::Node(at), ProcessSelector::Observer)
        }
    })
}

pub(super) fn who_word(who: ProcessSelector) -> &'static str {
    match who {
        ProcessSelector::Leader => "leader",
        ProcessSelector::Follower => "follower",
        ProcessSelector::All => "all",
        ProcessSelector::Node(place) => controller_word(place),
        ProcessSelector::Observer(nth) => observer_word(nth),
    }
}

/// Parses the name of a receiver of alarms into its index.
pub(super) fn receiver(name: &str) -> Result<usize, String> {
    let at = receivers::NAMES.iter().position(|known| *known == name);
    at.ok_or_else(|| {
        format!("`{name}` is not a receiver: people, or pager with `cluster receivers 2`")
    })
}

/// Parses a rate per thousand.
pub(super) fn thousandths(text: &str) -> Result<u32, String> {
    let count = number(text)?;
    if count > 1000 { Err(format!("`{text}` of a thousand are too many")) } else { Ok(count) }
}

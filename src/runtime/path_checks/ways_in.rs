//! A controller's checks of the ways in: the addresses that DNS gives to users.

use std::collections::BTreeMap;

use biplane_io::probe::{public_handshake, unconnected};
use biplane_kernel::controller::{
    ControllerReport, PathResult, Reaction, WayIn, WayInCheck, WayInState,
};
use biplane_kernel::ledger::limits::WAY_IN_DEAD;
use biplane_model::Endpoint;
use biplane_net::identity::Issuer;
use biplane_net::names::{Names, Unconnected, knock};
use futures_util::future::select_ok;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

use super::controller::Views;
use crate::limits::{PATH_QUERY, WAY_IN_CHECK_EVERY};

/// The result of one check.
enum Outcome {
    Passed,
    /// The handshake for the public name has succeeded, with a valid certificate from this issuer.
    Certified(Issuer),
    Failed(String),
    /// Its host has refused the connection.
    Closed(String),
    /// The server answers, and a user's client would refuse it.
    Refused(String),
    /// This host could not run the check.
    Skipped,
}

impl Outcome {
    const fn reaction(&self) -> Option<Reaction> {
        match self {
            Self::Closed(_) => Some(Reaction::Refuses),
            Self::Refused(_) => Some(Reaction::Accepts),
            Self::Passed | Self::Certified(_) | Self::Failed(_) | Self::Skipped => None,
        }
    }
}

/// The past checks of one way in.
#[derive(Default)]
struct History {
    is_running: bool,
    has_answered: bool,
    /// Whether this host trusts the last certificate that it has seen there.
    is_trusted: bool,
    /// When the first of the present run of failed checks began.
    failing_since: Option<Instant>,
}

impl History {
    /// Records a check. Returns `None` if the state stays as it was.
    fn record(&mut self, began: Instant, ended: Instant, outcome: Outcome) -> Option<WayInState> {
        self.is_running = false;
        let why = match outcome {
            Outcome::Passed | Outcome::Certified(_) => {
                (self.has_answered, self.failing_since) = (true, None);
                return Some(WayInState::Open);
            }
            Outcome::Failed(why) | Outcome::Closed(why) => why,
            Outcome::Refused(why) => {
                self.has_answered = true;
                why
            }
            Outcome::Skipped => return None,
        };
        // One failure proves nothing, however long it took: this process may have been paused.
        let Some(since) = self.failing_since else {
            self.failing_since = Some(began);
            return None;
        };
        Some(match self.has_answered {
            false => WayInState::Unreached(why),
            true if ended - since >= WAY_IN_DEAD => WayInState::Dead(why),
            true => WayInState::Failing(why),
        })
    }
}

/// Checks each way in once a second, and keeps the states in `report`. One that is silent delays no
/// other.
pub(super) async fn watch(views: Views, names: &Names, report: &watch::Sender<ControllerReport>) {
    let mut histories: BTreeMap<WayIn, History> = BTreeMap::new();
    let mut running = FuturesUnordered::new();
    let mut ticks = interval(WAY_IN_CHECK_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = ticks.tick() => {
                let view = views.borrow().clone();
                let wanted = view.map(|view| view.way_in_checks()).unwrap_or_default();
                histories.retain(|way_in, _| wanted.contains_key(way_in));
                report.send_if_modified(|report| {
                    let before = report.ways_in.len();
                    report.ways_in.retain(|way_in, _| wanted.contains_key(way_in));
                    report.reactions.retain(|host, _| wanted.keys().any(|it| it.host == *host));
                    report.ways_in.len() < before
                });
                for (way_in, how) in wanted {
                    let history = histories.entry(way_in.clone()).or_default();
                    if !std::mem::replace(&mut history.is_running, true) {
                        let began = Instant::now();
                        running.push(async move { (check(names, &way_in, how).await, way_in, began) });
                    }
                }
            }
            Some((outcome, way_in, began)) = running.next() => {
                let outcome = compare_issuers(&mut histories, &way_in, outcome);
                let reaction = outcome.reaction();
                report.send_if_modified(|it| match reaction {
                    Some(reaction) => it.reactions.insert(way_in.host.clone(), reaction) != Some(reaction),
                    None => it.reactions.remove(&way_in.host).is_some(),
                });
                let history = histories.get_mut(&way_in);
                if let Some(state) = history.and_then(|it| it.record(began, Instant::now(), outcome)) {
                    report.send_if_modified(|it| it.ways_in.insert(way_in, state.clone()) != Some(state));
                }
            }
        }
    }
}

/// Turns an unknown issuer into a failure if another way in has a trusted one for the same name.
/// Otherwise the site may use a company's authority, which only its users know.
fn compare_issuers(
    histories: &mut BTreeMap<WayIn, History>,
    way_in: &WayIn,
    outcome: Outcome,
) -> Outcome {
    let Outcome::Certified(issuer) = outcome else { return outcome };
    if let Some(own) = histories.get_mut(way_in) {
        own.is_trusted = issuer == Issuer::Trusted;
    }
    let mut alike = histories.iter().filter(|(it, _)| it.public_name == way_in.public_name);
    if issuer == Issuer::Unknown && alike.any(|(_, it)| it.is_trusted) {
        return Outcome::Refused(
            "its certificate has an unknown issuer, or lacks its intermediate".to_owned(),
        );
    }
    outcome
}

async fn check(names: &Names, way_in: &WayIn, how: WayInCheck) -> Outcome {
    let at_port = |port: &u16| {
        let endpoint = Endpoint { host: way_in.host.clone(), port: *port };
        check_port(names, endpoint, way_in.public_name.as_deref(), how).boxed()
    };
    let with_ports = |why: String| {
        let ports: Vec<String> = way_in.ports.iter().map(u16::to_string).collect();
        let noun = if ports.len() == 1 { "port" } else { "ports" };
        format!("{why} ({noun} {})", ports.join(", "))
    };
    match select_ok(way_in.ports.iter().map(at_port)).await {
        Ok((passed, _)) => passed,
        Err(Outcome::Failed(why)) => Outcome::Failed(with_ports(why)),
        Err(Outcome::Closed(why)) => Outcome::Closed(with_ports(why)),
        Err(other) => other,
    }
}

async fn check_port(
    names: &Names,
    endpoint: Endpoint,
    public_name: Option<&str>,
    how: WayInCheck,
) -> Result<Outcome, Outcome> {
    let failure = |error: Unconnected| match unconnected(&error) {
        _ if error.is_own() => Outcome::Skipped,
        refused @ PathResult::Refused => Outcome::Closed(refused.to_string()),
        other => Outcome::Failed(other.to_string()),
    };
    if how == WayInCheck::Handshake && public_name.is_none() {
        return knock(names, &endpoint, PATH_QUERY).await.map(|_| Outcome::Passed).map_err(failure);
    }
    let mut stream =
        names.connect(&endpoint, Instant::now() + PATH_QUERY).await.map_err(failure)?;
    let reacts = async move {
        if let Some(name) = public_name {
            return public_handshake(stream, name)
                .await
                .map(Outcome::Certified)
                .map_err(Outcome::Refused);
        }
        // Data, the end of the stream and a reset all show that the process runs.
        let _ = stream.shutdown().await;
        let _ = stream.read(&mut [0]).await;
        Ok(Outcome::Passed)
    };
    let hangs = || Outcome::Failed("it accepts connections, but does not react".to_owned());
    timeout(PATH_QUERY, reacts).await.map_err(|_| hangs())?
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Returns the state after each check. They are one second apart, and `+` passes.
    fn states(checks: &str) -> String {
        let (start, mut history) = (Instant::now(), History::default());
        let letter = |(second, check): (u64, char)| {
            let at = start + Duration::from_secs(second);
            let outcome =
                if check == '+' { Outcome::Passed } else { Outcome::Failed(String::new()) };
            match history.record(at, at, outcome) {
                None => '.',
                Some(WayInState::Open) => 'o',
                Some(WayInState::Unreached(_)) => 'u',
                Some(WayInState::Failing(_)) => 'f',
                Some(WayInState::Dead(_)) => 'd',
            }
        };
        (0..).zip(checks.chars()).map(letter).collect()
    }

    #[test]
    fn way_in_is_dead_only_after_it_has_worked_and_then_failed_for_longer_than_a_restart() {
        assert_eq!(states("+------"), "o.ffffd");
        assert_eq!(states("+----+----"), "o.fffo.fff");
        assert_eq!(states("-------"), ".uuuuuu");
    }

    #[tokio::test]
    async fn process_that_hangs_passes_a_handshake_but_closes_no_connection() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let ports = vec![listener.local_addr().unwrap().port()];
        let (way_in, names) =
            (WayIn { host: "127.0.0.1".to_owned(), ports, public_name: None }, Names::default());
        assert!(matches!(check(&names, &way_in, WayInCheck::Handshake).await, Outcome::Passed));
        assert!(matches!(check(&names, &way_in, WayInCheck::Close).await, Outcome::Failed(_)));
        tokio::spawn(async move { while listener.accept().await.is_ok() {} });
        assert!(matches!(check(&names, &way_in, WayInCheck::Close).await, Outcome::Passed));
    }
}

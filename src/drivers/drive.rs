//! Runs a `Reconciler`, the state machine that keeps one target of a driver on its route, in real
//! time. Emits its logs and metrics.

use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::driver::{
    CONTESTED, Call, CallId, CallResult, Failure, Inspection, Observed, ReconcileEvent, Reconciler,
    Request, State, Status, Timing, Wanted, compare,
};
use biplane_model::{Moment, span_words};
use futures_util::future::BoxFuture;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::interface::Target;

/// One target's route, and the state of the connection to the controllers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Orders {
    /// The route, or why the cluster has none. `None` until a controller has sent its routes.
    pub route: Option<Result<Arc<Wanted>, Failure>>,
    /// Whether no controller has been reachable for a while.
    pub cut_off: bool,
}

/// Keeps the target called `name` in sync with its route, and publishes its `status`. Runs until
/// the sender of `orders` is dropped. Needs a multi-threaded runtime, because targets write files.
pub async fn drive(
    name: &str,
    target: &dyn Target,
    timing: Timing,
    mut orders: watch::Receiver<Orders>,
    status: watch::Sender<Status>,
) {
    let began = Instant::now();
    let now = || Moment::ZERO + began.elapsed();
    let mut machine =
        Reconciler::new(Timing { timeout: timing.timeout + target.budget_wait(), ..timing });
    let mut cut_off = false;
    let mut running: Option<(CallId, BoxFuture<'_, CallResult>)> = None;
    metrics::counter!("biplane_driver_drift_total", "target" => name.to_owned()).increment(0);
    orders.mark_changed();
    loop {
        let call = machine.poll(now());
        running.take_if(|(id, _)| Some(*id) != machine.running());
        if let Some(call) = call {
            running = Some((call.id, Box::pin(perform(name, target, call))));
        }
        publish(name, &mut machine, cut_off, &status);
        let answered = async {
            match &mut running {
                Some((id, call)) => (*id, call.await),
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            changed = orders.changed() => {
                if changed.is_err() {
                    return;
                }
                let new = orders.borrow_and_update().clone();
                cut_off = new.cut_off;
                match new.route {
                    Some(Ok(wanted)) => machine.want(now(), wanted),
                    Some(Err(why)) => machine.withdraw(why),
                    None => {}
                }
            }
            (id, answer) = answered => machine.answer(now(), id, answer),
            () = sleep(machine.wake_at().since(now()).min(timing.interval)) => {}
        }
    }
}

async fn perform(name: &str, target: &dyn Target, call: Call) -> CallResult {
    let began = Instant::now();
    let wanted = &*call.wanted;
    let (method, answer) = match &call.request {
        Request::Observe if call.at_rest => {
            ("observe", target.observe_at_rest(wanted).await.map(Some))
        }
        Request::Observe => ("observe", target.observe(wanted).await.map(Some)),
        Request::Apply(expected) => ("apply", target.apply(wanted, expected).await.map(|()| None)),
        Request::Check => ("check", target.check(wanted).await.map(|()| None)),
    };
    let result = answer.as_ref().err().map_or("ok", Failure::word);
    let labels = [("target", name), ("call", method), ("result", result)];
    let labels = labels.map(|(label, value)| (label, value.to_owned()));
    let took = began.elapsed();
    metrics::histogram!("biplane_driver_call_seconds", &labels).record(took);
    tracing::debug!(target = name, call = method, result, ?took, "call ended");
    answer
}

fn publish(name: &str, machine: &mut Reconciler, cut_off: bool, status: &watch::Sender<Status>) {
    let mut new = machine.status();
    if cut_off && new.state == State::InSync {
        new.state = State::CutOff;
    }
    if let Some(wanted) = &new.wanted {
        machine.news().iter().for_each(|news| log(name, wanted, news));
    }
    let in_sync = f64::from(u8::from(new.state == State::InSync));
    metrics::gauge!("biplane_driver_in_sync", "target" => name.to_owned()).set(in_sync);
    if *status.borrow() != new {
        status.send_replace(new);
    }
}

fn log(target: &str, wanted: &Wanted, news: &ReconcileEvent) {
    let Wanted { group, plane, epoch, .. } = wanted;
    match news {
        ReconcileEvent::InSync => {
            tracing::info!(target, %group, %plane, %epoch, "the target is in sync")
        }
        ReconcileEvent::Drift => {
            metrics::counter!("biplane_driver_drift_total", "target" => target.to_owned())
                .increment(1);
            tracing::warn!(target, %group, "the target no longer shows the route; repairing it");
        }
        ReconcileEvent::Contested => tracing::error!(target, %group, "{CONTESTED}"),
        ReconcileEvent::Ahead(newer) => tracing::warn!(
            target, %group, %epoch,
            "the target has the newer epoch {newer}; waiting for the controllers to reach it"
        ),
        ReconcileEvent::Failed(failure) => {
            tracing::warn!(target, %group, %epoch, result = failure.word(), "{failure}");
        }
        ReconcileEvent::CheckFailed(failure) if !failure.is_lasting() => tracing::error!(
            target, %group, result = failure.word(),
            "the permission check keeps ending without a result: {failure}"
        ),
        ReconcileEvent::CheckFailed(failure) => tracing::error!(
            target, %group, result = failure.word(),
            "the next switchover would fail: {failure}"
        ),
        ReconcileEvent::CheckPassed => {
            tracing::info!(target, %group, "the permission check passes again")
        }
    }
}

/// Reads a target and checks the permissions once, each within `limit`. Changes nothing.
///
/// # Errors
/// Returns the reason why a write would fail.
pub async fn inspect(
    target: &dyn Target,
    wanted: &Wanted,
    limit: Duration,
) -> Result<Inspection, Failure> {
    let limit = limit + target.budget_wait();
    let late = |_| Failure::Unknown(format!("the target did not answer in {}", span_words(limit)));
    let seen: Observed = timeout(limit, target.observe(wanted)).await.map_err(late)??;
    let standing = compare(wanted, &seen)?;
    timeout(limit, target.check(wanted)).await.map_err(late)??;
    Ok(standing)
}

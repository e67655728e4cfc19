//! Carries out the effects that the kernel orders: external actions such as DNS queries, hooks and
//! notifications. Each runs under its timeout and yields exactly one receipt, which tells the
//! kernel how it ended.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use biplane_io::device::Devices;
use biplane_io::dns::QueryError;
use biplane_io::notify::{DeliveryError, Notification, Notifier, TimeSource};
use biplane_io::probe::Programs;
use biplane_io::telemetry::names::QUEUE_DROPPED;
use biplane_kernel::controller::{Effect, EffectOrder, HookOrder, Receipt, ReceiptOutcome};
use biplane_kernel::health::limits::TRAVEL;
use biplane_kernel::zone::EpochRecord;
use biplane_model::{MetricSample, ProbeTarget};
use biplane_net::identity::Current;
use biplane_net::names::Names;
use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{Instant, timeout_at};

use crate::limits::{DEVICE_REPORT_GRACE, EFFECT_ORDERS, EFFECTS_AT_ONCE};
use crate::node::inbox::Inbox;

/// Queries a DNS server for the epoch record of a name, within a timeout.
pub type AskDns = Arc<
    dyn Fn(SocketAddr, String, Duration) -> BoxFuture<'static, Result<EpochRecord, QueryError>>
        + Send
        + Sync,
>;

/// Runs a check once, within its own timeout. Errors are human-readable.
pub type RunCheck =
    Arc<dyn Fn(ProbeTarget) -> BoxFuture<'static, Result<(), String>> + Send + Sync>;

/// Runs a metrics query once, within its own timeout, and returns the samples with the two given
/// labels. Errors are human-readable.
pub type RunQuery = Arc<
    dyn Fn(ProbeTarget, [String; 2]) -> BoxFuture<'static, Result<Vec<MetricSample>, String>>
        + Send
        + Sync,
>;

/// The services with which a controller carries out effects.
#[derive(Clone)]
pub struct Tools {
    /// Resolves the host names of controllers.
    pub names: Names,
    pub ask_dns: AskDns,
    /// Runs one-off checks, outside the prober's schedule.
    pub check: RunCheck,
    /// Runs checks of public endpoints.
    pub front_door: RunCheck,
    /// Runs queries for the plane comparison.
    pub query: RunQuery,
    /// Delivers notifications. It is replaced when the receivers' files change.
    pub notifier: Current<Notifier>,
    /// The time for notifications. It becomes the cluster time when the kernel starts.
    pub time: Current<TimeSource>,
    /// Runs the hooks of switchovers.
    pub programs: Programs,
    /// Drives fencing devices.
    pub devices: Devices,
}

impl Tools {
    /// Returns the current notifier, which shares the controller's cache of host names.
    pub(crate) fn notifier(&self) -> Notifier {
        self.notifier.get().with_names(self.names.clone()).with_time(self.time.get())
    }
}

impl fmt::Debug for Tools {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tools")
            .field("notifier", &self.notifier)
            .field("devices", &self.devices)
            .finish_non_exhaustive()
    }
}

/// The queue of effect orders from the kernel's thread. It never blocks.
#[derive(Clone, Debug)]
pub struct Effects {
    orders: mpsc::Sender<(Instant, EffectOrder)>,
    inbox: Inbox,
}

impl Effects {
    /// Starts carrying out orders on `handle`'s runtime, until every clone of this value is
    /// dropped.
    pub fn start(handle: &Handle, inbox: Inbox, tools: Tools) -> Self {
        let (orders, queue) = mpsc::channel(EFFECT_ORDERS);
        handle.spawn(perform_all(queue, inbox.clone(), tools));
        Self { orders, inbox }
    }

    /// Enqueues an order, whose timeout starts now. If the queue is full, the order fails at once.
    pub fn perform(&self, order: EffectOrder) {
        let deadline = Instant::now() + order.timeout;
        let id = order.id;
        if self.orders.try_send((deadline, order)).is_err() {
            metrics::counter!(QUEUE_DROPPED, "queue" => "effects").increment(1);
            let outcome = Err("this controller has too many effects under way".to_owned());
            self.inbox.not_performed(Receipt { id, outcome });
        }
    }
}

async fn perform_all(
    mut queue: mpsc::Receiver<(Instant, EffectOrder)>,
    inbox: Inbox,
    tools: Tools,
) {
    let places = Arc::new(Semaphore::new(EFFECTS_AT_ONCE));
    while let Some((deadline, order)) = queue.recv().await {
        // Hooks take no permit, so that verification, notifications and fencing do not wait for
        // them. A hook may run for an hour, and each group has at most one.
        let place = match order.effect {
            Effect::Hook(_) => None,
            _ => Some(Arc::clone(&places).acquire_owned().await),
        };
        let inbox = inbox.clone();
        let tools = tools.clone();
        tokio::spawn(async move {
            let EffectOrder { id, effect, timeout } = order;
            // Fencing devices and public endpoint checks enforce their own timeout, and then report
            // how far they got.
            let keeps_time =
                matches!(effect, Effect::CutOff { .. } | Effect::KnockFrontDoor { .. });
            let left = deadline.saturating_duration_since(Instant::now());
            let deadline = match effect {
                Effect::CutOff { .. } => deadline + DEVICE_REPORT_GRACE,
                // A check adds `TRAVEL` to its own timeout, to allow for network latency.
                Effect::KnockFrontDoor { .. } => deadline + TRAVEL + DEVICE_REPORT_GRACE,
                _ => deadline,
            };
            let performed = perform(effect, if keeps_time { left } else { timeout }, &tools);
            let outcome = match timeout_at(deadline, performed).await {
                Ok(outcome) => outcome,
                Err(_) => Err(format!("timed out after {} ms", timeout.as_millis())),
            };
            drop(place);
            inbox.receipt(Receipt { id, outcome }).await;
        });
    }
}

/// Returns the environment variables for a switchover's hook.
fn environment(order: &HookOrder, timeout: Duration) -> Vec<(&'static str, String)> {
    let switchover = order.switchover.map(|id| ("BIPLANE_SWITCHOVER", id.to_string()));
    let others = [
        ("BIPLANE_HOOK", order.hook.to_string()),
        ("BIPLANE_GROUP", order.group.clone()),
        ("BIPLANE_FROM", order.from.clone()),
        ("BIPLANE_TO", order.to.clone()),
        ("BIPLANE_KIND", order.kind.clone()),
        ("BIPLANE_EPOCH", order.epoch.to_string()),
        ("BIPLANE_REASON", order.reason.clone()),
        ("BIPLANE_TIMEOUT_MS", timeout.as_millis().to_string()),
    ];
    let drill = order.drill.map(|id| ("BIPLANE_DRILL", id.to_string()));
    switchover.into_iter().chain(others).chain(drill).collect()
}

async fn perform(
    effect: Effect,
    timeout: Duration,
    tools: &Tools,
) -> Result<ReceiptOutcome, String> {
    match effect {
        Effect::Hook(order) => {
            let environment = environment(&order, timeout);
            let output = tools.programs.hook(&order.program, environment).await;
            output.map(ReceiptOutcome::Hook).map_err(|error| error.to_string())
        }
        Effect::AskDns { server, name, .. } => {
            let server = tools.names.socket(&server, Instant::now() + timeout).await;
            let server = server.map_err(|error| error.to_string())?;
            match (tools.ask_dns)(server, name, timeout).await {
                Err(QueryError::NothingListens { .. }) => Ok(ReceiptOutcome::Absent),
                asked => asked.map(ReceiptOutcome::Dns).map_err(|error| error.to_string()),
            }
        }
        Effect::Notify { target, settings, id, body } => {
            match tools.notifier().tell(Notification { target, settings, id, body }).await {
                Ok(()) => Ok(ReceiptOutcome::Told),
                Err(DeliveryError::Refused(why)) => Ok(ReceiptOutcome::Refused(why)),
                Err(DeliveryError::Busy { why, after }) => {
                    let after_ms = after.map(|after| u64::try_from(after.as_millis()));
                    let after_ms = after_ms.map(|ms| ms.unwrap_or(u64::MAX));
                    Ok(ReceiptOutcome::Busy { why, after_ms })
                }
                Err(DeliveryError::Failed(why)) => Err(why),
            }
        }
        Effect::Check(target) => (tools.check)(target).await.map(|()| ReceiptOutcome::Passed),
        Effect::Query { target, labels } => {
            (tools.query)(target, labels).await.map(ReceiptOutcome::Samples)
        }
        Effect::CutOff { device, host, orders } => {
            let result = tools.devices.cut_off((&device, &host), &orders, timeout).await;
            result
                .map(|result| ReceiptOutcome::CutOff { host, said: result })
                .map_err(|error| error.to_string())
        }
        Effect::KnockFrontDoor { checks, .. } => {
            run_endpoint_checks(checks, &tools.front_door).await.map(|()| ReceiptOutcome::FrontDoor)
        }
    }
}

/// Runs all checks of a public endpoint, and succeeds if any passes. Otherwise returns the error of
/// the first in the list, which is the one that connects as users do.
pub(crate) async fn run_endpoint_checks(
    checks: Vec<ProbeTarget>,
    check: &RunCheck,
) -> Result<(), String> {
    let asked = checks.into_iter().enumerate().map(|(place, target)| {
        let outcome = check(target);
        async move { (place, outcome.await) }
    });
    let mut asked: FuturesUnordered<_> = asked.collect();
    let mut first = "its route is gone".to_owned();
    while let Some((place, outcome)) = asked.next().await {
        match outcome {
            Ok(()) => return Ok(()),
            Err(why) if place == 0 => first = why,
            Err(_) => {}
        }
    }
    Err(first)
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use biplane_kernel::controller::{EffectId, Input};
    use biplane_model::{Endpoint, Epoch, GroupName, MemberId, PlaneName, ProbeKind};

    use super::*;
    use crate::node::inbox::InboxPoll;

    const PATIENCE: Duration = Duration::from_secs(20);

    fn tools(ask_dns: AskDns) -> Tools {
        Tools {
            names: Names::of_system(),
            ask_dns,
            check: Arc::new(|_| Box::pin(async { Err("the test has no checks".to_owned()) })),
            front_door: Arc::new(|_| {
                Box::pin(async { Err("the test has no front door".to_owned()) })
            }),
            query: Arc::new(|_, _| Box::pin(async { Ok(Vec::new()) })),
            notifier: Current::new(Notifier::default()),
            time: Current::new(TimeSource::default()),
            programs: Programs::new(Vec::new()),
            devices: Devices::default(),
        }
    }

    fn record() -> EpochRecord {
        EpochRecord {
            group: GroupName::new("shop").unwrap(),
            plane: PlaneName::new("west").unwrap(),
            epoch: Epoch { generation: 1, counter: 7 },
        }
    }

    fn dns() -> Effect {
        let server = biplane_model::Address::Socket((Ipv4Addr::LOCALHOST, 53).into());
        Effect::AskDns { member: MemberId(1), server, name: "shop.test".to_owned() }
    }

    async fn outcome_of(
        effect: Effect,
        timeout: Duration,
        ask_dns: AskDns,
    ) -> Result<ReceiptOutcome, String> {
        let inbox = Inbox::new();
        let effects = Effects::start(&Handle::current(), inbox.clone(), tools(ask_dns));
        effects.perform(EffectOrder { id: EffectId(4), effect, timeout });
        let taken = tokio::task::spawn_blocking(move || inbox.take(PATIENCE)).await.unwrap();
        let InboxPoll::Input(Input::Receipt(receipt)) = taken else {
            panic!("no receipt: {taken:?}")
        };
        assert_eq!(receipt.id, EffectId(4));
        receipt.outcome
    }

    fn answers() -> AskDns {
        Arc::new(|_, _, _| Box::pin(async { Ok(record()) }))
    }

    #[tokio::test]
    async fn dns_answer_becomes_a_receipt() {
        let outcome = outcome_of(dns(), PATIENCE, answers()).await;
        assert_eq!(outcome, Ok(ReceiptOutcome::Dns(record())));
    }

    /// The queue is not drained meanwhile, because this test never yields its only thread.
    #[tokio::test]
    async fn orders_beyond_queue_limit_fail_at_once() {
        let inbox = Inbox::new();
        let effects = Effects::start(&Handle::current(), inbox.clone(), tools(answers()));
        let order = |id| EffectOrder { id: EffectId(id), effect: dns(), timeout: PATIENCE };
        (0..EFFECT_ORDERS as u64).for_each(|id| effects.perform(order(id)));
        assert_eq!(inbox.take(Duration::ZERO), InboxPoll::Nothing, "all have a place");
        effects.perform(order(7_000_000));
        let taken = inbox.take(Duration::ZERO);
        let InboxPoll::Input(Input::Receipt(receipt)) = taken else {
            panic!("no receipt: {taken:?}")
        };
        assert_eq!(receipt.id, EffectId(7_000_000));
        assert!(receipt.outcome.unwrap_err().contains("too many effects"));
    }

    /// Yields often enough for all other tasks on the single thread to become idle.
    async fn settle() {
        for _ in 0..10 * EFFECTS_AT_ONCE {
            tokio::task::yield_now().await;
        }
    }

    #[tokio::test]
    async fn effects_beyond_concurrency_limit_wait() {
        let inbox = Inbox::new();
        let asked = Arc::new(Semaphore::new(0));
        let started = Arc::clone(&asked);
        let answered = Arc::new(Semaphore::new(0));
        let answer = Arc::clone(&answered);
        let waits: AskDns = Arc::new(move |_, _, _| {
            let answer = Arc::clone(&answer);
            started.add_permits(1);
            Box::pin(async move {
                answer.acquire_owned().await.expect("never closed").forget();
                Ok(record())
            })
        });
        let effects = Effects::start(&Handle::current(), inbox, tools(waits));
        for id in 0..=EFFECTS_AT_ONCE as u64 {
            effects.perform(EffectOrder { id: EffectId(id), effect: dns(), timeout: PATIENCE });
        }
        settle().await;
        assert_eq!(asked.available_permits(), EFFECTS_AT_ONCE);
        answered.add_permits(1);
        settle().await;
        assert_eq!(asked.available_permits(), EFFECTS_AT_ONCE + 1);
    }

    #[tokio::test]
    async fn hung_effect_fails_at_its_timeout() {
        let hangs: AskDns = Arc::new(|_, _, _| Box::pin(std::future::pending()));
        let outcome = outcome_of(dns(), Duration::from_millis(10), hangs).await;
        assert_eq!(outcome, Err("timed out after 10 ms".to_owned()));
    }

    #[tokio::test]
    async fn public_endpoint_passes_if_any_check_does_or_reports_first_error() {
        let at = |port: u16| ProbeTarget {
            endpoint: Endpoint { host: "door.test".to_owned(), port },
            kind: ProbeKind::Tcp,
            timeout: PATIENCE,
        };
        let check: RunCheck = Arc::new(|target| {
            Box::pin(async move {
                match target.endpoint.port {
                    80 => Ok(()),
                    // The first check finishes last.
                    1 => {
                        tokio::task::yield_now().await;
                        Err("status 503".to_owned())
                    }
                    port => Err(format!("refused at {port}")),
                }
            })
        });
        assert_eq!(run_endpoint_checks(vec![at(1), at(80)], &check).await, Ok(()));
        assert_eq!(
            run_endpoint_checks(vec![at(1), at(2)], &check).await,
            Err("status 503".to_owned())
        );
        assert_eq!(
            run_endpoint_checks(Vec::new(), &check).await,
            Err("its route is gone".to_owned())
        );
        let knocks = Effect::KnockFrontDoor { endpoint: at(1).endpoint, checks: vec![at(1)] };
        let outcome = outcome_of(knocks, PATIENCE, answers()).await;
        assert_eq!(outcome, Err("the test has no front door".to_owned()));
    }
}

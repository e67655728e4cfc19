//! Measures one round of lease grants, in which four holders each renew the leases of a thousand
//! exclusive groups at once. The result is the CPU time of the leader's kernel thread, minus its
//! idle load.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::{Duration, Instant};

use biplane_api::client::{ApiClient, ClientTimes};
use biplane_api::{LeasesBody, RegisterBody, RenewBody};
use biplane_harness::cluster::{NODES, PLANES};
use biplane_harness::wait::{block_on, until};
use biplane_kernel::lease::{Holder, Renewal, RenewalReply, Run};
use biplane_model::{Epoch, GroupName, HolderName, HostName, PlaneName};
use biplane_net::identity::api_client_tls;

use super::cluster::{Cluster, Size, WAIT_LIMIT};
use super::figure;

const GROUPS: usize = 1_000;
const HOLDERS: u64 = 4;
const GOAL: Duration = Duration::from_millis(5);
const LEASE: Duration = Duration::from_secs(30);
const SIZE: Size = Size {
    groups: GROUPS,
    endpoints: 10,
    check: "interval = \"5s\"\nfast_interval = \"1s\"\ntimeout = \"500ms\"\nfall = 3\nrise = 2",
    policies: &["kind = \"exclusive\"\nmode = \"ask\"\nlease = { length = \"30s\" }"],
};
/// Duration of the measurement of the idle load.
const QUIET: Duration = Duration::from_secs(3);

pub(crate) fn run(rounds: usize) {
    let cluster = Cluster::steady(SIZE);
    let leader = until(WAIT_LIMIT, || leader(&cluster));
    let asks = LeaseClients::of(&cluster, leader);
    asks.register();
    let began = Instant::now();
    let before = spent(&cluster, leader);
    std::thread::sleep(QUIET);
    let quiet = (spent(&cluster, leader) - before) / began.elapsed().as_secs_f64();
    let mut spans = Vec::new();
    for round in 0..rounds {
        let (began, before) = (Instant::now(), spent(&cluster, leader));
        asks.renew(u64::try_from(round).expect("few rounds"));
        let own = spent(&cluster, leader) - before - quiet * began.elapsed().as_secs_f64();
        spans.push(Duration::from_secs_f64(own.max(0.0)));
    }
    figure::spans(
        "the leader's kernel for one round of 4 holders with 1,000 groups each",
        &spans,
        Some(GOAL),
    );
}

fn leader(cluster: &Cluster) -> Result<usize, String> {
    let status = cluster.get(0, "/v1/status")?;
    let name = status["leader"].as_str().ok_or("no leader")?;
    NODES.iter().position(|node| *node == name).ok_or_else(|| name.to_owned())
}

/// Returns the CPU time of a node's kernel thread in seconds. The first field of its `schedstat` is
/// in nanoseconds.
fn spent(cluster: &Cluster, node: usize) -> f64 {
    let tasks = format!("/proc/{}/task", cluster.pid(node));
    let tasks = std::fs::read_dir(tasks).expect("the node runs");
    let read = |task: &Path, what: &str| std::fs::read_to_string(task.join(what)).ok();
    let kernel = tasks
        .filter_map(|task| Some(task.ok()?.path()))
        .find(|task| read(task, "comm").is_some_and(|name| name.trim_end() == "kernel"))
        .expect("a node has a thread called `kernel`");
    let line = read(&kernel, "schedstat").expect("Linux says how long a thread ran");
    let nanos = line.split(' ').next().and_then(|word| word.parse::<u64>().ok());
    Duration::from_nanos(nanos.expect("its first word is a number")).as_secs_f64()
}

/// The lease holders, and their API client.
struct LeaseClients {
    client: ApiClient,
    holders: Vec<Holder>,
    groups: BTreeSet<GroupName>,
    plane: PlaneName,
}

impl LeaseClients {
    fn of(cluster: &Cluster, leader: usize) -> Self {
        let file = cluster.path().join("gateway.token");
        let token = std::fs::read_to_string(file).expect("init makes a token for gateways");
        let (ca, _) = cluster.credentials();
        let tls = api_client_tls(&ca).expect("init makes a CA");
        let times = ClientTimes { answer: Duration::from_secs(20), ..ClientTimes::default() };
        let client = ApiClient::new(vec![cluster.api(leader)], Some(tls), token.trim().to_owned());
        let holder = |n: u64| {
            let name = HolderName::new(&format!("holder-{n}")).expect("a good name");
            Holder { name, run: Run(n.into()) }
        };
        Self {
            client: client.with_times(times),
            holders: (1..=HOLDERS).map(holder).collect(),
            groups: (0..GROUPS)
                .map(|n| GroupName::new(&format!("g{n}")).expect("a good name"))
                .collect(),
            plane: PlaneName::new(PLANES[0]).expect("a good name"),
        }
    }

    fn register(&self) {
        for holder in &self.holders {
            let body = RegisterBody {
                holder: holder.clone(),
                host: HostName::new(holder.name.as_str()).expect("a good name"),
                planes: [self.plane.clone()].into(),
                groups: self.groups.clone(),
                after: BTreeSet::new(),
                gateway: false,
            };
            let path = format!("/v1/holders/{}/register", holder.name);
            let output: LeasesBody =
                block_on(self.client.put_json_for(&path, &body, Duration::MAX))
                    .expect("it is answered");
            assert_eq!(output.refused, BTreeMap::new());
        }
    }

    /// Renews all leases concurrently, so that one linearizable read of the leader serves them all.
    /// Every renewal must be granted.
    fn renew(&self, seq: u64) {
        let one = async |holder: &Holder| {
            let renewal = |group: &GroupName| Renewal {
                holder: holder.clone(),
                seq,
                group: group.clone(),
                plane: self.plane.clone(),
                epoch: Epoch { generation: 1, counter: 1 },
                lease: LEASE,
                keep: false,
            };
            let body = RenewBody { renewals: self.groups.iter().map(renewal).collect() };
            let path = format!("/v1/holders/{}/renew", holder.name);
            let answers: Vec<RenewalReply> = self
                .client
                .put_json_for(&path, &body, Duration::MAX)
                .await
                .expect("it is answered");
            assert_eq!(answers.len(), GROUPS);
            let refused = answers.iter().find(|answer| matches!(answer, RenewalReply::Refused(..)));
            assert_eq!(refused, None);
        };
        let [a, b, c, d] = &self.holders[..] else { unreachable!("there are four") };
        block_on(async { tokio::join!(one(a), one(b), one(c), one(d)) });
    }
}

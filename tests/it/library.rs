//! Uses the library as another program would: only by the names that `src/lib.rs` offers.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use biplane::config::{
    Checked, Credential, Faults, parse_agent, parse_client, parse_cluster, parse_driver,
    parse_gateway, parse_node, parse_observer, text_of,
};
use biplane::edge::api::client::{ApiClient, ApiError, ApiResponse, ClientTimes};
use biplane::edge::api::{
    AcceptedBody, CertifyBody, ConfigBody, ConfigWish, DeviceLoginBody, DrainBody, DrillBody,
    EvacuateBody, EventsBody, FinishBody, FreezeBody, InterveneBody, MoveBody, NamesBody, NewToken,
    PartiesBody, Problem, ProcessesBody, ReasonBody, RegisterBody, RejoinBody, RenewBody,
    ReplaceBody, ReturnBody, ShiftBody, StoresReportBody, SwitchBody,
};
use biplane::edge::identity::api_client_tls;
use biplane::kernel::controller::{
    DrillPlan, Explanation, GroupStatus, RouteEntry, RouteTable, Status, SwitchKind,
    SwitchoverRecord,
};
use biplane::kernel::domain::{
    AccessRole, Epoch, GroupName, HolderName, HostName, MemberId, PlaneName, PrincipalName,
};
use biplane::kernel::drill::DrillKind;
use biplane::kernel::lease::{Holder, Run};
use biplane::sim::scenario::Scenario;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::world::World;

fn shop() -> GroupName {
    GroupName::new("shop").unwrap()
}

fn west() -> PlaneName {
    PlaneName::new("west").unwrap()
}

fn reason() -> String {
    "a program".to_owned()
}

fn holder() -> Holder {
    Holder { name: HolderName::new("agent").unwrap(), run: Run::of_entropy([7; 32]) }
}

fn drill() -> DrillBody {
    DrillBody {
        group: shop(),
        kind: DrillKind::Switch,
        goal_ms: None,
        stay_ms: Some(1_000),
        overrides: BTreeSet::new(),
        percent: None,
        delay_ms: None,
        for_ms: None,
        dry_run: true,
        reason: reason(),
    }
}

fn switch(epoch: Option<Epoch>) -> SwitchBody {
    SwitchBody {
        to: Some(west()),
        kind: SwitchKind::Planned,
        dry_run: false,
        epoch,
        accept_loss: None,
        host_is_off: false,
        overrides: BTreeSet::new(),
        reason: reason(),
    }
}

/// Checks that a body reads back as it was sent.
fn sends<T: Serialize + DeserializeOwned>(body: T) {
    let sent = serde_json::to_string(&body).unwrap();
    let read: T = serde_json::from_str(&sent).unwrap();
    assert_eq!(serde_json::to_string(&read).unwrap(), sent);
}

#[test]
fn builds_every_request_body() {
    let text = || "cluster = 'x'".to_owned();
    sends(drill());
    sends(switch(None));
    sends(ShiftBody {
        group: shop(),
        steps: Some(vec![10, 50]),
        bake_ms: None,
        answers: None,
        admit_permille: None,
        trial: true,
        to_split: false,
        dry_run: true,
        reason: reason(),
    });
    sends(FreezeBody { on: true, reason: reason(), for_ms: Some(1_000), abort: false });
    sends(DrainBody { on: true, reason: reason(), for_ms: None });
    sends(EvacuateBody { at_once: Some(2), watch_ms: None, dry_run: true, reason: reason() });
    sends(InterveneBody { accept_loss: Some("any".to_owned()), reason: reason() });
    sends(CertifyBody { plane: west(), fence: Some(9), reason: reason() });
    sends(RejoinBody { fork: "f".to_owned(), reason: reason() });
    sends(ReasonBody { reason: reason() });
    sends(ConfigWish { text: text(), reason: reason(), dry_run: true });
    sends(FinishBody { ruleset: 15, lost: BTreeSet::new() });
    sends(MoveBody { version: 1, text: text(), member: MemberId(1), reason: reason() });
    sends(ReplaceBody {
        version: 1,
        text: text(),
        hold: false,
        living: false,
        accept_site: false,
        reason: reason(),
    });
    sends(NewToken {
        name: PrincipalName::new("deploy").unwrap(),
        role: AccessRole::Operator,
        groups: [shop()].into(),
        teams: BTreeSet::new(),
        hash: "0".repeat(64),
        expires: None,
    });
    sends(NamesBody { revision: 3, table: None });
    sends(RegisterBody {
        holder: holder(),
        host: HostName::new("db-1").unwrap(),
        planes: [west()].into(),
        groups: [shop()].into(),
        after: BTreeSet::new(),
        gateway: false,
    });
    sends(RenewBody { renewals: Vec::new() });
    sends(ProcessesBody {
        holder: holder(),
        processes: BTreeMap::new(),
        acts: BTreeMap::new(),
        unwell: BTreeMap::new(),
    });
    sends(ReturnBody {
        holder: holder(),
        fences: [(shop(), 9)].into(),
        after: BTreeSet::new(),
        resigns: BTreeSet::new(),
    });
    let report = r#"{"seq": 1, "plane": "west", "state": {"role": "standby"}}"#;
    let report = serde_json::from_str(report).unwrap();
    sends(StoresReportBody { holder: holder(), group: shop(), report, stores: BTreeMap::new() });
    assert_eq!(DeviceLoginBody { device_code: "c".to_owned() }.device_code, "c");
}

#[test]
fn simulates_a_lost_plane() {
    let text = "seed 1\nat 10s plane east dead\nrun 40s\nmust hold shop on west\n";
    assert!(Scenario::parse(text).unwrap().run(false).passed());
}

#[test]
fn parses_every_kind_of_file() {
    let example = |name: &str| {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("config").join(name);
        text_of(name, std::fs::read(path).unwrap()).unwrap()
    };
    let file = Path::new("/etc/biplane/example.toml");
    let Checked { cluster, warnings, .. } = parse_cluster("c", &example("cluster.toml")).unwrap();
    assert!(
        warnings.is_empty() && cluster.members.len() == 3 && cluster.groups.contains_key("shop")
    );
    assert!(parse_node(file, &example("controller.toml")).unwrap().data_dir.is_absolute());
    assert!(parse_observer(file, &example("observer.toml")).unwrap().data_dir.is_absolute());
    assert!(!parse_gateway(file, &example("gateway.toml")).unwrap().controllers.is_empty());
    assert!(!parse_agent(file, &example("agent.toml")).unwrap().controllers.is_empty());
    assert!(!parse_driver(file, &example("driver.toml")).unwrap().targets.is_empty());
    let faults: Faults = parse_cluster("c", "clustre = 'x'").unwrap_err();
    assert!(faults.list().iter().any(|fault| fault.path == "clustre" && !fault.what.is_empty()));
}

#[test]
fn new_request_bodies_are_those_of_a_client_that_names_only_the_group() {
    let json = r#"{"group": "shop"}"#;
    assert_eq!(DrillBody::new(shop()), serde_json::from_str(json).unwrap());
    assert_eq!(ShiftBody::new(shop()), serde_json::from_str(json).unwrap());
}

#[test]
fn operates_a_cluster() {
    let world = World::steady();
    tokio::runtime::Runtime::new().unwrap().block_on(operate(&world.cluster_dir()));
}

/// Reads the documents of the cluster whose `client.toml` is in `dir`, and moves `shop` to west.
async fn operate(dir: &Path) {
    let file = dir.join("client.toml");
    let settings = parse_client(&file, &std::fs::read_to_string(&file).unwrap()).unwrap();
    let Credential::Token(token) = &settings.credential else { panic!("init writes a token") };
    let token = std::fs::read_to_string(token).unwrap().trim().to_owned();
    let seconds = Duration::from_secs;
    let times = ClientTimes {
        connect: seconds(5),
        answer: seconds(20),
        silence: seconds(20),
        backoff_min: seconds(1),
        backoff_max: seconds(2),
    };
    let tls = api_client_tls(&settings.ca).unwrap();
    let client = Arc::new(ApiClient::new(settings.controllers, Some(tls), token).with_times(times));

    let ApiResponse { status: code, body: status, .. } =
        client.get::<Status>("/v1/status").await.unwrap();
    assert!(code == 200 && status.quorum && status.members.iter().any(|it| it.role == "leader"));
    let GroupStatus { name, plane, epoch, services, .. } = &status.groups[0];
    assert!(*name == shop() && *plane != west() && services[0].planes.contains_key(plane));
    let explanation: Explanation = client.get_json("/v1/explain/shop").await.unwrap();
    assert!(explanation.group.epoch == *epoch && !explanation.guards.is_empty());
    let config: ConfigBody = client.get_json("/v1/config").await.unwrap();
    assert_eq!(config.version, status.config_version);
    let parties: PartiesBody = client.get_json("/v1/certificates").await.unwrap();
    assert!(parties.parties.iter().any(|party| party.trusts.is_some()));
    let plan = client.post_json::<_, DrillPlan>("/v1/drills", &drill(), None).await.unwrap().body;
    assert!(plan.to == west() && !plan.steps.is_empty());

    let Err(ApiError::Problem(problem)) = client.get_text("/v1/groups/none").await else {
        panic!("there is no such group");
    };
    let Problem { status: code, detail, next, .. } = *problem;
    assert!(code == 404 && !detail.is_empty() && !next.is_empty());

    assert!(client.watch().next().await.is_some());
    let body = switch(Some(*epoch));
    let accepted = client.post_json::<_, AcceptedBody>("/v1/groups/shop/switch", &body, Some("k"));
    let url = accepted.await.unwrap().body.url;
    let mut ticks = tokio::time::interval(Duration::from_millis(100));
    for attempt in 0.. {
        let record: SwitchoverRecord = client.get_json(&url).await.unwrap();
        if record.state == "done" {
            break;
        }
        assert!(attempt < 600, "{} is {}: {}", record.id, record.state, record.outcome);
        ticks.tick().await;
    }
    let routes: RouteTable = client.get_json("/v1/routes").await.unwrap();
    let RouteEntry { plane, epoch: moved, upstream, .. } = &routes.routes["shop"];
    assert!(*plane == west() && moved > epoch && upstream.len() == 2);
    let events: EventsBody = client.get_json("/v1/events").await.unwrap();
    assert!(!events.events.is_empty());
    let freeze = FreezeBody { on: true, reason: reason(), for_ms: None, abort: false };
    let frozen = client.post_json::<_, serde_json::Value>("/v1/groups/shop/freeze", &freeze, None);
    assert_eq!(frozen.await.unwrap().status, 204);
    let same = ConfigWish { text: config.text.unwrap(), reason: reason(), dry_run: true };
    client.put_json("/v1/config", &same).await.unwrap();
}

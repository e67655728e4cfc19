//! Tests `config/scale-deployment.sh` against a real API server. No kubelet runs, so the test starts
//! and stops the plane as the replicas say.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use super::{sleeping, wait_for_words};
use crate::drivers::apiserver::ApiServer;
use crate::evidence::TestDir;
use crate::process::{require_programs, until};
use crate::room::in_own_namespaces;
use crate::world::{EAST, LIMIT, WEST};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/config/scale-deployment.sh");
const DEPLOYMENTS: &str = "/apis/apps/v1/namespaces/default/deployments";

/// Starts an API server with the Deployment `web` at 0 replicas, and writes the script's files for
/// west. Its token has only the rights that the guide names.
fn api_with_deployment(dir: &Path) -> ApiServer {
    let api = ApiServer::start(&dir.join("api"));
    let labels = json!({ "app": "web" });
    let pod = json!({ "containers": [{ "name": "web", "image": "web" }] });
    let spec = json!({
        "replicas": 0, "selector": { "matchLabels": labels },
        "template": { "metadata": { "labels": labels }, "spec": pod },
    });
    api.create(DEPLOYMENTS, &json!({ "metadata": { "name": "web" }, "spec": spec }));
    let rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/default";
    let name = json!({ "name": "wake" });
    let rule = json!({
        "apiGroups": ["apps"], "resources": ["deployments"], "resourceNames": ["web"], "verbs": ["get", "patch"],
    });
    api.create(&format!("{rbac}/roles"), &json!({ "metadata": name, "rules": [rule] }));
    let binding = json!({
        "metadata": name, "roleRef": { "kind": "Role", "name": "wake" },
        "subjects": [{ "kind": "User", "name": "writer" }],
    });
    api.create(&format!("{rbac}/rolebindings"), &binding);
    fs::write(dir.join("west.url"), format!("\u{feff}{}/\r\n", ApiServer::URL)).unwrap();
    fs::write(dir.join("west.token"), "writer\r\n").unwrap();
    fs::copy(api.ca(), dir.join("west.crt")).unwrap();
    api
}

fn replicas(api: &ApiServer) -> u64 {
    let body = until(LIMIT, || api.curl(&format!("{}{DEPLOYMENTS}/web", ApiServer::URL)));
    serde_json::from_str::<Value>(&body).unwrap()["spec"]["replicas"].as_u64().unwrap()
}

fn wait_for_replicas(api: &ApiServer, count: u64) {
    until(LIMIT, || {
        let found = replicas(api);
        if found == count { Ok(()) } else { Err(format!("{found} replicas")) }
    });
}

/// Runs the script as a hook that concerns `plane`. Returns its output, as an error if it fails.
fn run(dir: &Path, hook: &str, plane: &str, kind: &str, epoch: &str) -> Result<String, String> {
    let (side, count) = if hook == "wake" { ("BIPLANE_TO", "3") } else { ("BIPLANE_FROM", "0") };
    let environment =
        [("BIPLANE_HOOK", hook), (side, plane), ("BIPLANE_KIND", kind), ("BIPLANE_EPOCH", epoch)];
    let mut command = Command::new(SCRIPT);
    command.env_clear().env("PATH", "/usr/bin:/bin").envs(environment);
    let ended = command.arg(dir).args(["default/web", count]).output().unwrap();
    let output = String::from_utf8_lossy(&[ended.stdout, ended.stderr].concat()).into_owned();
    if ended.status.success() { Ok(output) } else { Err(output) }
}

fn assert_late_runs_change_nothing(api: &ApiServer, dir: &Path) {
    for (hook, plane, kind, epoch, passes, count) in [
        ("wake", "west", "automatic", "1.9", true, 3),
        // The `after` of the switchover before that waking.
        ("after", "west", "planned", "1.9", true, 3),
        ("after", "west", "automatic", "1.10", true, 3),
        ("after", "east", "planned", "1.10", true, 3),
        ("after", "west", "planned", "1.11", true, 0),
        ("wake", "west", "planned", "1.9", false, 0),
        ("wake", "west", "planned", "1.11", true, 3),
        ("after", "west", "planned", "2.1", true, 0),
    ] {
        let ended = run(dir, hook, plane, kind, epoch);
        assert_eq!((ended.is_ok(), replicas(api)), (passes, count), "{hook} {epoch}: {ended:?}");
    }
    fs::write(dir.join("west.token"), "reader").unwrap();
    let output = run(dir, "wake", "west", "planned", "2.1").unwrap_err();
    assert!(output.contains("answers 403") && output.contains("forbidden"), "{output}");
}

#[test]
#[ignore = "needs namespaces, kube-apiserver, etcd and jq"]
fn example_scales_a_deployment_up_for_a_drill_and_down_after_it() {
    in_own_namespaces(|| {
        require_programs(&[ApiServer::PROGRAMS, &["jq"]].concat());
        let dir = TestDir::new();
        let api = api_with_deployment(dir.path());
        let program = format!("\"/HOOKS/hook.sh\", \"{}\", \"default/web\"", dir.path().display());
        let hooks = format!("wake = [{program}, \"3\"]\nafter = [{program}, \"0\"]");
        let mut world = sleeping(&hooks, |_| fs::read_to_string(SCRIPT).unwrap());

        let (exit, output) =
            world.biplane(&["drill", "start", "shop", "--stay", "3s", "--no-wait"]);
        assert_eq!(exit, Some(0), "{output}");
        wait_for_replicas(&api, 3);
        world.seen_on(EAST).unwrap();
        world.start_plane(WEST);
        world.wait_for_users_on(WEST);
        wait_for_replicas(&api, 0);
        world.seen_on(EAST).unwrap();
        world.kill_plane(WEST);
        wait_for_words(&world, &["drill", "list"], "succeeded");
        wait_for_words(&world, &["status", "--all"], "west is asleep");
        assert_eq!(wait_for_words(&world, &["ready", "shop"], "waking of west took"), Some(0));

        world.kill_plane(EAST);
        wait_for_replicas(&api, 3);
        world.start_plane(WEST);
        world.wait_for_users_on(WEST);
        drop(world);
        assert_late_runs_change_nothing(&api, dir.path());
    });
}

//! Tests `biplane certificate rotate-ca`, which replaces the CA in steps. A party is a process or
//! client that uses its certificates. The CA's files are in a separate directory, `safe`.

use std::io::{Read as _, Write as _};
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use biplane_model::{AccessRole, PrincipalName};
use biplane_net::identity::{
    Authority, OwnCertificate, TlsFiles, Trust, api_client_tls, certified_client_tls,
};
use serde_json::Value;

use super::super::super::process::{BIPLANE, Running, until};
use super::super::super::world::{EAST, LIMIT, NODES, World};
use super::super::load::{Stop, answered, as_user, load};
use super::{
    FAR, authority, connect, done, east_is_active, install, own_ca_for_gateway, presents, read,
    start_agent, with_observer, with_tolerant_timers, write,
};
use crate::evidence::TestDir;

/// Every copy of `ca.crt`, with the party that uses it.
const BUNDLES: [(&str, &str); 8] = [
    ("a/ca.crt", "controller a"),
    ("b/ca.crt", "controller b"),
    ("c/ca.crt", "controller c"),
    ("probe/ca.crt", "observer probe"),
    ("gateway-ca.crt", "gateway gateway-1"),
    ("east-ca.crt", "agent agent-east"),
    ("west-ca.crt", "agent agent-west"),
    ("ca.crt", "client admin"),
];
/// The paths of the processes' certificates and keys, without extension.
const STEMS: [&str; 4] = ["a/member", "b/member", "c/member", "probe/observer"];

/// Starts a cluster with every kind of process. `c` is a witness.
fn full_cluster() -> (World, [Running; 2]) {
    let with_witness = |text: String| {
        let (before, after) = text.split_once("[members.c]\n").unwrap();
        let (member, rest) = after.split_once("api = ").unwrap();
        let rest = &rest[rest.find('[').unwrap()..];
        format!("{before}[members.c]\n{member}role = \"witness\"\n{rest}")
    };
    let edit = |text| with_observer(with_tolerant_timers(with_witness(text)));
    let mut world = World::steady_of_prepared(edit, own_ca_for_gateway);
    world.start_observer("probe");
    let agents = ["east", "west"].map(|plane| start_agent(&world, plane));
    std::fs::create_dir(world.file("safe")).unwrap();
    for file in ["ca.crt", "ca.key"] {
        write(&world, &format!("safe/{file}"), &read(&world, file));
    }
    east_is_active(&world);
    all_trust_only_the_bundle(&world);
    (world, agents)
}

fn step(world: &World, name: &str, more: &[&str]) -> (Option<i32>, String) {
    let safe = world.file("safe");
    let args = ["certificate", "rotate-ca", name, "--authority", safe.to_str().unwrap()];
    world.biplane(&[&args, more].concat())
}

fn passes(world: &World, name: &str) {
    passes_with(world, name, &[]);
}

fn passes_with(world: &World, name: &str, more: &[&str]) {
    until(2 * LIMIT, || match step(world, name, more) {
        (Some(0), _) => Ok(()),
        (_, output) => Err(format!("{name}: {output}")),
    });
}

/// Waits until the step `name` is refused because of exactly these parties, and asserts that the
/// CA's files are unchanged.
fn assert_step_blocked_by(world: &World, name: &str, parties: &[&str], why: &str) {
    let before = (read(world, "safe/ca.crt"), read(world, "safe/ca.key"));
    until(LIMIT, || {
        let (code, output) = step(world, name, &["--wait", "0"]);
        assert_ne!(code, Some(0), "{output}");
        let named = output.lines().filter(|line| line.starts_with("  ") && !line.contains("next:"));
        let all = parties.iter().all(|party| output.contains(&format!("  {party} {why}")));
        if code == Some(1) && all && named.count() == parties.len() { Ok(()) } else { Err(output) }
    });
    assert_eq!(before, (read(world, "safe/ca.crt"), read(world, "safe/ca.key")));
}

/// Distributes the CA bundle to `file`. A process's copy is overwritten in place, as by `cp`. The
/// client's copy is replaced atomically, because the load generator reads it constantly.
fn hand_out_bundle(world: &World, file: &str) {
    if file != "ca.crt" {
        return write(world, file, &read(world, "safe/ca.crt"));
    }
    write(world, "ca.next", &read(world, "safe/ca.crt"));
    std::fs::rename(world.file("ca.next"), world.file(file)).unwrap();
}

fn hand_out_certificate(world: &World, stem: &str) {
    for file in [format!("{stem}.crt"), format!("{stem}.key")] {
        write(world, &file, &read(world, &format!("safe/{file}")));
    }
}

fn all_trust_only_the_bundle(world: &World) {
    let bundle = Trust::read(&world.file("safe/ca.crt")).unwrap();
    let wanted = serde_json::to_value(bundle.fingerprints()).unwrap();
    until(LIMIT, || {
        let (_, output) = world.biplane(&["certificate", "list", "--json"]);
        let list: Value = serde_json::from_str(&output).map_err(|_| output.clone())?;
        let parties = list["parties"].as_array().ok_or("no parties")?;
        let ready = parties.iter().filter(|party| party["trusts"] == wanted);
        if ready.count() == BUNDLES.len() { Ok(()) } else { Err(output) }
    });
}

#[test]
fn rotation_steps_name_lagging_parties_and_retire_old_ca() {
    let (mut world, _agents) = full_cluster();
    let ann = PrincipalName::new("ann").unwrap();
    let issued = authority(&world).issue_client("world", &ann, AccessRole::Viewer, FAR).unwrap();
    install(&world, "ann", &issued);
    let as_ann = |world: &World| {
        let [ca, certificate, key] = ["ca.crt", "ann.crt", "ann.key"].map(|it| world.file(it));
        let tls = certified_client_tls(&ca, &certificate, &key).unwrap();
        let mut stream = connect(tls, world.api_address(0))?;
        let mut status = [0; 12];
        let asked = stream.write_all(b"GET /v1/events/watch HTTP/1.1\r\nhost: a\r\n\r\n");
        asked.and_then(|()| stream.read_exact(&mut status)).map_err(|error| error.to_string())?;
        if status == *b"HTTP/1.1 200" { Ok(stream) } else { Err(format!("{status:?}")) }
    };
    let mut watch = until(LIMIT, || as_ann(&world));

    let (code, output) = step(&world, "issue", &[]);
    assert!(code == Some(1) && output.contains("is `prepare`"), "{output}");
    world.kill_observer("probe");
    until(LIMIT, || match done(&world, &["certificate", "list"]) {
        output if output.lines().any(|line| line.contains("probe") && line.contains("unknown")) => {
            Ok(())
        }
        output => Err(output),
    });
    assert_step_blocked_by(&world, "prepare", &["observer probe"], "has not reported");
    world.start_observer("probe");
    passes(&world, "prepare");
    let prepared = read(&world, "safe/ca.crt");
    passes(&world, "prepare");
    assert_eq!(read(&world, "safe/ca.crt"), prepared, "a repeated step makes no third authority");
    let (code, output) = step(&world, "finish", &[]);
    assert!(code == Some(1) && output.contains("is `issue`"), "{output}");

    assert_step_blocked_by(
        &world,
        "issue",
        &BUNDLES.map(|(_, party)| party),
        "does not trust the new",
    );
    let late = ["c/ca.crt", "west-ca.crt"];
    for (file, _) in BUNDLES.iter().filter(|(file, _)| !late.contains(file)) {
        hand_out_bundle(&world, file);
    }
    assert_step_blocked_by(
        &world,
        "issue",
        &["controller c", "agent agent-west"],
        "does not trust the new",
    );
    late.iter().for_each(|file| hand_out_bundle(&world, file));
    passes(&world, "issue");

    STEMS[..2].iter().for_each(|stem| hand_out_certificate(&world, stem));
    let old = "presents a certificate of the old";
    assert_step_blocked_by(
        &world,
        "finish",
        &["controller c", "observer probe", "client ann"],
        old,
    );
    STEMS[2..].iter().for_each(|stem| hand_out_certificate(&world, stem));
    passes_with(&world, "finish", &["--ignore", "ann"]);
    let keys = std::fs::read_dir(world.file("safe")).unwrap().flatten();
    assert_eq!(keys.filter(|file| file.path().is_file()).count(), 2, "only ca.crt and ca.key");
    assert_step_blocked_by(&world, "prepare", &BUNDLES.map(|(_, party)| party)[..7], "trusts");

    BUNDLES.iter().for_each(|(file, _)| hand_out_bundle(&world, file));
    until(LIMIT, || match watch.read(&mut [0; 4096]) {
        Ok(0) => Ok(()),
        Err(error) if error.kind() != std::io::ErrorKind::WouldBlock => Ok(()),
        _ => Err("the watch of ann is still open".to_owned()),
    });
    assert!(as_ann(&world).is_err());
    world.wait_until_healthy(EAST);
}

#[test]
fn ca_with_lost_key_is_replaced_offline() {
    let home = TestDir::new();
    let run = |line: &str| {
        let mut command = std::process::Command::new(BIPLANE);
        let ended = command.args(line.split(' ')).current_dir(&home).output().unwrap();
        assert!(ended.status.success(), "{line}: {ended:?}");
    };
    let text = |name: &str| std::fs::read_to_string(home.path().join("prod").join(name)).unwrap();
    run("init prod");
    let old = text("ca.crt");
    let mut astray = std::process::Command::new(BIPLANE);
    astray.args(["certificate", "rotate-ca", "prepare"]).current_dir(home.path().join("prod/a"));
    let output = String::from_utf8(astray.output().unwrap().stderr).unwrap();
    assert!(output.contains("has neither ca.key nor cluster.toml"), "{output}");
    std::fs::remove_file(home.path().join("prod/ca.key")).unwrap();
    for step in ["prepare", "issue", "issue", "finish"] {
        run(&format!("certificate rotate-ca {step} --offline --authority prod"));
    }
    assert!(!text("ca.crt").contains(&old) && text("b/ca.crt") == text("ca.crt"));
    Authority::open(&text("ca.crt"), &text("ca.key")).unwrap();
    let [ca, certificate, key] =
        ["ca.crt", "member.crt", "member.key"].map(|it| home.path().join("prod/b").join(it));
    let files = TlsFiles { ca, certificate, key };
    assert!(OwnCertificate::read(&files).unwrap().signer().is_some());
}

fn rotate(world: &World) {
    passes(world, "prepare");
    BUNDLES.iter().for_each(|(file, _)| hand_out_bundle(world, file));
    passes(world, "issue");
    STEMS.iter().for_each(|stem| hand_out_certificate(world, stem));
    passes(world, "finish");
    BUNDLES.iter().for_each(|(file, _)| hand_out_bundle(world, file));
    all_trust_only_the_bundle(world);
    for (node, name) in NODES[..2].iter().enumerate() {
        presents(world, node, &read(world, &format!("safe/{name}/member.crt")));
    }
}

/// `tests/campaign certificates` runs more rounds.
#[test]
fn ca_rotation_under_load_fails_no_request() {
    let rounds = std::env::var("BIPLANE_ROUNDS").map_or(1, |rounds| rounds.parse().unwrap());
    let (mut world, _agents) = full_cluster();
    let hooks = east_is_active(&world);
    let term = |world: &World| until(LIMIT, || world.api().get("/v1/status"))["term"].clone();
    let (first_term, began) = (term(&world), std::time::Instant::now());
    let (gateway, ca) = (world.gateway(), world.file("ca.crt"));
    let apis = [world.api_address(0), world.api_address(1)];
    let stop = AtomicBool::new(false);
    let handshake =
        |n: usize| answered(connect(api_client_tls(&ca).unwrap(), apis[n % 2])?, "/healthz");
    let results = std::thread::scope(|scope| {
        let stops = Stop(&stop);
        let user = || load(&stop, Duration::from_millis(8), |_| as_user(gateway));
        let [one, two, three, four] = [(); 4].map(|()| scope.spawn(user));
        let clients = scope.spawn(|| load(&stop, Duration::from_millis(50), handshake));
        (0..rounds).for_each(|_| rotate(&world));
        drop(stops);
        [clients, one, two, three, four].map(|thread| thread.join().unwrap())
    });
    println!(
        "{rounds} rounds in {:.1?}: {} requests through the gateway, {} to the API; term {first_term} to {}",
        began.elapsed(),
        results[1..].iter().map(|(sent, _)| sent).sum::<usize>(),
        results[0].0,
        term(&world)
    );
    for (sent, failures) in results {
        assert!(
            sent > 0 && failures.is_empty(),
            "{} of {sent}: {:?}",
            failures.len(),
            failures.first()
        );
    }
    assert_eq!(world.switchovers(), Vec::<Value>::new());
    assert_eq!(read(&world, "east.hooks"), hooks, "the service never stopped");
    for node in 0..NODES.len() {
        let wrong = |line: &&String| line.contains("two processes") || line.contains("TLS");
        assert_eq!(world.node_mut(node).output_so_far().iter().find(wrong), None);
    }
}

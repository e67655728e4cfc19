//! Tests the alarms for expiring certificates and tokens, and for certificate files that a
//! controller rejects.

use std::collections::BTreeSet;
use std::time::{SystemTime, UNIX_EPOCH};

use biplane_api::client::ApiClient;
use biplane_model::{AccessRole, PrincipalName, WallTime};
use biplane_net::identity::{certified_client_tls, token_hash};
use serde_json::Value;

use super::super::super::process::until;
use super::super::super::world::{LIMIT, NODES, World};
use super::super::access::admin;
use super::{FAR, authority, install, read, start_agent, with_tolerant_timers, write};

/// Returns the date in ten days, as `YYYY-MM-DD`.
fn soon() -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
    WallTime((now + 10 * 86_400) * 1000).to_string()[..10].to_owned()
}

/// Makes the gateway's token expire soon, and adds a second token, `host`, that does too.
fn tokens_expire(world: &World) {
    for node in NODES {
        let file = format!("{node}/tokens");
        let (until, host) = (soon(), token_hash("bp_host"));
        let text = read(world, &file);
        write(
            world,
            &file,
            &format!("{} until={until}\nhost gateway {host} until={until}\n", text.trim_end()),
        );
    }
}

fn ann_logs_in(world: &World, node: usize, until_day: (i32, u8, u8)) {
    let ann = PrincipalName::new("ann").unwrap();
    let issued = authority(world).issue_client("world", &ann, AccessRole::Viewer, until_day);
    install(world, "ann", &issued.unwrap());
    let [ca, certificate, key] = ["ca.crt", "ann.crt", "ann.key"].map(|it| world.file(it));
    let tls = certified_client_tls(&ca, &certificate, &key).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let client = ApiClient::new(vec![world.api_address(node)], Some(tls), String::new());
    until(LIMIT, || {
        runtime.block_on(client.get_json::<Value>("/v1/status")).map_err(|error| error.to_string())
    });
}

/// Waits until the open `certificate` alarms have exactly these subjects, and returns all alarms as
/// JSON text.
pub(super) fn alarms_are(world: &World, subjects: &[&str]) -> String {
    until(3 * LIMIT, || {
        let alarms = world.api().get("/v1/alarms")?;
        let open = alarms.as_array().ok_or("no list")?.iter();
        let open =
            open.filter(|alarm| alarm["kind"] == "certificate" && alarm["cleared"].is_null());
        let found: BTreeSet<&str> = open.filter_map(|alarm| alarm["subject"].as_str()).collect();
        let text = alarms.to_string();
        if found == subjects.iter().copied().collect() { Ok(text) } else { Err(text) }
    })
}

#[test]
fn expiring_credentials_and_rejected_files_raise_alarms_until_replaced() {
    let world = World::steady_of_prepared(with_tolerant_timers, tokens_expire);
    // Use a follower, so that the leader must learn of the problems from another controller.
    let follower = (world.leader() + 1) % NODES.len();
    write(&world, "east.token", "bp_host");
    let _agent = start_agent(&world, "east");
    let day = soon();
    let day = (day[..4].parse().unwrap(), day[5..7].parse().unwrap(), day[8..].parse().unwrap());
    ann_logs_in(&world, follower, day);
    let file = format!("{}/member.crt", NODES[follower]);
    let whole = read(&world, &file);
    write(&world, &file, &whole[..200]);

    let files = format!("files of {}", NODES[follower]);
    let wanted = ["client ann", "token gateway", "token host", &files];
    let texts = [
        "the certificate of client ann expires in",
        "token gateway of gateway gateway-1 expires in",
        "token host of agent agent-east expires in",
        "ends in the middle of a certificate",
    ];
    let output = alarms_are(&world, &wanted);
    assert!(texts.iter().all(|text| output.contains(text)), "{output}");

    write(&world, &file, &whole);
    ann_logs_in(&world, (follower + 1) % NODES.len(), FAR);
    let token = admin(&world, &["token", "create", "fresh", "--role", "gateway"]);
    write(&world, "gateway.token", &token);
    write(&world, "east.token", &token);
    alarms_are(&world, &[]);
}

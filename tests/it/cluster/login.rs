//! Tests the login by OpenID Connect, against npm's oidc-provider.

mod browser;
mod provider;

use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Command;

use biplane_api::client::{ApiClient, ApiError};
use biplane_harness::wait::block_on;
use biplane_net::identity::api_client_tls;
use serde_json::{Value, json};

use crate::console::page::{DESKTOP, Page};
use crate::console::{run, token};
use crate::evidence::TestDir;
use crate::process::{BIPLANE, Running, until};
use crate::world::{LIMIT, WEST, World};
use provider::{Path, Provider};

/// Sends a request to one controller: a POST if it has a body, and otherwise a GET.
fn ask(
    world: &World,
    node: usize,
    token: &str,
    path: &str,
    body: Option<Value>,
) -> Result<Value, ApiError> {
    let tls = api_client_tls(&world.file("ca.crt")).unwrap();
    let client = ApiClient::new(vec![world.api_address(node)], Some(tls), token.to_owned());
    match body {
        Some(body) => block_on(client.post_json(path, &body, None)).map(|it| it.body),
        None => block_on(client.get_json(path)),
    }
}

/// Logs in by the device flow without a browser, and returns the ticket. The flow begins at
/// controller `a`, and ends at `node`.
fn log_in(
    world: &World,
    provider: &Provider,
    node: usize,
    login: &str,
) -> Result<String, ApiError> {
    let begun = ask(world, 0, "", "/v1/login/device", Some(json!({})))?;
    let body = json!({ "device_code": begun["device_code"] });
    let poll = || ask(world, node, "", "/v1/login/device/finish", Some(body.clone()));
    assert_eq!(poll()?["state"], "waiting");
    provider
        .control(&format!("confirm?login={login}&code={}", begun["user_code"].as_str().unwrap()));
    Ok(poll()?["ticket"].as_str().unwrap().to_owned())
}

fn whoami(world: &World, node: usize, ticket: &str) -> Result<Value, ApiError> {
    ask(world, node, ticket, "/v1/whoami", None)
}

#[track_caller]
fn assert_refused<T: std::fmt::Debug>(result: Result<T, ApiError>, status: u16, why: &str) {
    let error = result.unwrap_err();
    assert!(error.status() == Some(status) && error.to_string().contains(why), "{error:?}");
}

/// A person's client directory. It has no token.
struct Laptop(PathBuf);

impl Laptop {
    fn new(world: &World, name: &str) -> Self {
        let dir = world.file(name);
        std::fs::create_dir(&dir).unwrap();
        for file in ["client.toml", "ca.crt"] {
            std::fs::copy(world.file(file), dir.join(file)).unwrap();
        }
        Self(dir)
    }

    fn with_ticket(world: &World, name: &str, ticket: &str) -> Self {
        let laptop = Self::new(world, name);
        std::fs::write(laptop.0.join("login"), ticket).unwrap();
        laptop
    }

    /// Runs a command, and asserts its exit code and a part of its output. Returns the output.
    #[track_caller]
    fn says(&self, args: &[&str], code: i32, part: &str) -> String {
        let ended = Command::new(BIPLANE).args(args).env("BIPLANE_DIR", &self.0).output().unwrap();
        let output = String::from_utf8_lossy(&[ended.stdout, ended.stderr].concat()).into_owned();
        assert!(ended.status.code() == Some(code) && output.contains(part), "{args:?}: {output}");
        output
    }
}

/// Requests a switch of `shop`, and returns the id of the approval request.
fn propose(world: &World, laptop: &Laptop) -> String {
    laptop.says(&["switch", "shop", "--with-approval"], 0, "");
    until(LIMIT, || world.api().get("/v1/asks"))[0]["id"].as_str().unwrap().to_owned()
}

#[test]
#[ignore = "needs chromium and BIPLANE_OIDC_PROVIDER"]
fn command_line_logs_in_by_the_device_flow_and_one_person_never_counts_as_two() {
    let mut page = Page::open(DESKTOP);
    let two_persons =
        |text: String| text.replace("mode = \"ask\"", "mode = \"ask\"\ntwo_persons = true");
    let (world, provider) = provider::start(Path::Direct, two_persons);
    let ann = Laptop::new(&world, "ann");
    ann.says(&["status"], 1, "biplane login");

    let mut login = Running::biplane(&["login", "--dir", ann.0.to_str().unwrap()]);
    page.visit(login.wait_for_line("https://", LIMIT).trim());
    page.press("Confirm");
    browser::sign_in(&mut page, "ann");
    page.shows("The device is logged in.");
    let output = login.wait_for_line("logged in as ann-sso-", LIMIT);
    assert!(output.ends_with(": operator for shop") && login.ended(LIMIT).success(), "{output}");
    assert_eq!(ann.0.join("login").metadata().unwrap().permissions().mode() & 0o777, 0o600);
    ann.says(&["freeze", "pay"], 1, "may act on shop only");
    ann.says(&["config", "check", ann.0.join("client.toml").to_str().unwrap()], 0, ": ok");

    let request = propose(&world, &ann);
    let approve = ["approve", &request];
    provider.control("rename?login=ann&email=smith@example.com");
    let renamed =
        Laptop::with_ticket(&world, "smith", &log_in(&world, &provider, 1, "smith").unwrap());
    renamed.says(&approve, 1, "cannot also approve it");
    Laptop(world.cluster_dir()).says(&approve, 1, "may come from one person");
    let bob = Laptop::with_ticket(&world, "bob", &log_in(&world, &provider, 2, "bob").unwrap());
    bob.says(&approve, 0, "");
    world.wait_for_users_on(WEST);
    let by = world.last_ended()["by"].as_str().unwrap().to_owned();
    assert!(by.starts_with("ann-sso-") && by.contains(", approved by bob-sso-"), "{by}");

    // A spare token with Ann's digits counts as Ann.
    let name = by.split(',').next().unwrap();
    let spare = token(&world, &name.replace("ann-", "ann-spare-"), &["operator"]);
    let spare = Laptop::with_ticket(&world, "spare", &spare);
    let request = propose(&world, &spare);
    ann.says(&["approve", &request], 1, "cannot also approve it");
    bob.says(&["approve", &request], 0, "");

    // Ann loses her laptop. The admin knows her by the name that she had before.
    run(&world, &["token", "revoke", name]);
    for node in 0..3 {
        until(LIMIT, || world.api_of(node).get("/v1/tokens"));
    }
    ann.says(&["status"], 1, "were ended");
    renamed.says(&["status"], 1, "biplane login");
    let again = log_in(&world, &provider, 0, "smith").unwrap();
    let new = Laptop::with_ticket(&world, "new", &again);
    new.says(&["status"], 0, "shop");
    new.says(&["logout", "--everywhere"], 0, "logged out everywhere");
    until(LIMIT, || world.api_of(2).get("/v1/tokens"));
    assert_refused(whoami(&world, 2, &again), 401, "were ended");
    assert!(run(&world, &["events"]).contains("all logins of smith-sso-"));

    bob.says(&["logout"], 0, "logged out on this machine");
    bob.says(&["status"], 1, "biplane login");
}

#[test]
#[ignore = "needs BIPLANE_OIDC_PROVIDER"]
fn device_flow_meets_the_demands_and_claims_of_other_providers() {
    let (world, provider) = provider::start(Path::Direct, |text| text);
    let role = || whoami(&world, 2, &log_in(&world, &provider, 1, "vic").unwrap()).unwrap();
    for demands in ["form", "header", "pkce,form", "pkce,header"] {
        provider.control(&format!("demand?all={demands}"));
        assert_eq!(role()["role"], "viewer", "{demands}");
    }
    provider.control("spoil?flaw=unusual");
    assert_eq!(role()["role"], "operator");
}

#[test]
#[ignore = "needs BIPLANE_OIDC_PROVIDER"]
fn expired_foreign_and_altered_tokens_and_tickets_are_refused() {
    let (mut world, mut provider) = provider::start(Path::ByProxy, |text| text);
    for (flaw, why) in [
        ("expired", "Expired"),
        ("issuer", "Invalid issuer"),
        ("audience", "Invalid audiences"),
        ("party", "`azp`"),
        ("key", "Signature verification failed"),
        ("altered", "Signature verification failed"),
        ("unsigned", "Signature verification failed"),
    ] {
        provider.control(&format!("spoil?flaw={flaw}"));
        assert_refused(log_in(&world, &provider, 0, "vic"), 401, why);
    }
    assert_refused(log_in(&world, &provider, 0, "eve"), 403, "no value of the claim `groups`");
    provider.control("spoil?flaw=resigned");
    let ticket = log_in(&world, &provider, 0, "vic").unwrap();
    assert_eq!(whoami(&world, 1, &ticket).unwrap()["role"], "viewer");

    let operators = log_in(&world, &provider, 0, "bob").unwrap();
    let statement = operators.split_once('.').unwrap().0;
    let altered = format!("{statement}.{}", ticket.split_once('.').unwrap().1);
    assert_refused(whoami(&world, 1, &altered), 401, "its signature is wrong");

    // Another cluster has the same names, and the same provider.
    let settings = std::fs::read_to_string(world.file("a/controller.toml")).unwrap();
    let tables = settings[settings.find("\n[oidc]").unwrap()..]
        .replace("'../", &format!("'{}/", world.cluster_dir().display()));
    let other = World::steady_of_prepared(crate::console::cluster, |other| {
        let file = other.file("a/controller.toml");
        std::fs::write(&file, std::fs::read_to_string(&file).unwrap() + &tables).unwrap();
    });
    assert_refused(whoami(&other, 0, &ticket), 401, "not valid for a controller of this cluster");
    assert_refused(whoami(&other, 1, &ticket), 401, "not set up on this controller");
    drop(other);

    run(&world, &["certificate", "renew", "--authority", world.cluster_dir().to_str().unwrap()]);
    for node in 0..3 {
        world.node_mut(node).wait_for_line("reloaded", LIMIT);
    }
    for ticket in [&ticket, &log_in(&world, &provider, 0, "vic").unwrap()] {
        whoami(&world, 2, ticket).unwrap();
    }

    // A controller starts again without a quorum, and with a shorter lifetime.
    (0..3).for_each(|node| world.kill_node(node));
    world.start_node(1);
    until(LIMIT, || whoami(&world, 1, &ticket).map_err(|error| error.to_string()));
    world.kill_node(1);
    std::fs::write(
        world.file("a/controller.toml"),
        settings.replace("\n[oidc]\n", "\n[oidc]\nlifetime = '3s'\n"),
    )
    .unwrap();
    world.start_node(0);
    let brief =
        until(LIMIT, || log_in(&world, &provider, 0, "vic").map_err(|error| error.to_string()));
    until(LIMIT, || match whoami(&world, 0, &brief) {
        Err(error) if error.to_string().contains("has expired") => Ok(()),
        other => Err(format!("{other:?}")),
    });

    provider.process.kill();
    assert_refused(log_in(&world, &provider, 0, "vic"), 503, "cannot reach the identity provider");
}

#[test]
fn config_check_finds_faults_in_oidc_and_never_shows_a_pasted_secret() {
    let dir = TestDir::new();
    let cluster = dir.path().join("cluster");
    let made = Command::new(BIPLANE).arg("init").arg(&cluster).output().unwrap();
    assert!(made.status.success(), "{made:?}");
    let file = cluster.join("a/controller.toml");
    let base = std::fs::read_to_string(&file).unwrap();
    let check = |keys: &str, code, part: &str| {
        let text =
            format!("{base}[oidc]\nissuer = 'https://id.test'\nclient_id = 'biplane'\n{keys}");
        std::fs::write(&file, text).unwrap();
        Laptop(cluster.clone()).says(&["config", "check", file.to_str().unwrap()], code, part)
    };
    assert!(!check("roles.sre = 'admin'", 0, ": ok").contains("oidc"));
    check("", 1, "gives nobody a role");
    check("roles.sre = { role = 'operator', groups = ['shpo'] }", 0, "has no group `shpo`");
    check("roles.sre = 'admin'\nconsoles.z = 'https://z.test'", 0, "has no controller `z`");
    check("roles.sre = 'admin'\nca = 'missing.crt'", 0, "`ca` in [oidc]");
    let output =
        check("roles.sre = 'admin'\nclient_secret = 'PASTED'", 0, "must name a readable file");
    assert!(!output.contains("PASTED"), "{output}");
}

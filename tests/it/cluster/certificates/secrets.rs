//! Tests that running controllers, gateways and drivers load changed tokens, secrets and
//! authorities, and that commands name a controller that cannot deliver alarms.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};

use biplane_net::identity::{CompanyFiles, sites_tls, token_hash};
use rustls::{ServerConnection, StreamOwned};

use super::super::super::process::{BIPLANE, until};
use super::super::super::world::{LIMIT, NODES, World};
use super::super::access::Client;
use super::alarms::alarms_are;
use super::company::Company;
use super::{append, done, install, read, start_driver, write};

/// Runs a command until it exits with `code`, and returns its output.
fn until_exit(run: impl Fn() -> (Option<i32>, String), code: i32) -> String {
    until(LIMIT, || match run() {
        (found, output) if found == Some(code) => Ok(output),
        (_, output) => Err(output),
    })
}

#[test]
fn token_file_is_reloaded_and_one_wrong_token_raises_no_alarm() {
    let mut world = World::steady();
    let ann = Client::with_token(&world, "bp_ann");
    assert_eq!(ann.run(&["status"]).0, Some(1));
    until(LIMIT, || {
        let events = world.api().get("/v1/events")?.to_string();
        if events.contains("failed logins at") { Ok(()) } else { Err(events) }
    });

    let before = read(&world, "a/tokens");
    let with_ann = format!("{before}ann viewer {}\n", token_hash("bp_ann"));
    for node in NODES {
        write(&world, &format!("{node}/tokens"), &with_ann);
    }
    for node in 0..NODES.len() {
        world.node_mut(node).wait_for_line("tokens reloaded", LIMIT);
    }
    append(&world, "a/tokens", "bob admin\n");
    let output = alarms_are(&world, &["files of a"]);
    assert!(
        output.contains("write NAME ROLE SHA256") && !output.contains("\"logins\""),
        "{output}"
    );
    assert_eq!(ann.run(&["status"]).0, Some(0), "the last good tokens stay in use");

    for node in NODES {
        write(&world, &format!("{node}/tokens"), &before);
    }
    until_exit(|| ann.run(&["status"]), 1);
}

/// Waits until the gateway's alarm about its files contains `text`, and returns all alarms.
fn gateway_alarm_says(world: &World, text: &str) -> String {
    until(3 * LIMIT, || {
        let output = alarms_are(world, &["files of gateway gateway-1"]);
        if output.contains(text) { Ok(output) } else { Err(output) }
    })
}

#[test]
fn gateway_and_driver_keep_their_token_if_the_new_one_is_empty_or_refused() {
    let world = World::steady();
    let token = read(&world, "gateway.token");
    // Only a gateway that still has a valid token can report the alarm.
    for (bad, text) in [("", "holds no token"), ("bp_wrong", "its changed `token` gives no access")]
    {
        write(&world, "gateway.token", bad);
        gateway_alarm_says(&world, text);
        write(&world, "gateway.token", &token);
        alarms_are(&world, &[]);
    }

    // A driver raises one alarm, however many targets it has.
    let second = "kind = 'file'\ntemplate = 'plane.tmpl'\nfile = 'second.plane'";
    let mut driver = start_driver(&world, &[("second", second)]);
    write(&world, "driver.token", "bp_next");
    let output = alarms_are(&world, &["files of the driver of lb-file"]);
    assert!(output.contains("driver.token"), "{output}");
    for node in NODES {
        append(
            &world,
            &format!("{node}/tokens"),
            &format!("next gateway {}\n", token_hash("bp_next")),
        );
    }
    driver.wait_for_line("authorities and token reloaded", 3 * LIMIT);
    alarms_are(&world, &[]);
}

#[test]
fn gateway_alarm_does_not_quote_a_pasted_token() {
    let world = World::steady();
    let good = read(&world, "gateway.toml");
    for (bad, text) in [
        (good.replace("gateway.token", "bp_pasted"), "cannot find the file of `token`"),
        (format!("host = \"bp_pasted\"\n{good}"), "line 1 of"),
    ] {
        write(&world, "gateway.toml", &bad);
        let output = gateway_alarm_says(&world, text);
        assert!(!output.contains("bp_pasted"), "{output}");
        write(&world, "gateway.toml", &good);
        alarms_are(&world, &[]);
    }
}

#[test]
fn gateway_loads_a_token_file_that_arrives_after_it_was_named() {
    let world = World::steady();
    let next = read(&world, "gateway.toml").replace("gateway.token", "next.token");
    write(&world, "gateway.toml", &next);
    alarms_are(&world, &["files of gateway gateway-1"]);
    write(&world, "next.token", &read(&world, "gateway.token"));
    alarms_are(&world, &[]);
}

/// Accepts one webhook request over TLS.
fn accept(stream: TcpStream, files: CompanyFiles) -> Option<()> {
    let tls = ServerConnection::new(sites_tls(&[files]).ok()?).ok()?;
    let mut stream = BufReader::new(StreamOwned::new(tls, stream));
    let head: Vec<String> =
        stream.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let length =
        head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok())?;
    stream.read_exact(&mut vec![0; length]).ok()?;
    stream.get_mut().write_all(b"HTTP/1.1 204 No Content\r\n\r\n").ok()?;
    stream.get_mut().flush().ok()
}

/// Starts a receiver that presents the current `receiver.crt`.
fn start_receiver(world: &World) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let files =
        CompanyFiles { certificate: world.file("receiver.crt"), key: world.file("receiver.key") };
    std::thread::spawn(move || {
        for stream in listener.incoming().map_while(Result::ok) {
            let files = files.clone();
            std::thread::spawn(move || accept(stream, files));
        }
    });
    address
}

#[test]
fn receiver_is_added_and_changes_its_authority_without_a_restart() {
    let mut world = World::steady();
    let [old, new] = ["old", "new"].map(|name| Company::new(name, None, -1..3_650));
    install(&world, "receiver", &old.server("127.0.0.1", -1..90));
    write(&world, "receiver-ca.crt", &old.certificate);
    write(&world, "secret", "0123456789abcdef");
    let table = "[notify.pager]\nsecret = \"../secret\"\nca = \"../receiver-ca.crt\"\n";
    for (node, name) in NODES.iter().enumerate().take(2) {
        append(&world, &format!("{name}/controller.toml"), table);
        world.node_mut(node).wait_for_line("[notify] tables of controller.toml reloaded", LIMIT);
    }
    let url = format!("https://{}/", start_receiver(&world));
    let text = read(&world, "cluster.toml") + &format!("[notify.pager]\nwebhook = \"{url}\"\n");
    write(&world, "next.toml", &text);

    let lacks = "this controller has no secret for `pager`";
    let output = done(&world, &["config", "apply", world.file("next.toml").to_str().unwrap()]);
    assert!(output.contains(lacks) || output.contains("still check the receivers"), "{output}");
    until(LIMIT, || {
        let warnings = world.api().get("/v1/status")?["warnings"].to_string();
        if warnings.matches(lacks).count() == 1 { Ok(()) } else { Err(warnings) }
    });
    let test = || world.biplane(&["notify", "test", "pager"]);
    let (code, output) = test();
    let lines = ["a: pager accepted", "b: pager accepted", lacks, "`pager` failed at c"];
    assert!(code == Some(1) && lines.iter().all(|line| output.contains(line)), "{output}");
    append(&world, "c/controller.toml", table);
    until_exit(test, 0);

    install(&world, "receiver", &new.server("127.0.0.1", -1..90));
    let (code, output) = test();
    assert!(code == Some(1) && output.contains("failed at a, b, c"), "{output}");
    write(&world, "receiver-ca.crt", &new.certificate);
    until_exit(test, 0);

    // Without `ca`, a receiver is verified by the system's authorities, from `SSL_CERT_FILE`.
    write(&world, "cluster.toml", &text);
    write(
        &world,
        "a/alone.toml",
        &read(&world, "a/controller.toml").replace("ca = \"../receiver-ca.crt\"", ""),
    );
    for (bundle, accepted) in [("receiver-ca.crt", true), ("ca.crt", false)] {
        let mut command = std::process::Command::new(BIPLANE);
        command.args(["notify", "test", "pager", "--controller"]).arg(world.file("a/alone.toml"));
        let ended = command.env("SSL_CERT_FILE", world.file(bundle)).output().unwrap();
        assert_eq!(ended.status.success(), accepted, "{ended:?}");
    }

    expiring_authorities_raise_alarms(&world, &new);
}

/// Gives the receiver, a health check and a driver's target a `ca` that expires soon, and then
/// replaces each with `lasting`.
fn expiring_authorities_raise_alarms(world: &World, lasting: &Company) {
    let users = ["check", "receiver", "target"];
    for user in users {
        write(world, &format!("{user}-ca.crt"), &Company::new(user, None, -100..3).certificate);
    }
    let [east, west] = [start_receiver(world), start_receiver(world)];
    let group = format!(
        "[services.secure]\nendpoints = {{ east = '{east}', west = '{west}' }}\n\
         checks.tls = {{ kind = 'tls', ca = '{}' }}\n\
         [groups.secure]\nservices = ['secure']\nmode = 'ask'\n",
        world.file("check-ca.crt").display()
    );
    append(world, "next.toml", &group);
    let [next, node, driver] = ["next.toml", "a/controller.toml", "driver.toml"]
        .map(|file| world.file(file).display().to_string());
    done(world, &["config", "apply", &next]);
    let webhook = format!(
        "kind = 'webhook'\nurl = 'https://{east}/'\nsecret = 'secret'\nca = 'target-ca.crt'"
    );
    let _driver = start_driver(world, &[("hook", &webhook)]);
    alarms_are(world, &["authority check", "authority receiver", "authority target"]);

    write(world, "cluster.toml", &read(world, "next.toml"));
    let (_, output) = world.biplane(&["config", "check", &node, &driver]);
    for user in users {
        assert!(output.contains(&format!("{user}-ca.crt expires soon")), "{output}");
        write(world, &format!("{user}-ca.crt"), &lasting.certificate);
    }
    alarms_are(world, &[]);
}

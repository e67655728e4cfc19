//! Tests certificates that Biplane has not issued: those of a controller, a console and a listener.

use std::fs;
use std::time::{Duration, SystemTime};

use super::super::super::process::until;
use super::super::super::world::{LIMIT, NODES, World};
use super::alarms::alarms_are;
use super::company::Company;
use super::{append, done, install, read, wait_for_certificate_days, write};

#[test]
fn replacement_uses_certificate_of_outside_ca_and_its_chain_is_watched() {
    let root = Company::new("root", None, -1..3_650);
    let mut world = World::steady_prepared(&[], |world| {
        for bundle in ["ca.crt", "a/ca.crt", "b/ca.crt"] {
            append(world, bundle, &root.certificate);
        }
        fs::remove_file(world.file("ca.key")).unwrap();
    });
    world.kill_node(2);
    let [out, signed] = ["new", "signed.crt"].map(|it| world.file(it).display().to_string());
    let replace = ["controller", "replace", "c", "--no-wait", "--out", &out];
    let (code, output) = world.biplane(&replace);
    assert!(code == Some(1) && output.contains("--request"), "{output}");
    until(LIMIT, || match world.biplane(&[&replace[..], &["--request"]].concat()) {
        (Some(0), output) => Ok(output),
        (_, output) => Err(output),
    });
    let request = read(&world, "new/member.csr");
    let replace = [&replace[..], &["--certificate", &signed]].concat();

    let stranger = Company::new("stranger", None, -1..3_650);
    write(&world, "signed.crt", &stranger.sign(&request, -1..365));
    let (code, output) = world.biplane(&replace);
    assert!(code == Some(1) && output.contains("no authority in"), "{output}");
    write(&world, "both.crt", &(read(&world, "ca.crt") + &stranger.certificate));
    let both = world.file("both.crt").display().to_string();
    let (code, output) = world.biplane(&[&replace[..], &["--ca", &both]].concat());
    assert!(code == Some(1) && output.contains("do not share a CA"), "{output}");

    let ending = Company::new("issuing", Some(&root), -1..2);
    write(&world, "signed.crt", &ending.sign(&request, -1..365));
    until(LIMIT, || match world.biplane(&replace) {
        (Some(0), output) => Ok(output),
        (_, output) => Err(output),
    });
    fs::rename(world.file("c"), world.file("old")).unwrap();
    fs::rename(world.file("new"), world.file("c")).unwrap();
    world.start_node(2);
    until(2 * LIMIT, || {
        let changes = world.api().get("/v1/members/changes")?;
        if changes["replacement"].is_null() { Ok(()) } else { Err(changes.to_string()) }
    });
    let output = alarms_are(&world, &["authority issuing"]);
    assert!(output.contains("the certificate of c depends on it"), "{output}");
    wait_for_certificate_days(&world, 1, 1..=2);

    // A fresh certificate needs no alarm, however short its life.
    let renewed = Company::new("issuing 2", Some(&root), -1..1_000);
    write(&world, "c/member.crt", &renewed.sign(&request, -1..14));
    wait_for_certificate_days(&world, 1, 13..=14);
    alarms_are(&world, &[]);
    write(&world, "c/member.crt", &renewed.sign(&request, -12..2));
    alarms_are(&world, &["c"]);
    assert!(done(&world, &["status"]).contains("the certificate of c expires in"));
}

#[test]
fn certificates_of_console_and_listener_raise_alarms_until_renewed() {
    let company = Company::new("company", None, -100..3_650);
    let world = World::steady_prepared(&[], |world| {
        install(world, "a/console", &company.server("console.example.test", -89..1));
        let table = "[console]\ncertificate = \"console.crt\"\nkey = \"console.key\"\n";
        append(world, &format!("{}/controller.toml", NODES[0]), table);
    });
    let listener = "[[listen]]\naddress = \"127.0.0.2:PORT\"\nroute = \"shop\"\nmode = \"http\"\n\
                    certificates = [{ certificate = \"shop.crt\", key = \"shop.key\" }]\n";
    append(&world, "gateway.toml", &listener.replace("PORT", &world.gateway().port().to_string()));
    alarms_are(&world, &["console of a", "files of gateway gateway-1"]);
    install(&world, "shop", &company.server("shop.example.test", -89..1));
    let listener = "listener shop.example.test of gateway-1";
    alarms_are(&world, &["console of a", listener]);

    // With unusable key files, the old certificates stay in use, and their alarms stay open.
    write(&world, "shop.key", "");
    write(&world, "a/console.key", "");
    alarms_are(&world, &["console of a", listener, "files of a", "files of gateway gateway-1"]);

    install(&world, "shop", &company.server("shop.example.test", -1..89));
    install(&world, "a/console", &company.server("console.example.test", -1..89));
    alarms_are(&world, &[]);

    // A certificate that is not valid yet is rejected, and loaded later without another change.
    let from = SystemTime::now() + Duration::from_secs(15);
    install(&world, "shop", &company.server_from("shop.example.test", from));
    install(&world, "a/console", &company.server_from("console.example.test", from));
    let output = alarms_are(&world, &["files of a", "files of gateway gateway-1"]);
    assert!(output.contains("is not valid before"), "{output}");
    std::thread::sleep(from.duration_since(SystemTime::now()).unwrap_or_default());
    alarms_are(&world, &[]);
}

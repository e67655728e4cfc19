//! Tests that `config check` finds the files with which a process would not start, and the settings
//! that it would ignore, and that commands warn of an authority that expires soon.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, SystemTime};

use biplane_net::identity::Authority;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, KeyPair};

use super::super::super::process::BIPLANE;
use super::super::super::world::{NODES, World};
use super::super::config::in_force;
use super::{done, with_observer, write};
use crate::evidence::TestDir;

fn biplane(dir: &Path, args: &[&str]) -> (Option<i32>, String) {
    let ended = Command::new(BIPLANE).args(args).current_dir(dir).output().unwrap();
    (ended.status.code(), String::from_utf8_lossy(&[ended.stdout, ended.stderr].concat()).into())
}

#[test]
fn config_check_warns_of_unusable_files_and_ignored_settings() {
    let temp = TestDir::new();
    assert_eq!(biplane(temp.path(), &["init", "prod"]).0, Some(0));
    let dir = temp.path().join("prod");
    let read = |file: &str| fs::read_to_string(dir.join(file)).unwrap();
    let receivers = "[notify.chat]\nwebhook = \"http://chat.example/\"\nformat = \"slack\"\n";
    fs::write(dir.join("cluster.toml"), read("cluster.toml") + receivers).unwrap();
    let (node, gateway, client) = ("a/controller.toml", "gateway.toml", "client.toml");
    let (code, output) = biplane(&dir, &["config", "check", "--strict", node, gateway, client]);
    assert_eq!(code, Some(0), "{output}");

    let with = |file: &str, more: &str| Some(read(file) + more);
    let console = "[console]\ncertificate = \"member.crt\"\nkey = \"member.key\"\n";
    let pager = "[notify.pager]\nwebhook = \"https://pager.example/\"\n";
    let expired = format!("ann admin {} until=2020-01-01\n", "0".repeat(64));
    for (checked, file, text, warning) in [
        (node, "a/member.crt", Some(read("a/member.crt")[..300].to_owned()), "ends in the middle"),
        (node, "a/member.key", Some(read("b/member.key")), "must belong together"),
        (node, "a/ca.crt", Some(String::new()), "holds no certificate"),
        (node, "a/tokens", with("a/tokens", "ann admin\n"), "write NAME ROLE SHA256"),
        (node, "a/tokens", with("a/tokens", &read("a/tokens")), "a later one has the same hash"),
        (node, "a/tokens", Some(expired), "all tokens in"),
        (node, "a/data/birth-token", None, "`data_dir`"),
        (node, "a/data/birth-token", Some("00 members=7,8,9".to_owned()), "was created with 7"),
        (node, node, with(node, "[backup]\ndirectory = \"tokens\"\n"), "is not a directory"),
        (node, node, with(node, "[notify.caht]\n"), "has no such receiver"),
        (node, node, with(node, "[notify.chat]\nca = \"ca.crt\"\n"), "the URL is not https"),
        (node, node, with(node, "[notify.chat]\ntoken = \"../token\"\n"), "is not sent"),
        (node, node, with(node, "[devices.pdu]\nprogram = [\"/bin/sh\"]\n"), "has no such device"),
        (node, node, with(node, console), "no browser gets this certificate"),
        (node, "cluster.toml", with("cluster.toml", pager), "`notify.pager.secret`: is missing"),
        (gateway, "ca.crt", None, "ca.crt cannot be read"),
        (gateway, "gateway.token", Some("\n".to_owned()), "must hold one token"),
        (client, "ca.crt", Some(read("ca.key")), "holds no certificate"),
    ] {
        let before = read(file);
        match text {
            Some(text) => fs::write(dir.join(file), text).unwrap(),
            None => fs::remove_file(dir.join(file)).unwrap(),
        }
        let (code, output) = biplane(&dir, &["config", "check", "--strict", checked]);
        assert!(code == Some(1) && output.contains(warning), "{warning}: {output}");
        assert_eq!(biplane(&dir, &["config", "check", checked]).0, Some(0), "{output}");
        fs::write(dir.join(file), before).unwrap();
    }
}

#[test]
fn config_check_warns_of_a_data_directory_that_prevents_the_start() {
    let temp = TestDir::new();
    assert_eq!(biplane(temp.path(), &["init", "template"]).0, Some(0));
    let cluster = fs::read_to_string(temp.path().join("template/cluster.toml")).unwrap();
    fs::write(temp.path().join("given.toml"), with_observer(cluster)).unwrap();
    assert_eq!(biplane(temp.path(), &["init", "prod", "--cluster-file", "given.toml"]).0, Some(0));
    let dir = temp.path().join("prod");
    let head = "name = 'x'\ncontrollers = ['127.0.0.1:7401']\nca = 'ca.crt'\ntoken = 'gateway.token'\ndata_dir = 'data'\n";
    let agent = "plane = 'east'\n[groups.db]\nactivate = ['/bin/true']\nfence = ['/bin/true']\n";
    let driver =
        "owner = 'x'\n[targets.t]\nkind = 'program'\nroute = 'web'\nprogram = ['/bin/true']\n";
    let gateway = "[[listen]]\naddress = '127.0.0.1:7480'\nroute = 'web'\n";
    let fenced =
        format!("{gateway}[[kernel_gate.passes]]\ngroup = 'db'\nplane = 'east'\nport = 5432\n");
    for (name, text) in
        [("agent", agent), ("driver", driver), ("open", gateway), ("fenced", &fenced)]
    {
        fs::write(dir.join(format!("{name}.toml")), format!("{head}{text}")).unwrap();
    }
    let warns = |checked: &str| {
        let (code, output) = biplane(&dir, &["config", "check", checked]);
        assert_eq!(code, Some(0), "{output}");
        output.contains("`data_dir`")
    };
    let observer = "probe/observer.toml";
    for (checked, damaged, fails) in [
        ("agent.toml", "data", true),
        ("agent.toml", "data/running.json", true),
        ("agent.toml", "data/fenced.json", true),
        ("fenced.toml", "data/fenced.json", true),
        ("driver.toml", "data", true),
        ("fenced.toml", "data", true),
        ("open.toml", "data", false),
        (observer, "probe/data", true),
        (observer, "probe/data/incarnation", true),
    ] {
        let file = dir.join(damaged);
        // `init` may have created the directory, and an earlier case may have left it.
        let _ = fs::remove_dir(&file);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        assert!(!warns(checked), "{checked} without {damaged}");
        fs::write(&file, "damaged").unwrap();
        assert_eq!(warns(checked), fails, "{checked} with {damaged}");
        fs::remove_file(&file).unwrap();
    }
}

/// Returns the certificate and the key of an old authority that expires in three days.
fn expiring_authority() -> (String, String) {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, "expiring");
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.not_after = (SystemTime::now() + Duration::from_hours(72)).into();
    let key = KeyPair::generate().unwrap();
    (params.self_signed(&key).unwrap().pem(), key.serialize_pem())
}

#[test]
fn warning_of_expiry_does_not_hide_an_error_at_the_start() {
    let temp = TestDir::new();
    assert_eq!(biplane(temp.path(), &["init", "prod", "--cluster", "shop"]).0, Some(0));
    let dir = temp.path().join("prod");
    let (ca, key) = expiring_authority();
    let authority = Authority::open(&ca, &key).unwrap();
    let own = authority.issue_member("shop", "a", &["127.0.0.1".to_owned()], (2099, 1, 1)).unwrap();
    let cluster = fs::read_to_string(dir.join("cluster.toml")).unwrap();
    for (file, text) in [
        ("a/ca.crt", ca),
        ("a/member.crt", own.certificate),
        ("a/member.key", own.key),
        ("cluster.toml", cluster.replace("[controllers.a]", "[controllers.z]")),
    ] {
        fs::write(dir.join(file), text).unwrap();
    }
    let (_, output) = biplane(&dir, &["config", "check", "a/controller.toml"]);
    assert!(
        output.contains("expires soon") && output.contains("has no controller `a`"),
        "{output}"
    );
}

#[test]
fn restore_warns_if_the_authority_cuts_the_new_certificates_short() {
    let mut world = World::steady();
    // A restore needs the text of the configuration, which the first leader logs.
    in_force(&world);
    let [backup, out, dir] = [world.file("backup"), world.file("new"), world.cluster_dir()]
        .map(|path| path.display().to_string());
    done(&world, &["backup", &backup]);
    (0..NODES.len()).for_each(|node| world.kill_node(node));
    let (ca, key) = expiring_authority();
    write(&world, "ca.crt", &ca);
    write(&world, "ca.key", &key);
    let output =
        done(&world, &["restore", &backup, &out, "--authority", &dir, "--routes", "backup"]);
    assert!(output.contains("warning: the authority is valid only until"), "{output}");
}

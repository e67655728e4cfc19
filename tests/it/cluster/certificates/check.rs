//! Tests that `config check` finds the files with which a process would not start, and the settings
//! that it would ignore.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::super::super::process::BIPLANE;

fn biplane(dir: &Path, args: &[&str]) -> (Option<i32>, String) {
    let ended = Command::new(BIPLANE).args(args).current_dir(dir).output().unwrap();
    (ended.status.code(), String::from_utf8_lossy(&[ended.stdout, ended.stderr].concat()).into())
}

#[test]
fn config_check_warns_of_unusable_files_and_ignored_settings() {
    let temp = tempfile::tempdir().unwrap();
    assert_eq!(biplane(temp.path(), &["init", "prod"]).0, Some(0));
    let dir = temp.path().join("prod");
    let read = |file: &str| fs::read_to_string(dir.join(file)).unwrap();
    let receivers = "[notify.chat]\nwebhook = \"http://chat.example/\"\nformat = \"slack\"\n";
    fs::write(dir.join("cluster.toml"), read("cluster.toml") + receivers).unwrap();
    let (node, gateway, client) = ("a/node.toml", "gateway.toml", "client.toml");
    let (code, said) = biplane(&dir, &["config", "check", "--strict", node, gateway, client]);
    assert_eq!(code, Some(0), "{said}");

    let with = |file: &str, more: &str| Some(read(file) + more);
    let console = "[console]\ncertificate = \"member.crt\"\nkey = \"member.key\"\n";
    let pager = "[notify.pager]\nwebhook = \"https://pager.example/\"\n";
    for (checked, file, text, warning) in [
        (node, "a/member.crt", Some(read("a/member.crt")[..300].to_owned()), "ends in the middle"),
        (node, "a/member.key", Some(read("b/member.key")), "must belong together"),
        (node, "a/ca.crt", Some(String::new()), "holds no certificate"),
        (node, "a/tokens", with("a/tokens", "ann admin\n"), "write NAME ROLE SHA256"),
        (node, "a/tokens", with("a/tokens", &read("a/tokens")), "a later one has the same hash"),
        (node, "a/data/birth-token", None, "`data_dir`"),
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
        let (code, said) = biplane(&dir, &["config", "check", "--strict", checked]);
        assert!(code == Some(1) && said.contains(warning), "{warning}: {said}");
        assert_eq!(biplane(&dir, &["config", "check", checked]).0, Some(0), "{said}");
        fs::write(dir.join(file), before).unwrap();
    }
}

//! Tests `biplane config check`. The expected output for each broken file in `tests/data/config` is
//! committed next to it, and the example files must be valid.
//! `REWRITE=1 cargo test --test it config` updates the expected output.

mod directory;
mod keys;
mod page;
mod reference;

use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use biplane_model::legible::steers;

use crate::evidence::TestDir;

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Runs `biplane config check` in the repository's root, so that the paths in its output are
/// relative.
fn check(files: &[&str], json: bool) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_biplane"));
    command.current_dir(root()).args(["config", "check"]).args(files);
    if json {
        command.arg("--json");
    }
    command.output().unwrap()
}

fn broken_files() -> Vec<String> {
    let dir = std::fs::read_dir(root().join("tests/data/config")).unwrap();
    let mut files: Vec<PathBuf> = dir.map(|entry| entry.unwrap().path()).collect();
    files.retain(|file| file.extension().is_some_and(|kind| kind == "toml"));
    files.sort();
    let name = |file: &PathBuf| file.strip_prefix(root()).unwrap().to_str().unwrap().to_owned();
    files.iter().map(name).collect()
}

#[test]
fn broken_files_produce_their_golden_output() {
    let files = broken_files();
    assert!(files.len() >= 15, "{files:?}");
    let mut other = Vec::new();
    for file in &files {
        let ended = check(&[file], false);
        assert_eq!(ended.status.code(), Some(1), "{file}: {ended:?}");
        let output = String::from_utf8(ended.stdout).unwrap();
        let beside = root().join(file).with_extension("txt");
        if std::env::var_os("REWRITE").is_some() {
            std::fs::write(&beside, &output).unwrap();
        }
        if std::fs::read_to_string(&beside).ok().as_ref() != Some(&output) {
            other.push(format!("{file} says now\n{output}"));
        }
    }
    assert!(other.is_empty(), "{}", other.join("\n"));
}

#[test]
fn errors_have_positions_and_no_control_characters() {
    for file in broken_files() {
        let output = String::from_utf8(check(&[&file], false).stdout).unwrap();
        assert!(output.chars().all(|c| c == '\n' || !steers(c)), "{output:?}");
        let json = String::from_utf8(check(&[&file], true).stdout).unwrap();
        assert!(json.chars().all(|c| c == '\n' || !steers(c)), "{json:?}");
        let json: serde_json::Value = serde_json::from_str(&json).unwrap();
        for fault in json[0]["faults"].as_array().unwrap() {
            let (line, column) = (&fault["line"], &fault["column"]);
            assert!(output.contains(&format!("{file}:{line}:{column}: ")), "{file}: {fault}");
        }
    }
}

#[test]
fn control_characters_in_file_names_are_escaped() {
    let temp = TestDir::new();
    let file = temp.path().join("cluster-\u{202e}\u{1b}[31m\nok.toml");
    for text in ["cluster = 1", include_str!("../../config/cluster.toml")] {
        std::fs::write(&file, text).unwrap();
        let output = String::from_utf8(check(&[file.to_str().unwrap()], false).stdout).unwrap();
        assert!(output.contains("cluster-\\u202e\\u001b[31m ok.toml:"), "{output}");
        assert!(output.chars().all(|c| c == '\n' || !steers(c)), "{output:?}");
    }
    std::fs::remove_file(&file).unwrap();
    let missing = check(&[file.to_str().unwrap()], false);
    let output = String::from_utf8([missing.stdout, missing.stderr].concat()).unwrap();
    assert!(
        output.contains("\\u202e") && output.chars().all(|c| c == '\n' || !steers(c)),
        "{output:?}"
    );
}

#[test]
fn examples_are_valid_and_every_bad_file_is_reported() {
    let examples =
        ["cluster", "controller", "gateway", "client"].map(|n| format!("config/{n}.toml"));
    let mut files: Vec<&str> = examples.iter().map(String::as_str).collect();
    let ended = check(&files, false);
    assert_eq!(ended.status.code(), Some(0), "{ended:?}");
    let ok: String = files.iter().map(|file| format!("{file}: ok\n")).collect();
    assert_eq!(String::from_utf8(ended.stdout).unwrap(), ok);

    files.insert(0, "config/nowhere.toml");
    files.push("tests/data/config/cluster-empty.toml");
    let ended = check(&files, false);
    assert_eq!(ended.status.code(), Some(1), "{ended:?}");
    let output = String::from_utf8(ended.stdout).unwrap();
    for words in
        ["config/nowhere.toml: ", "next: ", "config/client.toml: ok", "`cluster`: is missing"]
    {
        assert!(output.contains(words), "{words} is not in\n{output}");
    }
}

#[test]
fn deep_huge_or_repetitive_input_is_rejected_quickly() {
    let many = |part: &str, count: usize| part.repeat(count);
    let texts = [
        many("[", 1 << 20),
        format!("a = {}", many("[", 1 << 20)),
        format!("a = {}", many("{ a = ", 100_000)),
        format!("[{}]", vec!["a"; 100_000].join(".")),
        format!("a{} = 1", many(".a", 100_000)),
        many("\u{0}", 100_000),
        many("\r", 100_000),
        many("a = 1\n", 20_000),
        format!("{} = 1", many("x", 1 << 20)),
        format!("a = \"{}", many("x", 1 << 20)),
        (0..20_000).map(|n| format!("[services.s{n}]\n")).collect(),
        (0..20_000).map(|n| format!("unknown{n} = {n}\n")).collect(),
        format!("controllers = [{}]", many("3, ", 50_000)),
        many("#", 33 << 20),
    ];
    let temp = TestDir::new();
    for (at, text) in texts.iter().enumerate() {
        for kind in ["cluster", "gateway"] {
            let file = temp.path().join(format!("{kind}-{at}.toml"));
            std::fs::write(&file, text).unwrap();
            let began = Instant::now();
            let ended = check(&[file.to_str().unwrap()], false);
            let start: String = text.chars().take(20).collect();
            assert_eq!(ended.status.code(), Some(1), "{start}: {:?}", ended.stderr);
            assert!(ended.stdout.len() < 1 << 20, "{start}: {} bytes", ended.stdout.len());
            assert!(began.elapsed() < Duration::from_secs(30), "{start}: {:?}", began.elapsed());
        }
    }
}

/// Returns a cluster file with this many additional groups and rules. Each rule covers thirty
/// groups.
fn ruled(groups: usize, rules: usize) -> String {
    let example = std::fs::read_to_string(root().join("config/cluster.toml")).unwrap();
    let names = |from: usize, to: usize| {
        let names: Vec<String> = (from..to).map(|n| format!("\"g{n}\"")).collect();
        names.join(", ")
    };
    let group = |n: usize| {
        format!(
            "[services.s{n}]\nendpoints = {{ east = \"192.0.2.7:{0}\", west = \"192.0.2.8:{0}\" }}\n[services.s{n}.checks.port]\n\
             kind = \"tcp\"\n[groups.g{n}]\nservices = [\"s{n}\"]\n",
            9_000 + n
        )
    };
    let rule = |n: usize| match n % 2 {
        0 => format!(
            "[rules.r{n}]\nat_most = 1\nof = [{}]\nyields = [{}]\n",
            names(n, n + 30),
            names(n + 1, n + 30)
        ),
        _ => format!("[rules.r{n}]\nafter = [{}]\nof = [{}]\n", names(0, n), names(n, n + 30)),
    };
    let groups: String = (0..groups).map(group).collect();
    let rules: String = (0..rules).map(rule).collect();
    format!("{example}\n{groups}{rules}")
}

#[test]
fn twenty_rules_over_fifty_groups_are_checked_within_two_seconds() {
    let dir = TestDir::new();
    let file = dir.path().join("cluster.toml");
    std::fs::write(&file, ruled(50, 20)).unwrap();
    // The limit is on processor time, which a busy machine does not lengthen.
    let mut limited = Command::new("sh");
    limited.args(["-c", "ulimit -t 2 && exec \"$@\"", "sh", env!("CARGO_BIN_EXE_biplane")]);
    let ended = limited.args(["config", "check"]).arg(&file).output().unwrap();
    assert_eq!(ended.status.code(), Some(0), "{ended:?}");
}

/// Writes `files` to a directory and checks the file `checked`, which must be valid. Returns the
/// directory and the output.
fn warned(files: &[(&str, &str)], checked: &str) -> (String, String) {
    let temp = TestDir::new();
    let dir = temp.path().to_str().unwrap();
    for (name, text) in files {
        std::fs::write(temp.path().join(name), text.replace("DIR", dir)).unwrap();
    }
    let ended = check(&[&format!("{dir}/{checked}")], false);
    assert_eq!(ended.status.code(), Some(0), "{ended:?}");
    (dir.to_owned(), String::from_utf8(ended.stdout).unwrap())
}

#[test]
fn unrunnable_agent_hooks_produce_warnings_with_line_numbers() {
    let agent = "name = \"a\"\nplane = \"east\"\ncontrollers = [\"192.0.2.1:7400\"]\nca = \"ca\"\ntoken = \"t\"\n\
                 data_dir = \"d\"\n[groups.db]\nactivate = [\"DIR/nowhere\"]\nfence = [\"DIR/plain\", \"--now\"]\n\
                 check = [\"/bin/true\"]\n";
    let (dir, output) = warned(&[("agent.toml", agent), ("plain", "")], "agent.toml");
    for words in [
        format!("{dir}/agent.toml:5: `token`: {dir}/t cannot be read on this machine"),
        format!(
            "{dir}/agent.toml:8: `groups.db.activate`: {dir}/nowhere does not exist on this machine: install"
        ),
        format!("{dir}/agent.toml:9: `groups.db.fence`: {dir}/plain is not executable: `chmod +x"),
    ] {
        assert!(output.contains(&words), "{words} is not in\n{output}");
    }
    assert_eq!(output.matches("warning:").count(), 3, "{output}");
}

#[test]
fn unrunnable_controller_programs_produce_warnings_with_line_numbers() {
    let cluster = include_str!("../../config/cluster.toml").replacen(
        "kind = \"shared\" ",
        "kind = \"exclusive\" ",
        1,
    ) + "\n[groups.shop.replication]\nprogram = [\"/bin/true\"]\n";
    let line = cluster.lines().count();
    let node = include_str!("../../config/controller.toml").to_owned()
        + "\n[devices.ipmi]\nprogram = [\"DIR/nowhere\"]\n[notify.pager]\nprogram = [\"DIR\"]\n";
    let at = node.lines().count();
    let (dir, output) =
        warned(&[("cluster.toml", &cluster), ("controller.toml", &node)], "controller.toml");
    for words in [
        format!(
            "{dir}/controller.toml:{}: `devices.ipmi.program`: {dir}/nowhere does not exist",
            at - 2
        ),
        format!("{dir}/controller.toml:{at}: `notify.pager.program`: {dir} is not a program"),
        format!(
            "{dir}/cluster.toml:{line}: `groups.shop.replication.program`: this controller may not run /bin/true: add its \
             directory to `exec` in {dir}/controller.toml"
        ),
    ] {
        assert!(output.contains(&words), "{words} is not in\n{output}");
    }
    let allowed = format!("exec = [\"/bin\"]\n{}", include_str!("../../config/controller.toml"));
    let (_, output) =
        warned(&[("cluster.toml", &cluster), ("controller.toml", &allowed)], "controller.toml");
    assert!(output.ends_with("controller.toml: ok\n"), "{output}");
    // With only the cluster file, the output says where the program can be checked.
    let (_, output) = warned(&[("cluster.toml", &cluster)], "cluster.toml");
    assert!(
        output.contains("`biplane config check controller.toml` on that host says whether it can"),
        "{output}"
    );
}

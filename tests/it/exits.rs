//! Tests the documented exit codes of the binary.

use std::path::Path;
use std::process::{Command, Output, Stdio};

use biplane_cli::exit::Exit;

use crate::evidence::TestDir;

fn biplane(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_biplane"))
        .args(args)
        .env_remove("BIPLANE_DIR")
        .env("HOME", "/nonexistent")
        .output()
        .unwrap()
}

fn code(exit: Exit) -> Option<i32> {
    Some(exit.code().into())
}

#[test]
fn help_and_version_exit_successfully() {
    assert_eq!(biplane(&["--version"]).status.code(), code(Exit::Done));
    let help = biplane(&["--help"]);
    assert_eq!(help.status.code(), code(Exit::Done));
    assert!(String::from_utf8_lossy(&help.stdout).contains("Exit codes:"));
}

#[test]
fn invalid_command_line_is_usage_error() {
    for args in [&["swich"][..], &[], &["switch", "SHOP"], &["status"], &["explain", "../x"]] {
        let ended = biplane(args);
        assert_eq!(ended.status.code(), code(Exit::Usage), "{args:?}: {ended:?}");
        assert!(ended.stdout.is_empty(), "{args:?}");
    }
}

#[test]
fn error_suggests_next_step_and_honours_json_flag() {
    let ended = biplane(&["status"]);
    let output = String::from_utf8(ended.stderr).unwrap();
    assert!(output.starts_with("biplane: ") && output.contains("next: "), "{output}");
    let ended = biplane(&["status", "--json"]);
    let output: serde_json::Value = serde_json::from_slice(&ended.stderr).unwrap();
    assert_eq!(output["exit"], Exit::Usage.code());
}

#[test]
fn init_explains_invalid_members_and_writes_nothing() {
    let temp = TestDir::new();
    let dir = temp.path().join("new");
    for (members, words) in [
        ("a,a,b", "controller `a` is listed twice"),
        ("a,b", "2 controllers: the number must be odd; use three"),
        (
            "a=127.0.0.1:7410,b=127.0.0.2,c=127.0.0.3",
            "has a port: write only the address. To choose",
        ),
        ("a=a.example:7410,b=127.0.0.2,c=127.0.0.3", "`a.example:7410` has a port"),
        (
            "a=192.0.2.256,b=127.0.0.2,c=127.0.0.3",
            "`192.0.2.256` is not an IP address or a DNS name",
        ),
        ("a=a\"b,b=127.0.0.2,c=127.0.0.3", "is not an IP address or a DNS name"),
        ("A,b,c", "is not a name"),
        ("a,b,c,d,e", "5 controllers, but only 3 sites"),
    ] {
        let ended = biplane(&["init", dir.to_str().unwrap(), "--controllers", members]);
        assert_eq!(ended.status.code(), code(Exit::Usage), "{members}: {ended:?}");
        let output = String::from_utf8(ended.stderr).unwrap();
        assert!(output.contains(words) && output.contains("next: "), "{members}: {output}");
        assert!(!dir.exists(), "{members}");
    }
}

#[test]
fn bad_input_file_is_failure_rather_than_usage_error() {
    let temp = TestDir::new();
    let (file, dir) = (temp.path().join("cluster.toml"), temp.path().to_str().unwrap());
    std::fs::write(&file, b"cluster = \"\xff\"").unwrap();
    let file = file.to_str().unwrap();
    for args in [
        &["init", dir][..],
        &["init", "unused", "--cluster-file", file],
        &["config", "check", file],
        &["config", "check", "nowhere.toml"],
        &["node", "nowhere.toml"],
        &["gateway", file],
    ] {
        let ended = biplane(args);
        assert_eq!(ended.status.code(), code(Exit::Failed), "{args:?}: {ended:?}");
    }
    assert!(!Path::new("unused").exists());
}

#[test]
fn full_stdout_is_failure_but_closed_pipe_is_not() {
    let into = |out: Stdio| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_biplane"));
        command.args(["config", "check", "config/cluster.toml"]).stdout(out);
        command.stderr(Stdio::piped()).spawn().unwrap().wait_with_output().unwrap()
    };
    let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
    let ended = into(full.into());
    assert_eq!(ended.status.code(), code(Exit::Failed));
    let output = String::from_utf8(ended.stderr).unwrap();
    assert!(output.contains("standard output") && output.contains("next: "), "{output}");
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let ended = into(writer.into());
    assert_eq!((ended.status.code(), ended.stderr), (code(Exit::Done), Vec::new()));
}

/// Initialises a cluster directory, modifies it with `change`, and asserts that the command `args`
/// fails with `words` in its error.
fn refused_with(change: impl Fn(&Path), args: impl Fn(&str) -> Vec<String>, words: &str) {
    let temp = TestDir::new();
    let dir = temp.path().join("cluster");
    let dir_name = dir.to_str().unwrap();
    assert!(biplane(&["init", dir_name, "--controllers", "a,b,c"]).status.success());
    change(&dir);
    let args = args(dir_name);
    let ended = biplane(&args.iter().map(String::as_str).collect::<Vec<_>>());
    assert_eq!(ended.status.code(), code(Exit::Failed), "{ended:?}");
    let output = String::from_utf8(ended.stderr).unwrap();
    assert!(output.contains(words), "{output}");
}

#[test]
fn missing_or_mismatched_init_files_are_explained() {
    let node = |dir: &str| vec!["node".to_owned(), format!("{dir}/a/controller.toml")];
    let status = |dir: &str| ["--dir", dir, "status"].map(str::to_owned).to_vec();
    let swap = |dir: &Path| {
        for file in ["member.crt", "member.key"] {
            std::fs::copy(dir.join("b").join(file), dir.join("a").join(file)).unwrap();
        }
    };
    refused_with(swap, node, "is not the certificate of controller a");
    for file in ["ca.crt", "member.crt", "member.key", "tokens"] {
        let gone = |dir: &Path| std::fs::remove_file(dir.join("a").join(file)).unwrap();
        refused_with(gone, node, "`biplane init` makes this file");
        let emptied = |dir: &Path| std::fs::write(dir.join("a").join(file), "").unwrap();
        refused_with(emptied, node, "`biplane init` makes this file");
    }
    let two = |dir: &Path| std::fs::write(dir.join("token"), "bp_one\nbp_two\n").unwrap();
    refused_with(two, status, "contains more than one word");
    let other = |dir: &Path| std::fs::write(dir.join("a/data/birth-token"), "made up").unwrap();
    refused_with(other, node, "was not made by `biplane init`");
}

#[test]
fn agent_suggests_fix_for_unusable_listener_or_missing_token() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let listen = format!("listen = \"{}\"", taken.local_addr().unwrap());
    for (line, token, words) in [
        ("socket = \"gone/agent.sock\"", "token", "its directory is missing: `mkdir -p "),
        (&*listen, "token", "choose another port for `listen` in agent.toml"),
        ("", "no.token", "`biplane token create a --role gateway --group GROUP` prints one"),
    ] {
        let file = |dir: &Path| {
            let text = format!(
                "name = \"a\"\nplane = \"east\"\ncontrollers = [\"127.0.0.1:9\"]\nca = \"ca.crt\"\ntoken = \"{token}\"\n\
                 data_dir = \"agent\"\nkill_hooks_by = \"process-group\"\n{line}\n\
                 [groups.db]\nactivate = [\"/bin/true\"]\nfence = [\"/bin/true\"]\n"
            );
            std::fs::write(dir.join("agent.toml"), text).unwrap();
        };
        refused_with(file, |dir| vec!["agent".to_owned(), format!("{dir}/agent.toml")], words);
    }
}

#[test]
fn parent_flag_with_wrong_pid_is_refused() {
    let ended = biplane(&["status", "--parent", "1"]);
    assert_eq!(ended.status.code(), code(Exit::Failed), "{ended:?}");
}

#[test]
fn exit_code_reference_matches_program() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/reference/exit-codes.md");
    let text = std::fs::read_to_string(path).unwrap();
    let rows: Vec<String> = text
        .lines()
        .filter(|line| {
            line.starts_with("| ") && line[2..].starts_with(|c: char| c.is_ascii_digit())
        })
        .map(|line| line.split('|').map(str::trim).skip(1).take(2).collect::<Vec<_>>().join(" "))
        .collect();
    let meant = Exit::ALL.map(|exit| format!("{} {}", exit.code(), exit.meaning()));
    assert_eq!(rows, meant);
}

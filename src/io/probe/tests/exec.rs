//! Tests of `exec` checks, with real programs inside and outside the allowed directories.

use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use biplane_model::ExecProbe;
use tempfile::TempDir;

use super::super::limits;
use super::*;

/// Returns the directory of `/bin/sh`. Allowing it lets a test pass any script as an argument.
fn shells() -> PathBuf {
    let shell = std::fs::canonicalize("/bin/sh").expect("there is a shell");
    shell.parent().expect("it lies somewhere").to_owned()
}

fn probing_in(dir: &Path) -> Probing {
    let settings = ProbeSettings { exec: vec![dir.to_owned()], ..ProbeSettings::default() };
    probing_by(settings, &[], RootCertStore::empty())
}

fn shell(script: &str) -> ProbeKind {
    let args = vec!["-c".to_owned(), script.to_owned(), "check".to_owned()];
    ProbeKind::Exec(ExecProbe { program: "/bin/sh".to_owned(), args })
}

impl Probing {
    async fn run_for(&mut self, timeout: Duration, kind: ProbeKind) -> Result<(), ProbeFault> {
        let endpoint = Endpoint { host: "plane.test".to_owned(), port: 8443 };
        let target = Arc::new(ProbeTarget { endpoint, kind, timeout });
        self.runner.start(ProbeOrder::new(ProbeId(7), target));
        self.result().await.outcome
    }

    /// Runs a script with a timeout that is long enough for a busy machine.
    async fn run(&mut self, script: &str) -> Result<(), ProbeFault> {
        self.run_for(Duration::from_secs(20), shell(script)).await
    }
}

/// Returns whether a process exists and is not a zombie.
fn is_running(pid: &str) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    let state = stat.rsplit(')').next().unwrap_or_default().trim();
    !state.is_empty() && !state.starts_with('Z') && !state.starts_with('X')
}

/// Waits until `file` lists `count` process ids, and returns them.
async fn pids_in(file: &Path, count: usize) -> Vec<String> {
    let mut beat = tokio::time::interval(Duration::from_millis(5));
    let began = Instant::now();
    loop {
        assert!(began.elapsed() < Duration::from_secs(20), "nobody wrote into {}", file.display());
        let text = std::fs::read_to_string(file).unwrap_or_default();
        let pids: Vec<String> = text.lines().map(str::to_owned).collect();
        if pids.len() >= count && text.ends_with('\n') {
            return pids;
        }
        beat.tick().await;
    }
}

async fn wait_until_exited(pids: &[String]) {
    let gone = async {
        let mut beat = tokio::time::interval(Duration::from_millis(5));
        while pids.iter().any(|pid| is_running(pid)) {
            beat.tick().await;
        }
    };
    let ended = tokio::time::timeout(Duration::from_secs(10), gone).await;
    assert!(ended.is_ok(), "some of {pids:?} live on");
}

#[tokio::test]
async fn exit_zero_passes_and_failure_reports_output() {
    let mut probing = probing_in(&shells());
    assert_eq!(probing.run("exit 0").await, Ok(()));
    assert_eq!(wrong(probing.run("exit 3").await), "exit status 3");
    let both = "echo lag is 70 s; echo too slow >&2; exit 2";
    assert_eq!(wrong(probing.run(both).await), "exit status 2: too slow");
    let out = "printf 'lag is\\033[31m 70 s\\n'; exit 1";
    assert_eq!(wrong(probing.run(out).await), "exit status 1: lag is [31m 70 s");
    assert_eq!(wrong(probing.run("kill -TERM $$").await), "killed by signal 15");
}

#[tokio::test]
async fn program_gets_endpoint_but_not_node_environment() {
    let mut probing = probing_in(&shells());
    let script = "test -z \"$CARGO_MANIFEST_DIR$HOME\" || exit 9; \
                  echo $BIPLANE_HOST $BIPLANE_PORT $BIPLANE_TIMEOUT_MS $PATH $0 $(pwd) $(cat); exit 1";
    let path = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
    let seen = wrong(probing.run(script).await);
    assert_eq!(seen, format!("exit status 1: plane.test 8443 20000 {path} check /"));
}

#[tokio::test]
async fn only_programs_in_allowed_directories_run() {
    let dir = TempDir::new().expect("a directory");
    let allowed = dir.path().join("checks");
    std::fs::create_dir(&allowed).expect("creates");
    let mark = dir.path().join("mark");
    let program = |name: &str| {
        let path = allowed.join(name).display().to_string();
        ProbeKind::Exec(ExecProbe { program: path, args: vec!["x".to_owned()] })
    };
    let mut none = probing_by(ProbeSettings::default(), &[], RootCertStore::empty());
    let refused = none.run("echo > /dev/full").await;
    let Err(ProbeFault::NotProbed(why)) = refused else { panic!("{refused:?}") };
    assert!(why.starts_with("exec checks are not allowed on this host"), "{why}");

    let mut probing = probing_in(&allowed);
    let script = format!("echo ran > {}", mark.display());
    let elsewhere = probing.run(&script).await;
    let Err(ProbeFault::NotProbed(why)) = elsewhere else { panic!("{elsewhere:?}") };
    assert!(why.contains("may not run on this host: it is in no directory of `exec`"), "{why}");
    // Refuse links that lead out of the directory, including into a directory with the same name
    // prefix.
    std::os::unix::fs::symlink("/bin/sh", allowed.join("link")).expect("links");
    let beside = dir.path().join("checks-of-others");
    std::fs::create_dir(&beside).expect("creates");
    std::fs::copy("/bin/true", beside.join("true")).expect("copies");
    std::os::unix::fs::symlink(beside.join("true"), allowed.join("beside")).expect("links");
    for name in ["link", "beside"] {
        let outcome = probing.run_for(TIMEOUT, program(name)).await;
        assert!(matches!(outcome, Err(ProbeFault::NotProbed(_))), "{name}: {outcome:?}");
    }
    assert!(!mark.exists(), "it did not run");

    for name in ["missing", "."] {
        let outcome = probing.run_for(TIMEOUT, program(name)).await;
        let Err(ProbeFault::NotProbed(why)) = outcome else { panic!("{name}: {outcome:?}") };
        assert!(why.starts_with("cannot run "), "{why}");
    }
    std::fs::write(allowed.join("text"), "no program").expect("writes");
    let outcome = probing.run_for(TIMEOUT, program("text")).await;
    assert!(matches!(outcome, Err(ProbeFault::NotProbed(_))), "{outcome:?}");
    let inside = allowed.join("true");
    std::fs::copy("/bin/true", &inside).expect("copies");
    std::fs::set_permissions(&inside, std::fs::Permissions::from_mode(0o755)).expect("permits");
    assert_eq!(probing.run_for(Duration::from_secs(20), program("true")).await, Ok(()));
}

/// Returns a script that starts a child and a grandchild. All three write their process ids to
/// `file` and keep running.
fn family(file: &Path) -> String {
    let file = file.display();
    format!(
        "trap '' TERM HUP INT; (trap '' TERM HUP INT; \
         sh -c 'trap \"\" TERM HUP INT; echo $$ >> {file}; sleep 600' & \
         sh -c 'echo $PPID' >> {file}; sleep 600) & echo $$ >> {file}; sleep 600"
    )
}

#[tokio::test]
async fn timeout_kills_children_and_grandchildren() {
    let dir = TempDir::new().expect("a directory");
    let file = dir.path().join("pids");
    let mut probing = probing_in(&shells());
    let outcome = probing.run_for(Duration::from_secs(2), shell(&family(&file))).await;
    assert_eq!(outcome, Err(ProbeFault::TimedOut));
    let pids = pids_in(&file, 3).await;
    assert_eq!(pids.len(), 3, "{pids:?}");
    wait_until_exited(&pids).await;
}

#[tokio::test]
async fn dropping_runner_kills_process_group() {
    let dir = TempDir::new().expect("a directory");
    let file = dir.path().join("pids");
    let probing = probing_in(&shells());
    let endpoint = Endpoint { host: "plane.test".to_owned(), port: 8443 };
    let kind = shell(&family(&file));
    let target = Arc::new(ProbeTarget { endpoint, kind, timeout: Duration::from_secs(600) });
    probing.runner.start(ProbeOrder::new(ProbeId(7), target));
    let pids = pids_in(&file, 3).await;
    assert!(pids.iter().all(|pid| is_running(pid)), "{pids:?}");
    drop(probing);
    wait_until_exited(&pids).await;
}

#[tokio::test]
async fn background_children_are_killed_when_program_exits() {
    let dir = TempDir::new().expect("a directory");
    let file = dir.path().join("pids");
    let mut probing = probing_in(&shells());
    let script = format!(
        "sh -c 'echo $$ >> {}; exec sleep 600' & wait_for() {{ test -s {0}; }}; \
                          until wait_for; do :; done; exit 4",
        file.display()
    );
    assert_eq!(wrong(probing.run(&script).await), "exit status 4");
    wait_until_exited(&pids_in(&file, 1).await).await;
}

#[tokio::test]
async fn program_exceeding_output_limit_is_killed() {
    let mut probing = probing_in(&shells());
    let flood = "yes that everything is fine";
    let output = wrong(probing.run(flood).await);
    assert_eq!(output, "it wrote more than 64 KiB, and was killed");
    let output = wrong(probing.run("yes >&2").await);
    assert_eq!(output, "it wrote more than 64 KiB, and was killed");
    // Test the limit itself, and one byte beyond it.
    let bytes = |count: usize| format!("head -c {count} /dev/zero");
    assert_eq!(probing.run(&bytes(limits::PROGRAM_BYTES)).await, Ok(()));
    let words = wrong(probing.run("printf '%0500d' 7; exit 1").await);
    assert_eq!(words.chars().count(), limits::FAULT_CHARS + 1, "{words}");
    let beyond = bytes(limits::PROGRAM_BYTES + 1);
    assert_eq!(wrong(probing.run(&beyond).await), "it wrote more than 64 KiB, and was killed");
}

#[tokio::test]
async fn retained_program_output_is_limited() {
    let mut probing = probing_in(&shells());
    // Use two-byte characters, so that the character limit of faults does not truncate the text
    // first.
    let whole = "ä".repeat(limits::PROGRAM_WORDS / 2);
    for words in [whole.clone(), format!("{whole}x")] {
        let output = wrong(probing.run(&format!("printf %s {words} >&2; exit 1")).await);
        assert_eq!(output, format!("exit status 1: {whole}"));
    }
}

#[tokio::test]
async fn program_over_concurrency_limit_is_not_started() {
    let dir = TempDir::new().expect("a directory");
    let gate = dir.path().join("gate");
    let made = std::process::Command::new("mkfifo").arg(&gate).status().expect("mkfifo is there");
    assert!(made.success());
    let mut probing = probing_in(&shells());
    // Each program blocks until the test opens the other end of the FIFO.
    let kind = shell(&format!("read line < {}", gate.display()));
    let start = |probing: &Probing| {
        let endpoint = Endpoint { host: "plane.test".to_owned(), port: 8443 };
        let kind = kind.clone();
        let timeout = Duration::from_secs(60);
        let target = Arc::new(ProbeTarget { endpoint, kind, timeout });
        probing.runner.start(ProbeOrder::new(ProbeId(7), target));
    };
    for _ in 0..limits::PROGRAMS {
        start(&probing);
    }
    // The test has one thread, so after this yield all the probes above hold their permits.
    tokio::task::yield_now().await;
    start(&probing);
    let outcome = probing.result().await.outcome;
    let Err(ProbeFault::NotProbed(why)) = outcome else { panic!("{outcome:?}") };
    assert_eq!(why, format!("{} programs run on this host already", limits::PROGRAMS));
    let opened = std::thread::spawn(move || {
        use std::io::Write as _;
        let mut gate = std::fs::File::options().read(true).write(true).open(gate).expect("opens");
        gate.write_all(&[b'\n'; 2 * limits::PROGRAMS]).expect("writes");
        // Keep the FIFO open, so that a program that starts late still reads a line.
        gate
    });
    for _ in 0..limits::PROGRAMS {
        assert_eq!(probing.result().await.outcome, Ok(()));
    }
    drop(opened.join());
}

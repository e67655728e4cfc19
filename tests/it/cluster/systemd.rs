//! Runs the units in `config/` under a real systemd, installed with the commands from the guides.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use rustix::process::getuid;

use super::super::process::{BIPLANE, Running, until};
use super::super::world::{LIMIT, World};
use crate::evidence::TestDir;

/// Timeout for the restart of a hung unit. It covers `WatchdogSec`, `RestartSec` and the startup.
const HANGS: Duration = Duration::from_secs(60);

const NODE: &str = "biplane-controller";
const AGENT: &str = "biplane-agent";

/// A container that runs systemd as PID 1 in its own namespaces.
struct Machine {
    _unshare: Running,
    /// The pid of the container's systemd, as seen from the host.
    one: String,
    _dir: TestDir,
}

impl Machine {
    /// Boots the container with copies of `files` in its `/root`.
    fn boot(files: &[&Path]) -> Self {
        let dir = TestDir::new();
        let root = dir.path().join("seed/root");
        std::fs::create_dir_all(&root).unwrap();
        std::fs::create_dir(dir.path().join("over")).unwrap();
        for file in files {
            let copied = Command::new("cp").arg("-a").arg(file).arg(&root).status().unwrap();
            assert!(copied.success(), "{}", file.display());
        }
        let boot = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/systemd/boot.sh");
        let mut command = Command::new("unshare");
        command.args(["--fork", "--kill-child", "--pid", "--mount", "--cgroup", "--uts", "--ipc"]);
        command.args(["--propagation", "private", "sh"]).arg(boot).arg(dir.path()).arg(BIPLANE);
        let unshare = Running::start(&mut command);
        let pid = unshare.pid();
        let one = until(LIMIT, || {
            let children = std::fs::read_to_string(format!("/proc/{pid}/task/{pid}/children"));
            let one = children.unwrap_or_default().trim().to_owned();
            let name = std::fs::read_to_string(format!("/proc/{one}/comm")).unwrap_or_default();
            if name.trim() == "systemd" { Ok(one) } else { Err(format!("{one}: {name}")) }
        });
        let machine = Self { _unshare: unshare, one, _dir: dir };
        until(LIMIT, || machine.run_script("systemctl is-system-running"));
        machine
    }

    /// Runs a shell script in the container, and returns its standard output.
    fn run_script(&self, script: &str) -> Result<String, String> {
        let cannot = |error: std::io::Error| error.to_string();
        let ended = Command::new("nsenter")
            .args(["-t", &self.one, "-m", "-p", "-C", "-r", "-w", "sh", "-ec", script])
            .output()
            .map_err(cannot)?;
        let output = String::from_utf8_lossy(&ended.stdout).trim().to_owned();
        if ended.status.success() {
            return Ok(output);
        }
        Err(format!("{script}: {output} {}", String::from_utf8_lossy(&ended.stderr)))
    }

    fn shows(&self, unit: &str, property: &str) -> String {
        self.run_script(&format!("systemctl show -p {property} --value {unit}")).unwrap()
    }

    /// Pauses the unit's main process, and asserts that systemd kills and restarts it.
    fn assert_restarts_after_hang(&self, unit: &str) {
        let main = self.shows(unit, "MainPID");
        self.run_script(&format!("kill -STOP {main}")).unwrap();
        until(HANGS, || {
            match (self.shows(unit, "NRestarts").as_str(), self.shows(unit, "ActiveState")) {
                ("1", state) if state == "active" => Ok(()),
                other => Err(format!("{other:?}")),
            }
        });
        assert_ne!(self.shows(unit, "MainPID"), main);
    }
}

/// Returns the absolute path of a file in the repository.
fn of_tree(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

/// Returns the commands in the "Under systemd" section of a guide.
fn guide(name: &str) -> String {
    let text = std::fs::read_to_string(of_tree(&format!("docs/guides/{name}.md"))).unwrap();
    let (_, section) = text.split_once("### Under systemd").expect("the guide has the section");
    let (_, block) = section.split_once("```sh\n").expect("the section has commands");
    let (commands, _) = block.split_once("\n```").expect("the block ends");
    assert!(commands.lines().count() > 5, "{commands}");
    commands.to_owned()
}

/// Fails the test unless this machine can boot systemd in namespaces.
fn require_systemd() {
    let runs = |script: &str| Command::new("sh").args(["-c", script]).status().unwrap().success();
    let can = getuid().is_root()
        && runs("test -x /lib/systemd/systemd && command -v unshare nsenter useradd >/dev/null")
        && runs("grep -q overlay /proc/filesystems");
    assert!(can, "this test needs root, systemd, unshare, nsenter, useradd and overlayfs");
}

#[test]
#[ignore = "needs root, systemd and overlayfs"]
fn node_unit_is_sandboxed_and_restarts_after_hang() {
    require_systemd();
    let mut world = World::steady();
    world.kill_node(0);
    let prod = TestDir::new();
    let prod = prod.path().join("prod");
    let copied = Command::new("cp").arg("-a").arg(world.cluster_dir()).arg(&prod).status().unwrap();
    assert!(copied.success());
    let machine = Machine::boot(&[&prod, &of_tree("config/biplane-controller.service")]);
    machine.run_script(&format!("cd /root\n{}", guide("deployment"))).unwrap();
    assert_eq!(machine.shows(NODE, "ActiveState"), "active", "start returns when it serves");
    let present = |many: usize| {
        until(LIMIT, || {
            let status = world.api_of(1).get("/v1/status")?;
            let lost = status["members"].to_string().matches("\"lost\"").count();
            if lost == 3 - many { Ok(()) } else { Err(status["members"].to_string()) }
        });
    };
    present(3);
    let main = machine.shows(NODE, "MainPID");
    let status = machine.run_script(&format!("cat /proc/{main}/status")).unwrap();
    let has = |line: &str| status.lines().any(|has| has.split_whitespace().eq(line.split(' ')));
    let user = machine.run_script("id -u biplane").unwrap();
    assert!(has(&format!("Uid: {user} {user} {user} {user}")), "{status}");
    assert!(has("NoNewPrivs: 1") && has("Seccomp: 2"), "{status}");
    assert!(has("CapBnd: 0000000010000400"), "only ports below 1024, and CAP_LEASE: {status}");
    // In the process's mount namespace, not even root can write outside the data directory.
    let may_write =
        |dir: &str| machine.run_script(&format!("nsenter -t {main} -m test -w {dir}")).is_ok();
    assert!(may_write("/var/lib/biplane") && !may_write("/etc/biplane") && !may_write("/var/lib"));

    machine.assert_restarts_after_hang(NODE);
    present(3);

    machine.run_script("systemctl stop biplane-controller").unwrap();
    assert_eq!(machine.shows(NODE, "Result"), "success");
    present(2);
}

/// The exclusive group's service: a unit that only the agent's hooks start.
const WRITER: &str = "[Service]\nExecStart=/bin/sleep infinity\n";

#[test]
#[ignore = "needs root, systemd and overlayfs"]
fn agent_unit_controls_another_unit_and_restarts_after_hang() {
    require_systemd();
    let world = World::steady_of(super::agents::exclusive);
    let hook = |does: &str| format!("[\"/usr/bin/systemctl\", \"{does}\", \"writer\"]");
    let text = format!(
        "name = \"agent-east\"\nplane = \"east\"\ncontrollers = [\"{}\"]\nca = \"ca.crt\"\ntoken = \"agent.token\"\n\
         data_dir = \"data\"\nsocket = \"agent.sock\"\n[groups.shop]\nactivate = {}\nfence = {}\ncheck = {}\n",
        world.api_address(0),
        hook("start"),
        hook("stop"),
        hook("is-active"),
    );
    let seed = TestDir::new();
    let file = |name: &str| seed.path().join(name);
    std::fs::write(file("agent.toml"), text).unwrap();
    std::fs::write(file("writer.service"), WRITER).unwrap();
    std::fs::copy(world.file("gateway.token"), file("agent.token")).unwrap();
    std::fs::copy(world.file("ca.crt"), file("ca.crt")).unwrap();
    let files = ["agent.toml", "writer.service", "agent.token", "ca.crt"].map(file);
    let unit = of_tree("config/biplane-agent.service");
    let all: Vec<&Path> = files.iter().chain([&unit]).map(PathBuf::as_path).collect();
    let machine = Machine::boot(&all);
    let commands = guide("agents");
    machine
        .run_script(&format!("cd /root\ncp writer.service /etc/systemd/system/\n{commands}"))
        .unwrap();
    assert_eq!(machine.shows(AGENT, "ActiveState"), "active", "start returns when it serves");
    let writer_is = |state: &str| {
        until(LIMIT, || match machine.shows("writer", "ActiveState") {
            is if is == state => Ok(()),
            is => Err(is),
        });
    };
    writer_is("active");
    machine.run_script("test -S /run/biplane/agent.sock").unwrap();
    machine.run_script("find /sys/fs/cgroup -type d -name 'biplane-*-*' | grep .").unwrap();
    machine.run_script("journalctl -u biplane-agent | grep 'killed as a cgroup'").unwrap();
    machine.assert_restarts_after_hang(AGENT);
    writer_is("active");

    machine.run_script("systemctl stop biplane-agent").unwrap();
    assert_eq!(machine.shows(AGENT, "Result"), "success");
    writer_is("inactive");
}

#[test]
#[ignore = "needs root, systemd and overlayfs"]
fn driver_unit_writes_files_only_where_drop_in_allows() {
    require_systemd();
    let world = World::steady();
    let seed = TestDir::new();
    let file = seed.path().join("driver.toml");
    let text = format!(
        "name = 'edge'\nowner = 'world'\ncontrollers = ['{}']\nca = 'ca.crt'\ntoken = 'gateway.token'\n\
         data_dir = '/var/lib/biplane-driver'\nadmin = '127.0.0.35:{}'\n\
         [targets.file]\nkind = 'file'\nroute = 'shop'\ntemplate = '/etc/plane.tmpl'\nfile = '/etc/routes/web'\n",
        world.api_address(0),
        world.gateway_admin().port(),
    );
    std::fs::write(&file, text).unwrap();
    let (ca, token) = (world.file("ca.crt"), world.file("gateway.token"));
    let machine = Machine::boot(&[&file, &ca, &token, &of_tree("config/biplane-driver.service")]);
    let prepare = "cd /root\necho '{{plane}}' >/etc/plane.tmpl\ninstall -d -m 777 /etc/routes";
    machine.run_script(&format!("{prepare}\n{}", guide("drivers"))).unwrap();
    until(LIMIT, || {
        machine.run_script("journalctl -u biplane-driver | tee /dev/stderr | grep -i 'read-only'")
    });
    let drop_in = "/etc/systemd/system/biplane-driver.service.d";
    let allow = format!(
        "mkdir {drop_in}\nprintf '[Service]\\nReadWritePaths=/etc/routes\\n' >{drop_in}/files.conf\n\
         systemctl daemon-reload\nsystemctl restart biplane-driver"
    );
    machine.run_script(&allow).unwrap();
    until(LIMIT, || machine.run_script("grep -x east /etc/routes/web"));
    machine.run_script("systemctl stop biplane-driver").unwrap();
    assert_eq!(machine.shows("biplane-driver", "Result"), "success");
}

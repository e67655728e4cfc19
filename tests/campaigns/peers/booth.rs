//! The Booth setup: one of two sites holds a ticket, and an arbitrator breaks ties. A script
//! replaces Pacemaker's `crm_ticket`, which Booth calls, and the floating address follows the
//! ticket.

use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::thread::{sleep, spawn};
use std::time::Duration;

use biplane_harness::cluster::write;
use biplane_harness::process::{Process, run};
use biplane_harness::wait::try_until;

use super::addresses::{held_by, hold};
use super::network::{Host, apart};
use super::peer::Running;
use super::round::LIMIT;

const SITES: [Host; 2] = [Host::Plane(0), Host::Plane(1)];
const ARBITRATOR: Host = Host::Node(0);

/// Returns Booth's configuration. Times are whole seconds, and a renewal must leave time for three
/// retries, so a ticket lasts ten seconds.
fn settings(check: &Path) -> String {
    let [east, west] = SITES.map(Host::address);
    format!(
        "transport = UDP\nport = 9929\nsite = \"{east}\"\nsite = \"{west}\"\narbitrator = \"{}\"\n\
        ticket = \"shop\"\n expire = 10\n timeout = 1\n retries = 3\n renewal-freq = 5\n \
         before-acquire-handler = {}\n",
        ARBITRATOR.address(),
        check.display()
    )
}

/// The fake `crm_ticket`, through which Booth reads and sets the ticket's attributes. Like Booth,
/// it runs without privileges, so it only records the grant in a file.
const TICKET: &str = r#"#!/bin/sh
case "$*" in *any-ticket-name*) exit 0 ;; esac
while [ $# -gt 0 ]; do
    case "$1" in
        -g | --grant) : >"$0.granted" ;;
        -r | --revoke) rm -f "$0.granted" ;;
        -S | --set-attr) name=$2; shift ;;
        -v | --attr-value) echo "$2" >"$0.$name"; shift ;;
        -G | --get-attr) cat "$0.$2" 2>/dev/null; shift ;;
    esac
    shift
done
exit 0
"#;

pub(crate) fn start(dir: &Path) -> Result<Running, String> {
    let check = dir.join("check");
    program(&check, "#!/bin/sh\nexec curl -fsS -o /dev/null -m 0.8 http://127.0.0.1/health\n")?;
    let file = dir.join("booth.conf");
    write(&file, &settings(&check))?;
    let daemon = |host: Host| {
        let own: PathBuf = dir.join(host.address().to_string());
        std::fs::create_dir_all(&own).map_err(|error| error.to_string())?;
        allow(&own, 0o777)?;
        program(&own.join("crm_ticket"), TICKET)?;
        if host != ARBITRATOR {
            let granted = own.join("crm_ticket.granted");
            spawn(move || follow(host, &granted));
        }
        let mut command = host.command();
        let path = std::env::var("PATH").unwrap_or_default();
        command.env("PATH", format!("{}:{path}", own.display()));
        // `-S` keeps the daemon in the foreground.
        command.args(["boothd", "daemon", "-S", "-c"]).arg(&file).arg("-l").arg(own.join("lock"));
        Process::start(&mut command, &own.join("log"))
    };
    daemon(ARBITRATOR)?;
    daemon(SITES[1])?;
    let holder = daemon(SITES[0])?;
    try_until(LIMIT, || {
        let mut grant = SITES[0].command();
        grant.args(["timeout", "3", "booth", "grant", "shop", "-F", "-c"]).arg(&file);
        let output = run(&mut grant);
        held_by(0).map_err(|_| format!("{output:?}"))
    })?;
    Ok(Running {
        endpoints: Running::moved_address(),
        oneway: vec![(SITES[0], ARBITRATOR)],
        partition: apart(&[SITES[0]], &[SITES[1], ARBITRATOR]),
        site: Vec::new(),
        holder,
    })
}

/// Adds and removes the floating address as the ticket is granted and revoked.
fn follow(host: Host, granted: &Path) {
    let mut holds = false;
    loop {
        if granted.exists() != holds {
            holds = !holds;
            hold(
                |program| {
                    let mut command = host.command();
                    command.arg(program);
                    command
                },
                holds,
            );
        }
        sleep(Duration::from_millis(2));
    }
}

fn program(file: &Path, text: &str) -> Result<(), String> {
    write(file, text)?;
    allow(file, 0o755)
}

fn allow(file: &Path, mode: u32) -> Result<(), String> {
    let mode = std::fs::Permissions::from_mode(mode);
    std::fs::set_permissions(file, mode).map_err(|error| error.to_string())
}

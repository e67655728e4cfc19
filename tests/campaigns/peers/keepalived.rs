//! The keepalived setup: VRRP moves the floating address between the planes. Only the two instances
//! decide, without a third party.

use std::path::Path;

use biplane_harness::cluster::write;
use biplane_harness::process::Process;

use super::network::{FLOATING_ADDRESS, Host, between};
use super::peer::Running;

/// Returns a plane's configuration: an advertisement every 100 ms, and a check every second (the
/// minimum), of which one failure is enough.
fn settings(plane: u8) -> String {
    let (state, priority) = if plane == 0 { ("MASTER", 150) } else { ("BACKUP", 100) };
    format!(
        "global_defs {{\n router_id plane{plane}\n vrrp_version 3\n script_user root\n enable_script_security\n}}\n\
         vrrp_script serves {{\n script \"/usr/bin/curl -fsS -o /dev/null -m 0.3 http://127.0.0.1/health\"\n \
         interval 1\n timeout 1\n fall 1\n rise 2\n}}\n\
         vrrp_instance shop {{\n state {state}\n interface eth0\n virtual_router_id 51\n priority {priority}\n \
         advert_int 0.1\n virtual_ipaddress {{\n  {FLOATING_ADDRESS}/32 dev eth0\n }}\n track_script {{\n  serves\n }}\n}}\n"
    )
}

pub(crate) fn start(dir: &Path) -> Result<Running, String> {
    let start = |plane: u8| {
        let own = dir.join(format!("keepalived-{plane}"));
        write(&own.with_extension("conf"), &settings(plane))?;
        let mut command = Host::Plane(plane).command();
        command.args(["keepalived", "--dont-fork", "--log-console", "--log-detail", "--use-file"]);
        command.arg(own.with_extension("conf"));
        for (option, ending) in
            [("--pid", "pid"), ("--vrrp_pid", "vrrp"), ("--checkers_pid", "checkers")]
        {
            command.arg(option).arg(own.with_extension(ending));
        }
        Process::start(&mut command, &own.with_extension("log"))
    };
    let holder = start(0)?;
    start(1)?;
    Ok(Running {
        endpoints: Running::moved_address(),
        // West receives nothing from east, but east still receives from west.
        oneway: vec![(Host::Plane(0), Host::Plane(1))],
        partition: between(Host::Plane(0), Host::Plane(1)).into(),
        site: Vec::new(),
        holder,
    })
}

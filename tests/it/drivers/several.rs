//! Tests two drivers that keep one name on two independent BIND servers.

use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::time::Duration;

use biplane_harness::wait::block_on;
use biplane_io::dns::ask_addresses;

use super::rig::head;
use super::server::{Daemon, LIMIT, http, run, write};
use super::{dns, reconfigure, with_groups};
use crate::evidence::TestDir;
use crate::process::{BIPLANE, Running, until};
use crate::room::in_own_namespaces;
use crate::world::World;

const PORTS: [u16; 2] = [5311, 5312];
const ADMIN: [u16; 2] = [7501, 7502];

fn answer(port: u16, address: &str) -> Result<(), String> {
    let server = ([127, 0, 0, 1], port).into();
    let found = block_on(ask_addresses(server, "shop.example.com", Duration::from_secs(5)))?;
    let found = format!("{found:?}");
    if found.contains(address) { Ok(()) } else { Err(found) }
}

fn wait_for_state(admin: u16, state: &str) {
    until(LIMIT, || {
        let shown = http(admin, "GET", "/targets", "")?;
        if shown.contains(&format!("\"{state}\"")) { Ok(()) } else { Err(shown) }
    });
}

#[test]
#[ignore = "needs root, nft and BIND"]
fn name_survives_a_cut_off_driver_and_a_lost_server() {
    in_own_namespaces(|| {
        let route = "[routes.site]\ngroup = 'site'\nupstream = { east = '127.0.0.21:80', west = '127.0.0.22:80' }\n";
        let world = World::steady_of(|text| {
            let text = with_groups(&text, &["site"]).replace("[routes.site]", "[routes.other]");
            // The switchover waits this long for the lost server.
            text.replace("verify_timeout = '5m'", "verify_timeout = '15s'") + route
        });
        let dirs = PORTS.map(|_| TestDir::new());
        let servers = [0, 1].map(|index| dns::bind_at(dirs[index].path(), PORTS[index]));
        let start = |index: usize| {
            Daemon::start(&servers[index].command(), &dirs[index].path().join("log"))
        };
        let (first, _second) = (start(0), start(1));
        let _drivers = [0, 1].map(|index| {
            let mut text = head(&world.cluster_dir(), &format!("d{index}"), ADMIN[index]);
            text += &format!(
                "[targets.dns]\nkind = 'rfc2136'\nroute = 'site'\nzone = 'example.com'\nkey = 'key'\n\
                 name = 'shop.example.com'\ninterval = '300ms'\npermission_interval = '300ms'\n\
                 server = {:?}",
                PORTS.map(|port| format!("127.0.0.1:{port}"))
            );
            let file = dirs[index].path().join("driver.toml");
            write(&file, &text);
            // The firewall tells the drivers apart by their group ID.
            Running::start(Command::new(BIPLANE).arg("driver").arg(file).gid(ADMIN[index].into()))
        });
        let all_answer = |address| PORTS.map(|port| until(LIMIT, || answer(port, address)));
        all_answer("127.0.0.21");
        wait_for_state(ADMIN[1], "in-sync");

        // Cut the second driver off from the controllers, and change the upstream. That keeps the
        // epoch, so the epoch alone cannot stop this driver from writing the old address.
        let ports = [0, 1, 2].map(|node| world.api_address(node).port().to_string()).join(", ");
        run(&format!(
            "nft 'add table ip cut; add chain ip cut out {{ type filter hook output priority 0; }}; \
             add rule ip cut out meta skgid {} tcp dport {{ {ports} }} drop'",
            ADMIN[1]
        ));
        wait_for_state(ADMIN[1], "cut-off");
        reconfigure(&world, "127.0.0.21", "127.0.0.31");
        wait_for_state(ADMIN[1], "stale");
        all_answer("127.0.0.31");
        // Two drivers that overwrite each other would give the old address now and then.
        for port in PORTS.into_iter().cycle().take(30) {
            assert_eq!(answer(port, "127.0.0.31"), Ok(()));
            std::thread::sleep(Duration::from_millis(100));
        }
        run("nft delete table ip cut");
        wait_for_state(ADMIN[1], "in-sync");

        drop(first);
        let switch = [
            "switch",
            "site",
            "--to",
            "west",
            "--forced",
            "--reason",
            "test",
            "--no-wait",
            "--key",
            "once",
        ];
        until(LIMIT, || match world.biplane(&switch) {
            (Some(0), _) => Ok(()),
            (_, output) => Err(output),
        });
        until(LIMIT, || answer(PORTS[1], "127.0.0.22"));
        wait_for_state(ADMIN[0], "partial");
        until(LIMIT, || {
            let records = world.api().get("/v1/switchovers?group=site")?.to_string();
            let named = ["\"done\"", "127.0.0.1:5311 may have an old route"];
            if named.iter().all(|text| records.contains(text)) { Ok(()) } else { Err(records) }
        });
        let _first = start(0);
        all_answer("127.0.0.22");
        wait_for_state(ADMIN[0], "in-sync");
    });
}

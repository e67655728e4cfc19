//! Tests the driver process in a cluster: its targets are independent, it survives the loss of a
//! controller, and the alarm `gateway-behind` names the target that has not followed the route.

use std::net::TcpListener;

use super::rig::head;
use super::server::{LIMIT, http, write};
use crate::evidence::TestDir;
use crate::process::{Running, until};
use crate::world::{WEST, World};

const TARGETS: &str = "
    [targets.a-hung]
    kind = 'program'
    route = 'shop'
    program = ['/bin/sh', '-c', 'sleep 600']
    timeout = '10m'
    [targets.file]
    kind = 'file'
    route = 'shop'
    template = 'template'
    file = 'route'
    [targets.typo]
    kind = 'file'
    route = 'sohp'
    template = 'template'
    file = 'never'";

#[test]
fn target_follows_route_while_another_hangs_and_controller_dies() {
    let mut world = World::steady();
    let dir = TestDir::new();
    let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let file = dir.path().join("driver.toml").display().to_string();
    write(&file, &(head(&world.cluster_dir(), "edge", port) + TARGETS));
    let (code, output) = world.biplane(&["config", "check", &file]);
    assert!(code == Some(0) && output.contains("(`template`) does not exist"), "{output}");
    write(dir.path().join("template"), "{{plane}}");
    let holds = |plane: &str| {
        until(LIMIT, || match std::fs::read_to_string(dir.path().join("route")) {
            Ok(text) if text == plane => Ok(()),
            other => Err(format!("{other:?}")),
        });
    };

    let mut driver = Running::biplane(&["driver", &file]);
    driver.wait_for_line("the cluster has no route `sohp`", LIMIT);
    holds("east");
    let mut second = Running::biplane(&["driver", &file]);
    second.wait_for_line("another driver uses", LIMIT);
    assert_eq!(second.ended(LIMIT).code(), Some(1));

    // Kill the controller that the driver follows, which is the first in its file.
    world.kill_node(0);
    until(LIMIT, || world.api().switch(WEST, "once"));
    holds("west");
    until(LIMIT, || {
        let alarms = world.api().get("/v1/alarms")?.to_string();
        let named = ["gateway-behind", "edge-a-hung", "edge-typo", "`sohp`"];
        let named = named.iter().all(|text| alarms.contains(text));
        if named { Ok(()) } else { Err(alarms) }
    });
    assert!(!world.api().get("/v1/alarms").unwrap().to_string().contains("edge-file"));
    assert!(http(port, "GET", "/readyz", "").is_err_and(|it| it.ends_with("a-hung, typo\n")));
    assert!(!dir.path().join("never").exists());
    driver.signal(rustix::process::Signal::TERM);
    assert!(driver.ended(LIMIT).success());
}

#[test]
fn target_of_a_renamed_route_raises_an_alarm_until_the_route_returns() {
    let world = World::steady_of(|text| super::with_groups(&text, &["site"]));
    let dir = TestDir::new();
    let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let file = dir.path().join("driver.toml").display().to_string();
    let target =
        "[targets.proxy]\nkind = 'file'\nroute = 'site'\ntemplate = 'template'\nfile = 'link'";
    write(&file, &(head(&world.cluster_dir(), "edge", port) + target));
    write(dir.path().join("template"), "{{plane}}");
    std::os::unix::fs::symlink("real", dir.path().join("link")).unwrap();
    let _driver = Running::biplane(&["driver", &file]);
    let alarm_is_open = |open: bool| {
        until(LIMIT, || {
            let alarms = world.api().get("/v1/alarms")?.to_string();
            let named = alarms.contains("edge-proxy is set up for the route `site`");
            if named == open { Ok(()) } else { Err(alarms) }
        });
    };
    until(LIMIT, || http(port, "GET", "/readyz", ""));
    assert_eq!(std::fs::read_to_string(dir.path().join("real")).unwrap(), "east");

    super::reconfigure(&world, "[routes.site]", "[routes.portal]");
    alarm_is_open(true);
    assert!(http(port, "GET", "/targets", "").unwrap().contains("no-route"));
    assert!(http(port, "GET", "/readyz", "").is_err());

    super::reconfigure(&world, "[routes.portal]", "[routes.site]");
    alarm_is_open(false);
    until(LIMIT, || http(port, "GET", "/readyz", ""));
}

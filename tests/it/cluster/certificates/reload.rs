//! Tests that each kind of process reloads valid certificate files, and keeps the old ones if the
//! new ones are invalid.

use biplane_net::identity::Authority;
use rustix::process::Signal;

use super::super::super::process::until;
use super::super::super::world::{EAST, LIMIT, World};
use super::super::access::admin;
use super::{
    FAR, PAST, authority, east_is_active, install, of_member, own_ca_for_gateway, presents, read,
    start_agent, wait_for_certificate_days, with_observer, with_tolerant_timers, write,
};

#[test]
fn controller_and_observer_reload_only_valid_certificates() {
    let mut world = World::steady_of(with_observer);
    world.start_observer("probe");
    let (ours, theirs) = (authority(&world), Authority::create("world").unwrap());
    let (old, new) = (read(&world, "a/member.crt"), of_member(&ours, "a", FAR));
    let elsewhere = ours.issue_member("world", "a", &[], FAR).unwrap();
    for (text, why) in [
        ("", "holds no certificate"),
        (&new.certificate[..200], "ends in the middle of a certificate"),
        (&new.certificate, "is not the key of"),
        (&of_member(&ours, "b", FAR).certificate, "is not a certificate for a.world.biplane"),
        (&elsewhere.certificate, "is not a certificate for 127.0.0.1"),
        (&of_member(&theirs, "a", FAR).certificate, "no authority in"),
        (&of_member(&ours, "a", PAST).certificate, "has expired"),
    ] {
        write(&world, "a/member.crt", text);
        world.signal_node(0, Signal::HUP);
        let line = world.node_mut(0).wait_for_line(why, LIMIT);
        assert!(
            line.contains("the changed files are not used") && line.contains("member.crt"),
            "{line}"
        );
        presents(&world, 0, &old);
    }

    // Valid files are loaded without a signal, even with the BOM and CRLF line ends of a Windows
    // editor.
    let windows = |text: &str| format!("\u{feff}{}", text.replace('\n', "\r\n"));
    write(&world, "a/member.crt", &windows(&new.certificate));
    write(&world, "a/member.key", &windows(&new.key));
    presents(&world, 0, &new.certificate);

    wait_for_certificate_days(&world, 4, 3_600..=3_650 * 10);
    install(&world, "probe/observer", &ours.issue_observer("world", "other", FAR).unwrap());
    world.observer("probe").signal(Signal::HUP);
    world.observer("probe").wait_for_line("is not a certificate for probe.observer", LIMIT);
    install(&world, "probe/observer", &ours.issue_observer("world", "probe", FAR).unwrap());
    wait_for_certificate_days(&world, 2, 3_651..=3_650 * 10);
    world.wait_until_healthy(EAST);
}

#[test]
fn agent_and_gateway_ignore_ca_that_would_lock_them_out() {
    let mut world = World::steady_of_prepared(with_tolerant_timers, own_ca_for_gateway);
    let mut agent = start_agent(&world, "east");
    let hooks = east_is_active(&world);
    let (ours, theirs) = (read(&world, "ca.crt"), Authority::create("world").unwrap().issued);
    write(&world, "east-ca.crt", &theirs.certificate);
    write(&world, "gateway-ca.crt", &theirs.certificate);
    agent.signal(Signal::HUP);
    world.gateway_process().signal(Signal::HUP);
    agent.wait_for_line("give no access to a controller", LIMIT);
    world.gateway_process_mut().wait_for_line("its changed `ca` gives no access", LIMIT);

    let token = admin(&world, &["token", "create", "second", "--role", "gateway"]);
    write(&world, "east.token", &token);
    write(&world, "east-ca.crt", &ours);
    agent.wait_for_line("authorities and token reloaded", LIMIT);
    until(LIMIT, || world.seen_on(EAST));
    write(&world, "gateway-ca.crt", &format!("{}{ours}", theirs.certificate));
    world.gateway_process_mut().wait_for_line("reloaded", LIMIT);

    assert_eq!(read(&world, "east.hooks"), hooks, "the service never stopped");
    let locked_out = |line: &&String| line.contains("lost a controller") && line.contains("TLS");
    assert_eq!(agent.output_so_far().iter().find(locked_out), None);
    assert_eq!(world.gateway_process_mut().output_so_far().iter().find(locked_out), None);
}

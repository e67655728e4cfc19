//! Tests the what-if replay, which simulates the incident in a controller's journal again, for an
//! exclusive group whose agent died together with its plane.

use super::super::super::world::{EAST, WEST, World};
use super::super::what_if::{CLOSE_MS, courses, down, journal, last};
use super::{exclusive, start_agents};

#[test]
fn replay_waits_for_lease_of_lost_agent() {
    // The replay shortens this lease by 2 s, and it must still outlast an election.
    let long_lease = |text: String| exclusive(text).replace("length = \"5s\"", "length = \"7s\"");
    let (mut world, storage, mut agents) = start_agents(World::steady_of(long_lease));
    agents[0].kill();
    let pid = std::fs::read_to_string(world.file("east.pid")).unwrap();
    let pid = pid.trim().parse().ok().and_then(rustix::process::Pid::from_raw).unwrap();
    rustix::process::kill_process(pid, rustix::process::Signal::KILL).unwrap();
    world.kill_plane(EAST);
    storage.wait_for_writes("west");
    world.wait_for_users_on(WEST);
    last(1);
    let journal = journal(&mut world);
    let (recorded, same) = courses(&world, &journal, &["--set", "mode=auto"]);
    assert!(down(&recorded).abs_diff(down(&same)) < CLOSE_MS, "{recorded} {same}");
    let (_, shorter) = courses(&world, &journal, &["--set", "groups.shop.lease.length=5s"]);
    assert!(down(&shorter) + 1_500 < down(&same), "{shorter} {same}");
}

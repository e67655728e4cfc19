//! Tests a node that runs out of file descriptors.

use std::time::Duration;

use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit};

use super::wire::idle;
use crate::process::until;
use crate::world::{EAST, LIMIT, World};

#[test]
fn descriptor_exhaustion_is_logged_once_and_causes_no_failover() {
    let mut world = World::steady();
    let victim = world.leader();
    let pid = world.node(victim).pid();
    let open = std::fs::read_dir(format!("/proc/{pid}/fd")).unwrap().count();
    let most = u64::try_from(open + 6).unwrap();
    let process = i32::try_from(pid).ok().and_then(Pid::from_raw);
    let few = Rlimit { current: Some(most), maximum: getrlimit(Resource::Nofile).maximum };
    prlimit(process, Resource::Nofile, few).unwrap();
    let crowd = idle(world.api_address(victim), 60);
    world.node_mut(victim).wait_for_line("raise the limit of open files", LIMIT);
    // The node cannot run its health checks, which must not count against the planes.
    let began = std::time::Instant::now();
    while began.elapsed() < Duration::from_secs(4) {
        world.through_gateway().is(EAST).unwrap();
    }
    let complaints = |output: &[String]| {
        output.iter().filter(|line| line.contains("limit of open files")).count()
    };
    assert_eq!(complaints(world.node_mut(victim).output_so_far()), 1);
    drop(crowd);
    until(LIMIT, || world.api_of(victim).get("/v1/status").map(drop));
    world.wait_until_healthy(EAST);
    assert_eq!(world.switchovers().len(), 0);
}

//! Checks that need the whole cluster file: probe load, size, sites, quorum and public endpoints.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::consensus::limits::PROPOSAL_BYTES;
use biplane_kernel::health::probe_rate;
use biplane_kernel::lease::{Enforcement, Exclusive};
use biplane_kernel::ledger::{Cluster, Mode};
use biplane_kernel::policy::{Presence, ProposedMove};
use biplane_model::{Endpoint, GroupName, HostName};

use super::super::limits;
use super::super::reader::Section;

/// Maximum size of the data that a log entry holds in addition to the settings, in bytes.
const ENVELOPE_BYTES: usize = 64 << 10;

pub(super) fn check(top: &Section<'_>, cluster: &Cluster) {
    let rate = probes_a_second(cluster);
    if rate > limits::PROBE_RATE.max {
        let what = format!(
            "each observer would start up to {rate} probes a second with all checks at fast_interval; the limit is {}",
            limits::PROBE_RATE.max
        );
        let place = top.place_of("services");
        top.fault(
            &place,
            "services",
            what,
            "raise fast_interval, or let services share checks of one endpoint",
        );
    }
    let bytes = serde_json::to_vec(cluster).map_or(usize::MAX, |json| json.len());
    let most = PROPOSAL_BYTES - ENVELOPE_BYTES;
    if bytes > most {
        let what = format!(
            "all settings together take {} KiB as one log entry; the limit is {} KiB",
            bytes >> 10,
            most >> 10
        );
        top.fault(&(0..0), "", what, "split the cluster, or shorten names and texts");
    }
}

/// Checks that the file's text fits a log entry. The log stores the text too, so that it can be
/// shown.
pub(super) fn check_text(top: &Section<'_>, text: &str) {
    let of = |byte: u8| match byte {
        b'"' | b'\\' | b'\n' | b'\r' | b'\t' => 2,
        0..0x20 => 6,
        _ => 1,
    };
    let bytes: usize = text.bytes().map(of).sum();
    let most = PROPOSAL_BYTES - ENVELOPE_BYTES;
    if bytes > most {
        let what = format!(
            "the text takes {bytes} bytes in a log entry, where quotes, backslashes, tabs and line ends count twice; the \
             limit is {most}"
        );
        top.fault(&(0..0), "", what, "remove comments, or split the cluster");
    }
}

/// Returns the probes per second that one observer sends at the fast check intervals, including
/// those to the controllers and to the endpoints in `references`.
fn probes_a_second(cluster: &Cluster) -> u64 {
    let [one, two] = &cluster.planes;
    let controllers =
        cluster.members.values().map(|controller| controller.member_address.endpoint());
    let references = cluster.references.values().flatten().cloned();
    let references: Vec<Endpoint> = controllers.chain(references).collect();
    let planes = [one.name.clone(), two.name.clone()];
    probe_rate(&planes, &cluster.services, &references, cluster.timing.reference_interval)
}

/// Returns all warnings, and those of them that are only notes.
pub(super) fn warnings(cluster: &Cluster) -> (Vec<String>, Vec<String>) {
    let mut notes = Vec::new();
    let mut warnings = cluster.sites_that_take_the_quorum();
    let sites = cluster.sites().len();
    let automatic = cluster.groups.values().any(|group| group.policy.mode == Mode::Auto);
    if sites < 3 {
        let mode = if automatic { "; groups with mode = \"auto\" stay where they are" } else { "" };
        warnings.push(format!(
            "automation is off: observers are at {sites} site(s), and automatic failover needs three{mode}"
        ));
    }
    let serving = cluster.serving().count();
    if serving == 1 && cluster.members.len() > 1 {
        warnings.push(
            "only one controller answers DNS and the API: while it is unreachable, gateways and resolvers keep the last answer that they got"
                .to_owned(),
        );
    }
    let mut doors = BTreeMap::new();
    for (name, route) in &cluster.routes {
        let Some(door) = &route.front_door else { continue };
        if let Some(other) = doors.insert(door, name) {
            warnings.push(format!(
                "routes.{other}.public_endpoint and routes.{name}.public_endpoint are both {door}: a gateway's listener carries \
                 one route, so Biplane would verify one route at the public endpoint of the other; give each its own"
            ));
        }
        if let Some(plane) = route.upstream.keys().find(|it| route.servers(it).any(|it| it == door))
        {
            warnings.push(format!(
                "routes.{name}.public_endpoint is the upstream of plane {plane}: Biplane would verify a switchover there, \
                 not where users connect; write the gateway's address"
            ));
        }
    }
    warnings.extend(rule_warnings(cluster));
    warnings.extend(shared_service_warnings(cluster));
    notes.extend(super::split::notes(cluster));
    notes.extend(super::notify::notes(cluster));
    warnings.extend(notes.iter().cloned());
    for (name, group) in &cluster.groups {
        let Some(exclusive) = group.exclusive else { continue };
        let (wait, devices) =
            (wait_words(name, &exclusive), device_words(cluster, name, &exclusive));
        if group.database.is_some() {
            // A guard stops the primary if its agent hangs, and the agents measure the replication.
            let has_device = cluster.devices.values().any(|device| device.serves(name));
            let devices = (has_device || exclusive.terms.keep).then_some(devices);
            notes.extend([wait.clone()].into_iter().chain(devices.clone()));
            warnings.extend([wait].into_iter().chain(devices));
            continue;
        }
        notes.extend([wait.clone(), devices.clone()]);
        warnings.extend(enforcement_warning(name, &exclusive));
        warnings.push(wait);
        if group.hooks.replication.is_none() && group.follows.is_none() {
            warnings.push(format!(
                "groups.{name} has no [groups.{name}.replication]: a switchover does not check whether the other plane has all the data; add the table if the group replicates data"
            ));
        }
        warnings.push(devices);
    }
    (warnings, notes)
}

/// Warns about services that both planes use but that run on a host of one plane. They fail with
/// that plane, which prevents an automatic failover.
fn shared_service_warnings(cluster: &Cluster) -> Vec<String> {
    let shared: BTreeSet<_> = cluster.groups.values().flat_map(|group| &group.shared).collect();
    let targets = |name| {
        let checks = cluster.services.get(name).into_iter().flat_map(|it| it.checks.values());
        checks
            .flat_map(|check| &check.targets)
            .map(|(plane, target)| (plane, &target.endpoint.host))
    };
    let own = cluster.services.keys().filter(|name| !shared.contains(name));
    let hosts: BTreeMap<_, BTreeSet<_>> =
        own.flat_map(targets).fold(BTreeMap::new(), |mut all, (plane, host)| {
            all.entry(host).or_insert_with(BTreeSet::new).insert(plane);
            all
        });
    let mut warnings = Vec::new();
    for service in &shared {
        let host = targets(service).map(|(_, host)| host).next();
        let Some((host, planes)) = host.and_then(|host| hosts.get_key_value(host)) else {
            continue;
        };
        if let [plane] = planes.iter().collect::<Vec<_>>()[..] {
            warnings.push(format!(
                "services.{service} is used by both planes, but runs on {host}, a host of {plane}: if {plane} fails, groups that use it \
                 do not fail over automatically; give each plane its own"
            ));
        }
    }
    warnings
}

/// Warns about groups that a rule would keep on their preferred plane while all other groups are on
/// theirs. Such groups cannot be drilled either.
fn rule_warnings(cluster: &Cluster) -> Vec<String> {
    let planes = cluster.planes.each_ref().map(|plane| &plane.name);
    let home = |group: &GroupName| {
        let home = cluster.groups.get(group).and_then(|it| cluster.plane_index(&it.home));
        Presence([home == Some(0), home == Some(1)])
    };
    let mut warnings = Vec::new();
    for (name, rule) in &cluster.rules {
        for group in &rule.of {
            let to = usize::from(home(group).0[0]);
            let going = ProposedMove { group, planes, to, out: false };
            if let Some(why) = rule.against(&going, home) {
                warnings.push(format!(
                    "rules.{name} keeps {group} on its preferred plane {}, also in drills, unless a person overrides the rule: {why}",
                    planes[1 - to]
                ));
            }
        }
    }
    warnings
}

/// Describes which hosts the fencing devices cut off for a group, and what happens with the other
/// hosts.
fn device_words(cluster: &Cluster, group: &GroupName, exclusive: &Exclusive) -> String {
    let serving = cluster.devices.iter().filter(|(_, device)| device.serves(group));
    let each: Vec<String> = serving
        .map(|(name, device)| {
            let hosts: Vec<&str> = device.hosts.iter().map(HostName::as_str).collect();
            let after = limits::words(exclusive.terms.stop + device.after);
            format!("{name} cuts off {} after {after}", hosts.join(", "))
        })
        .collect();
    match (each.is_empty(), exclusive.terms.keep) {
        (true, true) => format!(
            "groups.{group} has on_loss = \"keep\" and no fencing device: if a host does not respond, the service does not \
             start on the other plane until two people confirm that the host is off \
             (`biplane switch {group} --certify-fenced PLANE`); write [devices.NAME] for a device"
        ),
        (true, false) => format!("groups.{group} has no fencing device"),
        (false, keep) => {
            let others = if keep {
                "for any other host, two people must confirm that it is off"
            } else {
                "for any other host, Biplane waits until its lease has ended"
            };
            format!("groups.{group}: device {}; {others}", each.join("; device "))
        }
    }
}

/// Warns about the guarantees that an exclusive group's settings do not give.
fn enforcement_warning(name: &GroupName, exclusive: &Exclusive) -> Option<String> {
    let weak = match exclusive.enforcement {
        Enforcement::Cooperative => Some(
            "cooperative: a host that was paused as a whole runs its service after the lease has ended",
        ),
        Enforcement::Bounded => Some(
            "bounded: after its lease, a gateway may still deliver data that it had read before",
        ),
        Enforcement::Strong => None,
    };
    weak.map(|weak| {
        format!(
            "groups.{name} is {weak}; to rule out that both planes write, let the data store refuse older epochs \
             (BIPLANE_EPOCH), give each host a packet-filter fence (kernel_gate), or let fencing devices cut the hosts off"
        )
    })
}

/// Describes what an exclusive group waits for if a host does not respond.
fn wait_words(name: &GroupName, exclusive: &Exclusive) -> String {
    if exclusive.terms.keep {
        format!(
            "groups.{name}.lease.on_loss is \"keep\": while a host of the old plane does not respond, the service starts on the \
             other plane only after a fencing device has cut that host off, or two people have confirmed that it is off"
        )
    } else {
        format!(
            "groups.{name}: when a host of the old plane does not respond, Biplane waits {} before it starts the service on the other plane",
            limits::words(exclusive.terms.wait())
        )
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use biplane_kernel::ledger::{Command, Envelope, FORMAT};
    use biplane_model::{LedgerTime, MemberId, ProbeKind, WallTime};

    use super::super::super::reader::Reader;
    use super::super::parse_cluster;
    use super::*;

    const EXAMPLE: &str = include_str!("../../../config/cluster.toml");

    /// Returns the example cluster, padded through `body_contains` to serialise to exactly `bytes`
    /// bytes.
    fn example_of_size(bytes: usize) -> Cluster {
        let mut cluster = parse_cluster("cluster.toml", EXAMPLE).unwrap().cluster;
        let shorter = bytes - serde_json::to_vec(&cluster).unwrap().len();
        let checks = cluster.services.values_mut().flat_map(|service| service.checks.values_mut());
        let mut targets = checks.flat_map(|check| check.targets.values_mut());
        let page = targets.find(|target| matches!(target.kind, ProbeKind::Http(_))).unwrap();
        if let ProbeKind::Http(page) = &mut Arc::make_mut(page).kind {
            page.body_contains.push_str(&"x".repeat(shorter));
        }
        cluster
    }

    #[test]
    fn text_at_the_limit_fits_a_log_entry_despite_escaping() {
        let most = PROPOSAL_BYTES - ENVELOPE_BYTES;
        for sign in ["\"", "\t", "\u{202e}"] {
            let begin = format!("{EXAMPLE}\n# ");
            let bytes = |text: &str| serde_json::to_string(text).unwrap().len() - 2;
            let room = most - bytes(&begin);
            let text =
                begin + &sign.repeat(room / bytes(sign)) + "#" + &"#".repeat(room % bytes(sign));
            let fits = text.strip_suffix('#').expect("one too many");
            assert_eq!(
                parse_cluster("cluster.toml", fits).map(|_| ()).map_err(|e| e.to_string()),
                Ok(())
            );
            let shown =
                parse_cluster("cluster.toml", &text).expect_err("one byte too many").to_string();
            assert!(shown.contains("line ends count twice; the limit is 25100288"), "{shown}");
            let command = Command::ConfigText { version: u64::MAX, text: fits.to_owned() };
            let at = LedgerTime(u64::MAX);
            let wall = WallTime(u64::MAX);
            let by = MemberId(u64::MAX);
            let envelope = Envelope { format: FORMAT, at, wall, by, commands: vec![command] };
            assert!(envelope.encode().len() <= PROPOSAL_BYTES, "{sign:?}");
        }
    }

    #[test]
    fn settings_at_the_limit_fit_a_log_entry() {
        let most = PROPOSAL_BYTES - ENVELOPE_BYTES;
        let reported = |cluster: &Cluster| {
            let checked = |top: &Section<'_>| {
                check(top, cluster);
                Some(())
            };
            Reader::read("cluster.toml", "", checked).map_err(|faults| faults.to_string())
        };
        let largest = example_of_size(most);
        assert_eq!(reported(&largest), Ok(()));
        let shown = reported(&example_of_size(most + 1)).expect_err("one byte too many");
        assert!(shown.contains("as one log entry; the limit is 24512 KiB"), "{shown}");
        // The entry that the first leader would propose must also fit the Raft proposal limit.
        let envelope = Envelope {
            format: FORMAT,
            at: LedgerTime(u64::MAX),
            wall: WallTime(u64::MAX),
            by: MemberId(u64::MAX),
            commands: vec![Command::Configure(Box::new(largest))],
        };
        assert!(envelope.encode().len() <= PROPOSAL_BYTES);
    }
}

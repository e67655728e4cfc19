//! Tests for fencing devices, in the cluster file and in `controller.toml`.

use biplane_model::{DeviceName, GroupName};

use super::*;

/// Parses the example with an exclusive group and these devices.
fn with(lease: &str, devices: &str) -> Result<Checked, String> {
    let group = format!("kind = \"exclusive\"\nlease = {lease}");
    check(&(edited("kind = \"shared\"", &group) + devices))
}

const LEASE: &str = "{ length = \"6s\" }";

#[test]
fn device_is_read_with_its_defaults() {
    let devices = "\n[devices.rack]\nhosts = [\"db-1\", \"db-2\"]\n\
                   [devices.port]\nhosts = [\"db-3\"]\ngroups = [\"shop\"]\ntimeout = \"5s\"\nafter = \"0s\"\n";
    let cluster = with(LEASE, devices).unwrap().cluster;
    let name = |name: &str| DeviceName::new(name).unwrap();
    let rack = &cluster.devices[&name("rack")];
    let port = &cluster.devices[&name("port")];
    assert_eq!((rack.hosts.len(), rack.groups.len()), (2, 0));
    assert_eq!((rack.timeout, rack.after), (Duration::from_secs(30), Duration::from_millis(500)));
    assert_eq!((port.timeout, port.after), (Duration::from_secs(5), Duration::ZERO));
    let shop = GroupName::new("shop").unwrap();
    let other = GroupName::new("other").unwrap();
    assert!(port.serves(&shop) && !port.serves(&other) && rack.serves(&other));
}

#[test]
fn device_errors_have_specific_messages() {
    let mistakes = [
        ("hosts = []", "has no hosts"),
        ("hosts = [\"DB\"]", "devices.rack.hosts"),
        ("hosts = [\"db-1\"]\ngroups = [\"shap\"]", "did you mean `shop`"),
        ("hosts = [\"db-1\"]\nprogram = [\"/x\"]", "devices.rack.program"),
        ("hosts = [\"db-1\"]\n[devices.port]\nhosts = [\"db-1\"]", "already cuts off host `db-1`"),
    ];
    for (lines, expected) in mistakes {
        let shown = with(LEASE, &format!("\n[devices.rack]\n{lines}\n")).unwrap_err();
        assert!(shown.contains(expected), "{lines}: {shown}");
    }
    let shared = EXAMPLE.to_owned() + "\n[devices.rack]\nhosts = [\"db-1\"]\ngroups = [\"shop\"]\n";
    let shown = check(&shared).unwrap_err();
    assert!(
        shown.contains("group `shop` is shared, and only exclusive groups need fencing"),
        "{shown}"
    );
}

#[test]
fn devices_and_hosts_over_the_limit_are_rejected() {
    let devices = |count: u64| -> String {
        (0..count).map(|n| format!("\n[devices.d{n}]\nhosts = [\"h{n}\"]\n")).collect()
    };
    let hosts = |count: u64| {
        let all: Vec<String> = (0..count).map(|n| format!("\"h{n}\"")).collect();
        format!("\n[devices.d]\nhosts = [{}]\n", all.join(", "))
    };
    let most = limits::DEVICES.max;
    let most_hosts = limits::DEVICE_HOSTS.max;
    with(LEASE, &devices(most)).unwrap();
    with(LEASE, &hosts(most_hosts)).unwrap();
    for (devices, expected) in [
        (devices(most + 1), "there are 65 devices, more than 64"),
        (hosts(most_hosts + 1), "there are 1001 hosts in all devices together, more than 1000"),
    ] {
        let shown = with(LEASE, &devices).unwrap_err();
        assert!(shown.contains(expected), "{shown}");
    }
}

#[test]
fn warnings_describe_how_each_host_is_fenced() {
    let device = "\n[devices.rack]\nhosts = [\"db-1\", \"db-2\"]\n";
    let keep = "{ length = \"6s\", on_loss = \"keep\" }";
    for (lease, devices, expected) in [
        (LEASE, "", "groups.shop has no fencing device"),
        (LEASE, "", "groups.shop has no [groups.shop.replication]"),
        (
            LEASE,
            device,
            "groups.shop: device rack cuts off db-1, db-2 after 1500ms; for any other host, Biplane waits until its lease has ended",
        ),
        (keep, "", "biplane switch shop --certify-fenced PLANE"),
        (keep, device, "for any other host, two people must confirm that it is off"),
    ] {
        let warnings = with(lease, devices).unwrap().warnings.join("\n");
        assert!(warnings.contains(expected), "{expected}: {warnings}");
    }
}

#[test]
fn descriptions_of_lease_and_fencing_are_notes() {
    let checked = with(LEASE, "").unwrap();
    let [wait, devices] = &checked.notes[..] else { panic!("{:?}", checked.notes) };
    assert!(wait.contains("Biplane waits") && devices.contains("has no fencing device"));
    assert!(checked.warnings.contains(wait) && checked.warnings.contains(devices));
}

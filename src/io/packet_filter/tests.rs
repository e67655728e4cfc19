//! Tests of the commands that the packet-filter fence sends, and of their order. A script replaces
//! `nft`: it records its input, and fails on request. Real packets are counted in `tests/campaigns/fence`.
//!
//! Packets pass while a slot is both armed and granted.

use std::num::NonZeroU16;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use biplane_kernel::lease::{Holder, Renewal, Run};
use biplane_model::{Epoch, GroupName, HolderName, Moment, PlaneName};

use super::limits::{EXPIRY_MARGIN, GATE_ORDERS, NFT_OUTPUT_BYTES, NFT_TIMEOUT, SLOTS};
use super::program::Nft;
use super::slots::Slots;
use super::{GateSettings, GateStatus, KernelGate, Pass, Protocol, Way, text};

const LEASE: Duration = Duration::from_secs(4);

fn way() -> Way {
    (GroupName::new("db").expect("a name"), PlaneName::new("east").expect("a name"))
}

fn holder() -> Holder {
    Holder { name: HolderName::new("db-1").expect("a name"), run: Run(7) }
}

fn table() -> String {
    format!("biplane-db-1-{:?}", Run(7))
}

fn renewal(seq: u64) -> Renewal {
    let (group, plane) = way();
    let epoch = Epoch { generation: 1, counter: 7 };
    Renewal { holder: holder(), seq, group, plane, epoch, lease: LEASE, keep: false }
}

fn pass(address: Option<&str>) -> Pass {
    let address = address.map(|text| text.parse().expect("an address"));
    let port = NonZeroU16::new(5432).expect("a port");
    Pass { way: way(), protocol: Protocol::Tcp, address, port, allow_from: Vec::new() }
}

/// A directory with a fake `nft`. The fake records its input in the file `said`, and fails while a
/// file `fails` exists.
struct FakeNft(tempfile::TempDir);

impl FakeNft {
    fn new() -> Self {
        let place = Self(tempfile::tempdir().expect("a directory"));
        let dir = place.0.path().display().to_string();
        let script = format!(
            "#!/bin/sh\ntest -f {dir}/hangs && sleep 60\ntest -f {dir}/fails && exit 1\n\
             if test \"$1\" = list; then cat {dir}/tables; exit 0; fi\n\
             cat >> {dir}/said\ngrep -o '^table inet [^ ]*' {dir}/said | sort -u > {dir}/tables\nexit 0\n"
        );
        std::fs::write(place.nft(), script).expect("it is written");
        let mode = std::fs::Permissions::from_mode(0o755);
        std::fs::set_permissions(place.nft(), mode).expect("it may run");
        std::fs::write(place.0.path().join("tables"), "").expect("it is written");
        place
    }

    fn nft(&self) -> PathBuf {
        self.0.path().join("nft")
    }

    fn said(&self) -> String {
        std::fs::read_to_string(self.0.path().join("said")).unwrap_or_default()
    }

    fn trouble(&self, word: &str, on: bool) {
        let file = self.0.path().join(word);
        let done = if on { std::fs::write(file, "") } else { std::fs::remove_file(file) };
        done.expect("a file of this test");
    }

    /// Starts a fence, and returns it with its clock in microseconds.
    fn gate(&self) -> (KernelGate, Arc<AtomicU64>) {
        let clock = Arc::new(AtomicU64::new(1_000_000));
        let read = Arc::clone(&clock);
        let settings = GateSettings { nft: self.nft(), passes: vec![pass(Some("192.0.2.9"))] };
        let now = move || Moment::from_micros(read.load(Ordering::SeqCst));
        (KernelGate::start(&settings, &holder(), now), clock)
    }
}

/// Returns the commands that the fake has received since its recorded input was `before`.
fn news(place: &FakeNft, before: &str) -> Vec<String> {
    let output = place.said();
    let new = output.strip_prefix(before).expect("it only grows");
    new.lines().map(|line| line.replace(&format!("inet {} ", table()), "")).collect()
}

#[tokio::test]
async fn slot_opens_after_arm_and_grant_and_next_renewal_uses_another() {
    let place = FakeNft::new();
    let (gate, clock) = place.gate();
    gate.make().await.expect("it is made");
    assert_eq!(gate.status(&way()), Some(GateStatus::Closed));
    let made = place.said();
    assert_eq!(gate.arm(vec![renewal(1)]).await, vec![renewal(1)]);
    let ms = (LEASE - EXPIRY_MARGIN).as_millis();
    assert_eq!(
        news(&place, &made),
        [
            "flush set way0-granted-0".to_owned(),
            "flush set way0-armed-0".to_owned(),
            format!("add element way0-armed-0 {{ tcp timeout {ms}ms }}"),
        ]
    );
    assert_eq!(gate.status(&way()), Some(GateStatus::Closed), "armed alone lets nothing pass");
    let armed = place.said();
    assert_eq!(gate.grant(vec![renewal(1)]).await, vec![renewal(1)]);
    assert_eq!(
        news(&place, &armed),
        [format!("add element way0-granted-0 {{ tcp timeout {ms}ms }}")]
    );
    assert_eq!(gate.status(&way()), Some(GateStatus::Open));
    let granted = place.said();
    gate.arm(vec![renewal(2)]).await;
    assert_eq!(news(&place, &granted)[0], "flush set way0-granted-1", "what is open stays open");
    clock.fetch_add(5_000_000, Ordering::SeqCst);
    assert_eq!(gate.status(&way()), Some(GateStatus::Closed), "its time is over");
    let before = place.said();
    gate.close(way()).await.expect("it is closed");
    assert_eq!(news(&place, &before).len(), 2 * SLOTS);
    assert!(gate.grant(vec![renewal(2)]).await.is_empty(), "a grant that comes late opens nothing");
    assert_eq!(news(&place, &before).len(), 2 * SLOTS);
}

#[tokio::test]
async fn new_epoch_is_not_armed_until_way_is_closed() {
    let place = FakeNft::new();
    let (gate, _) = place.gate();
    gate.arm(vec![renewal(1)]).await;
    gate.grant(vec![renewal(1)]).await;
    gate.starts(&way(), Some(renewal(1).epoch));
    let next = Renewal { epoch: renewal(1).epoch.next(), ..renewal(2) };
    assert!(gate.arm(vec![next.clone()]).await.is_empty(), "what acts at the old one may run");
    gate.close(way()).await.expect("it is closed");
    assert_eq!(gate.arm(vec![next.clone()]).await, vec![next]);
}

#[tokio::test]
async fn nft_failure_withholds_renewals_and_grants_of_fenced_groups() {
    let place = FakeNft::new();
    let (gate, clock) = place.gate();
    place.trouble("fails", true);
    assert!(gate.make().await.is_err());
    assert!(gate.arm(vec![renewal(1)]).await.is_empty());
    let other = Renewal { group: GroupName::new("web").expect("a name"), ..renewal(1) };
    assert_eq!(gate.arm(vec![renewal(1), other.clone()]).await, vec![other.clone()]);
    assert_eq!(gate.status(&way()), Some(GateStatus::Failed));
    place.trouble("fails", false);
    assert_eq!(gate.arm(vec![renewal(2), other.clone()]).await.len(), 2);
    place.trouble("fails", true);
    assert_eq!(gate.grant(vec![renewal(2), other.clone()]).await, vec![other]);
    assert!(gate.close(way()).await.is_err(), "what was armed may be in force");
    clock.fetch_add(5_000_000, Ordering::SeqCst);
    gate.close(way()).await.expect("it has run out by itself");
    assert!(gate.failures() >= 4);
}

#[tokio::test]
async fn hanging_nft_is_killed_and_renewal_is_not_armed() {
    let place = FakeNft::new();
    let (gate, _) = place.gate();
    gate.make().await.expect("it is made");
    place.trouble("hangs", true);
    let began = std::time::Instant::now();
    assert!(gate.arm(vec![renewal(1)]).await.is_empty());
    assert!(began.elapsed() >= NFT_TIMEOUT);
    place.trouble("hangs", false);
    assert!(gate.grant(vec![renewal(1)]).await.is_empty());
}

#[tokio::test]
async fn removed_table_is_recreated_closed() {
    let place = FakeNft::new();
    let (gate, _) = place.gate();
    gate.arm(vec![renewal(1)]).await;
    gate.grant(vec![renewal(1)]).await;
    std::fs::write(place.nft().with_file_name("said"), "").expect("it is written");
    std::fs::write(place.nft().with_file_name("tables"), "").expect("it is written");
    // Make the fake reject commands for a missing table, as `nft` does.
    let dir = place.0.path().display().to_string();
    let script = std::fs::read_to_string(place.nft()).expect("it is read").replacen(
        "cat >>",
        &format!("text=$(cat); case \"$text\" in flush*) grep -q . {dir}/tables || exit 1;; esac\necho \"$text\" >>"),
        1,
    );
    std::fs::write(place.nft(), script).expect("it is written");
    assert!(gate.arm(vec![renewal(2)]).await.is_empty(), "it was gone");
    assert!(place.said().contains("counter drop"), "and is made anew: {}", place.said());
    assert_eq!(gate.arm(vec![renewal(3)]).await, vec![renewal(3)]);
}

#[tokio::test]
async fn nft_output_is_truncated_to_limit() {
    let place = FakeNft::new();
    let line = "table inet biplane-db-1-x\n";
    let listing = line.repeat(4 * NFT_OUTPUT_BYTES / line.len());
    std::fs::write(place.nft().with_file_name("tables"), listing).expect("it is written");
    let listed = Nft(place.nft()).tables("biplane-").await;
    assert_eq!(listed.map(|output| output.len()), Ok(NFT_OUTPUT_BYTES));
}

#[tokio::test]
async fn own_table_is_found_behind_a_long_listing_of_other_tables() {
    let place = FakeNft::new();
    let other = format!("table inet {}\n", "x".repeat(200));
    let own = format!("table inet {}\n", table());
    let listing = other.repeat(4 * NFT_OUTPUT_BYTES / other.len()) + &own;
    std::fs::write(place.nft().with_file_name("tables"), listing).expect("it is written");
    assert_eq!(Nft(place.nft()).tables(&text::prefix("db-1")).await, Ok(own));
}

#[tokio::test]
async fn requests_beyond_queue_capacity_are_not_lost() {
    let place = FakeNft::new();
    let (gate, _) = place.gate();
    let all = (0..=GATE_ORDERS as u64).map(|seq| gate.arm(vec![renewal(seq)]));
    let all = futures_util::future::join_all(all).await;
    assert!(all.iter().all(|armed| armed.len() == 1), "none is lost");
}

#[test]
fn slots_are_reused_in_turn_except_newest_granted_slot() {
    let mut slots = Slots::new();
    let at = Moment::from_micros(9);
    for seq in 1..=20_u64 {
        let slot = slots.next();
        slots.arming(slot);
        assert_eq!(slots.of(seq), None);
        slots.armed(slot, seq, at);
        assert_eq!(slots.of(seq), Some(slot));
        // Every fourth renewal is granted.
        if seq % 4 == 1 {
            slots.granted(slot);
        }
        assert!(slots.is_open(Moment::ZERO), "renewal {seq}");
    }
    assert_eq!(slots.of(16), None, "its slot was needed");
    assert!(slots.of(17).is_some(), "it was granted last");
    assert!(!slots.is_open(at));
    slots.forget();
    assert_eq!((slots.of(17), slots.end()), (None, at));
}

#[test]
fn only_this_holders_old_tables_are_deleted() {
    let prefix = text::prefix("a");
    let run = |run: u128| format!("{:?}", Run(run));
    let own = format!("biplane-a-{}", run(2));
    let old = format!("biplane-a-{}", run(1));
    let other = format!("biplane-a-b-{}", run(1));
    let listed =
        format!("table inet filter\ntable inet {own}\ntable inet {other}\ntable inet {old}\n");
    assert_eq!(text::leftover_tables(&listed, &prefix, &own), [old.as_str()]);
    assert!(text::is_listed(&listed, &own) && !text::is_listed(&listed, "biplane"));
}

#[test]
fn rules_filter_both_directions_at_each_relevant_hook() {
    let of = |address| text::make("t", &[(0, pass(address))], &["old"]);
    let store = of(Some("192.0.2.9"));
    for rule in [
        "ip daddr 192.0.2.9 tcp dport 5432 goto way0",
        "ip saddr 192.0.2.9 tcp sport 5432 goto way0",
    ] {
        assert_eq!(store.matches(rule).count(), 3, "{store}");
    }
    let refused = "return\nmeta l4proto tcp counter reject with tcp reset\ncounter drop\n}";
    assert!(store.contains(refused), "what passes by no slot is held back: {store}");
    assert!(!store.contains("ct state"), "nothing lets old connections by: {store}");
    assert!(of(Some("2001:db8::1")).contains("ip6 daddr 2001:db8::1 tcp dport 5432 goto way0"));
    let own = of(None);
    let (input, output) = own.split_once("hook output").expect("both hooks");
    assert!(input.contains("\ntcp dport 5432 goto way0") && output.starts_with(" priority"));
    assert!(output.contains("\ntcp sport 5432 goto way0") && !output.contains("dport"));
    assert!(own.ends_with("delete table inet old\n"));
}

#[test]
fn allowed_sources_pass_in_both_directions_before_the_lease_is_looked_at() {
    let networks = [("198.51.100.0", 24), ("2001:db8::7", 128)];
    let allow_from = networks.map(|(address, bits)| (address.parse().unwrap(), bits)).to_vec();
    let of = |address| {
        text::make("t", &[(0, Pass { allow_from: allow_from.clone(), ..pass(address) })], &[])
    };
    let own = of(None);
    for (port, client) in [("dport", "saddr"), ("sport", "daddr")] {
        let rules = format!(
            "tcp {port} 5432 ip {client} 198.51.100.0/24 accept\n\
             tcp {port} 5432 ip6 {client} 2001:db8::7/128 accept\n\
             tcp {port} 5432 goto way0"
        );
        assert!(own.contains(&rules), "{own}");
    }
    let store = of(Some("192.0.2.9"));
    assert!(store.contains("ip daddr 192.0.2.9 tcp dport 5432 ip saddr 198.51.100.0/24 accept"));
    assert!(!store.contains("ip6"), "{store}");
}

//! Tests drivers that share one Route 53 account, against the emulator ministack behind a proxy
//! that applies the documented limits.
//!
//! | variable | meaning |
//! |---|---|
//! | `BIPLANE_NAMES` | the number of names; default: 100 |
//! | `BIPLANE_ZONES` | the number of hosted zones that they are spread over; default: 1 |
//! | `BIPLANE_REST` | seconds for which the drivers are watched after the switchover; default: 12 |
//! | `BIPLANE_FIGURES` | a file to which the results are written |

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use biplane_drivers::Accounts;
use biplane_kernel::driver::{Failure, Observed, Wanted};
use biplane_model::RouteEntry;
use biplane_net::names::Names;
use biplane_runtime::config::parse_driver;
use serde_json::{Value, json};

use super::rig::head;
use super::route53::{
    create_zone, proxy_command, proxy_is_up, records, start_emulator, target, write_credentials,
};
use super::server::{Daemon, IPS, LIMIT, http, write};
use super::{setting, with_groups};
use crate::evidence::TestDir;
use crate::process::{Running, until};
use crate::room::in_own_namespaces;
use crate::world::{WEST, World};

const ADMIN: [u16; 3] = [7501, 7502, 7503];
/// The pause between polls. It is long because each poll takes CPU time from the drivers.
const POLL: Duration = Duration::from_millis(200);

struct Account {
    dir: PathBuf,
    _servers: [Daemon; 2],
}

/// Counts from the proxy's log. `throttled` counts every request that was refused for a limit.
#[derive(Clone, Copy, Default)]
struct Usage {
    requests: u64,
    changes: u64,
    throttled: u64,
}

impl Account {
    fn start(dir: &Path) -> Self {
        let text = dir.to_str().unwrap();
        write_credentials(text, true);
        let proxy = Daemon::start(&proxy_command("throttle", text), &dir.join("proxy.log"));
        let account = Self { dir: dir.to_owned(), _servers: [start_emulator(dir), proxy] };
        until(LIMIT, proxy_is_up);
        account
    }

    /// Returns the usage since the last call.
    fn usage(&self) -> Usage {
        let file = self.dir.join("requests");
        let old = self.dir.join("counted");
        let log = std::fs::rename(file, &old).and_then(|()| std::fs::read_to_string(old));
        let mut usage = Usage::default();
        for (changes, result) in log.unwrap_or_default().lines().filter_map(|it| it.split_once(' '))
        {
            usage.requests += 1;
            usage.changes += changes.parse::<u64>().unwrap();
            usage.throttled += u64::from(result != "accepted");
        }
        usage
    }
}

fn all_in_sync(plane: &str) -> bool {
    ADMIN.iter().all(|port| {
        let shown = http(*port, "GET", "/targets", "").unwrap_or_default();
        let shown: Value = serde_json::from_str(&shown).unwrap_or_default();
        let is_done = |it: &Value| it["state"] == "in-sync" && it["plane"] == plane;
        shown["targets"].as_object().is_some_and(|targets| targets.values().all(is_done))
    })
}

#[test]
#[ignore = "needs namespaces and ministack"]
fn three_drivers_move_many_names_within_the_rate_limit() {
    in_own_namespaces(|| {
        let names = setting("BIPLANE_NAMES").unwrap_or(100) as usize;
        let rest = setting("BIPLANE_REST").unwrap_or(12);
        let dir = TestDir::new();
        let account = Account::start(dir.path());
        let world = World::steady_of(|text| with_groups(&text, &["site"]));
        let zones = 0..setting("BIPLANE_ZONES").unwrap_or(1);
        let zones: Vec<String> = zones.map(|at| create_zone(&format!("z{at}.example"))).collect();
        let mut targets = String::new();
        for name in 0..names {
            let zone = name % zones.len();
            let keys = target(&zones[zone], &format!("shop-{name}.z{zone}.example"));
            let _ = writeln!(targets, "[targets.t{name}]\nroute = 'site'\n{keys}");
        }
        let _drivers = ADMIN.map(|port| {
            let name = format!("d{port}");
            let file = dir.path().join(format!("{name}.toml"));
            let head =
                head(&world.cluster_dir(), &name, port).replace("'driver'", &format!("'{name}'"));
            write(&file, &(head + &targets));
            Running::biplane(&["driver", file.to_str().unwrap()])
        });
        let api = world.api();
        let mut alarms = BTreeSet::new();
        let mut wait_until = |limit: Duration, done: &dyn Fn() -> bool| {
            let began = Instant::now();
            while !done() {
                assert!(began.elapsed() < limit, "{:?}", http(ADMIN[0], "GET", "/targets", ""));
                let open = api.get("/v1/alarms").unwrap_or_default();
                let open = open.as_array().into_iter().flatten();
                alarms.extend(open.map(|alarm| format!("{} {}", alarm["kind"], alarm["subject"])));
                std::thread::sleep(POLL);
            }
        };
        wait_until(LIMIT, &|| all_in_sync("east"));

        account.usage();
        let began = Instant::now();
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
        wait_until(LIMIT, &|| world.biplane(&switch).0 == Some(0));
        let on_west = |zone: &String| records(zone).unwrap().matches(IPS[WEST]).count();
        wait_until(LIMIT, &|| zones.iter().map(on_west).sum::<usize>() == names);
        let moved = began.elapsed();
        wait_until(LIMIT, &|| all_in_sync("west"));
        let (confirmed, switching) = (began.elapsed(), account.usage());

        let began = Instant::now();
        wait_until(Duration::MAX, &|| began.elapsed().as_secs() >= rest);
        let resting = account.usage();
        let figures = format!(
            "{names} names in {} zones: moved after {moved:.1?}, confirmed by all drivers after {confirmed:.1?}, \
             with {} requests, {} of them refused\n{rest} s at rest: {} requests, {} changes, {} refused\nalarms: {alarms:?}\n",
            zones.len(),
            switching.requests,
            switching.throttled,
            resting.requests,
            resting.changes,
            resting.throttled,
        );
        if let Some(file) = std::env::var_os("BIPLANE_FIGURES") {
            std::fs::write(file, &figures).unwrap();
        }
        assert!(!alarms.iter().any(|alarm| alarm.contains("gateway-")), "{figures}");
        // At rest, the drivers may use a fifth of Route 53's 10 requests and 100 changes a second.
        assert!(resting.requests <= 2 * rest && resting.changes <= 20 * rest, "{figures}");
    });
}

#[test]
#[ignore = "needs namespaces and ministack"]
fn refused_or_changed_name_does_not_fail_the_others_in_its_batch() {
    in_own_namespaces(|| {
        let dir = TestDir::new();
        let account = Account::start(dir.path());
        let zone = create_zone("example.com");
        let mut text = "name = 'd'\nowner = 'world'\ncontrollers = ['127.0.0.1:1']\nca = 'ca'\n\
                        token = 'token'\ndata_dir = 'data'\n"
            .to_owned();
        for (index, name) in ["changed", "denied", "shop", "shop-2"].iter().enumerate() {
            let keys = target(&zone, &format!("{name}.example.com"));
            let _ = writeln!(text, "[targets.t{index}]\nroute = 'site'\n{keys}");
        }
        let settings = parse_driver(&dir.path().join("driver.toml"), &text).unwrap();
        let (mut accounts, names) = (Accounts::for_driver(), Names::of_servers(&[]));
        let targets =
            settings.targets.iter().map(|it| it.open_in(&mut accounts, dir.path(), &names));
        let targets: Vec<_> = targets.collect();
        let entry = json!({
            "group": "site", "plane": "east", "epoch": "1.1", "on_switch": "cut",
            "upstream": { "east": "127.0.0.11:80", "west": "127.0.0.12:80" },
        });
        let entry: RouteEntry = serde_json::from_value(entry).unwrap();
        let route = Wanted::of("world", &settings.targets[0].route, &entry).unwrap();
        let empty = Observed::default();
        tokio::runtime::Runtime::new().unwrap().block_on(async {
            targets[0].apply(&route, &empty).await.unwrap();
            let write = |index: usize| targets[index].apply(&route, &empty);
            let results = tokio::join!(write(0), write(1), write(2), write(3));
            assert!(
                matches!(results, (Err(Failure::Newer), Err(Failure::Denied(_)), Ok(()), Ok(()))),
                "{results:?}"
            );
            let check = |index: usize| targets[index].check(&route);
            let results = tokio::join!(check(1), check(2), check(3));
            assert!(matches!(results, (Err(Failure::Denied(_)), Ok(()), Ok(()))), "{results:?}");
            account.usage();
            let read = |index: usize| targets[index].observe(&route);
            let (a, b, c, d) = tokio::join!(read(0), read(1), read(2), read(3));
            assert_eq!([a, b, c, d].map(|seen| seen.unwrap().matches), [true, false, true, true]);
            assert_eq!(account.usage().requests, 1, "the targets share one listing");
        });
    });
}

//! Tests of fencing programs, with real processes.

use std::path::Path;
use std::time::Instant;

use biplane_model::{Epoch, GroupName, PlaneName};

use super::*;

const PATIENCE: Duration = Duration::from_secs(30);

fn orders() -> Vec<FenceOrder> {
    let order = |group: &str, fence| FenceOrder {
        group: GroupName::new(group).unwrap(),
        plane: PlaneName::new("east").unwrap(),
        epoch: Epoch { generation: 1, counter: 7 },
        fence,
    };
    vec![order("ledger", 120), order("mail", 121)]
}

async fn cut_off(program: &[&str], timeout: Duration) -> Result<String, String> {
    let device = DeviceName::new("rack").unwrap();
    let host = HostName::new("db-1").unwrap();
    let program = program.iter().map(|word| (*word).to_owned()).collect();
    let devices = Devices::new([(device.clone(), program)].into());
    devices.cut_off((&device, &host), &orders(), timeout).await.map_err(|error| error.to_string())
}

async fn shell(script: &str) -> Result<String, String> {
    cut_off(&["/bin/sh", "-c", script], PATIENCE).await
}

#[tokio::test]
async fn program_gets_host_and_fencing_requests_in_environment() {
    let reported = shell("env | grep ^BIPLANE_ | sort").await.unwrap();
    assert_eq!(
        reported,
        "BIPLANE_DEADLINE_MS=30000 BIPLANE_DEVICE=rack BIPLANE_EPOCH=1.7 1.7 BIPLANE_FENCE=120 121 \
         BIPLANE_GROUP=ledger mail BIPLANE_HOST=db-1 BIPLANE_PLANE=east east"
    );
}

#[tokio::test]
async fn only_exit_status_0_means_host_is_cut_off() {
    let refused = shell("echo 'chassis power is on' >&2; exit 3").await;
    assert_eq!(refused, Err("`/bin/sh`: exit status 3: chassis power is on".to_owned()));
    let killed = shell("kill -9 $$").await;
    assert_eq!(killed, Err("`/bin/sh`: killed by signal 9".to_owned()));
    let none = cut_off(&["/nowhere/fence"], PATIENCE).await.unwrap_err();
    assert!(none.contains("`/nowhere/fence` does not start"), "{none}");
    let unnamed = cut_off(&[], PATIENCE).await.unwrap_err();
    assert!(unnamed.contains("[devices.rack] program"), "{unnamed}");
}

#[tokio::test]
async fn only_tail_of_output_is_retained() {
    let output =
        shell("i=0; while [ $i -lt 3000 ]; do echo line $i; i=$((i + 1)); done").await.unwrap();
    assert_eq!(output.chars().count(), limits::SAID_CHARS);
    assert!(output.ends_with("line 2998 line 2999"), "{output}");
    let much = "head -c 100000 /dev/zero | tr '\\0' x; head -c 300 /dev/zero | tr '\\0' y";
    let output = shell(much).await.unwrap();
    assert_eq!((output.matches('x').count(), output.matches('y').count()), (100, 300));
}

/// After the deadline, no process may remain that could report a result or cut off a host later.
#[tokio::test]
async fn program_and_its_children_are_killed_at_deadline() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("pid");
    let script = format!("sleep 600 & echo $! > {}; echo asked; wait", file.display());
    let began = Instant::now();
    let late = cut_off(&["/bin/sh", "-c", &script], Duration::from_secs(2)).await;
    assert_eq!(late, Err("`/bin/sh`: killed at its deadline of 2000 ms: asked".to_owned()));
    assert!(began.elapsed() < Duration::from_secs(300), "it did not wait for `sleep`");
    let pid = std::fs::read_to_string(&file).unwrap();
    let stat = Path::new("/proc").join(pid.trim()).join("stat");
    // The killed process is a zombie until its new parent reaps it.
    let gone = || std::fs::read_to_string(&stat).map_or(true, |stat| stat.contains(") Z "));
    while !gone() {
        assert!(began.elapsed() < PATIENCE, "what it started lives on");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

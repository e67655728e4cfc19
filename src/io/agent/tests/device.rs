//! Tests of the watchdog. A plain file replaces the device and records the writes.

use std::time::Duration;

use crate::agent::{Watchdog, WatchdogState};

#[test]
fn watchdog_opens_on_first_pet_and_disarms_with_magic_close() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("watchdog");
    let missing = Watchdog::at(&path, Duration::from_secs(7)).expect_err("it is not there");
    assert!(missing.to_string().contains("load its driver"), "{missing}");
    std::fs::write(&path, "").expect("it is mine");
    let written = || std::fs::read(&path).expect("it is there");
    let mut device = Watchdog::at(&path, Duration::from_secs(7)).expect("it is there");
    device.disarm().expect("nothing is to be done");
    assert_eq!((written(), device.state()), (Vec::new(), WatchdogState::Closed));
    for _ in 0..2 {
        device.pet().expect("it is written");
    }
    assert_eq!((written(), device.state()), (b"\0\0".to_vec(), WatchdogState::Open));
    device.disarm().expect("it is written");
    assert_eq!((written(), device.state()), (b"\0\0V".to_vec(), WatchdogState::Closed));
    std::fs::remove_file(&path).expect("it is mine");
    device.pet().expect_err("it is gone");
    assert_eq!(device.state(), WatchdogState::Failed);
}

//! Tests of schedules, including daylight saving changes and leap years.

use super::*;

fn schedule(at: &str, zone: &str) -> Schedule {
    let written =
        ScheduleSpec { at: at.to_owned(), zone: zone.to_owned(), ..ScheduleSpec::default() };
    Schedule::read(&written).unwrap_or_else(|faults| panic!("{faults:?}"))
}

fn wall(text: &str) -> WallTime {
    let at: Timestamp = text.parse().expect("a good time");
    WallTime(u64::try_from(at.as_millisecond()).expect("after 1970"))
}

/// Returns the next `count` scheduled times after `after`, in UTC.
fn next(at: &str, zone: &str, after: &str, count: usize) -> Vec<String> {
    let schedule = schedule(at, zone);
    let mut from = wall(after);
    let mut step = || {
        from = schedule.next(from).expect("it comes again");
        from.to_string().replace(":00.000Z", "Z")
    };
    (0..count).map(|_| step()).collect()
}

#[test]
fn time_skipped_by_daylight_saving_fires_once_after_the_gap() {
    // Europe/Berlin goes from 02:00 to 03:00 on 2026-03-29, at 01:00 UTC.
    let found = next("30 2 * * *", "Europe/Berlin", "2026-03-27T12:00:00Z", 4);
    assert_eq!(
        found,
        ["2026-03-28T01:30Z", "2026-03-29T01:30Z", "2026-03-30T00:30Z", "2026-03-31T00:30Z"]
    );
    // The skipped 02:30 moves to 03:30, which is also scheduled, and fires only once.
    let found = next("30 2,3 * * *", "Europe/Berlin", "2026-03-28T12:00:00Z", 3);
    assert_eq!(found, ["2026-03-29T01:30Z", "2026-03-30T00:30Z", "2026-03-30T01:30Z"]);
}

#[test]
fn repeated_local_time_fires_only_at_first_occurrence() {
    // Europe/Berlin goes from 03:00 back to 02:00 on 2026-10-25, at 01:00 UTC.
    let found = next("30 2 * * *", "Europe/Berlin", "2026-10-24T12:00:00Z", 2);
    assert_eq!(found, ["2026-10-25T00:30Z", "2026-10-26T01:30Z"]);
    let found = next("*/30 * * * *", "Europe/Berlin", "2026-10-25T00:00:00Z", 3);
    assert_eq!(found, ["2026-10-25T00:30Z", "2026-10-25T02:00Z", "2026-10-25T02:30Z"]);
}

#[test]
fn cron_fields_follow_crontab_semantics() {
    let after = "2026-12-20T11:31:00Z";
    for (at, expected) in [
        ("0 3 * * tue", "2026-12-22T03:00Z"),
        ("0 3 * * 0", "2026-12-27T03:00Z"),
        ("0 3 * * 7", "2026-12-27T03:00Z"),
        ("0 3 * * Mon-Fri", "2026-12-21T03:00Z"),
        ("*/15 * * * *", "2026-12-20T11:45Z"),
        ("31,32 11 * * *", "2026-12-20T11:32Z"),
        ("5/20 9-17/4 * * *", "2026-12-20T13:05Z"),
        // If both day fields are restricted, either may match.
        ("0 0 13 * fri", "2026-12-25T00:00Z"),
        ("0 0 1 jan *", "2027-01-01T00:00Z"),
        ("0 0 29 2 *", "2028-02-29T00:00Z"),
    ] {
        assert_eq!(next(at, "UTC", after, 1), [expected], "{at}");
    }
}

#[test]
fn all_schedule_errors_are_reported_together() {
    for (at, words) in [
        ("0 3 * *", "has 4 fields"),
        ("60 3 * * *", "`60` is no minute: write 0 to 59"),
        ("0 3 0 * *", "no day of the month"),
        ("0 3 * * fry", "no day of the week"),
        ("0 5-3 * * *", "ends before it begins"),
        ("*/0 3 * * *", "a step is a number above 0"),
        ("0 3 30 2 *", "never comes"),
    ] {
        let written =
            ScheduleSpec { at: at.to_owned(), zone: "UTC".to_owned(), ..ScheduleSpec::default() };
        let faults = Schedule::read(&written).expect_err(at);
        assert!(faults.len() == 1 && faults[0].what.contains(words), "{at}: {faults:?}");
    }
    let window = |from: &str, to: &str| Window { from: from.to_owned(), to: to.to_owned() };
    let written = ScheduleSpec {
        at: "x".to_owned(),
        zone: "Europe/Atlantis".to_owned(),
        only: vec![window("2026-13-01", "2026-12-02")],
        except: vec![window("2026-12-02", "2026-12-02")],
    };
    let faults = Schedule::read(&written).expect_err("nothing is right");
    let keys: Vec<&str> = faults.iter().map(|fault| fault.key).collect();
    assert_eq!(keys, ["at", "zone", "only", "except"], "{faults:?}");
}

#[test]
fn date_ranges_use_local_time_of_schedule() {
    let window = |from: &str, to: &str| Window { from: from.to_owned(), to: to.to_owned() };
    let written = ScheduleSpec {
        at: "0 3 * * *".to_owned(),
        zone: "Europe/Berlin".to_owned(),
        only: vec![window("2026-12-01", "2027-02-01")],
        except: vec![window("2026-12-20", "2027-01-07T12:00")],
    };
    let schedule = Schedule::read(&written).expect("it is right");
    assert_eq!(schedule.barred(wall("2026-12-19T22:59:59Z")), None);
    let output = schedule.barred(wall("2026-12-19T23:00:00Z")).expect("it is the 20th there");
    assert_eq!(output, "`except` has 2026-12-20 to 2027-01-07T12:00");
    assert_eq!(schedule.barred(wall("2027-01-07T11:00:00Z")), None);
    let output = schedule.barred(wall("2027-02-01T02:00:00Z")).expect("only until then");
    assert!(output.legacy().contains("`only`"), "{output}");
    assert_eq!(schedule.local(wall("2026-12-22T02:00:00Z")), "Tue 2026-12-22 03:00 CET");
}

#[test]
fn crontab_short_forms_expand_to_five_fields() {
    let after = "2026-12-20T11:31:00Z";
    for (short, expected) in [
        ("@hourly", "2026-12-20T12:00Z"),
        ("@daily", "2026-12-21T00:00Z"),
        ("@Weekly ", "2026-12-27T00:00Z"),
        ("@monthly", "2027-01-01T00:00Z"),
        ("@yearly", "2027-01-01T00:00Z"),
    ] {
        assert_eq!(next(in_full(short), "UTC", after, 1), [expected], "{short}");
    }
    let written = ScheduleSpec {
        at: "@reboot".to_owned(),
        zone: "UTC".to_owned(),
        ..ScheduleSpec::default()
    };
    let faults = Schedule::read(&written).expect_err("it is no time of the calendar");
    assert!(faults[0].what.contains("@weekly"), "{faults:?}");
}

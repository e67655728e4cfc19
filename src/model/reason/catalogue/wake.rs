//! Reasons about a standby plane that is scaled down, and about waking it.

use super::entry::{Entry, build, catalogue};

catalogue! {
    hold_target_asleep(plane) = "{plane} is asleep";
    hold_target_waking(plane) = "{plane} is waking, and takes no users until it is healthy";
    waking_alarm(group, failure) =
        "{group} could not fail over now: {failure}; repair that, then test it with `biplane drill start {group}`"
        => "{group} is not ready to fail over: {failure}; repair that, then test it with `biplane drill start {group}`";
    waking_alarm_in_outage(group, failure, plane) =
        "{group} cannot fail over: {failure}; scale {plane} up yourself, and the failover goes on; Biplane keeps trying too";
    waking_done(plane, took_ms) = "{plane} is awake[ after {took_ms:spoken}]";
    waking_failed(plane, why) = "the waking of {plane} failed: {why}";
    waking_hook_failed(text) = "hook `wake`: {text}";
    waking_hook_late(within_ms) = "hook `wake` did not succeed within {within_ms:span}";
    waking_started(plane, why) = "waking {plane}[: {why}]";
    waking_too_slow(within_ms, health) = "it was not healthy within {within_ms:span} ({health})";
}

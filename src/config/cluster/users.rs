//! Parses the keys of a group that act on what its users get: `max_errors`, `when_slow`, `fallback` and `both_planes_write`.

use biplane_kernel::ledger::{Group, Mode, WhenSlow};

use super::super::limits;
use super::super::reader::Section;

pub(super) fn read_max_errors(group: &Section<'_>) -> Option<u8> {
    let percent = group.has("max_errors").then(|| group.number("max_errors", &limits::MAX_ERRORS));
    percent.flatten().and_then(|percent| u8::try_from(percent).ok())
}

pub(super) fn read_when_slow(group: &Section<'_>, mode: Mode) -> Option<WhenSlow> {
    let words = [("stay", None), ("ask", Some(WhenSlow::Ask)), ("auto", Some(WhenSlow::Auto))];
    let when_slow = group.choice("when_slow", &words);
    if when_slow == Some(WhenSlow::Auto) && mode == Mode::Ask {
        let what = "\"auto\" works only with mode = \"auto\", and the mode is \"ask\"".to_owned();
        let write = "write mode = \"auto\", or when_slow = \"ask\"";
        group.fault(&group.place_of("when_slow"), "when_slow", what, write);
    }
    when_slow
}

/// Refuses the keys in a group for which they could never act.
pub(super) fn check(group: &Section<'_>, settings: &Group) {
    let Group { policy, hooks, two_persons, split, .. } = settings;
    let exclusive = settings.exclusive.is_some();
    let refuse = |key: &str, why: &str| {
        group.fault(&group.place_of(key), key, why.to_owned(), "leave this out");
    };
    if policy.max_errors.is_some() && exclusive {
        refuse("max_errors", "needs both planes to answer users, and this group is exclusive");
    }
    if settings.both_planes_write && exclusive {
        refuse("both_planes_write", "contradicts an exclusive group, which runs on one plane");
    }
    if settings.no_fallback && exclusive {
        refuse("fallback", "has no effect: no request reaches the standby of an exclusive group");
    } else if settings.no_fallback {
        let uses_standby = [
            ("max_errors", policy.max_errors.is_some()),
            ("when_slow", policy.when_slow.is_some()),
            ("split", !split.is_empty()),
            ("both_planes_write", settings.both_planes_write),
        ];
        for (key, _) in uses_standby.into_iter().filter(|(_, is_set)| *is_set) {
            refuse(key, "sends requests to the other plane, which `fallback = false` forbids");
        }
    }
    if policy.when_slow.is_none() {
        return;
    }
    if exclusive {
        refuse("when_slow", "needs a gradual shift, which an exclusive group cannot have");
    } else if hooks.before.is_some() {
        refuse(
            "when_slow",
            "needs a gradual shift, which a group with a hook `before` cannot have",
        );
    } else if !split.is_empty() {
        refuse("when_slow", "needs one active plane, and with `split` both are active");
    } else if *two_persons {
        refuse("when_slow", "needs a gradual shift, which a group with `two_persons` cannot have");
    }
}

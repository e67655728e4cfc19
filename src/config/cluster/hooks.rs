//! Parses the hooks that a group's switchovers run.

use biplane_kernel::ledger::Group;
use biplane_kernel::switchover::{HookProgram, Hooks, Replication, Wake};

use super::super::limits;
use super::super::reader::Section;
use super::checks::absolute;

/// Reads a group's `hooks` and `replication` tables.
pub(super) fn read(group: &Section<'_>, exclusive: bool) -> Hooks {
    let mut hooks = Hooks::default();
    if let Some(section) = group.section("hooks") {
        let before = section.time("before_timeout", &limits::HOOK_BEFORE);
        let after = section.time("after_timeout", &limits::HOOK_AFTER);
        hooks.before =
            program(&section, "before").map(|program| HookProgram { program, timeout: before });
        hooks.after =
            program(&section, "after").map(|program| HookProgram { program, timeout: after });
        hooks.undo =
            program(&section, "undo").map(|program| HookProgram { program, timeout: after });
        if hooks.undo.is_some() && !section.has("before") {
            let what = "would never run: it takes back what `before` has begun".to_owned();
            section.fault(
                &section.place_of("undo"),
                "undo",
                what,
                "add `before`, or remove this key",
            );
        }
        let timeout = section.time("journey_timeout", &limits::HOOK_JOURNEY);
        hooks.journey =
            program(&section, "journey").map(|program| HookProgram { program, timeout });
        hooks.wake = read_wake(&section);
        section.finish();
    }
    if let Some(section) = group.section("replication") {
        let timeout = section.time("timeout", &limits::REPLICATION_TIMEOUT);
        let max_lag = section.time("max_lag", &limits::REPLICATION_LAG);
        let within = section.time("within", &limits::REPLICATION_WITHIN);
        let every = section.time("every", &limits::REPLICATION_EVERY);
        let found = program(&section, "program");
        if found.is_none() && !section.has("program") {
            let what = "is missing: this program reports how far the target is behind".to_owned();
            let write = "write program = [\"/PATH\"]: its first line of output is a time, for example 350ms";
            section.fault(&group.place_of("replication"), "program", what, write);
        }
        section.finish();
        if exclusive {
            hooks.replication = found.map(|program| {
                let program = HookProgram { program, timeout };
                Replication { program, max_lag, within, every }
            });
        } else {
            let what = "a shared group runs on both planes, so neither has to catch up".to_owned();
            let write = "write kind = \"exclusive\", or leave the table out";
            group.fault(&group.place_of("replication"), "replication", what, write);
        }
    }
    hooks
}

fn read_wake(section: &Section<'_>) -> Option<Wake> {
    let timeout = section.time("wake_timeout", &limits::HOOK_WAKE);
    let within = section.time("wake_within", &limits::WAKE_WITHIN);
    let program = program(section, "wake")?;
    if section.has("wake_timeout") && timeout > within {
        let what = "is longer than `wake_within`, which limits the whole waking".to_owned();
        let place = section.place_of("wake_timeout");
        section.fault(&place, "wake_timeout", what, "raise `wake_within`");
    }
    Some(Wake { program: HookProgram { program, timeout }, within })
}

/// Refuses the hook `wake` in a group that needs both planes to run.
pub(super) fn check_wake(group: &Section<'_>, settings: &Group) {
    if settings.hooks.wake.is_none() {
        return;
    }
    let why = if settings.exclusive.is_some() {
        "the standby of an exclusive group or a database must run to receive the lease"
    } else if group.has("follows") {
        "a group with `follows` moves at once, and cannot wait for its standby"
    } else if !settings.split.is_empty() {
        "with `split`, both planes have users"
    } else if settings.policy.max_errors.is_some() {
        "`max_errors` acts only if the standby answers the requests that fail"
    } else if settings.policy.when_slow.is_some() {
        "`when_slow` compares the response times of both planes"
    } else {
        return;
    };
    let what = format!("the standby of this group cannot be scaled down: {why}");
    group.fault(&group.place_of("hooks"), "hooks.wake", what, "leave `wake` out");
}

/// Reads an absolute program path and its arguments. Returns `None` if the key is absent or
/// invalid.
fn program(section: &Section<'_>, key: &'static str) -> Option<Vec<String>> {
    if !section.has(key) {
        return None;
    }
    let list = section.list(
        key,
        "a program and its arguments, for example [\"/usr/lib/biplane/announce\", \"shop\"]",
    );
    let place = section.place_of(key);
    let most = limits::EXEC_ARGS.max;
    let Some(first) = list.first() else {
        section.fault(
            &place,
            key,
            "names no program".to_owned(),
            "write [\"/PATH\"], or leave it out",
        );
        return None;
    };
    if let Err(what) = absolute(&first.value) {
        section.fault(&first.place, key, what, "write the absolute path of a program");
        return None;
    }
    if u64::try_from(list.len()).unwrap_or(u64::MAX) > most + 1 {
        let what = format!("has {} arguments; the limit is {most}", list.len() - 1);
        section.fault(&place, key, what, "move arguments into a script");
        return None;
    }
    let most = limits::CHECK_TEXT.max;
    let long =
        |text: &String| u64::try_from(text.len()).unwrap_or(u64::MAX) > most || text.contains('\0');
    if let Some(item) = list.iter().find(|item| long(&item.value)) {
        let what =
            format!("has an argument that is longer than {most} bytes or contains a zero byte");
        section.fault(&item.place, key, what, "shorten the argument, or remove the zero byte");
        return None;
    }
    Some(list.into_iter().map(|item| item.value).collect())
}

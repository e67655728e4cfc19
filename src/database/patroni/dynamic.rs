//! Patroni's dynamic configuration, in which a site's role is stored.
//!
//! A cluster is a standby cluster while `standby_cluster` has a `host`, a `port` or a
//! `restore_command`. A fence sets only a `restore_command`, which always fails. The site then
//! follows no server, so Patroni cannot rewind it before its transactions are saved.
//!
//! A promotion takes two changes, and the second one removes only `host` and `port`. Neither undoes
//! a fence if it arrives late.

use std::time::Duration;

use serde_json::{Map, Value, json};

/// The `restore_command` of a fenced site.
pub(super) const FENCE_COMMAND: &str = "false fenced-by-biplane";

const STANDBY: &str = "standby_cluster";
const RESTORE: &str = "restore_command";
/// Set from the start of a promotion until the next fence.
const PROMOTED: &str = "biplane_promoted_site";
/// The user's `restore_command`, while the site is not a standby.
const SAVED_RESTORE: &str = "biplane_restore_command";
/// The user's values of `REWIND_KEYS` during a rejoin, as JSON text.
const SAVED_REWIND: &str = "biplane_before_rejoin";
/// A replica method that Patroni never gets to run. Its presence lets a cluster without a leader
/// copy the other site with the methods before it.
const COPY_METHOD: &str = "biplane_copy";
/// The settings that a rejoin changes, each as its path of keys.
const REWIND_KEYS: [&[&str]; 5] = [
    &["postgresql", "use_pg_rewind"],
    &["postgresql", "remove_data_directory_on_rewind_failure"],
    &["postgresql", COPY_METHOD],
    &[STANDBY, "create_replica_methods"],
    // The DCS keeps the last position of the fork. Compared with that, a rewound member would lag
    // too much to become the leader.
    &["maximum_lag_on_failover"],
];

/// The role that the dynamic configuration gives the site.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    Primary,
    /// Still a standby cluster, but the change that promotes it may be on its way.
    Promoting,
    Standby,
    Fenced,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Dynamic(Value);

impl Dynamic {
    pub(super) const fn new(value: Value) -> Self {
        Self(value)
    }

    /// Reads the two outer levels of what `patronictl show-config` prints. Values stay raw text,
    /// which is enough for `mode` and `fence`.
    pub(super) fn from_outline(yaml: &str) -> Self {
        let mut top = Map::new();
        let mut section = "";
        for line in yaml.lines() {
            let Some((key, value)) = line.split_once(':') else { continue };
            let value = value.trim();
            if !key.starts_with(' ') {
                section = key;
                let is_table = value.is_empty() || value == "{}";
                top.insert(key.to_owned(), if is_table { json!({}) } else { json!(value) });
            } else if let Some(key) = key.strip_prefix("  ").filter(|key| !key.starts_with(' '))
                && let Some(Value::Object(table)) = top.get_mut(section)
                && !["null", "''"].contains(&value)
            {
                table.insert(key.to_owned(), json!(value));
            }
        }
        Self(top.into())
    }

    pub(super) fn get(&self, section: &str, key: &str) -> &Value {
        &self.0[section][key]
    }

    pub(super) fn is_on(&self, key: &str) -> bool {
        is_set(&self.0[key])
    }

    /// Returns the time in which Patroni replaces a lost leader: its lock expires, and one loop elects and one promotes.
    pub(super) fn election_time(&self) -> Duration {
        let seconds = |key: &str, default| self.0[key].as_u64().unwrap_or(default).min(3_600);
        Duration::from_secs(seconds("ttl", 30) + 2 * seconds("loop_wait", 10))
    }

    pub(super) fn mode(&self) -> Mode {
        if self.get(STANDBY, RESTORE) == FENCE_COMMAND {
            Mode::Fenced
        } else if !["host", "port", RESTORE].iter().any(|key| is_set(self.get(STANDBY, key))) {
            Mode::Primary
        } else if self.is_on(PROMOTED) {
            Mode::Promoting
        } else {
            Mode::Standby
        }
    }

    pub(super) fn follows(&self, host: &str, port: u16) -> bool {
        let given = self.get(STANDBY, "port");
        self.get(STANDBY, "host") == host
            && (given == port || given.as_str() == Some(&port.to_string()))
    }

    /// Returns the change that fences the site. It ends a pause, in which Patroni demotes nothing.
    pub(super) fn fence(&self) -> Value {
        let mut change =
            json!({ STANDBY: { RESTORE: FENCE_COMMAND }, PROMOTED: null, "pause": null });
        // Patroni would store the nulls of a section that does not exist yet.
        if self.0[STANDBY].is_object() {
            change[STANDBY]["host"] = Value::Null;
            change[STANDBY]["port"] = Value::Null;
        }
        self.saving_restore(change)
    }

    /// Returns the change that makes a fenced or standby site follow a server.
    pub(super) fn follow(&self, host: &str, port: u16) -> Value {
        let mut change = json!({ STANDBY: { "host": host, "port": port }, PROMOTED: null });
        if self.mode() != Mode::Standby {
            change[STANDBY][RESTORE] = self.0[SAVED_RESTORE].clone();
            change[SAVED_RESTORE] = Value::Null;
        }
        change
    }

    /// Returns the two changes that promote a site whose former primary is at `host` and `port`.
    pub(super) fn promote(&self, host: &str, port: u16) -> [Value; 2] {
        let prepare =
            json!({ STANDBY: { "host": host, "port": port, RESTORE: null }, PROMOTED: true });
        [self.saving_restore(prepare), json!({ STANDBY: { "host": null, "port": null } })]
    }

    fn saving_restore(&self, mut change: Value) -> Value {
        let command = self.get(STANDBY, RESTORE);
        if is_set(command) && command != FENCE_COMMAND {
            change[SAVED_RESTORE] = command.clone();
        }
        change
    }

    /// Returns the change that lets Patroni rewind the site, or copy it again if that fails.
    pub(super) fn allow_rewind(&self) -> Option<Value> {
        if self.is_on(SAVED_REWIND) {
            return None;
        }
        let before = REWIND_KEYS.map(|path| path.iter().fold(&self.0, |table, key| &table[key]));
        let methods = self.get(STANDBY, "create_replica_methods").as_array().cloned();
        let mut methods = methods.unwrap_or_else(|| vec![json!("basebackup")]);
        methods.push(json!(COPY_METHOD));
        let method = json!({ "command": "false", "no_leader": true });
        let values = [json!(true), json!(true), method, json!(methods), json!(i64::MAX)];
        Some(with_rewind_keys(json!({ SAVED_REWIND: json!(before).to_string() }), values))
    }

    /// Returns the change that undoes `allow_rewind`.
    pub(super) fn end_rewind(&self) -> Option<Value> {
        let before: Vec<Value> = serde_json::from_str(self.0[SAVED_REWIND].as_str()?).ok()?;
        Some(with_rewind_keys(json!({ SAVED_REWIND: null }), before))
    }
}

/// Adds a value for each of `REWIND_KEYS` to a change.
fn with_rewind_keys(mut change: Value, values: impl IntoIterator<Item = Value>) -> Value {
    for (path, value) in REWIND_KEYS.into_iter().zip(values) {
        *path.iter().fold(&mut change, |table, key| &mut table[key]) = value;
    }
    change
}

fn is_set(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => false,
        Value::String(text) => !["", "false", "off"].contains(&text.as_str()),
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Applies a change as Patroni does.
    fn merge(config: &mut Value, change: &Value) {
        for (key, value) in change.as_object().unwrap() {
            if value.is_null() {
                config.as_object_mut().unwrap().remove(key);
            } else if value.is_object() && config[key].is_object() {
                merge(&mut config[key], value);
            } else {
                config[key] = value.clone();
            }
        }
    }

    fn changed(config: &Dynamic, change: &Value) -> Dynamic {
        let mut value = config.0.clone();
        merge(&mut value, change);
        Dynamic(value)
    }

    fn standby() -> Dynamic {
        let section = json!({ "host": "east", "port": 5432, RESTORE: "fetch %f %p", "other": 1 });
        Dynamic(json!({ STANDBY: section, "postgresql": { "use_pg_rewind": false } }))
    }

    #[test]
    fn promotion_that_arrives_after_a_fence_does_not_open_the_site() {
        let [first, second] = standby().promote("east", 5432);
        let promoting = changed(&standby(), &first);
        assert_eq!(promoting.mode(), Mode::Promoting);
        assert_eq!(changed(&promoting, &second).mode(), Mode::Primary);
        let fenced = changed(&promoting, &promoting.fence());
        assert_eq!(changed(&fenced, &second).mode(), Mode::Fenced);
        assert_ne!(changed(&fenced, &first).mode(), Mode::Primary);
    }

    #[test]
    fn promotion_and_rejoin_give_the_user_s_settings_back() {
        let mut config = standby();
        for change in config.promote("east", 5432) {
            config = changed(&config, &change);
        }
        config = changed(&config, &config.fence());
        config = changed(&config, &config.allow_rewind().unwrap());
        assert_eq!(config.allow_rewind(), None);
        config = changed(&config, &config.follow("east", 5432));
        assert_eq!(changed(&config, &config.end_rewind().unwrap()), standby());
    }

    #[test]
    fn rewound_member_may_lead_however_far_the_fork_had_got() {
        let own = changed(&standby(), &json!({ "maximum_lag_on_failover": 4096 }));
        let rejoining = changed(&own, &own.allow_rewind().unwrap());
        assert_eq!(rejoining.0["maximum_lag_on_failover"], i64::MAX);
        assert_eq!(changed(&rejoining, &rejoining.end_rewind().unwrap()), own);
    }

    #[test]
    fn outline_of_patronictl_tells_the_mode() {
        for (yaml, mode) in [
            ("postgresql:\n  parameters:\n    port: 1\nstandby_cluster: {}\n", Mode::Primary),
            ("standby_cluster:\n  host: null\nttl: 30\n", Mode::Primary),
            ("standby_cluster:\n  host: 2001:db8::1\n", Mode::Standby),
            ("biplane_promoted_site: true\nstandby_cluster:\n  port: 5432\n", Mode::Promoting),
            ("standby_cluster:\n  restore_command: false fenced-by-biplane\n", Mode::Fenced),
        ] {
            assert_eq!(Dynamic::from_outline(yaml).mode(), mode, "{yaml}");
        }
    }
}

//! Changes settings for the time of one step, and gives the administrator's values back afterwards.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::configuration::{self, AUTO_CONF};
use super::record::Record;
use super::{Result, Server, files};

/// The overridden settings, each with the value that it had in `postgresql.auto.conf`.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Overrides(BTreeMap<String, Option<String>>);

impl Record for Overrides {
    const FILE: &str = "overrides.json";
}

impl Server {
    pub(super) fn is_overridden(&self, name: &str) -> Result<bool> {
        Ok(self.records.load::<Overrides>()?.is_some_and(|it| it.0.contains_key(name)))
    }

    /// Changes a setting until `end_overrides`. A running server needs a reload.
    pub(super) fn override_setting(&self, name: &str, value: &str) -> Result<()> {
        let text = files::read_text(&self.file(AUTO_CONF))?.unwrap_or_default();
        let mut overrides: Overrides = self.records.load()?.unwrap_or_default();
        overrides.0.entry(name.to_owned()).or_insert_with(|| configuration::value(&text, name));
        self.records.store(&overrides)?;
        self.configure(&[(name, value)]).map(drop)
    }

    pub(super) fn end_overrides(&self) -> Result<()> {
        let Some(Overrides(overrides)) = self.records.load()? else { return Ok(()) };
        for (name, before) in overrides {
            match before {
                Some(value) => _ = self.configure(&[(&name, &value)])?,
                None => self.unconfigure(&name)?,
            }
        }
        self.reload()?;
        // The saved files may have the overrides.
        self.save_own_files()?;
        self.records.forget::<Overrides>()
    }
}

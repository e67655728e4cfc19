//! Finds the tables that are not InnoDB's. A clone copies them without their rows.
//!
//! `information_schema` shows only the tables that a user may read, so this looks at the files.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::Mysql;
use crate::engine::EngineError;

/// Number of MySQL tables that a message names.
const TABLES_NAMED: usize = 8;

/// Returns the table that a file belongs to, unless that is one of InnoDB.
fn table_of(file: &str) -> Option<&str> {
    match file.rsplit_once('.')? {
        (name, "MYD" | "CSV" | "ARZ") => Some(name),
        (name, "sdi") => Some(name.rsplit_once('_')?.0),
        _ => None,
    }
}

/// Names the tables in `data_dir` that a clone would empty, if there are any.
pub(super) fn uncloned(data_dir: &Path) -> Option<String> {
    let names = |directory: &Path| {
        let entries = fs::read_dir(directory).into_iter().flatten().flatten();
        entries.map(|entry| entry.file_name().to_string_lossy().into_owned())
    };
    let mut tables = BTreeSet::new();
    for schema in
        names(data_dir).filter(|it| !["mysql", "performance_schema"].contains(&it.as_str()))
    {
        let of_file = |file: String| Some(format!("{schema}.{}", table_of(&file)?));
        tables.extend(names(&data_dir.join(&schema)).filter_map(of_file));
    }
    let more = if tables.len() > TABLES_NAMED { " and more" } else { "" };
    let named: Vec<_> = tables.into_iter().take(TABLES_NAMED).collect();
    (!named.is_empty()).then(|| named.join(", ") + more)
}

impl Mysql {
    pub(super) fn uncloned_tables(&self) -> Result<Option<String>, EngineError> {
        Ok(self.data_dir()?.as_deref().and_then(uncloned))
    }
}

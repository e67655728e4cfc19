//! Numbers a new timeline above all earlier ones, also those of a lost server. A restore follows the highest.
//!
//! PostgreSQL takes the first number without a history file. So the agent writes a *placeholder* for each timeline
//! that this server does not know. Placeholders are not archived, and they stay, because a standby asks for every number.

use biplane_model::Promotions;

use super::timeline::{Lineage, history_file_name};
use super::{Result, Server, files};

const PLACEHOLDER: &str =
    "# Biplane keeps this number free, because the other plane may have used it.\n";
/// Maximum number of PostgreSQL's timelines that one promotion skips.
const SKIPPED_MAX: u32 = 256;

/// Returns the highest timeline that a server may have begun, unless `own` is that one or a later one.
pub(super) fn timeline_to_outrank(own: &Lineage, promotions: &Promotions) -> Option<u32> {
    let reported = own.timeline_named(&promotions.history)?;
    let highest = reported.saturating_add(promotions.unreported);
    let is_outranked = own.current.number < highest
        || (own.current.number == highest && own.name() != promotions.history);
    is_outranked.then_some(highest)
}

impl Server {
    /// Makes the promotion that follows choose a number above `highest`.
    pub(super) fn write_placeholders(&self, own: &Lineage, highest: u32) -> Result<()> {
        for number in own.current.number + 1..=highest.min(own.current.number + SKIPPED_MAX) {
            let path = self.file("pg_wal").join(history_file_name(number));
            if !files::exists(&path)? {
                files::write_with_mode(
                    &path,
                    PLACEHOLDER.as_bytes(),
                    Some(self.owner()?),
                    self.file_mode(),
                )?;
            }
        }
        Ok(())
    }

    /// Removes the placeholders of a promotion that did not happen. A standby would try to follow the last one.
    pub(super) fn remove_unused_placeholders(&self) -> Result<()> {
        let mut names = files::names(&self.file("pg_wal"))?;
        names.retain(|it| it.strip_suffix(".history").is_some_and(|number| number.len() == 8));
        names.sort();
        for path in names.iter().rev().map(|it| self.file("pg_wal").join(it)) {
            if files::read_text(&path)?.as_deref() != Some(PLACEHOLDER) {
                break;
            }
            files::remove(&path)?;
        }
        Ok(())
    }
}

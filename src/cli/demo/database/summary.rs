//! The results of the database demo, and the comparison of Biplane's figures with the client's.

use biplane_kernel::switchover::DataLoss;
use biplane_model::{MaxLoss, whole_ms};
use serde::Serialize;

use super::writes::Measured;
use crate::demo::summary::Step;
use crate::output::render::millis;
use crate::output::table::Table;

/// One move of the database.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct Move {
    /// The switchover's id.
    pub(super) switchover: String,
    /// The client's measurements.
    pub(super) client: Measured,
    /// The loss that Biplane reports.
    pub(super) biplane: DataLoss,
}

impl Move {
    /// Fails if the client's figures contradict Biplane's.
    pub(super) fn check(&self) -> Result<(), String> {
        let Measured { rows_lost, lost_span_ms, rows_in_doubt, .. } = self.client;
        let within = match self.biplane.bound {
            Some(MaxLoss::None) => rows_lost == 0,
            Some(MaxLoss::AtMost(span)) => lost_span_ms <= whole_ms(span),
            None => false,
        };
        if !within {
            return Err(format!("{}, but Biplane's bound is: {}", self.lost(), self.bound()));
        }
        match self.biplane.transactions {
            Some(count) if !(rows_lost..=rows_lost + rows_in_doubt).contains(&count) => {
                Err(format!(
                    "Biplane counts {count} lost transactions, but {}, with {rows_in_doubt} more in \
                     doubt",
                    self.lost()
                ))
            }
            _ => Ok(()),
        }
    }

    /// Describes the client's loss.
    pub(super) fn lost(&self) -> String {
        let span = millis(self.client.lost_span_ms);
        match self.client.rows_lost {
            0 => "the client lost no row".to_owned(),
            count => format!("the client lost {}, written within {span}", rows(count)),
        }
    }

    /// Describes Biplane's bound on the loss.
    pub(super) fn bound(&self) -> String {
        match self.biplane.bound {
            Some(MaxLoss::None) => "no loss".to_owned(),
            Some(MaxLoss::AtMost(span)) => format!("{} of writes", millis(whole_ms(span))),
            None => "unknown".to_owned(),
        }
    }
}

pub(super) fn rows(count: u64) -> String {
    if count == 1 { "1 row".to_owned() } else { format!("{count} rows") }
}

/// The results of the whole demo, as `--json` prints them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct Summary {
    pub(super) steps: Vec<Step>,
    /// The planned switchover, if the demo got that far.
    pub(super) switchover: Option<Move>,
    /// The failover after the loss of the primary's site, if the demo got that far.
    pub(super) failover: Option<Move>,
    /// The number of rows that were acknowledged during the whole scenario.
    pub(super) rows_acknowledged: u64,
    /// The path of the client's log.
    pub(super) log: String,
}

impl Summary {
    /// Renders the summary as human-readable text.
    pub(super) fn render(&self) -> String {
        let mut table = Table::new(&["", "PAUSE", "ROWS LOST", "BIPLANE'S BOUND", "ITS COUNT"]);
        for (name, moved) in
            [("planned switchover", &self.switchover), ("lost site", &self.failover)]
        {
            let Some(moved) = moved else { continue };
            table.row([
                format!("  {name}"),
                millis(moved.client.pause_ms),
                moved.client.rows_lost.to_string(),
                moved.bound(),
                moved.biplane.transactions.map_or_else(|| "-".to_owned(), |it| it.to_string()),
            ]);
        }
        format!(
            "\nOn loopback, with default timers, as the client saw it:\n{}  \
             rows acknowledged: {}\n  log of all writes: {}\n",
            table.render_or("  the database was not moved"),
            self.rows_acknowledged,
            self.log
        )
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Checks Biplane's figures against the loss of 40 rows in 900 ms, with one more in doubt.
    fn agrees(bound: Option<MaxLoss>, transactions: Option<u64>) -> bool {
        let client = Measured { pause_ms: 1, rows_lost: 40, lost_span_ms: 900, rows_in_doubt: 1 };
        let biplane = DataLoss { bound, transactions, ..DataLoss::default() };
        Move { client, biplane, ..Move::default() }.check().is_ok()
    }

    fn at_most(ms: u64) -> Option<MaxLoss> {
        Some(MaxLoss::AtMost(Duration::from_millis(ms)))
    }

    #[test]
    fn loss_beyond_the_bound_is_a_contradiction() {
        assert!(agrees(at_most(900), None));
        for bound in [at_most(899), Some(MaxLoss::None), None] {
            assert!(!agrees(bound, None), "{bound:?}");
        }
    }

    #[test]
    fn count_may_exceed_the_lost_rows_only_by_those_in_doubt() {
        let agreed = [39, 40, 41, 42].map(|count| agrees(at_most(10_000), Some(count)));
        assert_eq!(agreed, [false, true, true, false]);
    }
}

//! The settings of consensus, and its start-up errors.

use biplane_model::MemberId;
use biplane_model::mutants::{self, Mutant};
use raft::{Config, ReadOnlyOption};
use serde::{Deserialize, Serialize};

use super::limits;

/// The members and timing of consensus.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ConsensusSettings {
    /// This member's id.
    pub id: MemberId,
    /// The voters until a snapshot defines them. Empty on a member that joins a running cluster.
    pub voters: Vec<u64>,
    /// The seed for election timeouts.
    pub seed: u64,
    /// Ticks between a leader's heartbeats.
    pub heartbeat_ticks: usize,
    /// Shortest election timeout in ticks.
    pub election_min_ticks: usize,
    /// Upper bound of the election timeout in ticks, exclusive.
    pub election_max_ticks: usize,
}

/// The reason why consensus cannot start.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConsensusError {
    /// The store is inconsistent.
    #[error(
        "the store contradicts itself: {0}. Leave this controller stopped and keep its data directory for analysis; the other two continue without it"
    )]
    Store(String),
    /// The settings are invalid.
    #[error("consensus refuses its settings: {0}")]
    Settings(String),
}

impl ConsensusSettings {
    /// Builds Raft's configuration. Reads always use `Safe`, because lease-based reads can serve
    /// stale data in a partition.
    pub(super) fn raft_config(&self, applied: u64) -> Result<Config, ConsensusError> {
        let mut distinct = self.voters.clone();
        distinct.sort();
        distinct.dedup();
        if distinct.len() != self.voters.len() || distinct.len() > limits::MEMBERS {
            let why = format!("the voters {:?} must be distinct and few", self.voters);
            return Err(ConsensusError::Settings(why));
        }
        let config = Config {
            id: self.id.0,
            election_tick: self.election_min_ticks,
            heartbeat_tick: self.heartbeat_ticks,
            min_election_tick: self.election_min_ticks,
            max_election_tick: self.election_max_ticks,
            applied,
            max_size_per_msg: limits::MESSAGE_BYTES,
            max_inflight_msgs: limits::INFLIGHT_MESSAGES,
            max_uncommitted_size: limits::UNCOMMITTED_BYTES,
            max_committed_size_per_ready: limits::COMMITTED_BYTES,
            check_quorum: true,
            pre_vote: true,
            priority: 0,
            read_only_option: if mutants::active(Mutant::M11LeaseReads) {
                ReadOnlyOption::LeaseBased
            } else {
                ReadOnlyOption::Safe
            },
            ..Config::default()
        };
        config.validate().map_err(|error| ConsensusError::Settings(error.to_string()))?;
        Ok(config)
    }
}

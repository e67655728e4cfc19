//! Leaves one client's failures out of a gateway's counts. Otherwise a client whose requests fail
//! only on the source plane of a relief would make the target look better, and move all users.

use std::collections::BTreeMap;
use std::net::IpAddr;

use biplane_model::lot;
use biplane_model::mutants::{self, Mutant};

use crate::experiment::limits::CLIENT_BUCKETS;

/// Tracks the client with the most failures on one plane.
#[derive(Clone, Debug, Default)]
pub struct WorstClient {
    /// The failures in each bucket of clients.
    failures: BTreeMap<u64, u64>,
    most: u64,
}

impl WorstClient {
    /// Records a failure, and returns whether to leave it out. The failures left out always equal
    /// those of the worst client, so no count that was reported has to be lowered later.
    pub fn absorbs(&mut self, client: IpAddr) -> bool {
        let failures = self.failures.entry(lot(client, b"") % CLIENT_BUCKETS).or_default();
        *failures += 1;
        let is_worst = *failures > self.most;
        self.most = self.most.max(*failures);
        is_worst && !mutants::active(Mutant::M145OneClientRelieves)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counted(hosts: impl IntoIterator<Item = u8>) -> usize {
        let mut worst = WorstClient::default();
        hosts.into_iter().filter(|host| !worst.absorbs([192, 0, 2, *host].into())).count()
    }

    #[test]
    fn only_failures_of_worst_client_are_left_out() {
        assert_eq!(counted([1; 100]), 0);
        assert_eq!(counted([1, 1, 2, 2, 2, 3]), 3);
    }

    #[test]
    fn clients_in_one_bucket_count_as_one() {
        let mut buckets = [0; CLIENT_BUCKETS as usize];
        for host in 0..200 {
            buckets[(lot([192, 0, 2, host].into(), b"") % CLIENT_BUCKETS) as usize] += 1;
        }
        assert_eq!(counted(0..200), 200 - buckets.into_iter().max().unwrap());
    }
}

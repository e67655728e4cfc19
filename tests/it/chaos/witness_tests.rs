//! Tests the check of verified switchovers against the responses that users got.

use serde_json::json;

use super::witness::{Claim, GatewayResponse, false_claims};

fn answer(epoch: u64, sent: u64, plane: usize) -> GatewayResponse {
    GatewayResponse { group: 0, epoch, sent, received: sent + 10, plane }
}

#[test]
fn verified_switchover_served_by_wrong_plane_is_caught() {
    let claim = [Claim { id: json!("s7"), group: 0, epoch: 2, to: 1 }];
    let mut answers =
        vec![answer(1, 100, 0), answer(2, 200, 0), answer(2, 300, 0), answer(3, 400, 0)];
    assert_eq!(false_claims(&claim, &answers, &[50, 250]).len(), 1);
    assert!(
        false_claims(&claim, &answers, &[150]).is_empty(),
        "the path may have changed after its check"
    );
    answers[2].plane = 1;
    assert!(false_claims(&claim, &answers, &[]).is_empty());
}

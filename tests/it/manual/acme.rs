//! Two gateways get and renew their certificates from Pebble, an ACME authority for tests.

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Do, Until};
use super::tour::run_tour;

const TOUR: &[Step] = &[
    Do("for it in shop http certbot acme; do . \"$TESTS/$it.sh\"; done"),
    Do("prepare && private_host && prepare_both && start_gateway 1 && start_gateway 2"),
    // The authority is down.
    Until("says alarms 'gateway g2 gets no new certificate: www.shop.example'"),
    Until("says 'ready shop' 'it presents no certificate for www.shop.example'"),
    Do("start_hasty_authority"),
    Until("fetch_root"),
    Do("kill -HUP ${gateways[@]}"),
    Until("serves 1 'east web 2' && serves 2 'east web 1.1'"),
    Do("first=$(serial_at 2) && [ $first != $(serial_at 1) ]"),
    // The site that has answered the challenges is lost, and the other gateway restarts.
    Do("kill -KILL ${gateways[@]}; wait ${gateways[@]}; start_gateway 2"),
    Do("printf '127.0.0.1 localhost acme.test\\n127.0.0.2 www.shop.example\\n' > /etc/hosts"),
    Until("says 'ready shop' 'the gateway at 127.0.0.1 is withdrawn from DNS'"),
    Until("now=$(serial_at 2) && [ $now != $first ] && serves 2 'east web 1.1'"),
    Until("! says alarms 'gets no new certificate'"),
];

#[test]
#[ignore = "needs root, pebble, curl, nginx and openssl"]
fn gateways_answer_each_others_challenges_and_one_renews_alone() {
    in_own_namespaces(|| run_tour(&[TOUR], &["pebble", "curl", "nginx", "openssl"]));
}

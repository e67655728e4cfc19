//! Tests of the ReadIndex rounds that lease renewals need.

use super::*;

/// Renewals that arrive while a round is in flight are all granted by the next one.
#[test]
fn one_read_round_serves_all_waiting_renewals() {
    let (mut trio, mut east, _) = with_agents(Mode::Ask, terms());
    let epoch = trio.view(1).ledger.tenure(&group("shop")).expect("it is exclusive").last();
    for leads in [true, false] {
        let leader = trio.leader().expect("a leader");
        let asked = trio.nodes.keys().find(|id| (**id == leader) == leads).copied();
        let asked = asked.expect("both kinds are there");
        let rounds = |trio: &Trio| {
            trio.nodes[&asked].checkpoint()["reads"]["counter"].as_u64().expect("a number")
        };
        let before = rounds(&trio);
        let first = 1_000_000 * (1 + u64::from(leads));
        for id in first..first + 40 {
            let renewal = east.hold.renew(epoch, trio.now).expect("it may hold it");
            let action = Action::Renew([renewal].into());
            let request = ClientRequest::new(RequestId(id), "agent".to_owned(), action);
            trio.inputs.push_back((asked, Input::Request(request)));
        }
        let granted = |trio: &Trio, id: u64| {
            let reply = trio.replies.get(&id);
            reply.is_some_and(|reply| {
                matches!(reply, Response::Renewed(answers) if matches!(answers[..], [RenewalReply::Granted(_)]))
            })
        };
        trio.run_until("all grants", |t| (first..first + 40).all(|id| granted(t, id)));
        assert_eq!(rounds(&trio) - before, 2, "one that was under way, and the next");
    }
}

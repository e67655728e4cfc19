//! Tests of withdrawn gateways, and of holds.

use std::net::IpAddr;

use biplane_model::HolderName;

use super::*;
use crate::controller::lease::waits::LeaseWaits;
use crate::controller::publish_state::Publishing;
use crate::controller::users::way_in::propose_withdrawals;
use crate::controller::{Reaction, limits};
use crate::lease::{Holder, Run};
use crate::ledger::Command;
use crate::switchover::HoldStage;

fn with_all_gateways() -> Fixture {
    let mut cluster = public_site();
    let name = &mut cluster.zones.values_mut().next().unwrap().names[0];
    name.all_gateways = true;
    cluster.groups.get_mut(&shop()).unwrap().gateways = name.addresses.clone();
    let mut f = Fixture::new(cluster);
    gateway_at(&mut f, 0);
    gateway_at(&mut f, 1);
    f
}

/// Lets the leader act on the reports, and returns the planes whose addresses DNS gives out.
fn answer(f: &mut Fixture) -> Vec<&'static str> {
    let survey = Survey::new(&f.cx, &f.soft.paths, f.soft.gateways.shown()).unwrap();
    propose_ways_in(&f.cx, &mut f.out, &survey);
    propose_withdrawals(&f.cx, &mut f.out, &survey);
    f.commit();
    let mut publishing = Publishing::default();
    publishing.on_configured();
    publishing.render_zones(&f.cx.ledger);
    let zone = f.cx.file.zones.values().next().unwrap();
    let site = |ip: IpAddr| SITES[WAYS_IN.iter().position(|it| it.parse() == Ok(ip)).unwrap()];
    publishing.zones()[&zone.origin].names[&zone.names[0].name]
        .a
        .iter()
        .map(|ip| site((*ip).into()))
        .collect()
}

#[test]
fn gateway_is_withdrawn_by_a_majority_that_reaches_another_and_never_counts_against_a_plane() {
    let mut f = with_all_gateways();
    for (findings, expected) in [
        (["oo", "oo", "do"], &["east", "west"][..]),
        (["oo", "fo", "do"], &["west"]),
        (["dd", "dd", "dd"], &["east", "west"]),
        (["ou", "ou", "uu"], &["east"]),
        (["oo", "oo", "oo"], &["east", "west"]),
    ] {
        let (before, serials) = (answer(&mut f), f.cx.ledger.serials().clone());
        controllers_find(&mut f, findings);
        assert_eq!(answer(&mut f), expected, "{findings:?}");
        assert_eq!(*f.cx.ledger.serials() == serials, before == expected);
        assert!(f.cx.ledger.dead_way_in(&shop()).is_none());
        let is_broken = !survey(&f).broken_paths(&shop(), &plane("east")).is_empty();
        assert_eq!(is_broken, findings[0] == "dd", "{findings:?}");
        if expected.len() == 1 {
            assert_objection(&f, "is withdrawn from DNS");
        }
    }
}

/// Lets all controllers find these hosts open, or failing with this reaction.
fn all_find(f: &mut Fixture, open: &[&str], failing: &[(&str, Option<Reaction>)]) {
    let mut report = ControllerReport::default();
    for way_in in survey(f).way_in_checks().into_keys() {
        let state = if open.contains(&way_in.host.as_str()) {
            WayInState::Open
        } else {
            WayInState::Unreached("no".into())
        };
        report.ways_in.insert(way_in, state);
    }
    report.reactions =
        failing.iter().filter_map(|(host, it)| Some(((*host).to_owned(), (*it)?))).collect();
    for id in 1..=3 {
        f.soft.paths.on_controller(&f.cx, &mut f.out, MemberId(id), Arc::new(report.clone()));
    }
}

#[test]
fn dead_gateway_is_withdrawn_for_one_that_still_needs_its_first_certificate() {
    let mut f = with_all_gateways();
    let [east, west] = WAYS_IN;
    for (of_east, expected) in [
        (None, &["west"][..]),
        (Some(Reaction::Accepts), &["east", "west"]),
        (Some(Reaction::Refuses), &["west"]),
    ] {
        all_find(&mut f, &[], &[(east, of_east), (west, Some(Reaction::Accepts))]);
        assert_eq!(answer(&mut f), expected, "{of_east:?}");
    }
}

#[test]
fn all_ipv6_addresses_are_withdrawn_if_they_refuse_but_not_if_controllers_lack_a_path() {
    let mut cluster = with_all_gateways().cx.ledger.config().unwrap().as_ref().clone();
    let ipv6 = ["2001:db8::1", "2001:db8::2"];
    for (addresses, more) in
        cluster.groups.get_mut(&shop()).unwrap().gateways.values_mut().zip(ipv6)
    {
        addresses.push(more.parse().unwrap());
    }
    let mut f = Fixture::new(cluster);
    gateway_at(&mut f, 0);
    gateway_at(&mut f, 1);
    for (reaction, withdrawn) in [(None, 0), (Some(Reaction::Refuses), 2)] {
        all_find(&mut f, &WAYS_IN, &ipv6.map(|host| (host, reaction)));
        let mut planes = answer(&mut f);
        planes.sort();
        assert_eq!(planes, ["east", "west"]);
        assert_eq!(f.cx.ledger.withdrawn(&shop()).len(), withdrawn, "{reaction:?}");
    }
}

#[test]
fn gateway_that_signs_off_is_withdrawn_while_it_still_answers_unless_it_is_the_last() {
    let mut f = with_all_gateways();
    let farewell = GatewayReport {
        groups: BTreeMap::new(),
        ..f.soft.gateways.last_reports()["east"].report.clone()
    };
    f.soft.gateways.on_report(&f.cx, &mut f.out, farewell, CarrierKind::Gateway);
    controllers_find(&mut f, ["oo"; 3]);
    assert_eq!(answer(&mut f), ["west"]);
    controllers_find(&mut f, ["od"; 3]);
    assert_eq!(answer(&mut f), ["east"]);
}

#[test]
fn gateway_that_is_cut_off_from_the_active_plane_is_withdrawn_only_if_another_still_reports() {
    let mut f = with_all_gateways();
    let mut west =
        f.soft.paths.reports().last_of(&GatewayName::new("west").unwrap()).unwrap().clone();
    west.routes.get_mut(&web()).unwrap().planes.get_mut("east").unwrap().result =
        PathResult::Unreachable("timed out".into());
    deliver(&mut f, west);
    f.pass(Duration::from_secs(1));
    assert_eq!(answer(&mut f), ["east", "west"], "east may be lost");
    gateway_at(&mut f, 0);
    assert_eq!(answer(&mut f), ["east"]);
    gateway_at(&mut f, 1);
    assert_eq!(answer(&mut f), ["east", "west"]);
}

#[test]
fn planned_move_holds_dependents_then_its_own_users_and_fences_when_they_have_drained() {
    let app = app();
    let mut f = Fixture::new(Cluster { routes: routed(WEST).routes, ..app_needs_shop() });
    f.register();
    gateway_at(&mut f, 0);
    let mut report = f.soft.gateways.last_reports()["east"].report.clone();
    report.groups.insert(app.clone(), epoch(&f));
    f.switch(Kind::Planned, State::Prechecking);
    f.vote([Up, Up]);

    for (held, state) in [
        (vec![&app], State::Prechecking),
        (vec![&app, &shop()], State::Prechecking),
        (vec![&app, &shop()], State::Fencing),
    ] {
        f.soft.gateways.on_report(&f.cx, &mut f.out, report.clone(), CarrierKind::Gateway);
        let revision = f.cx.ledger.revision();
        // Without a new report, a second turn changes nothing.
        (0..2).for_each(|_| f.drive(&Default::default()));
        let holds = f.cx.ledger.holds_for_moves();
        assert_eq!((Vec::from_iter(holds.keys().copied()), f.switchover().state), (held, state));
        assert!(f.cx.ledger.revision() > revision);
        report.drained = holds.into_iter().map(|(group, it)| (group.clone(), it.id)).collect();
    }
    f.switch(Kind::Forced, State::Prechecking);
    assert!(f.cx.ledger.holds_for_moves().is_empty(), "a replaced move holds nobody");
}

#[test]
fn undone_move_holds_its_users_until_the_source_runs_again() {
    let mut f = Fixture::new(Cluster { routes: routed(WEST).routes, ..exclusive() });
    f.register();
    let id = f.switch(Kind::Planned, State::Prechecking).id;
    f.log(Command::HoldUsers { switchover: id, stage: HoldStage::Own });
    f.drive_to(State::Fencing);
    let mut waits = LeaseWaits::default();
    waits.on_restored(&f.cx);
    f.pass(f.cx.ledger.tenure(&shop()).unwrap().wait());
    f.report([Up, Down]);
    for _ in 0..3 {
        f.vote([Up, Down]);
        f.drive(&waits);
    }
    assert_eq!(f.switchover().state, State::Undone);
    assert_eq!(f.cx.ledger.holds_for_moves().len(), 1);

    // The fence has waited for the first agent's lease, and then forgotten that agent.
    f.register_agent("db-2", "east");
    let revision = f.cx.ledger.revision();
    f.log(Command::Started {
        request: f.key(),
        holder: Holder { name: HolderName::new("db-2").unwrap(), run: Run(1) },
        acts: [(shop(), (plane("east"), epoch(&f)))].into(),
        unwell: BTreeMap::new(),
        processes: BTreeMap::new(),
    });
    assert!(f.cx.ledger.holds_for_moves().is_empty());
    assert!(f.cx.ledger.revision() > revision, "gateways must get a new table");
}

#[test]
fn gateway_that_has_signed_off_is_looked_for_only_after_its_last_path_report() {
    let mut f = with_all_gateways();
    let farewell = GatewayReport {
        groups: BTreeMap::new(),
        ..f.soft.gateways.last_reports()["east"].report.clone()
    };
    f.soft.gateways.on_report(&f.cx, &mut f.out, farewell, CarrierKind::Gateway);
    let departed =
        |f: &Fixture| f.soft.paths.reports().gone(&f.soft.gateways.shown(), f.cx.now).count();
    assert_eq!(departed(&f), 0, "it serves on while DNS withdraws it");
    f.pass(limits::GATEWAY_GONE);
    assert_eq!(departed(&f), 1);
}

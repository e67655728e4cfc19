//! Tests of tokens in the ledger.

use super::*;

fn book() -> TestLedger {
    let mut book = TestLedger::new();
    book.log(vec![Command::Raise { ruleset: RULESET }]);
    book
}

fn settled(book: &mut TestLedger, name: &str, change: TokenChange) -> Outcome {
    let command = book.token(name, change);
    book.settle(command)
}

/// Returns a change that creates a token with the given expiry.
fn token_expiring_at(expires: Option<u64>) -> TokenChange {
    let TokenChange::Create { role, groups, hash, .. } = token() else {
        unreachable!("it was just made")
    };
    TokenChange::Create { role, groups, teams: [].into(), hash, expires: expires.map(WallTime) }
}

fn refusal(outcome: Outcome) -> RefusalReason {
    match outcome {
        Outcome::Refused(reason) => reason,
        other => panic!("not refused: {other:?}"),
    }
}

#[test]
fn token_name_is_used_once_and_revocation_is_permanent() {
    let mut book = book();
    assert_eq!(settled(&mut book, "ci", token()), Outcome::Done {});
    assert_eq!(settled(&mut book, "ci", token()), Outcome::Done {}, "sent again");
    let name = PrincipalName::new("ci").expect("a good name");
    let known = book.ledger.tokens()[&name].clone();
    assert_eq!((known.role, known.made.by.as_str()), (AccessRole::Operator, "operator"));
    assert!(known.revoked.is_none());
    let other = TokenChange::Create {
        role: AccessRole::Admin,
        groups: BTreeSet::new(),
        teams: [].into(),
        hash: "11".repeat(32),
        expires: None,
    };
    let taken = RefusalReason::NameTaken(name.clone());
    assert_eq!(refusal(settled(&mut book, "ci", other.clone())), taken);
    assert_eq!(settled(&mut book, "ci", TokenChange::Revoke {}), Outcome::Done {});
    assert!(book.ledger.tokens()[&name].revoked.is_some());
    assert_eq!(refusal(settled(&mut book, "ci", other)), taken, "a revoked name stays revoked");
    assert_eq!(refusal(settled(&mut book, "ci", token())), taken);
}

#[test]
fn name_without_a_token_can_be_revoked_but_operator_cannot_revoke_own_name() {
    let mut book = book();
    assert_eq!(settled(&mut book, "by-file", TokenChange::Revoke {}), Outcome::Done {});
    let name = PrincipalName::new("by-file").expect("a good name");
    assert_eq!(book.ledger.tokens()[&name].hash, "");
    let oneself = settled(&mut book, "operator", TokenChange::Revoke {});
    assert_eq!(refusal(oneself), RefusalReason::Oneself);
}

#[test]
fn token_can_be_limited_only_to_existing_groups_and_never_for_admins() {
    let mut book = book();
    let of = |role, name: &str| TokenChange::Create {
        role,
        groups: [group(name)].into(),
        teams: [].into(),
        hash: "22".repeat(32),
        expires: None,
    };
    let unknown = refusal(settled(&mut book, "a", of(AccessRole::Operator, "none")));
    assert_eq!(unknown, RefusalReason::NoSuchGroup(group("none")));
    let admin = refusal(settled(&mut book, "a", of(AccessRole::Admin, "shop")));
    assert_eq!(admin, RefusalReason::NoScope);
}

#[test]
fn tokens_and_revoked_names_have_separate_limits() {
    let mut book = book();
    for number in 0..limits::TOKENS {
        assert_eq!(
            settled(&mut book, &format!("t{number}"), token_expiring_at(None)),
            Outcome::Done {}
        );
    }
    assert_eq!(
        refusal(settled(&mut book, "one-more", token_expiring_at(None))),
        RefusalReason::TooManyTokens
    );
    assert_eq!(settled(&mut book, "t0", TokenChange::Revoke {}), Outcome::Done {});
    // Names without a token, such as those of certificates, can still be revoked up to their own
    // limit.
    for number in 0..limits::TOKENS {
        let name = format!("certificate-{number}");
        assert_eq!(settled(&mut book, &name, TokenChange::Revoke {}), Outcome::Done {});
    }
    let revoked = settled(&mut book, "unknown", TokenChange::Revoke {});
    assert_eq!(refusal(revoked), RefusalReason::TooManyTokens);
}

/// Returns a ledger at the token limit. `old`, `older` and the revoked `shut-out` expire soon, and
/// the others never do.
fn full(ruleset: u32) -> TestLedger {
    let mut book = TestLedger::new();
    book.log(vec![Command::Raise { ruleset }]);
    let wall = 1_700_000_000_000 + book.at;
    for (name, expires) in [("old", 9_000), ("older", 8_000), ("shut-out", 7_000)] {
        assert_eq!(
            settled(&mut book, name, token_expiring_at(Some(wall + expires))),
            Outcome::Done {}
        );
    }
    assert_eq!(settled(&mut book, "shut-out", TokenChange::Revoke {}), Outcome::Done {});
    for number in 3..limits::TOKENS {
        assert_eq!(
            settled(&mut book, &format!("t{number}"), token_expiring_at(None)),
            Outcome::Done {}
        );
    }
    book
}

#[test]
fn long_expired_token_is_deleted_when_room_is_needed() {
    let mut book = full(RULESET);
    let has = |book: &TestLedger, name: &str| {
        book.ledger.tokens().contains_key(&PrincipalName::new(name).expect("a good name"))
    };
    book.pass(secs(8) + limits::EXPIRED_FOR - Duration::from_millis(1));
    let refused = refusal(settled(&mut book, "new", token()));
    assert_eq!(refused, RefusalReason::TooManyTokens, "some member may still take it as good");
    assert!(has(&book, "older"));
    book.pass(Duration::from_millis(1));
    assert_eq!(settled(&mut book, "new", token_expiring_at(None)), Outcome::Done {});
    assert!(has(&book, "new") && has(&book, "old") && !has(&book, "older"));
    let reported: Vec<String> = book.ledger.events().kept.iter().map(|e| e.text.legacy()).collect();
    let dropped = reported.iter().find(|text| text.contains("dropped")).expect("it is told");
    assert!(dropped.starts_with("token of older, expired since 20"), "{dropped}");
    assert!(dropped.ends_with("its place is needed for new"), "{dropped}");
    book.pass(secs(10));
    assert_eq!(settled(&mut book, "newer", token_expiring_at(None)), Outcome::Done {});
    assert!(!has(&book, "old"));
    // A revoked name is never deleted, or a certificate with that name would be accepted again.
    assert_eq!(refusal(settled(&mut book, "newest", token())), RefusalReason::TooManyTokens);
    assert!(has(&book, "shut-out"));
    assert_eq!(book.ledger.tokens().len(), limits::TOKENS);
}

#[test]
fn expired_token_is_not_deleted_under_ruleset_2() {
    let mut book = full(2);
    book.pass(secs(60) + limits::EXPIRED_FOR);
    assert_eq!(refusal(settled(&mut book, "new", token())), RefusalReason::TooManyTokens);
}

#[test]
fn token_command_is_unknown_below_its_ruleset() {
    let mut book = TestLedger::new();
    let command = book.token("ci", token());
    let applied = book.log(vec![command]);
    assert!(matches!(
        applied.as_slice(),
        [Applied::Refused(Refused::Command, RefusalReason::Unknown(_))]
    ));
    assert!(book.ledger.tokens().is_empty());
}

#[test]
fn each_revocation_of_a_person_moves_the_end_of_their_logins_forward() {
    let mut book = book();
    let [ann, bob] = ["ann-sso-aaaa00000001", "bob-sso-aaaa00000002"]
        .map(|name| biplane_model::PersonId::in_name(name).unwrap());
    let mut last = None;
    for name in ["ann-sso-aaaa00000001", "ann-sso-aaaa00000001", "smith-sso-aaaa00000001"] {
        assert_eq!(settled(&mut book, name, TokenChange::Revoke {}), Outcome::Done {});
        assert!(book.ledger.logins_ended(ann) > last, "{name}");
        last = book.ledger.logins_ended(ann);
    }
    assert_eq!(book.ledger.logins_ended(bob), None);
}

//! Tests of roles and tickets. `tests/it/cluster/login.rs` tests the requests to a real provider.

use std::collections::BTreeSet;
use std::time::Duration;

use biplane_kernel::ledger::{
    Cluster, Command, Envelope, FORMAT, Ledger, Member, RULESET, RequestKey, Role, TokenChange,
};
use biplane_model::{
    AccessRole, GroupName, Incarnation, LedgerTime, MemberId, MemberName, Principal, PrincipalName,
    SiteName, WallTime,
};
use biplane_net::identity::{Authority, Issued, OwnCertificate, SignatureError};
use proptest::prelude::*;
use serde_json::{Value, json};

use super::account::{Account, NoRole};
use super::ticket::{Ticket, TicketError, Verifier};
use super::{Grant, OidcSettings};
use crate::signing::{self, Knowledge, Signature, StatementError, after};
use crate::tests::fixture::{load, view};

const HOUR: Duration = Duration::from_secs(3_600);
const FAR: (i32, u8, u8) = (2200, 1, 1);

fn grant(role: AccessRole, groups: &[&str]) -> Grant {
    Grant {
        role,
        teams: [].into(),
        groups: groups.iter().map(|name| GroupName::new(name).unwrap()).collect(),
    }
}

fn settings(claim: &str) -> OidcSettings {
    let roles = [
        ("staff", grant(AccessRole::Viewer, &[])),
        ("scripts", grant(AccessRole::Proposer, &[])),
        ("shop", grant(AccessRole::Operator, &["shop"])),
        ("mail", grant(AccessRole::Operator, &["mail"])),
        ("sre", grant(AccessRole::Operator, &[])),
        ("ann@example.com", grant(AccessRole::Admin, &[])),
    ];
    OidcSettings {
        issuer: "https://id.example.com".parse().unwrap(),
        client_id: "biplane".to_owned(),
        client_secret: None,
        ca: None,
        scopes: Vec::new(),
        claim: claim.to_owned(),
        roles: roles.into_iter().map(|(value, grant)| (value.to_owned(), grant)).collect(),
        lifetime: 12 * HOUR,
        consoles: [].into(),
    }
}

fn account(claims: Value) -> Account {
    Account(serde_json::from_value(claims).unwrap())
}

#[test]
fn highest_role_wins_with_only_its_own_groups() {
    let of = |groups: Value| account(json!({ "groups": groups })).grant(&settings("groups"));
    let operator = |groups| Ok(grant(AccessRole::Operator, groups));
    assert_eq!(of(json!(["staff", "scripts", "shop"])), operator(&["shop"]));
    assert_eq!(of(json!(["shop", 7, "mail"])), operator(&["mail", "shop"]));
    assert_eq!(of(json!(["shop", "sre"])), operator(&[]));
    assert_eq!(of(json!("sre")), operator(&[]));
    assert_eq!(of(json!(["SRE", "sre2"])), Err(NoRole::NoMatch("groups".to_owned())));
}

#[test]
fn claim_may_be_nested_or_have_dots_and_a_missing_one_is_named() {
    let claims = json!({
        "realm_access": { "roles": ["sre"] },
        "https://example.com/roles": ["sre"],
        "_claim_names": { "groups": "src1" },
    });
    let by = |claim| account(claims.clone()).grant(&settings(claim));
    assert!(by("realm_access.roles").is_ok() && by("https://example.com/roles").is_ok());
    assert_eq!(by("groups"), Err(NoRole::Overage("groups".to_owned())));
    assert_eq!(by("roles"), Err(NoRole::NoClaim("roles".to_owned())));
}

#[test]
fn email_gives_a_role_only_if_that_address_is_verified() {
    let completed = |more: Value| {
        let mut ann = account(json!({ "sub": "1", "email": "Ann@example.com" }));
        ann.complete(account(more));
        ann.grant(&settings("email"))
    };
    let info = |sub, email, is| json!({ "sub": sub, "email": email, "email_verified": is });
    assert!(completed(info("1", "Ann@example.com", true)).is_ok());
    assert_eq!(completed(info("1", "Ann@example.com", false)), Err(NoRole::Unverified));
    assert_eq!(completed(info("1", "eve@example.com", true)), Err(NoRole::Unverified));
    assert_eq!(completed(info("2", "Ann@example.com", true)), Err(NoRole::Unverified));
}

/// The cluster `test`, with the controllers `a` and `b` and the witness `w`.
struct Site {
    authority: Authority,
    a: OwnCertificate,
    settings: OidcSettings,
    ledger: Ledger,
    now: WallTime,
}

fn controller(authority: &Authority, name: &str, until: (i32, u8, u8)) -> OwnCertificate {
    load(authority, &authority.issue_member("test", name, &[], until).unwrap())
}

impl Site {
    fn new() -> Self {
        let member = |id: u64, name: &str, role: Role| {
            let address = |port| format!("192.0.2.{id}:{port}").try_into().unwrap();
            let member = Member {
                id: MemberId(id),
                name: MemberName::new(name).unwrap(),
                site: SiteName::new(name).unwrap(),
                role,
                member_address: address(1),
                api_address: (role != Role::Witness).then(|| address(2)),
                dns_address: None,
            };
            (member.id, member)
        };
        let controllers = [
            member(1, "a", Role::Controller),
            member(2, "b", Role::Controller),
            member(3, "w", Role::Witness),
        ];
        let cluster = Cluster::clone(view(1, true).cluster.as_ref().unwrap());
        let authority = Authority::create("test").unwrap();
        let mut site = Self {
            a: controller(&authority, "a", FAR),
            authority,
            settings: settings("groups"),
            ledger: Ledger::default(),
            now: WallTime::of_date("2100-01-01").unwrap(),
        };
        site.log(Command::Raise { ruleset: RULESET });
        site.log(Command::Configure(Box::new(Cluster { members: controllers.into(), ..cluster })));
        site
    }

    fn log(&mut self, command: Command) {
        let (at, by, commands) = (LedgerTime(1), MemberId(1), vec![command]);
        let envelope = Envelope { format: FORMAT, at, wall: self.now, by, commands };
        self.ledger.apply(self.ledger.index() + 1, 1, &envelope.encode());
    }

    fn revoke(&mut self, name: PrincipalName) {
        let request = RequestKey::new(MemberId(1), Incarnation(1), self.ledger.index());
        let by = name.to_string();
        self.log(Command::Token { request, by, name, change: TokenChange::Revoke {} });
    }

    /// Returns the ticket that `a` would issue now.
    fn ticket(&self) -> Ticket {
        let person = self.settings.person("1");
        let (role, groups) = (AccessRole::Operator, BTreeSet::new());
        Ticket {
            principal: Principal { name: person.name(["ann"]), role, groups, teams: [].into() },
            signature: Signature { signer: MemberId(1), signed: self.now },
            expires: after(self.now, 12 * HOUR),
            logins_ended: self.ledger.logins_ended(person),
        }
    }

    fn verifier(&self) -> Verifier<'_> {
        Verifier {
            settings: &self.settings,
            known: Knowledge { trust: self.a.trust(), ledger: &self.ledger, now: self.now },
        }
    }

    fn check(&self, ticket: &Ticket, signer: &OwnCertificate) -> Result<(), TicketError> {
        self.verifier().ticket(&signed(ticket, signer)).map(drop)
    }
}

fn signed(ticket: &Ticket, signer: &OwnCertificate) -> String {
    ticket.sign(signer).unwrap()
}

#[test]
fn only_a_current_controller_with_its_own_certificate_signs_tickets() {
    let site = Site::new();
    let (authority, ticket) = (&site.authority, site.ticket());
    assert_eq!(site.check(&ticket, &site.a), Ok(()));

    let name = PrincipalName::new("a").unwrap();
    let client = authority.issue_client("test", &name, AccessRole::Admin, FAR).unwrap();
    let observer = authority.issue_observer("test", "a", FAR).unwrap();
    let foreign = controller(&Authority::create("test").unwrap(), "a", FAR);
    for signer in [load(authority, &client), load(authority, &observer), foreign] {
        let refused = site.check(&ticket, &signer).unwrap_err();
        assert!(matches!(
            refused,
            TicketError::Statement(StatementError::NotAuthentic(SignatureError::Certificate(_)))
        ));
    }
    let other_name = SignatureError::Signer("a.test.biplane".to_owned());
    assert_eq!(
        site.check(&ticket, &controller(authority, "old", FAR)),
        Err(StatementError::from(other_name).into())
    );
    let by = |id| Ticket {
        signature: Signature { signer: MemberId(id), signed: site.now },
        ..site.ticket()
    };
    assert_eq!(site.check(&by(9), &site.a), Err(StatementError::UnknownSigner.into()));
    assert_eq!(
        site.check(&by(3), &controller(authority, "w", FAR)),
        Err(StatementError::UnknownSigner.into())
    );
}

#[test]
fn ticket_outlives_its_certificate_but_not_the_configured_lifetime() {
    let mut site = Site::new();
    let ending = controller(&site.authority, "a", (2100, 1, 2));
    site.now = after(site.now, 23 * HOUR);
    let endless = Ticket { expires: WallTime(u64::MAX), ..site.ticket() };
    site.now = after(site.now, 11 * HOUR);
    assert_eq!(site.check(&endless, &ending), Ok(()));
    assert!(matches!(
        site.check(&site.ticket(), &ending),
        Err(TicketError::Statement(StatementError::NotAuthentic(_)))
    ));
    site.now = after(site.now, HOUR);
    assert!(matches!(site.check(&endless, &ending), Err(TicketError::Expired(..))));

    let signed = after(site.now, HOUR);
    assert_eq!(
        site.check(
            &Ticket { signature: Signature { signed, ..endless.signature }, ..endless },
            &site.a
        ),
        Err(StatementError::FromTheFuture(signed).into())
    );
}

#[test]
fn revocation_ends_earlier_tickets_even_if_the_clock_stands_still() {
    let mut site = Site::new();
    for label in ["ann", "ann", "married-name"] {
        let ticket = site.ticket();
        assert_eq!(site.check(&ticket, &site.a), Ok(()));
        site.revoke(site.settings.person("1").name([label]));
        assert_eq!(site.check(&ticket, &site.a), Err(TicketError::Revoked(ticket.principal.name)));
    }
    assert_eq!(site.ledger.tokens().len(), 1, "a person's logouts share one record");
}

#[test]
fn change_of_the_provider_ends_its_tickets() {
    let mut site = Site::new();
    let ticket = site.ticket();
    site.settings.client_id = "other".to_owned();
    assert_eq!(site.check(&ticket, &site.a), Err(TicketError::OtherProvider));
}

#[test]
fn statement_of_another_kind_is_no_ticket() {
    let site = Site::new();
    let text = signing::sign(&site.a, "bpp_", &site.ticket()).unwrap();
    assert!(site.verifier().ticket(&text.replacen("bpp_", "bpt_", 1)).is_err());
}

#[test]
fn each_type_of_key_can_sign() {
    let site = Site::new();
    let Issued { certificate, key } = &site.authority.issued;
    let issuer =
        rcgen::Issuer::from_ca_cert_pem(certificate, rcgen::KeyPair::from_pem(key).unwrap());
    for algorithm in [&rcgen::PKCS_ECDSA_P384_SHA384, &rcgen::PKCS_ED25519] {
        let key = rcgen::KeyPair::generate_for(algorithm).unwrap();
        let params = rcgen::CertificateParams::new(["a.test.biplane".to_owned()]).unwrap();
        let certificate = params.signed_by(&key, issuer.as_ref().unwrap()).unwrap().pem();
        let own = load(&site.authority, &Issued { certificate, key: key.serialize_pem() });
        assert_eq!(site.check(&site.ticket(), &own), Ok(()), "{algorithm:?}");
    }
}

#[test]
fn changed_or_shortened_ticket_is_refused() {
    let site = Site::new();
    let text = site.ticket().sign(&site.a).unwrap();
    proptest!(|(at in 0..text.len(), new in "[A-Za-z0-9._=é-]")| {
        let changed = format!("{}{new}{}", &text[..at], &text[at + 1..]);
        prop_assert_eq!(site.verifier().ticket(&changed).is_ok(), changed == text);
        prop_assert!(site.verifier().ticket(&text[..at]).is_err());
    });
}

//! Tests that issued certificates and tokens are accepted and identify their owner.

use std::fs;

use biplane_model::{AccessRole, MemberId, MemberName, Principal, PrincipalName, WallTime};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

use super::*;

fn members() -> Vec<(MemberId, MemberName)> {
    ["a", "b"]
        .into_iter()
        .zip(1..)
        .map(|(name, id)| (MemberId(id), MemberName::new(name).unwrap()))
        .collect()
}

fn whose(certificate: &str, cluster: &str) -> Option<MemberId> {
    let der = CertificateDer::from_pem_slice(certificate.as_bytes()).unwrap();
    let members = members();
    peer_member(&[der], members.iter().map(|(id, name)| (*id, name)), cluster)
}

#[test]
fn member_certificate_identifies_member_only_in_its_cluster() {
    let authority = Authority::create("shop").unwrap();
    let b = authority.issue_member("shop", "b", &[], (2099, 1, 1)).unwrap();
    assert_eq!(whose(&b.certificate, "shop"), Some(MemberId(2)));
    assert_eq!(whose(&b.certificate, "other"), None);
    let stranger = authority.issue_member("shop", "z", &[], (2099, 1, 1)).unwrap();
    assert_eq!(whose(&stranger.certificate, "shop"), None);
}

#[test]
fn client_certificate_identifies_client_only_in_its_cluster() {
    let authority = Authority::create("shop").unwrap();
    let again = Authority::open(&authority.issued.certificate, &authority.issued.key).unwrap();
    let ann = PrincipalName::new("ann").unwrap();
    let issued = again.issue_client("shop", &ann, AccessRole::Operator, (2099, 1, 1)).unwrap();
    let der = CertificateDer::from_pem_slice(issued.certificate.as_bytes()).unwrap();
    let known = Principal::new(ann, AccessRole::Operator);
    assert_eq!(peer_client(std::slice::from_ref(&der), "shop"), Some(known));
    assert_eq!(peer_client(&[der], "other"), None);
    assert_eq!(whose(&issued.certificate, "shop"), None, "it is no member");
    let controller = authority.issue_member("shop", "a", &[], (2099, 1, 1)).unwrap();
    let controller = CertificateDer::from_pem_slice(controller.certificate.as_bytes()).unwrap();
    assert_eq!(peer_client(&[controller], "shop"), None, "a member is no client");
}

#[test]
fn mismatched_tls_files_are_rejected_with_remedy() {
    let dir = tempfile::tempdir().unwrap();
    let authority = Authority::create("shop").unwrap();
    let a = authority.issue_member("shop", "a", &[], (2099, 1, 1)).unwrap();
    let b = authority.issue_member("shop", "b", &[], (2099, 1, 1)).unwrap();
    let path = |name: &str| dir.path().join(name);
    fs::write(path("ca.crt"), &authority.issued.certificate).unwrap();
    fs::write(path("a.crt"), &a.certificate).unwrap();
    fs::write(path("a.key"), &a.key).unwrap();
    fs::write(path("b.key"), &b.key).unwrap();
    let files = TlsFiles { ca: path("ca.crt"), certificate: path("a.crt"), key: path("a.key") };
    member_tls(&files).unwrap();
    OwnCertificate::read(&files).unwrap().tls().unwrap();
    api_client_tls(&files.ca).unwrap();
    let mixed = TlsFiles { key: path("b.key"), ..files.clone() };
    let refused = member_tls(&mixed).unwrap_err().to_string();
    assert!(refused.contains("must belong together"), "{refused}");
    let missing = TlsFiles { ca: path("none"), ..files };
    assert!(member_tls(&missing).unwrap_err().to_string().contains("none"));
}

#[test]
fn tokens_file_is_parsed_and_token_is_matched_by_hash() {
    let (token, hash) = new_token([7; 32]);
    let tokens = Tokens::parse(&format!("# who\nann admin {hash}\n")).unwrap();
    let now = WallTime::of_date("2026-11-26").unwrap();
    let ann = tokens.check(&token_hash(&token), now).unwrap();
    assert_eq!((ann.name.as_str(), ann.role), ("ann", AccessRole::Admin));
    assert!(tokens.check(&token_hash("bp_"), now) == Err(TokenError::Unknown));
    for none in ["", "# nobody\n\n"] {
        assert!(Tokens::parse(none) == Err(TokenFileError::Empty));
    }
    let scoped = format!("bob operator {hash} groups=shop,mail until=2026-11-26");
    let tokens = Tokens::parse(&scoped).unwrap();
    let refused = tokens.check(&token_hash(&token), now).unwrap_err().to_string();
    assert!(refused.contains("it was valid until 2026-11-26T00:00:00.000Z"), "{refused}");
    let bob = tokens.check(&token_hash(&token), WallTime(now.0 - 1)).unwrap();
    assert_eq!((bob.role, bob.groups.len()), (AccessRole::Operator, 2));
    let faulty =
        [" groups=shop", " until=soon", " for=ever"].map(|end| format!("ann admin {hash}{end}"));
    let faulty = faulty.iter().map(String::as_str);
    for bad in
        ["ann operator", "ann king 00", "ann admin 12", "An_n admin 12"].into_iter().chain(faulty)
    {
        assert!(matches!(Tokens::parse(bad), Err(TokenFileError::Line { line: 1, .. })), "{bad}");
    }
}

#[test]
fn certificate_expiry_is_read_from_file() {
    let dir = tempfile::tempdir().unwrap();
    let authority = Authority::create("shop").unwrap();
    let issued = authority.issue_member("shop", "a", &[], (2031, 2, 3)).unwrap();
    let file = dir.path().join("a.crt");
    fs::write(&file, &issued.certificate).unwrap();
    let ends = || chain_ends(&certificates(&file).unwrap());
    assert_eq!(ends(), WallTime::of_date("2031-02-03"));
    fs::write(&file, "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n").unwrap();
    assert_eq!(ends(), None);
}

#[test]
fn token_count_limit_is_exact() {
    let hash = "0".repeat(64);
    let file = |count: usize| -> String {
        (0..count).map(|number| format!("t{number} viewer {hash}\n")).collect()
    };
    let most = token::TOKENS_MAX;
    assert!(Tokens::parse(&file(most)).is_ok(), "at the limit");
    let refused = Tokens::parse(&file(most + 1)).unwrap_err().to_string();
    assert_eq!(refused, format!("more than {most} tokens"));
}

/// Signs a certificate that is valid from one day to another. `by` is `None` for a root.
fn signed(name: &str, by: Option<&Issued>, from: (i32, u8, u8), until: (i32, u8, u8)) -> Issued {
    signed_for(&rcgen::KeyPair::generate().unwrap(), name, by, from, until)
}

/// Like `signed`, for an existing key.
fn signed_for(
    key: &rcgen::KeyPair,
    name: &str,
    by: Option<&Issued>,
    from: (i32, u8, u8),
    until: (i32, u8, u8),
) -> Issued {
    use rcgen::{
        BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, date_time_ymd,
    };

    let is_leaf = name.contains('.');
    let mut params =
        CertificateParams::new(Vec::from_iter(is_leaf.then(|| name.to_owned()))).unwrap();
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = if is_leaf { IsCa::NoCa } else { IsCa::Ca(BasicConstraints::Unconstrained) };
    params.use_authority_key_identifier_extension = true;
    params.not_before = date_time_ymd(from.0, from.1, from.2);
    params.not_after = date_time_ymd(until.0, until.1, until.2);
    let certificate = match by {
        None => params.self_signed(key),
        Some(by) => {
            let issuer =
                Issuer::from_ca_cert_pem(&by.certificate, KeyPair::from_pem(&by.key).unwrap());
            params.signed_by(key, &issuer.unwrap())
        }
    };
    Issued { certificate: certificate.unwrap().pem(), key: key.serialize_pem() }
}

fn day(text: &str) -> WallTime {
    WallTime::of_date(text).unwrap()
}

/// Writes the three files of a process, and reads them as it would.
fn own(ca: &str, certificate: &str, key: &str) -> (OwnCertificate, TlsFiles) {
    let dir = tempfile::tempdir().unwrap();
    let [ca, certificate, key] =
        [("ca", ca), ("crt", certificate), ("key", key)].map(|(name, text)| {
            fs::write(dir.path().join(name), text).unwrap();
            dir.path().join(name)
        });
    let files = TlsFiles { ca, certificate, key };
    (OwnCertificate::read(&files).unwrap(), files)
}

#[test]
fn chain_expires_with_its_intermediate_and_ignores_certificates_off_its_path() {
    let root = signed("root", None, (2020, 1, 1), (2040, 1, 1));
    let retired = signed("issuing", Some(&root), (2020, 1, 1), (2021, 1, 1));
    let issuing = signed("issuing", Some(&root), (2030, 1, 1), (2030, 3, 3));
    let successor = signed("issuing", Some(&root), (2030, 1, 1), (2039, 1, 1));
    let leaf = signed("a.shop.biplane", Some(&issuing), (2030, 1, 1), (2031, 1, 1));
    let chain = [&leaf, &retired, &issuing, &successor].map(|it| it.certificate.as_str()).concat();
    let (own, _) = own(&root.certificate, &chain, &leaf.key);
    assert_eq!(own.until(), Some(day("2030-03-03")));
    let found = own.expiries();
    let names: Vec<_> = found.iter().map(|it| it.authority.as_deref()).collect();
    assert_eq!(names, [None, Some("issuing"), Some("root")]);
    assert_eq!(found[1].alarm_from, day("2030-02-01"), "as early as for the certificate itself");
    assert!(own.signer().is_some());
}

#[test]
fn error_names_expired_intermediate() {
    let root = signed("root", None, (2020, 1, 1), (2040, 1, 1));
    let issuing = signed("issuing", Some(&root), (2030, 1, 1), (2030, 3, 3));
    let leaf = signed("a.shop.biplane", Some(&issuing), (2030, 1, 1), (2031, 1, 1));
    let (own, files) =
        own(&root.certificate, &(leaf.certificate + &issuing.certificate), &leaf.key);
    let error = own.check(&files, true, day("2030-04-01")).unwrap_err().to_string();
    assert!(error.contains("the authority `issuing`, which issued"), "{error}");
}

#[test]
fn issued_certificate_has_its_intermediate_and_never_outlives_it() {
    let root = signed("root", None, (2020, 1, 1), (2040, 1, 1));
    let issuing = signed("issuing", Some(&root), (2030, 1, 1), (2035, 1, 1));
    let bundle =
        format!("\u{feff}{}{}", root.certificate, issuing.certificate).replace('\n', "\r\n");
    let issue = |now| {
        let authority = Authority::open(&bundle, &issuing.key).unwrap().issuing_at(day(now));
        authority.issue_member("shop", "a", &[], (2045, 1, 1))
    };
    let issued = issue("2030-06-01").unwrap();
    let (own, files) = own(&root.certificate, &issued.certificate, &issued.key);
    own.check(&files, true, day("2030-06-01")).unwrap();
    assert_eq!(own.expiries()[0].until, day("2035-01-01"));
    let refused = issue("2035-01-02").unwrap_err().to_string();
    assert!(refused.contains("was valid until 2035-01-01"), "{refused}");
}

#[test]
fn authority_renewed_with_the_same_key_issues_under_its_later_certificate() {
    let root = signed("root", None, (2020, 1, 1), (2040, 1, 1));
    let key = rcgen::KeyPair::generate().unwrap();
    let [old, new] = [2031, 2035]
        .map(|year| signed_for(&key, "issuing", Some(&root), (2030, 1, 1), (year, 1, 1)));
    for bundle in [[&root, &old, &new], [&root, &new, &old]] {
        let bundle = bundle.map(|it| it.certificate.as_str()).concat();
        let authority = Authority::open(&bundle, &new.key).unwrap().issuing_at(day("2032-01-01"));
        let issued = authority.issue_member("shop", "a", &[], (2045, 1, 1)).unwrap();
        let (own, files) = own(&root.certificate, &issued.certificate, &issued.key);
        own.check(&files, true, day("2034-01-01")).unwrap();
    }
}

#[test]
fn alarm_of_presented_chain_begins_before_the_date_that_it_names() {
    let root = signed("root", None, (2020, 1, 1), (2030, 2, 1));
    let issuing = signed("issuing", Some(&root), (2020, 1, 1), (2030, 7, 31));
    let leaf = signed("ann.shop.biplane", Some(&issuing), (2030, 1, 1), (2031, 1, 1));
    let chain = [leaf, issuing]
        .map(|it| CertificateDer::from_pem_slice(it.certificate.as_bytes()).unwrap());
    let expiry = first_to_expire(&chain).unwrap();
    assert_eq!((expiry.alarm_from, expiry.until), (day("2030-07-01"), day("2030-07-31")));
    assert_eq!(chain_ends(&chain), Some(expiry.until));
}

#[test]
fn only_short_lived_certificate_gets_recent_start_and_shorter_alarm_notice() {
    let authority = Authority::create("shop").unwrap().issuing_at(day("2030-01-02"));
    for (until, alarm_from, valid_in_2000) in
        [((2030, 1, 17), "2030-01-13", false), ((2031, 1, 31), "2031-01-01", true)]
    {
        let issued = authority.issue_member("shop", "a", &[], until).unwrap();
        let (own, files) = own(&authority.issued.certificate, &issued.certificate, &issued.key);
        assert_eq!(own.expiries()[0].alarm_from, day(alarm_from));
        assert_eq!(own.check(&files, true, day("2000-01-01")).is_ok(), valid_in_2000);
    }
}

#[test]
fn only_latest_expiring_authority_of_bundle_is_watched() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let [old, new] = [("old", 2021), ("new", 2040)]
        .map(|(name, year)| signed(name, None, (2020, 1, 1), (year, 1, 1)).certificate);
    fs::write(&file, new + &old).unwrap();
    let watched = watch_bundle("receiver pager", file.path());
    assert_eq!(watched.iter().map(|it| it.expiry.until).collect::<Vec<_>>(), [day("2040-01-01")]);
}

#[test]
fn tokens_file_may_have_bom_and_reports_overridden_lines() {
    let hash = token_hash("bp_a");
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, format!("\u{feff}ann admin {hash}\r\nbob viewer {hash}\r\n")).unwrap();
    let tokens = Tokens::load(file.path()).unwrap();
    assert_eq!(tokens.overridden(), [&PrincipalName::new("ann").unwrap()]);
    assert_eq!(tokens.check(&token_hash("bp_a"), WallTime(0)).unwrap().name.as_str(), "bob");
}

#[test]
fn certificate_for_servers_only_is_rejected_in_plain_words() {
    let dir = tempfile::tempdir().unwrap();
    let ca = Authority::create("shop").unwrap().issued;
    let ca_key = rcgen::KeyPair::from_pem(&ca.key).unwrap();
    let issuer = rcgen::Issuer::from_ca_cert_pem(&ca.certificate, ca_key).unwrap();
    let mut params = rcgen::CertificateParams::new(["a.shop.biplane".to_owned()]).unwrap();
    params.extended_key_usages = vec![rcgen::ExtendedKeyUsagePurpose::ServerAuth];
    let key = rcgen::KeyPair::generate().unwrap();
    let write = |name: &str, text: String| {
        fs::write(dir.path().join(name), text).unwrap();
        dir.path().join(name)
    };
    let files = TlsFiles {
        ca: write("ca.crt", ca.certificate),
        certificate: write("a.crt", params.signed_by(&key, &issuer).unwrap().pem()),
        key: write("a.key", key.serialize_pem()),
    };
    let own = OwnCertificate::read(&files).unwrap();
    let error = own.check(&files, true, WallTime(1_800_000_000_000)).unwrap_err();
    for output in [error.to_string(), error.without_advice()] {
        assert!(output.contains("must include clientAuth") && !output.contains("Eku"), "{output}");
    }
}

//! Checks the validity period of a server's certificate.

use std::time::{SystemTime, UNIX_EPOCH};

use biplane_model::{Endpoint, ProbeFault, WallTime};
use rustls::pki_types::CertificateDer;
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;
use x509_parser::time::ASN1Time;

use super::fault::short;
use super::public::unverified_handshake;
use super::tls::server_name;

/// Checks the leaf certificate. The rest of the chain is ignored, because servers often send
/// intermediates that no client needs.
pub(super) fn judge(stream: &TlsStream<TcpStream>) -> Result<(), ProbeFault> {
    let own = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
    let Some(own) = own else { return Err(ProbeFault::Tls("no certificate came".to_owned())) };
    let now = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_err(|_| ProbeFault::NotProbed("this host's wall clock is before 1970".to_owned()))?;
    judge_times(own, i64::try_from(now.as_secs()).unwrap_or(i64::MAX))
}

/// Returns when the certificate expires that the server at `endpoint` presents for `host`. The caller limits the time.
pub async fn certificate_end(
    stream: TcpStream,
    endpoint: &Endpoint,
    host: &str,
) -> Option<WallTime> {
    let stream = unverified_handshake(stream, &server_name(endpoint, host).ok()?).await.ok()?;
    let (_, own) =
        x509_parser::parse_x509_certificate(stream.get_ref().1.peer_certificates()?.first()?)
            .ok()?;
    Some(WallTime(u64::try_from(own.validity().not_after.timestamp()).ok()?.saturating_mul(1000)))
}

/// Checks that the certificate is valid at `now` (Unix seconds). Clients accept it until its last second, so an
/// approaching end must not count against its plane.
fn judge_times(own: &CertificateDer<'_>, now: i64) -> Result<(), ProbeFault> {
    let wrong = |what: String| Err(ProbeFault::WrongAnswer(short(what)));
    let Ok((_, own)) = x509_parser::parse_x509_certificate(own) else {
        return wrong("a certificate that cannot be read".to_owned());
    };
    let from = own.validity().not_before;
    let until = own.validity().not_after;
    if now < from.timestamp() {
        return wrong(format!("the certificate is not valid before {}", day_of(from)));
    }
    if until.timestamp() < now {
        return wrong(format!("the certificate expired on {}", day_of(until)));
    }
    Ok(())
}

fn day_of(time: ASN1Time) -> String {
    time.to_datetime().date().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a certificate that is valid for the first ten days of 2030.
    fn certificate() -> CertificateDer<'static> {
        let key = rcgen::KeyPair::generate().expect("a key");
        let names = vec!["shop.test".to_owned()];
        let mut wanted = rcgen::CertificateParams::new(names).expect("good names");
        wanted.not_before = rcgen::date_time_ymd(2030, 1, 1);
        wanted.not_after = rcgen::date_time_ymd(2030, 1, 11);
        wanted.self_signed(&key).expect("signs").der().clone()
    }

    /// Midnight of 2030-01-01, in Unix seconds.
    const FIRST: i64 = 1_893_456_000;
    const DAY: i64 = 86_400;

    #[test]
    fn remaining_validity_is_computed_to_the_second() {
        let own = certificate();
        let words = |now: i64| match judge_times(&own, now) {
            Ok(()) => "good".to_owned(),
            Err(ProbeFault::WrongAnswer(text)) => text,
            Err(other) => panic!("{other:?}"),
        };
        assert_eq!(words(FIRST - 1), "the certificate is not valid before 2030-01-01");
        assert_eq!(words(FIRST), "good");
        assert_eq!(words(FIRST + 10 * DAY), "good");
        assert_eq!(words(FIRST + 10 * DAY + 1), "the certificate expired on 2030-01-11");
    }

    #[test]
    fn unparsable_certificate_fails_check() {
        let garbage = CertificateDer::from(vec![0x30, 0x82, 0xff, 0xff]);
        assert!(matches!(judge_times(&garbage, FIRST), Err(ProbeFault::WrongAnswer(_))));
    }
}

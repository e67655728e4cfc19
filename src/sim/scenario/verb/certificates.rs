//! The verbs `rotate-ca`, `renew certificates` and `copy`.

use super::Verb;
use crate::action::Action;
use crate::certificates::{CertificateAction, Hosts};
use crate::scenario::words::{for_word, place, place_word, split_duration};

pub(super) const VERB: Verb = Verb {
    usage: "rotate-ca · renew certificates [for TIME] · copy ca to MEMBER|gateways|agents|all · copy certificate to MEMBER|all",
    read,
    write,
};

fn read(words: &[&str]) -> Option<Result<Action, String>> {
    let controllers =
        |word| if word == "all" { Ok(Hosts::All) } else { place(word).map(Hosts::Member) };
    let action = match (words, split_duration(words)) {
        (["rotate-ca"], _) => Ok(CertificateAction::Rotate),
        (_, (["renew", "certificates"], lifetime)) => lifetime.map(CertificateAction::Renew),
        (["copy", "ca", "to", "gateways"], _) => Ok(CertificateAction::CopyBundle(Hosts::Gateways)),
        (["copy", "ca", "to", "agents"], _) => Ok(CertificateAction::CopyBundle(Hosts::Agents)),
        (["copy", "ca", "to", to], _) => controllers(*to).map(CertificateAction::CopyBundle),
        (["copy", "certificate", "to", to], _) => {
            controllers(*to).map(CertificateAction::CopyCertificate)
        }
        _ => return None,
    };
    Some(action.map(Action::Certificates))
}

fn write(action: &Action) -> Option<String> {
    let Action::Certificates(action) = action else { return None };
    let word = |hosts| match hosts {
        Hosts::Member(place) => place_word(place),
        Hosts::Gateways => "gateways",
        Hosts::Agents => "agents",
        Hosts::All => "all",
    };
    Some(match *action {
        CertificateAction::Rotate => "rotate-ca".to_owned(),
        CertificateAction::Renew(lifetime) => format!("renew certificates{}", for_word(lifetime)),
        CertificateAction::CopyBundle(hosts) => format!("copy ca to {}", word(hosts)),
        CertificateAction::CopyCertificate(hosts) => format!("copy certificate to {}", word(hosts)),
    })
}

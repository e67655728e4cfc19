//! Reasons about tokens, certificates and logins.

use super::entry::{Entry, build, catalogue};

catalogue! {
    author_revoked(name) = "the access of {name} was revoked";
    authority_ending(authority, user, until) =
        "the certificate authority `{authority}` is valid until {until:time}, and {user} depends on it: renew the authority, \
         and put its new certificate into the files";
    certificate_file_ending(user, file, until) =
        "the certificate of {user} is valid until {until:time}: renew {file}; the process loads it within seconds";
    client_certificate_expired(name) =
        "the certificate of client {name} has expired: issue another one with `biplane certificate {name}`, or revoke the name"
        => "the certificate of client {name} has expired: issue another one with \
            `biplane certificate {name} --cluster CLUSTER --role ROLE`, or revoke the name";
    client_certificate_expiring(name, days) =
        "the certificate of client {name} expires in {days} days: issue another one with `biplane certificate {name}`"
        => "the certificate of client {name} expires in {days} days: issue another one with \
            `biplane certificate {name} --cluster CLUSTER --role ROLE`";
    driver_files_rejected(target, why) =
        "the driver of {target} does not use its changed files for any of its targets, and keeps the old ones: {why}";
    gateway_files_rejected(name, why) = "gateway {name} does not use its changed files, and keeps the old ones: {why}";
    logged_out(name) = "{name} logged out of a console";
    logins_ended(name, by) = "all logins of {name} ended, by {by}";
    logins_failed(count, name, from) = "{count} failed logins at {name}, the last from {from}";
    maybe_same_person(ask) =
        "request {ask} and this approval may come from one person: a single sign-on login pairs only with another \
         login from the same provider";
    public_certificate_ending(user, file, until) =
        "clients will refuse the certificate of {user} from {until:time}: renew {file} now";
    public_certificate_expired(user, file, until) =
        "the certificate of {user} has expired ({until:time}): renew {file}; the process loads it within seconds";
    public_certificate_not_renewed(name, why) = "gateway {name} gets no new certificate: {why}";
    server_certificate_ending(server, until) =
        "the certificate of the server {server} expires at {until:time}: renew it, or its `tls` check then fails";
    token_created(name, role, by) = "token of {name} made, {role}, by {by}"
        => "token {name} created with role {role}, by {by}";
    token_dropped(name, expired, for_whom) =
        "token of {name}, expired since {expired:time}, dropped: its place is needed for {for_whom}"
        => "token {name}, which expired at {expired:time}, was deleted to make room for {for_whom}";
    token_expiring(name, days) =
        "token {name} expires in {days} days: create another one, give it to the users of this one, and revoke this one";
    token_in_use_expired(name, party) =
        "token {name} of {party} has expired: create another one, and write it to the token file there";
    token_in_use_expiring(name, party, days) =
        "token {name} of {party} expires in {days} days: create another one, and write it to the token file there";
    token_revoked(name, by) = "{name} revoked, by {by}";
}

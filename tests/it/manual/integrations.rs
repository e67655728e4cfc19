//! Other programs check the snippets that the guides give for them.

use super::super::room::in_a_room;
use super::tour::Step::{self, Do, InputOf, Page, Replace, Run};
use super::tour::take;

/// Defines `check_nginx`, which checks the content of an `http` block without using the directories of the system.
const NGINX: &str = r#"check_nginx() {
    paths=$(printf '%s_temp_path temp;' client_body proxy fastcgi uwsgi scgi)
    printf 'user root; pid pid; events {} http { access_log off; %s %s }' "$paths" "$1" > nginx.conf
    nginx -t -e stderr -p "$PWD" -c nginx.conf
}"#;
const LOCATION: &str = r#"check_nginx "server { $(cat) }""#;
const PROMETHEUS: &str = "cat > prometheus.yml && promtool check config prometheus.yml";

pub(super) const TOUR: &[&[Step]] = &[&[
    Do(NGINX),
    Do("openssl req -x509 -newkey ed25519 -nodes -subj /CN=web -keyout web.key -out web.pem"),
    Do("cp \"$TREE/docs/alerts.yml\" biplane-alerts.yml"),
    Page("integrations"),
    InputOf("real_ip_header", r#"check_nginx "$(cat)""#),
    InputOf("127.0.0.1:7480", LOCATION),
    InputOf("set $active", LOCATION),
    InputOf("stub-zone", "cat > unbound.conf && unbound-checkconf unbound.conf"),
    InputOf("scrape_configs", PROMETHEUS),
    InputOf("\"reasons\"", "python3 -m json.tool"),
    InputOf("nsupdate", "cat > update-dns"),
    Do("(nsupdate() { cat; }; BIPLANE_TO=west; . ./update-dns) | grep 'add .* A 198.51.100.20'"),
    Page("monitoring"),
    InputOf("scrape_configs", PROMETHEUS),
    Run("promtool check rules"),
    Replace("expr:", "groups:\n- name: a\n  rules:\n  - alert: A\n    expr:"),
    InputOf("expr:", "cat > rule.yml && promtool check rules rule.yml"),
    Page("alerting"),
    Run("/dev/urandom"),
    Replace("route:", "receivers: [name: heartbeat, name: pager]\nroute:\n  receiver: pager"),
    InputOf("matchers", "cat > alertmanager.yml && amtool check-config alertmanager.yml"),
]];

#[test]
fn other_programs_accept_their_snippets() {
    let tools = ["nginx", "openssl", "unbound-checkconf", "promtool", "amtool", "python3"];
    in_a_room(|| take(TOUR, &tools));
}

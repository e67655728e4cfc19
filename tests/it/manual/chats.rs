//! Runs the guide to chats against mocks at the vendors' names, and then a storm of alarms.

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Do, Fails, InputOf, Page, Run, Until};
use super::tour::run_tour;

pub(super) const TOUR: &[Step] = &[
    Do(". \"$TESTS/shop.sh\" && . \"$TESTS/chats.sh\""),
    Do("start_planes && create_cluster && add_many_groups && start_chats"),
    Page("chats"),
    InputOf("oapi.dingtalk.com", "cat >> prod/cluster.toml"),
    InputOf("teams.token", "add_to_nodes"),
    Do("echo 'the secret of another bot' | tee prod/?/feishu.secret && start_controllers"),
    Until("healthy $((groups + 1)) && grep port chats.log"),
    Run("notify test dingtalk"),
    Do("biplane notify test teams 2>&1 | grep 'look into the channel'"),
    Fails("notify test feishu"),
    Do("echo $secret | tee prod/?/feishu.secret"),
    Until("sleep 2 && biplane notify test feishu"),
    InputOf("notify.relay", "test_new_receiver relay"),
    InputOf("notify.lark", "test_new_receiver lark"),
    Do("grep '^page: .biplane. Alarm: this is a test' feishu.chat"),
    // DingTalk begins the storm with its rate limit.
    Do("echo '{\"errcode\":410100}' > dingtalk.next && rm east/healthz west/healthz"),
    Until("each_chat_names_each_group"),
    Do("! test -e dingtalk.next && ! cat violations"),
    Do("biplane events > events && ! grep -e $key -e $secret events ?.log"),
];

#[test]
#[ignore = "needs namespaces, openssl and python3"]
fn storm_of_alarms_reaches_each_chat_of_the_guide_within_its_limits() {
    in_own_namespaces(|| run_tour(&[TOUR], &["openssl", "python3"]));
}

# Each rule of docs/alerts.yml, just before it fires and after: `promtool test rules tests/data/alerts-test.yml`.
# One value is a quarter of a minute.

rule_files: [../../docs/alerts.yml]
evaluation_interval: 30s
tests:
  - name: BiplaneWatchdog
    interval: 15s
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneWatchdog",alertstate="firing"})
        eval_time: 0m
        exp_samples: [{ labels: '{alertname="BiplaneWatchdog",severity="none"}', value: 1 }]
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneWatchdog",alertstate="firing"})
        eval_time: 30m
        exp_samples: [{ labels: '{alertname="BiplaneWatchdog",severity="none"}', value: 1 }]
  - name: BiplaneAbsent
    interval: 15s
    input_series:
      - { series: 'up{job="biplane",instance="a"}', values: '1x20 0x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneAbsent",alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneAbsent",alertstate="firing"})
        eval_time: 8m
        exp_samples: [{ labels: '{alertname="BiplaneAbsent",severity="page"}', value: 1 }]
  - name: BiplaneNodeDown
    interval: 15s
    input_series:
      - { series: 'up{job="biplane",instance="a"}', values: '1x20 0x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneNodeDown",alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneNodeDown",alertstate="firing"})
        eval_time: 8m
        exp_samples: [{ labels: '{alertname="BiplaneNodeDown",severity="page"}', value: 1 }]
  - name: BiplaneNoQuorum
    interval: 15s
    input_series:
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x20 0x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneNoQuorum",alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneNoQuorum",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="BiplaneNoQuorum",severity="page"}', value: 1 }]
  - name: BiplaneNoLeader
    interval: 15s
    input_series:
      - { series: 'biplane_leader{job="biplane",instance="a"}', values: '1x20 0x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneNoLeader",alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneNoLeader",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="BiplaneNoLeader",severity="page"}', value: 1 }]
  - name: BiplaneMemberWithoutQuorum
    interval: 15s
    input_series:
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x20 0x200' }
      - { series: 'biplane_quorum{job="biplane",instance="b"}', values: '1x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneMemberWithoutQuorum",alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneMemberWithoutQuorum",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="BiplaneMemberWithoutQuorum",severity="page"}', value: 1 }]
  - name: BiplaneLeaderChanges
    interval: 15s
    input_series:
      - { series: 'biplane_term{job="biplane",instance="a"}', values: '1x40 1+1x5 7x100' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneLeaderChanges",alertstate="firing"})
        eval_time: 9m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneLeaderChanges",alertstate="firing"})
        eval_time: 12m
        exp_samples: [{ labels: '{alertname="BiplaneLeaderChanges",severity="ticket"}', value: 1 }]
  - name: BiplaneVersionsDiffer
    interval: 15s
    input_series:
      - { series: 'biplane_build_info{job="biplane",instance="a",version="1"}', values: '1x400' }
      - { series: 'biplane_build_info{job="biplane",instance="b",version="2"}', values: '1x2000' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneVersionsDiffer",alertstate="firing"})
        eval_time: 50m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneVersionsDiffer",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{ labels: '{alertname="BiplaneVersionsDiffer",severity="ticket"}', value: 1 }]
  - name: BiplaneSwitchedOver
    interval: 15s
    input_series:
      - { series: 'biplane_switchovers_total{job="biplane",instance="a",result="done"}', values: '0x20 1x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneSwitchedOver",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneSwitchedOver",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="BiplaneSwitchedOver",severity="ticket"}', value: 1 }]
  - name: BiplaneSwitchoverUndone
    interval: 15s
    input_series:
      - { series: 'biplane_switchovers_total{job="biplane",instance="a",result="undone"}', values: '0x20 1x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneSwitchoverUndone",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneSwitchoverUndone",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="BiplaneSwitchoverUndone",severity="page"}', value: 1 }]
  - name: BiplaneServiceNotUp
    interval: 15s
    input_series:
      - { series: 'biplane_verdict{job="biplane",instance="a",service="web",plane="west"}', values: '4x20 1x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneServiceNotUp",alertstate="firing"})
        eval_time: 9m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneServiceNotUp",alertstate="firing"})
        eval_time: 11m
        exp_samples: [{ labels: '{alertname="BiplaneServiceNotUp",severity="ticket"}', value: 1 }]
  - name: BiplaneQuestionStaysOpen
    interval: 15s
    input_series:
      - { series: 'biplane_open_questions{job="biplane",instance="a"}', values: '0x20 1x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneQuestionStaysOpen",alertstate="firing"})
        eval_time: 19m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneQuestionStaysOpen",alertstate="firing"})
        eval_time: 21m
        exp_samples: [{ labels: '{alertname="BiplaneQuestionStaysOpen",severity="ticket"}', value: 1 }]
  - name: BiplaneAsks
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="ask"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneAsks",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneAsks",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="BiplaneAsks",severity="page"}', value: 1 }]
  - name: BiplaneHeld
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="held"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneHeld",alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneHeld",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="BiplaneHeld",severity="page"}', value: 1 }]
  - name: BiplaneBudgetUsedUp
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="budget"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneBudgetUsedUp",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneBudgetUsedUp",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="BiplaneBudgetUsedUp",severity="ticket"}', value: 1 }]
  - name: BiplanePlaneUnstable
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="unstable"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplanePlaneUnstable",alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplanePlaneUnstable",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplanePlaneUnstable",severity="ticket"}', value: 1 }]
  - name: BiplaneStuck
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="stuck"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneStuck",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneStuck",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="BiplaneStuck",severity="page"}', value: 1 }]
  - name: BiplaneMemberLost
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="member-lost"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneMemberLost",alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneMemberLost",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="BiplaneMemberLost",severity="page"}', value: 1 }]
  - name: BiplaneMemberIsolated
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="member-isolated"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneMemberIsolated",alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneMemberIsolated",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneMemberIsolated",severity="page"}', value: 1 }]
  - name: BiplaneMemberApart
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="member-apart"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneMemberApart",alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneMemberApart",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="BiplaneMemberApart",severity="page"}', value: 1 }]
  - name: BiplaneClock
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="clock"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneClock",alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneClock",alertstate="firing"})
        eval_time: 11m
        exp_samples: [{ labels: '{alertname="BiplaneClock",severity="ticket"}', value: 1 }]
  - name: BiplaneCertificate
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="certificate"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneCertificate",alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneCertificate",alertstate="firing"})
        eval_time: 1h6m
        exp_samples: [{ labels: '{alertname="BiplaneCertificate",severity="ticket"}', value: 1 }]
  - name: BiplaneGatewayLost
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="gateway-lost"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneGatewayLost",alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneGatewayLost",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneGatewayLost",severity="page"}', value: 1 }]
  - name: BiplaneGatewayBehind
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="gateway-behind"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneGatewayBehind",alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneGatewayBehind",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneGatewayBehind",severity="page"}', value: 1 }]
  - name: BiplaneDeviceFailed
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="device-failed"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneDeviceFailed",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneDeviceFailed",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneDeviceFailed",severity="page"}', value: 1 }]
  - name: BiplaneLag
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="lag"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneLag",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneLag",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneLag",severity="ticket"}', value: 1 }]
  - name: BiplaneDrillOverdue
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="drill"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneDrillOverdue",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneDrillOverdue",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneDrillOverdue",severity="ticket"}', value: 1 }]
  - name: BiplaneStandby
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="standby"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneStandby",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneStandby",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneStandby",severity="ticket"}', value: 1 }]
  - name: BiplanePlaneWorse
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="comparison"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplanePlaneWorse",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplanePlaneWorse",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplanePlaneWorse",severity="ticket"}', value: 1 }]
  - name: BiplaneFailover
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="failover"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneFailover",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneFailover",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneFailover",severity="ticket"}', value: 1 }]
  - name: BiplaneCheckNotMade
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="check"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneCheckNotMade",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneCheckNotMade",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneCheckNotMade",severity="ticket"}', value: 1 }]
  - name: BiplaneDnsBehind
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="dns-behind"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneDnsBehind",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneDnsBehind",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneDnsBehind",severity="page"}', value: 1 }]
  - name: BiplaneAhead
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="ahead"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneAhead",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneAhead",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneAhead",severity="page"}', value: 1 }]
  - name: BiplaneBackup
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="backup"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneBackup",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneBackup",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneBackup",severity="ticket"}', value: 1 }]
  - name: BiplaneNotReady
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="not-ready"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneNotReady",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneNotReady",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneNotReady",severity="ticket"}', value: 1 }]
  - name: BiplanePathBroken
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="path-broken"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplanePathBroken",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplanePathBroken",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplanePathBroken",severity="page"}', value: 1 }]
  - name: BiplaneUsersFail
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="users-fail"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneUsersFail",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneUsersFail",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneUsersFail",severity="page"}', value: 1 }]
  - name: BiplaneAnswers
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="answers"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneAnswers",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneAnswers",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneAnswers",severity="ticket"}', value: 1 }]
  - name: BiplaneWork
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="work"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneWork",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneWork",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneWork",severity="ticket"}', value: 1 }]
  - name: BiplanePublicCertificate
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="public-certificate"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplanePublicCertificate",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplanePublicCertificate",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplanePublicCertificate",severity="page"}', value: 1 }]
  - name: BiplaneRestore
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="restore"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneRestore",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneRestore",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneRestore",severity="ticket"}', value: 1 }]
  - name: BiplaneSiteLost
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="site-lost"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneSiteLost",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneSiteLost",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneSiteLost",severity="page"}', value: 1 }]
  - name: BiplaneOldController
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="old-controller"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneOldController",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneOldController",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneOldController",severity="page"}', value: 1 }]
  - name: BiplaneDuplicate
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="duplicate"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneDuplicate",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneDuplicate",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneDuplicate",severity="page"}', value: 1 }]
  - name: BiplaneStorage
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="storage"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneStorage",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneStorage",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneStorage",severity="page"}', value: 1 }]
  - name: BiplaneDatabase
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="database"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneDatabase",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneDatabase",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneDatabase",severity="page"}', value: 1 }]
  - name: BiplaneOutdatedFile
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="outdated-file"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneOutdatedFile",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneOutdatedFile",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneOutdatedFile",severity="ticket"}', value: 1 }]
  - name: BiplaneUpgrade
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="upgrade"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneUpgrade",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneUpgrade",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneUpgrade",severity="ticket"}', value: 1 }]
  - name: BiplaneAgent
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="agent"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneAgent",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneAgent",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneAgent",severity="page"}', value: 1 }]
  - name: BiplaneGatewayFull
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="gateway-full"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneGatewayFull",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneGatewayFull",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="BiplaneGatewayFull",severity="ticket"}', value: 1 }]
  - name: BiplaneLogins
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="logins"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneLogins",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneLogins",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="BiplaneLogins",severity="ticket"}', value: 1 }]
  - name: BiplaneNotifyFails
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="notify"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneNotifyFails",alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneNotifyFails",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneNotifyFails",severity="page"}', value: 1 }]
  - name: BiplaneMoreAlarms
    interval: 15s
    input_series:
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="more"}', values: '0x20 1x300' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x400' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneMoreAlarms",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneMoreAlarms",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="BiplaneMoreAlarms",severity="page"}', value: 1 }]
  - name: BiplaneCertificateEnds
    interval: 15s
    input_series:
      - { series: 'biplane_certificate_days{job="biplane",instance="a",member="b"}', values: '7x20 6x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneCertificateEnds",alertstate="firing"})
        eval_time: 9m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneCertificateEnds",alertstate="firing"})
        eval_time: 11m
        exp_samples: [{ labels: '{alertname="BiplaneCertificateEnds",severity="page"}', value: 1 }]
  - name: BiplaneCertificateEnds is silent for a fresh short-lived certificate
    interval: 15s
    input_series:
      - { series: 'biplane_certificate_days{job="biplane",instance="a",member="b"}', values: '3x60' }
      - { series: 'biplane_alarms{job="biplane",instance="a",kind="certificate"}', values: '0x60' }
      - { series: 'biplane_quorum{job="biplane",instance="a"}', values: '1x60' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneCertificateEnds",alertstate="firing"})
        eval_time: 11m
        exp_samples: []
  - name: BiplaneClockDiffers
    interval: 15s
    input_series:
      - { series: 'biplane_clock_difference_seconds{job="biplane",instance="a",member="b"}', values: '0.2x20 -0.7x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneClockDiffers",alertstate="firing"})
        eval_time: 9m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneClockDiffers",alertstate="firing"})
        eval_time: 11m
        exp_samples: [{ labels: '{alertname="BiplaneClockDiffers",severity="ticket"}', value: 1 }]
  - name: BiplaneDiskSlow
    interval: 15s
    input_series:
      - { series: 'biplane_persist_seconds_bucket{job="biplane",instance="a",le="0.1"}', values: '0x40 0+10x200' }
      - { series: 'biplane_persist_seconds_bucket{job="biplane",instance="a",le="5"}', values: '0x40 0+20x200' }
      - { series: 'biplane_persist_seconds_bucket{job="biplane",instance="a",le="+Inf"}', values: '0x40 0+20x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneDiskSlow",alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneDiskSlow",alertstate="firing"})
        eval_time: 17m
        exp_samples: [{ labels: '{alertname="BiplaneDiskSlow",severity="ticket"}', value: 1 }]
  - name: BiplaneCommitSlow
    interval: 15s
    input_series:
      - { series: 'biplane_commit_seconds_bucket{job="biplane",instance="a",le="0.1"}', values: '0x40 0+10x200' }
      - { series: 'biplane_commit_seconds_bucket{job="biplane",instance="a",le="5"}', values: '0x40 0+20x200' }
      - { series: 'biplane_commit_seconds_bucket{job="biplane",instance="a",le="+Inf"}', values: '0x40 0+20x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneCommitSlow",alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneCommitSlow",alertstate="firing"})
        eval_time: 17m
        exp_samples: [{ labels: '{alertname="BiplaneCommitSlow",severity="ticket"}', value: 1 }]
  - name: BiplaneStalls
    interval: 15s
    input_series:
      - { series: 'biplane_stall_seconds_count{job="biplane",instance="a"}', values: '0x20 1x200' }
      - { series: 'biplane_stall_seconds_bucket{job="biplane",instance="a",le="1"}', values: '0x220' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneStalls",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneStalls",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="BiplaneStalls",severity="ticket"}', value: 1 }]
  - name: BiplaneDiskQueue
    interval: 15s
    input_series:
      - { series: 'biplane_queue_depth{job="biplane",instance="a",queue="persist"}', values: '0x20 2000x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneDiskQueue",alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneDiskQueue",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneDiskQueue",severity="page"}', value: 1 }]
  - name: BiplaneOverloaded
    interval: 15s
    input_series:
      - { series: 'biplane_overloaded{job="biplane",instance="a"}', values: '0x20 1x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneOverloaded",alertstate="firing"})
        eval_time: 9m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneOverloaded",alertstate="firing"})
        eval_time: 11m
        exp_samples: [{ labels: '{alertname="BiplaneOverloaded",severity="ticket"}', value: 1 }]
  - name: BiplaneQueueDrops
    interval: 15s
    input_series:
      - { series: 'biplane_queue_dropped_total{job="biplane",instance="a",queue="events"}', values: '0x20 3x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneQueueDrops",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneQueueDrops",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="BiplaneQueueDrops",severity="ticket"}', value: 1 }]
  - name: BiplaneFramesDropped
    interval: 15s
    input_series:
      - { series: 'biplane_frames_dropped_total{job="biplane",instance="a",peer="b"}', values: '0x40 0+60x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneFramesDropped",alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneFramesDropped",alertstate="firing"})
        eval_time: 17m
        exp_samples: [{ labels: '{alertname="BiplaneFramesDropped",severity="ticket"}', value: 1 }]
  - name: BiplaneMemberLags
    interval: 15s
    input_series:
      - { series: 'biplane_member_lag_entries{job="biplane",instance="a",member="b"}', values: '0x20 20000x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneMemberLags",alertstate="firing"})
        eval_time: 9m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneMemberLags",alertstate="firing"})
        eval_time: 11m
        exp_samples: [{ labels: '{alertname="BiplaneMemberLags",severity="ticket"}', value: 1 }]
  - name: BiplaneMemberRefused
    interval: 15s
    input_series:
      - { series: 'biplane_member_refusals_total{job="biplane",instance="a"}', values: '0x20 1x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneMemberRefused",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneMemberRefused",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="BiplaneMemberRefused",severity="ticket"}', value: 1 }]
  - name: BiplaneJournalGaps
    interval: 15s
    input_series:
      - { series: 'biplane_journal_gaps_total{job="biplane",instance="a"}', values: '0x20 1x200' }
      - { series: 'biplane_journal_gaps_total{job="biplane",instance="b"}', values: '_x100 1x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneJournalGaps",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneJournalGaps",alertstate="firing"})
        eval_time: 17m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneJournalGaps",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="BiplaneJournalGaps",severity="ticket"}', value: 1 }]
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneJournalGaps",alertstate="firing"})
        eval_time: 27m
        exp_samples: [{ labels: '{alertname="BiplaneJournalGaps",severity="ticket"}', value: 1 }]
  - name: BiplaneLoginsFail
    interval: 15s
    input_series:
      - { series: 'biplane_api_logins_failed_total{job="biplane",instance="a"}', values: '0x20 20x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneLoginsFail",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneLoginsFail",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="BiplaneLoginsFail",severity="ticket"}', value: 1 }]
  - name: BiplaneApiFull
    interval: 15s
    input_series:
      - { series: 'biplane_api_connections_refused_total{job="biplane",instance="a"}', values: '0x20 1x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneApiFull",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneApiFull",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="BiplaneApiFull",severity="ticket"}', value: 1 }]
  - name: BiplaneDnsPanics
    interval: 15s
    input_series:
      - { series: 'biplane_dns_panics_total{job="biplane",instance="a"}', values: '0x20 1x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneDnsPanics",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneDnsPanics",alertstate="firing"})
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="BiplaneDnsPanics",severity="page"}', value: 1 }]
  - name: BiplaneDnsLimited
    interval: 15s
    input_series:
      - { series: 'biplane_dns_limited_total{job="biplane",instance="a"}', values: '0x40 0+600x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneDnsLimited",alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneDnsLimited",alertstate="firing"})
        eval_time: 14m
        exp_samples: [{ labels: '{alertname="BiplaneDnsLimited",severity="ticket"}', value: 1 }]
  - name: BiplaneGatewayDown
    interval: 15s
    input_series:
      - { series: 'up{job="biplane-gateway",instance="g"}', values: '1x20 0x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneGatewayDown",alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneGatewayDown",alertstate="firing"})
        eval_time: 8m
        exp_samples: [{ labels: '{alertname="BiplaneGatewayDown",severity="page"}', value: 1 }]
  - name: BiplaneGatewayConnectsFail
    interval: 15s
    input_series:
      - { series: 'biplane_gateway_connections_total{job="biplane-gateway",instance="g",route="shop",plane="east",result="not-connected"}', values: '0x20 0+5x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneGatewayConnectsFail",alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneGatewayConnectsFail",alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BiplaneGatewayConnectsFail",severity="page"}', value: 1 }]
  - name: BiplaneGatewayConnectionsBreak
    interval: 15s
    input_series:
      - { series: 'biplane_gateway_connections_total{job="biplane-gateway",instance="g",route="shop",plane="east",result="broken"}', values: '0x40 0+60x200' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneGatewayConnectionsBreak",alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneGatewayConnectionsBreak",alertstate="firing"})
        eval_time: 17m
        exp_samples: [{ labels: '{alertname="BiplaneGatewayConnectionsBreak",severity="ticket"}', value: 1 }]
  - name: BiplaneKernelGateFails
    interval: 15s
    input_series:
      - { series: 'biplane_kernel_gate_failures_total{instance="agent"}', values: '0x40 1x20' }
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneKernelGateFails",alertstate="firing"})
        eval_time: 9m
        exp_samples: []
      - expr: count by (alertname, severity) (ALERTS{alertname="BiplaneKernelGateFails",alertstate="firing"})
        eval_time: 10m30s
        exp_samples: [{ labels: '{alertname="BiplaneKernelGateFails",severity="page"}', value: 1 }]

# Alert rules for Prometheus. docs/guides/monitoring.md describes how to scrape Biplane and how to load this file.
# Severity `page` needs a person at once, `ticket` can wait until the morning. Rules group by the label `cluster`, which is optional.
# Keep each expression and each `for` on a line of its own, because a test rewrites them.

groups:
  # The heartbeat alert. It always fires; its receiver pages you when it stops.
  - name: biplane-dead-man
    rules:
      - alert: BiplaneWatchdog
        expr: vector(1)
        for: 0s
        labels: { severity: none }
        annotations:
          summary: 'Heartbeat: Prometheus evaluates the alert rules of Biplane.'
          description: 'This alert always fires. If it stops, Prometheus or Alertmanager has failed, and no other alert can reach you.'
          action: 'Route it to a service that pages you when it stops: docs/guides/monitoring.md.'

  # Controllers and their quorum: without it, nothing can fail over.
  - name: biplane-cluster
    rules:
      - alert: BiplaneAbsent
        expr: absent(up{job="biplane"} == 1)
        for: 1m
        labels: { severity: page }
        annotations:
          summary: 'No controller can be scraped.'
          description: 'Either all controllers are down, or the scrape job is not named biplane. Without a majority of controllers, gateways and DNS keep the last routes, and nothing can fail over.'
          action: 'Run `biplane status`; exit code 3 means that no controller answers. Start a majority of them: docs/guides/troubleshooting.md.'
      - alert: BiplaneNodeDown
        expr: up{job="biplane"} == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: '{{ $labels.instance }} cannot be scraped.'
          description: 'The controller is down, or Prometheus cannot reach it. If one more fails, the quorum may be lost.'
          action: 'Run `biplane status` at another controller, then start this one again. Never delete its data directory: docs/guides/troubleshooting.md.'
      - alert: BiplaneNoQuorum
        expr: max by (cluster) (biplane_quorum) == 0
        for: 15s
        labels: { severity: page }
        annotations:
          summary: 'No controller is in contact with a quorum.'
          description: 'Routes stay as they are. No failover is possible, and no command is accepted.'
          action: 'Get a majority of the controllers running and connected; nothing else helps: docs/guides/troubleshooting.md.'
      - alert: BiplaneNoLeader
        expr: sum by (cluster) (biplane_leader) == 0
        for: 30s
        labels: { severity: page }
        annotations:
          summary: 'The controllers have no leader.'
          description: 'Elections do not end. Until there is a leader, no failover is possible.'
          action: 'Run `biplane status`. Look for slow disks, frozen hosts and packet loss between the controllers: docs/guides/troubleshooting.md.'
      - alert: BiplaneMemberWithoutQuorum
        expr: biplane_quorum == 0 and on (cluster) max by (cluster) (biplane_quorum) == 1
        for: 30s
        labels: { severity: page }
        annotations:
          summary: '{{ $labels.instance }} has lost contact with the other controllers.'
          description: 'The others have a quorum without it. Its DNS server answers with the last routes that it knew.'
          action: 'Check its network and its log before another controller fails: docs/guides/troubleshooting.md.'
      - alert: BiplaneLeaderChanges
        expr: max by (cluster) (changes(biplane_term[15m])) > 4
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: 'The leader changed {{ $value }} times in 15 minutes.'
          description: 'Each change delays decisions for a moment.'
          action: 'Compare biplane_persist_seconds, biplane_stall_seconds and the network of the controllers.'
      - alert: BiplaneVersionsDiffer
        expr: count by (cluster) (count by (cluster, version) (biplane_build_info)) > 1
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: 'Controllers have been running different versions for an hour.'
          description: 'New features wait until every controller supports them.'
          action: 'Finish the upgrade.'

  # Switchovers and the health of services.
  - name: biplane-switchovers
    rules:
      - alert: BiplaneSwitchedOver
        expr: max by (cluster) (increase(biplane_switchovers_total{result="done"}[1h])) > 0
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: 'A group moved to the other plane.'
          description: 'It stays there, unless its settings say `failback`.'
          action: 'Run `biplane explain last`. Switch back when the old plane is healthy: docs/guides/troubleshooting.md.'
      - alert: BiplaneSwitchoverUndone
        expr: max by (cluster) (increase(biplane_switchovers_total{result="undone"}[1h])) > 0
        for: 0s
        labels: { severity: page }
        annotations:
          summary: 'A switchover was rolled back.'
          description: 'Users did not follow in time, or a check failed. The route is the same as before.'
          action: 'Run `biplane explain last`; it names the cause: docs/guides/troubleshooting.md.'
      - alert: BiplaneServiceNotUp
        expr: max by (cluster, service, plane) (biplane_verdict) < 4
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.service }} is not up on {{ $labels.plane }}.'
          description: 'The state is {{ $value }}: 0 no-data, 1 down, 2 partial, 3 degraded. The group may be unable to fail over to that plane.'
          action: 'Run `biplane explain GROUP --details`; it shows the result of each observer: docs/guides/troubleshooting.md.'
      - alert: BiplaneQuestionStaysOpen
        expr: max by (cluster) (biplane_open_questions) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: 'A confirmation round has been open for 15 minutes.'
          description: 'It normally ends within seconds, unless observers are missing.'
          action: 'Run `biplane explain GROUP` and `biplane status`: docs/guides/troubleshooting.md.'

  # One rule for each kind of alarm. Controllers without a quorum are left out, because their alarms are old.
  - name: biplane-alarms
    rules:
      - alert: BiplaneAsks
        expr: max by (cluster, kind) (biplane_alarms{kind="ask"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: page }
        annotations:
          summary: 'An approval request is open.'
          description: 'The active plane of a group has failed, or a drill tests that, and its mode is ask. Or a person asks for a second approval. Nothing moves until the answer.'
          action: 'Run `biplane pending`, read `biplane explain GROUP`, then `biplane approve` or `deny`: docs/guides/switchovers.md.'
      - alert: BiplaneHeld
        expr: max by (cluster, kind) (biplane_alarms{kind="held"} and on (instance, job) biplane_quorum == 1) > 0
        for: 30s
        labels: { severity: page }
        annotations:
          summary: 'A group does not fail over, although its plane is unhealthy.'
          description: 'Something prevents the failover. Users may be affected.'
          action: 'Run `biplane explain GROUP`; it shows each condition that is not met: docs/guides/troubleshooting.md.'
      - alert: BiplaneBudgetUsedUp
        expr: max by (cluster, kind) (biplane_alarms{kind="budget"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: 'A group has used up its budget of automatic switchovers.'
          description: 'It does not fail over automatically until the time window of the budget is over.'
          action: 'Find out why it moves so often. `biplane ack` starts a new budget: docs/guides/alerting.md.'
      - alert: BiplanePlaneUnstable
        expr: max by (cluster, kind) (biplane_alarms{kind="unstable"} and on (instance, job) biplane_quorum == 1) > 0
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: 'A plane failed too often to be a failover target.'
          description: 'If the active plane fails now, there is no automatic failover.'
          action: 'Find out why the plane is unstable. After `biplane ack` it can be a target again: docs/guides/alerting.md.'
      - alert: BiplaneStuck
        expr: max by (cluster, kind) (biplane_alarms{kind="stuck"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: page }
        annotations:
          summary: 'A switchover or a gradual shift waits for a person.'
          description: 'It cannot continue or return by itself. An exclusive group may be stopped on both planes.'
          action: 'Run `biplane alarms`; it shows the next command: docs/guides/troubleshooting.md.'
      - alert: BiplaneMemberLost
        expr: max by (cluster, kind) (biplane_alarms{kind="member-lost"} and on (instance, job) biplane_quorum == 1) > 0
        for: 30s
        labels: { severity: page }
        annotations:
          summary: 'A controller or observer is unreachable.'
          description: 'If one more fails, the quorum may be lost.'
          action: 'Run `biplane status`, then start it again. Never delete its data directory: docs/guides/troubleshooting.md.'
      - alert: BiplaneMemberIsolated
        expr: max by (cluster, kind) (biplane_alarms{kind="member-isolated"} and on (instance, job) biplane_quorum == 1) > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: 'A controller or observer cannot reach other sites.'
          description: 'Its health votes do not count.'
          action: 'Check its network, not the planes: docs/guides/troubleshooting.md.'
      - alert: BiplaneMemberApart
        expr: max by (cluster, kind) (biplane_alarms{kind="member-apart"} and on (instance, job) biplane_quorum == 1) > 0
        for: 30s
        labels: { severity: page }
        annotations:
          summary: 'A controller runs, but takes no part in consensus.'
          description: 'Its disk is full or hung, its log differs from the others, or the leader cannot reach it.'
          action: 'Run `biplane alarms` and read the log of that controller: docs/guides/troubleshooting.md.'
      - alert: BiplaneClock
        expr: max by (cluster, kind) (biplane_alarms{kind="clock"} and on (instance, job) biplane_quorum == 1) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: 'The clock of a controller or observer is wrong.'
          description: 'Times in events and records, and the ends of freezes, may be wrong.'
          action: 'Run `biplane status`; it shows the difference of each clock. Repair the time service of that host.'
      - alert: BiplaneCertificate
        expr: max by (cluster, kind) (biplane_alarms{kind="certificate"} and on (instance, job) biplane_quorum == 1) > 0
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: 'A certificate or a token ends soon, or a process rejects its changed files.'
          description: 'The other controllers reject a controller whose certificate has ended.'
          action: 'Run `biplane alarms`; it says which. Renew it: docs/guides/access-control.md.'
      - alert: BiplaneGatewayLost
        expr: max by (cluster, kind) (biplane_alarms{kind="gateway-lost"} and on (instance, job) biplane_quorum == 1) > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: 'A gateway is unreachable.'
          description: 'It keeps the last routes that it knew, and does not follow a failover.'
          action: 'Check its log and its connection to the API: docs/guides/alerting.md.'
      - alert: BiplaneGatewayBehind
        expr: max by (cluster, kind) (biplane_alarms{kind="gateway-behind"} and on (instance, job) biplane_quorum == 1) > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: 'A gateway does not follow the current route.'
          description: 'It still sends its users to the old plane.'
          action: 'Run `biplane alarms`; it names the gateway. Check its log, and restart it: docs/guides/alerting.md.'
      - alert: BiplaneGatewayFull
        expr: max by (cluster, kind) (biplane_alarms{kind="gateway-full"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: 'A gateway turns clients away.'
          description: 'It is at its limit of memory or connections.'
          action: 'Run `biplane alarms`; it names the limit and the address: docs/guides/gateways.md.'
      - alert: BiplaneLogins
        expr: max by (cluster, kind) (biplane_alarms{kind="logins"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: 'A controller rejects logins.'
          description: 'A program uses an old token, or a person guesses tokens.'
          action: 'Run `biplane events`; it shows the addresses: docs/guides/access-control.md.'
      - alert: BiplaneDeviceFailed
        expr: max by (cluster, kind) (biplane_alarms{kind="device-failed"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: page }
        annotations:
          summary: 'A fencing device did not cut off a host.'
          description: 'The service may still run there, so the other plane waits. With on_loss = "keep" it waits without limit.'
          action: 'Run `biplane alarms`; it names the host and the reason. Switch the host off, then confirm that: docs/guides/fencing.md.'
      - alert: BiplaneLag
        expr: max by (cluster, kind) (biplane_alarms{kind="lag"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: 'The standby plane of an exclusive group lags too far behind, or its lag is unknown.'
          description: 'A planned switchover would be rolled back. A failover would wait, with the service stopped.'
          action: 'Run `biplane alarms`; it names the group and the reason. Repair its replication: docs/guides/switchover-hooks.md.'
      - alert: BiplaneDrillOverdue
        expr: max by (cluster, kind) (biplane_alarms{kind="drill"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: 'A drill is overdue or has failed, or it left a group on the other plane.'
          description: 'A group with `drill_requirement` needs a recent drill. Without one, a person must approve each failover.'
          action: 'Run `biplane alarms`; it names the group and the next command: docs/guides/failover-drills.md.'
      - alert: BiplaneStandby
        expr: max by (cluster, kind) (biplane_alarms{kind="standby"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: 'The other plane of a healthy group is unhealthy.'
          description: 'If the active plane fails now, the group cannot fail over.'
          action: 'Run `biplane alarms`; it names the group and its failed services: docs/guides/alerting.md.'
      - alert: BiplanePlaneWorse
        expr: max by (cluster, kind) (biplane_alarms{kind="comparison"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: 'One plane is slower or fails more often than usual, compared with the other.'
          description: 'Its health checks may still pass. Biplane acts on this only in a group with when_slow.'
          action: 'Run `biplane status`; it names the service and says whether to switch: docs/guides/plane-comparison.md.'
      - alert: BiplaneAnswers
        expr: max by (cluster, kind) (biplane_alarms{kind="answers"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: 'A plane fails or refuses requests, and few users are known to notice.'
          description: 'Retries hide the failures, only a few clients have them, or the other plane cannot show that they are a fault.'
          action: 'Run `biplane alarms`; it says which requests: docs/guides/partial-outages.md.'
      - alert: BiplaneWork
        expr: max by (cluster, kind) (biplane_alarms{kind="work"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: 'A site is away for announced work, or its plane is excluded.'
          description: 'No group can fail over to it. What is still away when the work ends will page.'
          action: 'Run `biplane alarms`; it says who works there: docs/guides/reboot.md.'
      - alert: BiplaneFailover
        expr: max by (cluster, kind) (biplane_alarms{kind="failover"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: 'An automatic failover or failback is in progress.'
          description: 'Biplane is moving the users of a group to the other plane.'
          action: 'Run `biplane status` and `biplane report last`: docs/guides/alerting.md.'
      - alert: BiplaneCheckNotMade
        expr: max by (cluster, kind) (biplane_alarms{kind="check"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: 'A health check cannot run.'
          description: 'The observer has no vote on it, so Biplane may not notice a failure of the service.'
          action: 'Run `biplane alarms`; it names the check and the reason: docs/guides/health-checks.md.'
      - alert: BiplaneDnsBehind
        expr: max by (cluster, kind) (biplane_alarms{kind="dns-behind"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: page }
        annotations:
          summary: 'The DNS server of a controller is outdated or does not respond.'
          description: 'It may still send users to the old plane.'
          action: 'Run `biplane alarms`; it names the controller: docs/guides/alerting.md.'
      - alert: BiplaneAhead
        expr: max by (cluster, kind) (biplane_alarms{kind="ahead"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: page }
        annotations:
          summary: 'A gateway follows a newer route than the controllers know.'
          description: 'Data directories of controllers were probably restored from copies. The users of this gateway may be on another plane than the others.'
          action: 'Run `biplane alarms`; it names the gateway and the next step: docs/guides/alerting.md.'
      - alert: BiplaneBackup
        expr: max by (cluster, kind) (biplane_alarms{kind="backup"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: 'Scheduled backups of a controller fail or are overdue.'
          description: 'A restore would lose more than you planned for.'
          action: 'Run `biplane alarms`; it names the controller and the cause: docs/guides/backup-and-recovery.md.'
      - alert: BiplaneNotReady
        expr: max by (cluster, kind) (biplane_alarms{kind="not-ready"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: 'A group could not fail over.'
          description: 'A path to its standby plane is broken, or something else would spoil a failover.'
          action: 'Run `biplane ready`; each `no` says what to do: docs/guides/readiness.md.'
      - alert: BiplanePathBroken
        expr: max by (cluster, kind) (biplane_alarms{kind="path-broken"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: page }
        annotations:
          summary: 'A path to the active plane is broken.'
          description: 'The plane is healthy, but a gateway, a driver or a DNS address does not lead there.'
          action: 'Run `biplane alarms`; it names the path: docs/guides/readiness.md.'
      - alert: BiplaneUsersFail
        expr: max by (cluster, kind) (biplane_alarms{kind="users-fail"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: page }
        annotations:
          summary: 'Users fail while the health checks pass.'
          description: 'Gateways count too many failed requests on the active plane of a group.'
          action: 'Run `biplane alarms`; it says what fails, and why nothing moves: docs/guides/partial-outages.md.'
      - alert: BiplanePublicCertificate
        expr: max by (cluster, kind) (biplane_alarms{kind="public-certificate"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: page }
        annotations:
          summary: 'A certificate for users ends.'
          description: 'A certificate of a gateway has expired, or does so within three days.'
          action: 'Run `biplane alarms`; it names the gateway and the file: docs/guides/public-sites.md.'
      - alert: BiplaneRestore
        expr: max by (cluster, kind) (biplane_alarms{kind="restore"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: 'The cluster was restored, and nobody has checked its tokens.'
          description: 'Tokens that were revoked after the backup are valid again.'
          action: 'Run `biplane token list`, revoke them again, then acknowledge the alarm: docs/guides/backup-and-recovery.md.'
      - alert: BiplaneSiteLost
        expr: max by (cluster, kind) (biplane_alarms{kind="site-lost"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: page }
        annotations:
          summary: 'A site is lost.'
          description: 'Its controllers and observers are silent, and its plane is down.'
          action: 'Run `biplane alarms`; it names the site and the groups that wait for you: docs/guides/alerting.md.'
      - alert: BiplaneOldController
        expr: max by (cluster, kind) (biplane_alarms{kind="old-controller"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: page }
        annotations:
          summary: 'A controller from before a restore runs.'
          description: 'It may answer DNS with old routes.'
          action: 'Run `biplane alarms`; it names the address. Stop that controller: docs/guides/backup-and-recovery.md.'
      - alert: BiplaneDuplicate
        expr: max by (cluster, kind) (biplane_alarms{kind="duplicate"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: page }
        annotations:
          summary: 'Two processes run as one controller, observer, gateway or driver.'
          description: 'A cloned controller can vote twice. Of two gateways or drivers with one name, one may stay on an old route.'
          action: 'Run `biplane alarms`; it says which, and what to do: docs/guides/alerting.md.'
      - alert: BiplaneStorage
        expr: max by (cluster, kind) (biplane_alarms{kind="storage"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: page }
        annotations:
          summary: 'The store of a running controller was deleted, replaced or made inaccessible.'
          description: 'The controller may not survive a restart.'
          action: 'Do not restart it. Run `biplane alarms`; it says what to do: docs/guides/troubleshooting.md.'
      - alert: BiplaneDatabase
        expr: max by (cluster, kind) (biplane_alarms{kind="database"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: page }
        annotations:
          summary: 'A database has no standby that is safe to fail over to.'
          description: 'A server has transactions that the primary lacks, or a failover could lose more than `max_loss`.'
          action: 'Run `biplane alarms`; it names the cause and the next command: docs/guides/alerting.md.'
      - alert: BiplaneOutdatedFile
        expr: max by (cluster, kind) (biplane_alarms{kind="outdated-file"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: 'The file of a gateway, driver or agent has old addresses of controllers.'
          description: 'The process depends on addresses that it has learned.'
          action: 'Run `biplane alarms`; it names the processes and the addresses: docs/guides/backup-and-recovery.md.'
      - alert: BiplaneUpgrade
        expr: max by (cluster, kind) (biplane_alarms{kind="upgrade"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: 'The controllers have run different versions for 7 days.'
          description: 'The cluster still uses the old ruleset.'
          action: 'Run `biplane upgrade check`, and finish the upgrade or go back: docs/guides/upgrades.md.'
      - alert: BiplaneAgent
        expr: max by (cluster, kind) (biplane_alarms{kind="agent"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: page }
        annotations:
          summary: 'An agent of an exclusive group is unreachable, or its service is unhealthy or may still run.'
          description: 'The service may be stopped on both planes, or both planes may write.'
          action: 'Run `biplane alarms`; it names the host and the next step: docs/guides/exclusive-groups.md.'
      - alert: BiplaneNotifyFails
        expr: max by (cluster, kind) (biplane_alarms{kind="notify"} and on (instance, job) biplane_quorum == 1) > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: 'A receiver of alarms fails or refuses messages.'
          description: 'Alarms do not reach it. This alert comes through Prometheus instead.'
          action: 'Run `biplane alarms`; it shows the reason: docs/guides/alerting.md.'
      - alert: BiplaneMoreAlarms
        expr: max by (cluster, kind) (biplane_alarms{kind="more"} and on (instance, job) biplane_quorum == 1) > 0
        for: 0s
        labels: { severity: page }
        annotations:
          summary: 'There are more than 200 alarms of one kind.'
          description: 'The list of alarms is incomplete.'
          action: 'Run `biplane status`; it shows the whole cluster: docs/guides/alerting.md.'

  # Early signs of trouble at a controller.
  - name: biplane-members
    rules:
      - alert: BiplaneCertificateEnds
        # A short-lived certificate always has few days left. It is in order while the cluster raises no alarm.
        expr: min by (cluster, member) (biplane_certificate_days) < 7 unless on (cluster) max by (cluster) (biplane_alarms{kind="certificate"} and on (instance, job) biplane_quorum == 1) == 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: 'The certificate of {{ $labels.member }} ends in {{ $value }} days.'
          description: 'After that, the other controllers reject this controller.'
          action: 'Renew it now: docs/guides/access-control.md.'
      - alert: BiplaneClockDiffers
        expr: max by (cluster, member) (abs(biplane_clock_difference_seconds)) > 0.5
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: 'The clock of {{ $labels.member }} differs by {{ $value }} s.'
          description: 'Above one second, Biplane raises an alarm.'
          action: 'Check the time service of that host, and of the host that reports the difference.'
      - alert: BiplaneDiskSlow
        expr: histogram_quantile(0.99, sum by (cluster, instance, le) (rate(biplane_persist_seconds_bucket[5m]))) > 0.25
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: 'A write takes {{ $value }} s on the disk of {{ $labels.instance }}.'
          description: 'Every decision waits for the disks of a majority. A leader with a slow disk hands over to another controller.'
          action: 'Find out what else uses that disk. If the disk hangs, the controller leaves consensus.'
      - alert: BiplaneCommitSlow
        expr: histogram_quantile(0.99, sum by (cluster, instance, le) (rate(biplane_commit_seconds_bucket[5m]))) > 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: 'Decisions take {{ $value }} s, measured at {{ $labels.instance }}.'
          description: 'Failovers take longer by the same time.'
          action: 'Compare biplane_persist_seconds of the controllers, and check the network between them.'
      - alert: BiplaneStalls
        expr: sum by (cluster, instance) (increase(biplane_stall_seconds_count[10m])) - sum by (cluster, instance) (increase(biplane_stall_seconds_bucket{le="1"}[10m])) > 0.5
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} was frozen for more than a second.'
          description: 'The host was suspended or overloaded. The controller missed what happened in that time.'
          action: 'Check the hypervisor and the load of that host.'
      - alert: BiplaneDiskQueue
        expr: max by (cluster, instance) (biplane_queue_depth{queue="persist"}) > 1000
        for: 1m
        labels: { severity: page }
        annotations:
          summary: '{{ $value }} writes wait for the disk of {{ $labels.instance }}.'
          description: 'The disk is too slow, or it hangs.'
          action: 'Check the disk of that host. The controller leaves consensus before it loses data.'
      - alert: BiplaneOverloaded
        expr: max by (cluster, instance) (biplane_overloaded) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} cannot keep up with its health checks.'
          description: 'It keeps deciding, but may notice a failure later.'
          action: 'Give it more processor time, or check less often: docs/guides/health-checks.md.'
      - alert: BiplaneQueueDrops
        expr: sum by (cluster, instance, queue) (increase(biplane_queue_dropped_total[10m])) > 0
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} dropped entries of the queue {{ $labels.queue }}.'
          description: 'Entries may be missing in the process log or the exported audit log, or reports of gateways were lost. The replicated log is complete.'
          action: 'Check the load of that host, and the program that reads its log.'
      - alert: BiplaneFramesDropped
        expr: sum by (cluster, instance, peer) (rate(biplane_frames_dropped_total[5m])) > 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} cannot send to {{ $labels.peer }}.'
          description: 'Messages between controllers are lost: {{ $labels.peer }} is not connected, or the network is too slow.'
          action: 'Check the network between the two, and that {{ $labels.peer }} runs.'
      - alert: BiplaneMemberLags
        expr: min by (cluster, member) (biplane_member_lag_entries) > 10000
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.member }} is {{ $value }} log entries behind.'
          description: 'It may show old routes, and should not become the leader.'
          action: 'Check its disk and its network.'
      - alert: BiplaneMemberRefused
        expr: sum by (cluster, instance) (increase(biplane_member_refusals_total[10m])) > 0
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} rejected a connection from a controller.'
          description: 'The certificate, the cluster or the protocol is wrong. Either a controller is configured wrongly, or a foreign program tries to connect.'
          action: 'Read the log of {{ $labels.instance }}; it shows the address and the reason: docs/guides/access-control.md.'
      - alert: BiplaneJournalGaps
        expr: sum by (cluster, instance) ((increase(biplane_journal_gaps_total[10m]) > 0) or (biplane_journal_gaps_total unless biplane_journal_gaps_total offset 10m)) > 0
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: 'The replay journal of {{ $labels.instance }} has a gap.'
          description: 'That period cannot be replayed. The controller continues to work.'
          action: 'Check its disk; its log shows the reason: docs/guides/timer-validation.md.'

  # API and DNS.
  - name: biplane-doors
    rules:
      - alert: BiplaneLoginsFail
        expr: sum by (cluster, instance) (increase(biplane_api_logins_failed_total[5m])) > 5
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} rejected {{ $value }} logins in five minutes.'
          description: 'A program uses a revoked token, or a person guesses tokens.'
          action: 'Run `biplane events`; it shows the addresses: docs/guides/access-control.md.'
      - alert: BiplaneApiFull
        expr: sum by (cluster, instance) (increase(biplane_api_connections_refused_total[5m])) > 0
        for: 0s
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} closed connections to its API.'
          description: 'There were too many connections, in total or from one address.'
          action: 'Find the program that opens them: docs/guides/monitoring.md.'
      - alert: BiplaneDnsPanics
        expr: sum by (cluster, instance) (increase(biplane_dns_panics_total[1h])) > 0
        for: 0s
        labels: { severity: page }
        annotations:
          summary: 'A DNS query caused a panic in {{ $labels.instance }}.'
          description: 'Only that query got no answer. An attacker may send such queries on purpose.'
          action: 'Save the log of the controller, and report a bug.'
      - alert: BiplaneDnsLimited
        expr: sum by (cluster, instance) (rate(biplane_dns_limited_total[5m])) > 10
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.instance }} limits {{ $value }} DNS queries a second.'
          description: 'One network asks for more than 10,000 answers a second. It may be an attack on this server, or on others through it.'
          action: 'Find the source, and block it before it reaches the server. Resolvers that use TCP or a cookie are not limited: docs/guides/monitoring.md.'

  # Gateways: the job biplane-gateway scrapes their `admin` addresses.
  - name: biplane-gateways
    rules:
      - alert: BiplaneGatewayDown
        expr: up{job="biplane-gateway"} == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: 'The gateway {{ $labels.instance }} cannot be scraped.'
          description: 'It is down and its users are cut off, or Prometheus cannot reach it.'
          action: 'Start it again. It gets the current routes before it accepts connections.'
      - alert: BiplaneGatewayConnectsFail
        expr: sum by (cluster, instance, route, plane) (rate(biplane_gateway_connections_total{result="not-connected"}[1m])) > 0
        for: 30s
        labels: { severity: page }
        annotations:
          summary: '{{ $labels.instance }} cannot connect to {{ $labels.plane }} for {{ $labels.route }}.'
          description: 'The servers of this route refuse connections or do not respond.'
          action: 'Run `biplane explain GROUP`; it shows why the group does not fail over: docs/guides/troubleshooting.md.'
      - alert: BiplaneGatewayConnectionsBreak
        expr: sum by (cluster, instance, route, plane) (rate(biplane_gateway_connections_total{result="broken"}[5m])) > 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: 'Connections of {{ $labels.route }} to {{ $labels.plane }} break.'
          description: '{{ $value }} connections a second end with an error.'
          action: 'Check the servers of that plane, and the network to them.'

  # Agents, and gateways that hold leases.
  - name: biplane-kernel-gates
    rules:
      - alert: BiplaneKernelGateFails
        expr: sum by (cluster, instance) (increase(biplane_kernel_gate_failures_total[1m])) > 0
        for: 0s
        labels: { severity: page }
        annotations:
          summary: 'The packet-filter fence of {{ $labels.instance }} fails.'
          description: 'Its lease is not renewed, so the service there stops when the lease ends.'
          action: 'Read its log; it shows the answer of `nft`: docs/guides/fencing.md.'

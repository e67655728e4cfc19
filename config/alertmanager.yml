# Alertmanager's settings for Biplane. Give each receiver its address: docs/guides/alerting.md.
route:
  receiver: tickets
  group_by: [cluster, alertname]
  routes:
    # The alarms of one cause are one page.
    - matchers: [severity="page"]
      receiver: pager
      group_by: [cluster, cause]
      group_wait: 5s
      group_interval: 1m
    - matchers: [alertname="BiplaneAlive"]
      receiver: heartbeat
      group_interval: 1m
      # Below `group_interval`, or every second turn is left out.
      repeat_interval: 50s
receivers:
  - name: pager
  - name: tickets
  - name: heartbeat

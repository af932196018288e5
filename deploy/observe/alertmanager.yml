# An example: owners hear of their applications' alerts, and the operators hear of everything else.
# Only the rule PolluxOwnerAlert sets the label `owner`. Its value is the `owner` of the application's file.
route:
  receiver: operators
  group_by: [job, alertname]
  routes:
    - matchers: ['alertname="PolluxOwnerAlert"']
      # pollux has already waited for the condition to last, so a longer wait here only delays the owner.
      group_by: [job, application]
      group_wait: 1s
      group_interval: 10s
      repeat_interval: 4h
      # An owner without a route of their own stays with the operators.
      routes:
        - matchers: ['owner="team-orders"', 'class="S1"']
          receiver: team-orders-pager
        - matchers: ['owner="team-orders"']
          receiver: team-orders
        - matchers: ['owner="team-billing"']
          receiver: team-billing
    # Each group that stops is a notification of its own. Otherwise it would wait for `group_interval`, and then only
    # update the incident of the first. The rules that fire for one outage share one notification.
    - matchers: ['severity="critical"', 'alertname=~"Pollux(CriticalAlert|.*WithoutMaster|.*WritesBlocked)"']
      group_by: [job, group, broker_set, server, topic]
      group_wait: 5s

# One failure is one page: while an IDC is lost, the operators hear only of PolluxIdcLost, and of what has another cause.
inhibit_rules:
  - source_matchers: ['alertname="PolluxIdcLost"']
    target_matchers: ['alertname!="PolluxIdcLost"']
    equal: [job, lost_idc]
  # These warnings come from metrics that do not say their cause, and every lost IDC fires them.
  - source_matchers: ['alertname="PolluxIdcLost"']
    target_matchers:
      ['alertname=~"Pollux((Group|BrokerSet)(Degraded|FailedOver)|ServersNotUp|NodeUnreachable)"']
    equal: [job]

# Give each receiver the integration that its team uses, such as `webhook_configs`, `email_configs` or `pagerduty_configs`.
receivers:
  - name: operators
  - name: team-orders-pager
  - name: team-orders
  - name: team-billing

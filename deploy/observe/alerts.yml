# Every node reports the whole tier. Rules about groups use the nodes whose state is up to date, and fire once per tier.
# A `critical` alert should wake somebody. A `warning` can wait for the morning.
groups:
  # Writes are refused, or may be lost. Without a majority no node is up to date, so these rules fall back to all nodes.
  - name: pollux-writes
    rules:
      # This rule fires before the alerts that follow from the lost IDC. They have the label `lost_idc` too, and
      # alertmanager.yml inhibits them by that label.
      # To get the label, the rules that forward alerts prefer the metric `pollux_alert_lost_idc` to `pollux_alert`.
      - alert: PolluxIdcLost
        expr: 'max by (job, lost_idc) (pollux_alert_lost_idc{name="idcLost"})'
        for: 15s
        keep_firing_for: 30s
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ with printf "count(max by (group, broker_set) (pollux_alert_lost_idc{job=%q, lost_idc=%q, severity='critical',
            name!='idcLost'}))" $labels.job $labels.lost_idc | query }}Clients cannot write to {{ . | first | value }} of the groups.
            {{ end }}IDC {{ $labels.lost_idc }} is lost: none of its nodes and servers answers.
          description: >-
            {{ range printf "count by (name) (max by (name, node, group, broker_set, server)
            (pollux_alert_lost_idc{job=%q, lost_idc=%q, name!='idcLost'}))" $labels.job $labels.lost_idc | query | sortByLabel "name" }}
            {{- .Labels.name }}: {{ .Value }}. {{ end -}}
            `pollux alerts` says what each stopped group needs.

      # The next four rules leave out the outages that a lost IDC has caused. PolluxCriticalAlert reports those, with `lost_idc`.
      # No rule fires for an outage that a cut line has caused: PolluxCriticalAlert fires once, for `idcsPartitioned`.
      - alert: PolluxGroupWithoutMaster
        expr: >-
          (min by (job, group) (pollux_group_active and on (job, instance) pollux_node_current == 1)
          or min by (job, group) (pollux_group_active)) == 0
          unless on (job, group) pollux_alert_lost_idc{severity="critical"}
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Group {{ $labels.group }} takes no writes: it has no master that answers."
          description: "`pollux status` says what blocks the failover, and names the command that helps."

      - alert: PolluxWritesBlocked
        expr: >-
          (max by (job, group) (pollux_group_blocked and on (job, instance) pollux_node_current == 1)
          or max by (job, group) (pollux_group_blocked)) == 1
          unless on (job, group) pollux_alert_lost_idc{severity="critical"}
          unless on (job, group) pollux_alert_cut_line
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Group {{ $labels.group }} acknowledges no write."
          description: >-
            Too few slaves acknowledge in time, or the master refuses writes or connections. `pollux status` says which
            cause applies, and names the command that helps.

      - alert: PolluxBrokerSetWithoutMaster
        expr: >-
          (min by (job, broker_set) (pollux_broker_set_mastered and on (job, instance) pollux_node_current == 1)
          or min by (job, broker_set) (pollux_broker_set_mastered)) == 0
          unless on (job, broker_set) pollux_alert_lost_idc{severity="critical"}
          unless on (job, broker_set) pollux_alert{name="writePermissionWiped"}
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Broker set {{ $labels.broker_set }} takes no writes: it has no master that answers."
          description: >-
            Start the broker set's master, or another broker of its sync state set. `pollux broker-set show SET` lists
            these brokers. If none of them can be started, choose a master with `pollux broker-set elect`.

      - alert: PolluxBrokerSetWritesBlocked
        expr: >-
          (max by (job, broker_set) (pollux_broker_set_blocked and on (job, instance) pollux_node_current == 1)
          or max by (job, broker_set) (pollux_broker_set_blocked)) == 1
          unless on (job, broker_set) pollux_alert_lost_idc{severity="critical"}
          unless on (job, broker_set) pollux_alert_cut_line
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Broker set {{ $labels.broker_set }} acknowledges no write."
          description: >-
            Too few slaves confirm in time, or the master refuses messages or connections. `pollux status` says which
            cause applies, and names the command that helps.

      # A critical alert about a node concerns only that node, so it is excluded. If all nodes are
      # affected, PolluxNoMajority fires.
      - alert: PolluxCriticalAlert
        expr: >-
          max by (job, name, subject, group, broker_set, server, topic, consumer_group, application, lost_idc)
          (pollux_alert_lost_idc{severity="critical", subject!~"node|application", name!="idcLost"}
          or on (job, name, group, broker_set, server)
          pollux_alert{severity="critical", subject!~"node|application", name!="idcLost"})
          unless on (job, name, group, broker_set) pollux_alert_cut_line
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ or $labels.group $labels.broker_set $labels.job }}
            {{- with $labels.server }}, server {{ . }}{{ end }}
            {{- with $labels.topic }}, topic {{ . }}{{ end }}
            {{- with printf "pollux_alert_info{job=%q, name=%q}" $labels.job $labels.name | query }}:
            {{ . | first | label "impact" }}. {{ . | first | label "meaning" }}
            {{- else }} has the alert {{ $labels.name }}{{ end }}.
          description: >-
            {{ with printf "pollux_alert_info{job=%q, name=%q}" $labels.job $labels.name | query }}
            {{- . | first | label "remedy" }} {{ end -}}
            `pollux alerts` shows the details of this alert, and the command that helps.

      - alert: PolluxGroupDegraded
        expr: "max by (job, group) (pollux_group_degraded and on (job, instance) pollux_node_current == 1) == 1"
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.group }} keeps fewer copies of each write than its write policy requires."
          description: "One more failure may lose writes. Bring back the slaves that `pollux status` names."

      - alert: PolluxBrokerSetDegraded
        expr: >-
          max by (job, broker_set) (pollux_broker_set_degraded and on (job, instance) pollux_node_current == 1) == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Broker set {{ $labels.broker_set }} has no copy of new messages outside the IDC of its master."
          description: >-
            Bring back the set's broker in the other IDC. `pollux broker-set show SET` says when each broker was last
            heard from.

  # Writes continue, but something needs attention.
  - name: pollux-servers
    rules:
      - alert: PolluxGroupFailedOver
        expr: >-
          sum by (job) (increase(pollux_moves_total{reason=~"masterLost|masterRestarted",
          outcome="completed"}[10m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "A group has failed over automatically in the last 10 minutes."
          description: >-
            Read what happened with `pollux history list`. `pollux group acknowledge GROUP` ends the cool-down, during
            which a master that stops answering is not replaced.

      - alert: PolluxBrokerSetFailedOver
        expr: >-
          sum by (job) (increase(pollux_broker_set_elections_total{reason="masterLost", outcome="elected"}[10m])) >
          0
        labels: { severity: warning }
        annotations:
          summary: "A broker set has failed over automatically in the last 10 minutes."
          description: "Read what happened with `pollux broker-set history`, and bring the old master back."

      - alert: PolluxServersNotUp
        expr: >-
          min by (job, state) (pollux_servers{state!~"up|unknown"} and on (job, instance) pollux_node_current == 1)
          > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The number of servers in the state {{ $labels.state }} is {{ $value }}."
          description: "`pollux status` lists these servers first, each with the cause of its state."

      - alert: PolluxSlaveLags
        expr: "min by (job, group, replica) (pollux_replica_lag_seconds) > 5"
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Slave {{ $labels.replica }} of {{ $labels.group }} is {{ $value | humanizeDuration }} behind its master."
          description: >-
            Check the load of the slave's host, and the network between the slave and its master. If the slave is in
            the sync set, writers may be waiting for its acknowledgements.

      # The alert `degraded` has two rules of its own above. Of the alerts about applications, operators get only
      # `webhookFails`, because the webhook may be the owner's only channel.
      - alert: PolluxNeedsOperator
        expr: >-
          max by (job, name, subject, group, broker_set, server, topic, consumer_group, application, lost_idc)
          (pollux_alert_lost_idc{severity="warning", subject!~"node|application", name!="degraded"}
          or on (job, name, group, broker_set, server)
          pollux_alert{severity="warning", subject!~"node|application", name!="degraded"}
          or pollux_alert{name="webhookFails", silenced!="true"})
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.group }}{{ $labels.broker_set }}{{ $labels.application }} has the alert {{ $labels.name }}."
          description: "`pollux alerts` shows the details of this alert, and the command that helps."

      - alert: PolluxAutomaticFailoverStopped
        expr: "max by (job, scope) (pollux_automatic_stops and on (job, instance) pollux_node_current == 1) > 0"
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "Automatic failover has been paused for an hour (scope {{ $labels.scope }})."
          description: >-
            `pollux automation list` says who paused automatic failover, and why. If the pause is no longer needed,
            run `pollux automation resume`.

  # The alerts that belong to an application. Alertmanager routes them by the label `owner`.
  - name: pollux-owners
    interval: 5s
    rules:
      # This rule has no `for`, because pollux itself waits before it raises an alert. Nodes hide their alerts after 10 s
      # without a leader, so `keep_firing_for` (Prometheus 2.42 or later) keeps the alert firing during a long election.
      - alert: PolluxOwnerAlert
        expr: >-
          max by (job, name, severity, application, owner, class, group, topic, consumer_group)
          (pollux_alert{silenced="false"})
        keep_firing_for: 30s
        # Stock inhibit rules let a critical alert mute the warnings of the same name if these labels are equal or absent:
        # `namespace` in kube-prometheus, `service` in Debian's package, and `instance` in Alertmanager's own example.
        # Only critical alerts get them here, so that they mute no warning of any team.
        labels:
          namespace: '{{ if eq $labels.severity "critical" }}{{ $labels.application }}{{ end }}'
          service: '{{ if eq $labels.severity "critical" }}{{ $labels.application }}{{ end }}'
          instance: '{{ if eq $labels.severity "critical" }}{{ $labels.application }}{{ end }}'
        annotations:
          summary: >-
            {{ $labels.application }} has the alert {{ $labels.name }}
            {{- with $labels.topic }}, topic {{ . }}{{ end }}
            {{- with $labels.consumer_group }}, consumer group {{ . }}{{ end }}.
          description: "`pollux alerts` shows this alert with its figures and the next step."
          # `pollux_alert_cause` is scraped together with the alert. `pollux_flow_cause` is not used, because only the
          # leader exports it, and the leader's last scrape may be older than the alert.
          cause: >-
            {{ with printf "pollux_alert_cause{job=%q, name=%q, application=%q, topic=%q, consumer_group=%q}"
            $labels.job $labels.name $labels.application $labels.topic $labels.consumer_group | query }}
            {{- . | first | label "cause" }}{{ end }}

  # The nodes themselves.
  - name: pollux-nodes
    rules:
      - alert: PolluxNoMajority
        expr: 'count by (job) (up{job=~"pollux.*"}) unless on (job) pollux_node_current == 1'
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: >-
            Nothing fails over, and a group that loses a slave may stop taking writes: no node of {{ $labels.job }} is in
            touch with a leader.
          description: >-
            Start the stopped nodes with their existing data directories. If all nodes are running, check the network
            between their peer ports.

      - alert: PolluxTierReplaced
        expr: 'max by (job) (pollux_alert{name="tierReplaced"})'
        labels: { severity: critical }
        annotations:
          summary: "Clients of some nodes of {{ $labels.job }} find no master: a recovery or a restore has replaced their tier."
          description: "Stop these nodes, move their data directories away, and add them to the new tier with `pollux member add`."

      - alert: PolluxOneSiteOnly
        expr: 'max by (job) (pollux_alert{name="oneSiteOnly"})'
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Nothing fails over automatically: all voting nodes of {{ $labels.job }} are at one site."
          description: "Add nodes at the other sites with `pollux member add`."

      - alert: PolluxNodeUnreachable
        expr: 'up{job=~"pollux.*"} == 0'
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Prometheus cannot scrape node {{ $labels.instance }}."
          description: >-
            Run `pollux status`. If it shows the node as silent too, start the node, and do not stop any other node.
            Otherwise check the network from Prometheus to the node's HTTP port.

      - alert: PolluxNodeAlert
        expr: >-
          max by (job, name, node, lost_idc) (pollux_alert_lost_idc{severity="warning", subject="node"}
          or on (job, name, node) pollux_alert{severity="warning", subject="node"})
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Node {{ $labels.node }} has the alert {{ $labels.name }}."
          description: "`pollux alerts` shows this alert with the next step. Do not stop another node until it is cleared."

      - alert: PolluxSlowLink
        expr: "quantile_over_time(0.5, pollux_peer_answer_seconds[5m]) > 0.05"
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Node {{ $labels.peer }} takes {{ $value | humanizeDuration }} to answer {{ $labels.instance }}."
          description: >-
            Check the network between the two nodes, and the load of both hosts. If the distance between them is the
            cause, raise `consensus.electionTimeoutMs` in the nodes' configuration, and the threshold of this rule.

      - alert: PolluxSlowDisk
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, le) (rate(pollux_log_persist_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Node {{ $labels.instance }} takes {{ $value | humanizeDuration }} for its slowest disk writes."
          description: "Every step of a failover waits for a disk write. Give the node's data directory a disk of its own."

      - alert: PolluxNodeStalls
        expr: "rate(pollux_stalled_seconds_total[5m]) > 0.02"
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Node {{ $labels.instance }} is stalled for {{ $value | humanizePercentage }} of the time."
          description: >-
            A node that has just stalled cannot confirm a master's failure. Check the node's host for swapping,
            a CPU limit, or a clock that jumps.

      - alert: PolluxBackupTooOld
        expr: "time() - (max by (job) (pollux_backup_last_success_seconds) > 0) > 3 * 3600"
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The newest scheduled backup is {{ $value | humanizeDuration }} old."
          description: >-
            To find out why no newer backup was written, read the log of the node that has `backups` in its
            configuration. To take a backup now, run `pollux tier backup FILE`.

      - alert: PolluxStateNearlyFull
        expr: 'max by (job, share) (pollux_state_bytes{share!="historyBytes"} / pollux_state_limit_bytes) > 0.8'
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The share {{ $labels.share }} of the replicated state is {{ $value | humanizePercentage }} full."
          description: >-
            Once this share is full, the tier refuses changes that add data to it. Remove what is no longer used, or
            split the platform over two tiers.

      - alert: PolluxListenerNearlyFull
        expr: "pollux_listener_connections / pollux_listener_connection_limit > 0.8"
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            The {{ $labels.listener }} listener of {{ $labels.instance }} has reached {{ $value | humanizePercentage }}
            of its connection limit.
          description: "Find the client that opens so many connections, or raise the node's limit of open files."

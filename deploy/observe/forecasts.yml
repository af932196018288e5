# Recording rules for the row "Forecasts" of tier-dashboard.json. docs/guides/forecasts.md explains their results.
# This file has no alerting rule, so a forecast never reaches Alertmanager.
#
# No rule needs samples that are older than Prometheus' default retention of 15 days. The first rules of each group drop
# the label `instance`, so that a history continues when another node becomes the leader. Each further rule reads the
# results of the rules above it, so keep their order.
groups:
  # When is a resource full? The usage is recorded apart from its limit, so that a changed limit does not look like a trend.
  - name: pollux-capacity-forecasts
    interval: 15m
    rules:
      - record: pollux:usage:max15m
        labels: { resource: memory }
        expr: max by (job, group) (max_over_time(pollux_master_memory_used_bytes[15m]))

      - record: pollux:usage:max15m
        labels: { resource: disk }
        expr: max by (job, group) (max_over_time(pollux_master_disk_used_ratio[15m]))

      # The write rate of all IDCs together, as a mean over five minutes. The IDCs are summed first, for each node and
      # moment. Otherwise a master that fails over would count in both IDCs.
      - record: pollux:usage:max15m
        labels: { resource: writes }
        expr: >-
          max_over_time(avg_over_time((max by (job) (
          sum by (job, instance) (pollux_idc_written_bytes_per_second) and on (job, instance) pollux_node_current == 1
          ))[5m:30s])[15m:1m])

      # The SDK's producers stop at 90% of maxmemory.
      - record: pollux:usage:limit
        labels: { resource: memory }
        expr: 0.9 * min by (job, group) (last_over_time(pollux_master_memory_limit_bytes[15m]))

      # At 85%, the default of diskSpaceCleanForciblyRatio, RocketMQ deletes messages that have not expired.
      - record: pollux:usage:limit
        labels: { resource: disk }
        expr: 0.85 * count by (job, group) (pollux:usage:max15m{resource="disk"})

      - record: pollux:usage:limit
        labels: { resource: writes }
        expr: >-
          last_over_time((min by (job, idc) (
          pollux_idc_capacity_bytes_per_second and on (job, instance) pollux_node_current == 1
          ))[15m:1m])

      # A day with samples in fewer than 18 of its hours has probably missed its peak.
      - record: pollux:usage:max1d
        expr: >-
          max_over_time(pollux:usage:max15m[1d])
          and count_over_time(last_over_time(pollux:usage:max15m[1h])[1d:1h]) >= 18

      # The second condition ends the series of a group that was removed.
      - record: pollux:usage:max1w
        expr: max_over_time(pollux:usage:max15m[1w]) and pollux:usage:max15m

      # Each day is compared with the same day a week earlier, so the weekly rhythm cancels out. `predict_linear` would
      # take a part of that rhythm for a trend.
      - record: pollux:usage:max1d_change1w
        expr: pollux:usage:max1d - last_over_time(pollux:usage:max1d[1h] offset 1w)

      # The median ignores a single incident. It needs comparisons for four days (96 hours) of the last week, and a
      # history that began at least two weeks ago.
      - record: pollux:usage:daily_growth_per_week
        expr: >-
          quantile_over_time(0.5, pollux:usage:max1d_change1w[1w])
          and count_over_time(last_over_time(pollux:usage:max1d_change1w[1h])[1w:1h]) >= 96
          and last_over_time(pollux:usage:max15m[3d] offset 2w)
          and pollux:usage:max15m

      - record: pollux:usage:max1w_change1w
        expr: pollux:usage:max1w - last_over_time(pollux:usage:max1w[1h] offset 1w)

      # The median also ignores a weekly job. So the week's peak counts too if it has risen in each of the last two weeks,
      # with the smaller of the two rises. `a <= b or b < a` gives the lower of two values, and nothing unless both exist.
      - record: pollux:usage:weekly_growth_per_week
        expr: >-
          pollux:usage:max1w_change1w <= last_over_time(pollux:usage:max1w_change1w[1h] offset 1w)
          or last_over_time(pollux:usage:max1w_change1w[1h] offset 1w) < pollux:usage:max1w_change1w

      - record: pollux:forecast:growth_per_week
        expr: >-
          (pollux:usage:weekly_growth_per_week > 0) > pollux:usage:daily_growth_per_week
          or pollux:usage:daily_growth_per_week

      # 0 means that the last week's peak has reached the limit. 90 means 90 days or more, or no growth at all.
      - record: pollux:forecast:days_left
        expr: >-
          clamp(
          7 * (pollux:usage:limit - on (job, resource, group) group_left () pollux:usage:max1w)
          / on (job, resource, group) group_left () clamp_min(pollux:forecast:growth_per_week, 1e-9),
          0, 90)

      - record: pollux:forecast:next_week_peak
        expr: clamp_min(pollux:usage:max1w + pollux:forecast:growth_per_week, 0)

      # The error of the forecast that was made a week ago. It is negative if that forecast was too low.
      - record: pollux:forecast:error_ratio
        expr: last_over_time(pollux:forecast:next_week_peak[1h] offset 1w) / (pollux:usage:max1w > 0) - 1

  # Is the traffic unusual for this hour of the week?
  - name: pollux-traffic-forecasts
    interval: 15m
    rules:
      # The mean weighs each leader by its number of samples. It needs samples for 45 minutes of the hour.
      - record: pollux:traffic:mean1h
        labels: { scope: cluster }
        expr: >-
          sum by (job, broker_cluster) (sum_over_time(pollux_cluster_written_per_second[1h]))
          / sum by (job, broker_cluster) (count_over_time(pollux_cluster_written_per_second[1h]))
          and count_over_time((max by (job, broker_cluster) (pollux_cluster_written_per_second))[1h:5m]) >= 9

      # This rule causes most of the file's cost. Without it, the rules below judge only the clusters.
      - record: pollux:traffic:mean1h
        labels: { scope: topic }
        expr: >-
          sum by (job, broker_cluster, topic) (sum_over_time(pollux_topic_written_per_second[1h]))
          / sum by (job, broker_cluster, topic) (count_over_time(pollux_topic_written_per_second[1h]))
          and count_over_time((max by (job, broker_cluster, topic) (pollux_topic_written_per_second))[1h:5m]) >= 9

      # The usual range covers this time of both previous weeks, with 70 minutes on either side for daylight saving time.
      - record: pollux:traffic:usual_min
        expr: >-
          min_over_time(pollux:traffic:mean1h[140m] offset 6d22h50m) <= min_over_time(pollux:traffic:mean1h[140m] offset 13d22h50m)
          or min_over_time(pollux:traffic:mean1h[140m] offset 13d22h50m) < min_over_time(pollux:traffic:mean1h[140m] offset 6d22h50m)

      - record: pollux:traffic:usual_max
        expr: >-
          max_over_time(pollux:traffic:mean1h[140m] offset 6d22h50m) >= max_over_time(pollux:traffic:mean1h[140m] offset 13d22h50m)
          or max_over_time(pollux:traffic:mean1h[140m] offset 13d22h50m) > max_over_time(pollux:traffic:mean1h[140m] offset 6d22h50m)

      # 1 is above twice the usual maximum, -1 is below half the usual minimum, and 0 is between them. The margin of
      # 0.1 messages a second keeps a few messages in a quiet topic from counting.
      - record: pollux:traffic:unusual
        expr: >-
          (pollux:traffic:mean1h > bool 2 * pollux:traffic:usual_max + 0.1)
          - (pollux:traffic:mean1h < bool pollux:traffic:usual_min / 2 - 0.1)

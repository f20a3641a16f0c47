# For `promtool test rules`. Each case has series that must trigger the alert, and similar ones that
# must not. There is one sample per minute.

rule_files:
  - ../../../src/agent/host/usr/share/quorate/prometheus-alerts.yml

tests:
  - name: an agent is down, unlike one that restarts or another exporter
    interval: 1m
    input_series:
      - series: up{job="quorate",instance="a"}
        values: 1 0 0
      - series: up{job="quorate",instance="b"}
        values: 1 1 0
      - series: up{job="node",instance="a"}
        values: 0 0 0
    alert_rule_test:
      - {alertname: QuorateAgentDown, eval_time: 1m}
      - alertname: QuorateAgentDown
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, job: quorate, instance: a}
            exp_annotations:
              summary: "The agent at a is not responding."
              description: "On that host, run: systemctl status quorate"

  - name: a host stays cut off
    interval: 1m
    input_series:
      - series: quorate_quorate{instance="a"}
        values: 1 0 0
      - series: quorate_quorate{instance="b"}
        values: 1 0 1
    alert_rule_test:
      - {alertname: QuorateNoQuorum, eval_time: 1m}
      - alertname: QuorateNoQuorum
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations:
              summary: "a has no lease, so it can't run anything."
              description: "On that host, run: quorate doctor"

  - name: one cluster's leader doesn't hide that another has none
    interval: 1m
    input_series:
      - series: quorate_leader{job="quorate",instance="a"}
        values: 1 0 0
      - series: quorate_leader{job="quorate-2",instance="a"}
        values: 0 0 0
      - series: quorate_leader{job="quorate-2",instance="b"}
        values: 1 1 1
    alert_rule_test:
      - {alertname: QuorateNoLeader, eval_time: 1m}
      - alertname: QuorateNoLeader
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, job: quorate}
            exp_annotations:
              summary: "No agent of quorate is the leader."
              description: "On any host, run: quorate status"

  - name: a service fails on one host after another, while one was stopped on purpose
    interval: 1m
    input_series:
      - series: quorate_service_state{service="web",state="running",host="a"}
        values: 1 stale
      - series: quorate_service_state{service="web",state="failing",host="a"}
        values: _ 1 stale
      - series: quorate_service_state{service="web",state="starting",host="b"}
        values: _ _ 1
      - series: quorate_service_state{service="db",state="stopped",host=""}
        values: 1 1 1
      - series: quorate_service_state{service="ip",state="running",host="a"}
        values: 1 1 1
    alert_rule_test:
      - {alertname: QuorateServiceDown, eval_time: 1m}
      - alertname: QuorateServiceDown
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, service: web}
            exp_annotations:
              summary: "web is not running, or is failing its check."
              description: "On any host, run: quorate status web"

  - name: a service starts and then fails its check, while another has a lesser problem
    interval: 1m
    input_series:
      - series: quorate_service_state{service="web",state="starting",host="a"}
        values: 1 stale
      - series: quorate_problem{code="service-unhealthy",subject="web"}
        values: _ 1x5
      - series: quorate_problem{code="service-file",subject="db"}
        values: 1 1 stale
    alert_rule_test:
      - alertname: QuorateServiceDown
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, service: web}
            exp_annotations:
              summary: "web is not running, or is failing its check."
              description: "On any host, run: quorate status web"
      - alertname: QuorateProblem
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, code: service-unhealthy, subject: web}
            exp_annotations:
              summary: "The cluster has the problem service-unhealthy (web)."
              description: "On any host, run: quorate status"

  - name: a running service has no spare host
    interval: 1m
    input_series:
      - series: quorate_service_state{service="web",state="running",host="a"}
        values: 1x15
      - series: quorate_service_spare_hosts{service="web"}
        values: 0x15
      - series: quorate_service_state{service="ip",state="running",host="a"}
        values: 1x15
      - series: quorate_service_spare_hosts{service="ip"}
        values: 1x15
      - series: quorate_service_state{service="db",state="stopped",host=""}
        values: 1x15
      - series: quorate_service_spare_hosts{service="db"}
        values: 0x15
    alert_rule_test:
      - {alertname: QuorateServiceCannotFailOver, eval_time: 14m}
      - alertname: QuorateServiceCannotFailOver
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, service: web}
            exp_annotations:
              summary: "No other host could take over web."
              description: "On any host, run: quorate status web"

  - name: two hosts report one failure, and an old failure is ignored
    interval: 1m
    input_series:
      - series: quorate_lock_failures_total{lock="web",instance="a"}
        values: 0 0 1
      - series: quorate_lock_failures_total{lock="web",instance="b"}
        values: 0 0 1
      - series: quorate_lock_failures_total{lock="db",instance="a"}
        values: 3 3 3
    alert_rule_test:
      - {alertname: QuorateLockHolderFailed, eval_time: 1m}
      - alertname: QuorateLockHolderFailed
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: warning, lock: web}
            exp_annotations:
              summary: "The holder of web failed in the last 10 minutes."
              description: "On any host, run: quorate events --since 1h"

  - name: two hosts report one lasting problem
    interval: 1m
    input_series:
      - series: quorate_problem{code="disk-full",host="c",instance="a"}
        values: 1x5
      - series: quorate_problem{code="disk-full",host="c",instance="b"}
        values: 1x5
      - series: quorate_problem{code="agent-lagging",host="c",instance="a"}
        values: 1 1 stale
    alert_rule_test:
      - {alertname: QuorateProblem, eval_time: 4m}
      - alertname: QuorateProblem
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, code: disk-full, host: c}
            exp_annotations:
              summary: "c has the problem disk-full."
              description: "On any host, run: quorate status"

  - name: suspicion lasts in one cluster, and comes and goes in another
    interval: 1m
    input_series:
      - series: quorate_members{job="quorate",state="suspect"}
        values: 1x5
      - series: quorate_members{job="quorate-2",state="suspect"}
        values: 1 1 0 1 1 1
      - series: quorate_members{job="quorate-2",state="alive"}
        values: 3x5
    alert_rule_test:
      - {alertname: QuorateMembersSuspect, eval_time: 3m}
      - alertname: QuorateMembersSuspect
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate}
            exp_annotations:
              summary: "Members of quorate are suspected of having failed."
              description: "On any host, run: quorate members --state suspect"

  - name: a lease dips once, unlike one that is healthy or gone
    interval: 1m
    input_series:
      - series: quorate_lease_remaining_seconds{instance="a"}
        values: 2.5 0.8 2.9
      - series: quorate_lease_duration_seconds{instance="a"}
        values: 3x2
      - series: quorate_lease_remaining_seconds{instance="b"}
        values: 0.5 0.4 0.5
      - series: quorate_lease_duration_seconds{instance="b"}
        values: 0.6x2
      - series: quorate_lease_remaining_seconds{instance="c"}
        values: 0x2
      - series: quorate_lease_duration_seconds{instance="c"}
        values: 3x2
    alert_rule_test:
      - {alertname: QuorateLeaseLow, eval_time: 0m}
      - alertname: QuorateLeaseLow
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: "a nearly lost its lease in the last 10 minutes."
              description: "On that host, run: quorate doctor"

  - name: one timer in hundreds is late
    interval: 1m
    input_series:
      - series: quorate_event_loop_delay_seconds_count{instance="a"}
        values: 100 200 300
      - series: quorate_event_loop_delay_seconds_bucket{instance="a",le="0.5"}
        values: 100 200 299
      - series: quorate_event_loop_delay_seconds_count{instance="b"}
        values: 100 200 300
      - series: quorate_event_loop_delay_seconds_bucket{instance="b",le="0.5"}
        values: 99 199 299
    alert_rule_test:
      - {alertname: QuorateAgentStalled, eval_time: 1m}
      - alertname: QuorateAgentStalled
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: "The agent at a stalled for over 0.5 seconds."
              description: "Check whether that host is short of CPU, swapping or being paused."

  - name: a wrong key keeps arriving, unlike a port scan
    interval: 1m
    input_series:
      - series: quorate_unreadable_total{instance="a",reason="unknown-key"}
        values: 0+60x16
      - series: quorate_unreadable_total{instance="a",reason="too-short"}
        values: 0 500x15
    alert_rule_test:
      - {alertname: QuoratePacketsUnreadable, eval_time: 15m}
      - alertname: QuoratePacketsUnreadable
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, reason: unknown-key}
            exp_annotations:
              summary: "a can't read some packets: unknown-key."
              description: "Look for a host with another key or version: journalctl -u quorate"

  - name: a newer agent's messages and channels are no reason for an alert
    interval: 1m
    input_series:
      - series: quorate_unreadable_total{instance="a",reason="unknown-kind"}
        values: 0+60x30
      - series: quorate_unreadable_total{instance="a",reason="unknown-protocol"}
        values: 0+60x30
    alert_rule_test:
      - {alertname: QuoratePacketsUnreadable, eval_time: 30m}

  - name: a fence between two scrapes alerts for ten minutes, whatever the host's clock says
    interval: 1m
    input_series:
      - series: quorate_last_fence_time_seconds{job="quorate",instance="a"}
        values: 0x20 9000x20
      - series: process_start_time_seconds{job="quorate",instance="a"}
        values: 1000x41
    alert_rule_test:
      - {alertname: QuorateHostFenced, eval_time: 20m}
      - alertname: QuorateHostFenced
        eval_time: 21m
        exp_alerts: &fenced
          - exp_labels: {severity: warning, job: quorate, instance: a}
            exp_annotations:
              summary: "a was fenced at 1970-01-01 02:30:00 +0000 UTC."
              description: "On that host, run: quorate events --since 1d"
      - {alertname: QuorateHostFenced, eval_time: 30m, exp_alerts: *fenced}
      - {alertname: QuorateHostFenced, eval_time: 32m}

  - name: a second fence
    interval: 1m
    input_series:
      - series: quorate_last_fence_time_seconds{job="quorate",instance="a"}
        values: 2000x20 9000
      - series: process_start_time_seconds{job="quorate",instance="a"}
        values: 1000x21
    alert_rule_test:
      - {alertname: QuorateHostFenced, eval_time: 20m}
      - {alertname: QuorateHostFenced, eval_time: 21m, exp_alerts: *fenced}

  - name: a fence before the first scrape ever
    interval: 1m
    input_series:
      - series: quorate_last_fence_time_seconds{job="quorate",instance="a"}
        values: _ 9000x20
      - series: process_start_time_seconds{job="quorate",instance="a"}
        values: _ 8998x20
    alert_rule_test:
      - {alertname: QuorateHostFenced, eval_time: 1m, exp_alerts: *fenced}
      - {alertname: QuorateHostFenced, eval_time: 12m}

  - name: a fence, and a restart before the next scrape
    interval: 1m
    input_series:
      - series: quorate_last_fence_time_seconds{job="quorate",instance="a"}
        values: 2000x20 9000
      - series: process_start_time_seconds{job="quorate",instance="a"}
        values: 1000x20 9002
    alert_rule_test:
      - {alertname: QuorateHostFenced, eval_time: 21m, exp_alerts: *fenced}

  - name: a fence, and a restart under a new address
    interval: 1m
    input_series:
      - series: quorate_last_fence_time_seconds{job="quorate",instance="a"}
        values: _ 9000
      - series: process_start_time_seconds{job="quorate",instance="a"}
        values: _ 9002
    alert_rule_test:
      - {alertname: QuorateHostFenced, eval_time: 1m, exp_alerts: *fenced}

  - name: a fence and a restart while the host can't be scraped for half an hour
    interval: 1m
    input_series:
      - series: quorate_last_fence_time_seconds{job="quorate",instance="a"}
        values: 0x5 stale _x29 9000x20
      - series: process_start_time_seconds{job="quorate",instance="a"}
        values: 1000x5 stale _x29 10700x20
    alert_rule_test:
      - {alertname: QuorateHostFenced, eval_time: 36m, exp_alerts: *fenced}
      - {alertname: QuorateHostFenced, eval_time: 45m, exp_alerts: *fenced}
      - {alertname: QuorateHostFenced, eval_time: 47m}

  - name: a fence while the host can't be scraped for three hours
    interval: 1m
    input_series:
      - series: quorate_last_fence_time_seconds{job="quorate",instance="a"}
        values: 0x5 stale _x179 9000
      - series: process_start_time_seconds{job="quorate",instance="a"}
        values: 1000x5 stale _x179 1000
    alert_rule_test:
      - {alertname: QuorateHostFenced, eval_time: 186m, exp_alerts: *fenced}

  - name: a fence keeps alerting when scrapes fail
    interval: 1m
    input_series:
      - series: quorate_last_fence_time_seconds{job="quorate",instance="a"}
        values: 0 9000 stale
      - series: process_start_time_seconds{job="quorate",instance="a"}
        values: 1000 1000 stale
    alert_rule_test:
      - {alertname: QuorateHostFenced, eval_time: 9m, exp_alerts: *fenced}

  - name: a first start and a restart are not fences
    interval: 1m
    input_series:
      - series: quorate_last_fence_time_seconds{job="quorate",instance="a"}
        values: _ 0x15 stale 0x5
      - series: process_start_time_seconds{job="quorate",instance="a"}
        values: _ 1000x15 stale 2000x5
    alert_rule_test:
      - {alertname: QuorateHostFenced, eval_time: 1m}
      - {alertname: QuorateHostFenced, eval_time: 18m}

  - name: an old fence is no news after a restart, a gap, or the loss of the history
    interval: 1m
    input_series:
      - series: quorate_last_fence_time_seconds{job="quorate",instance="a"}
        values: 9000x20 stale _x19 9000x5 0x5
      - series: process_start_time_seconds{job="quorate",instance="a"}
        values: 1000x20 stale _x19 9500x5 9900x5
    alert_rule_test:
      - {alertname: QuorateHostFenced, eval_time: 41m}
      - {alertname: QuorateHostFenced, eval_time: 48m}

  - name: an old fence is no news after a restart under a new address
    interval: 1m
    input_series:
      - series: quorate_last_fence_time_seconds{job="quorate",instance="a"}
        values: _ 9000
      - series: process_start_time_seconds{job="quorate",instance="a"}
        values: _ 20000
    alert_rule_test:
      - {alertname: QuorateHostFenced, eval_time: 1m}

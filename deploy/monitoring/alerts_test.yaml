# Tests of alerts.yaml: promtool test rules alerts_test.yaml
#
# Each test is named after its alert, and lists every alert that fires at two or more times. The instance bad has the
# fault. The other instances are healthy, or just within the limit. Samples are one minute apart.
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: SluiceNodeDown
    input_series:
      - {series: 'up{job="sluice",instance="bad"}', values: 1 0x9}
      - {series: 'up{job="sluice",instance="restarted"}', values: 1 0 0 1x9}
      - {series: 'up{job="demo-sluice-nodes",instance="never-up",namespace="media"}', values: 0x9}
      - {series: 'up{job="pods",instance="was-a-node"}', values: 1 0x9}
      - {series: 'sluice_build_info{job="pods",instance="was-a-node"}', values: 1 stale}
      - {series: 'up{job="pods",instance="not-a-node"}', values: 1 0x9}
    promql_expr_test:
      - eval_time: 1m
        expr: &firing 'count by (alertname, job, instance) (ALERTS{alertstate="firing"})'
        exp_samples: []
      - eval_time: 3m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="SluiceNodeDown",job="sluice",instance="bad"}', value: 1}
          - {labels: '{alertname="SluiceNodeDown",job="demo-sluice-nodes",instance="never-up"}', value: 1}
          - {labels: '{alertname="SluiceNodeDown",job="pods",instance="was-a-node"}', value: 1}

  - name: SluiceNodesMissing
    input_series:
      - {series: 'up{job="demo-sluice-nodes",instance="bad",namespace="media"}', values: 1 stale}
      - {series: 'sluice_build_info{job="demo-sluice-nodes",instance="bad",namespace="media"}', values: 1 stale}
      - {series: 'up{job="demo-sluice-nodes",instance="replaced",namespace="other"}', values: 1 stale}
      - {series: 'sluice_build_info{job="demo-sluice-nodes",instance="replaced",namespace="other"}', values: 1 stale}
      - {series: 'up{job="demo-sluice-nodes",instance="good",namespace="other"}', values: _ 1x9}
    promql_expr_test:
      - {eval_time: 5m, expr: *firing, exp_samples: []}
      - {eval_time: 6m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceNodesMissing",job="demo-sluice-nodes"}', value: 1}]}

  - name: SluiceNodeNotReady
    input_series:
      - {series: 'sluice_ready{job="sluice",instance="bad"}', values: 0x20}
      - {series: 'sluice_ready{job="sluice",instance="good"}', values: 0x5 1x20}
    promql_expr_test:
      - {eval_time: 14m, expr: *firing, exp_samples: []}
      - {eval_time: 15m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceNodeNotReady",job="sluice",instance="bad"}', value: 1}]}

  - name: SluiceNodeRestarting
    input_series:
      - {series: 'up{job="sluice",instance="bad"}', values: 1x80}
      - {series: 'process_start_time_seconds{job="sluice",instance="bad"}', values: 1x4 2x4 3x4 4x60}
      - {series: 'sluice_build_info{job="sluice",instance="bad"}', values: 1x80}
      - {series: 'process_start_time_seconds{job="sluice",instance="good"}', values: 1x4 2x4 3x70}
      - {series: 'sluice_build_info{job="sluice",instance="good"}', values: 1x80}
      - {series: 'process_start_time_seconds{job="sluice",instance="not-a-node"}', values: 1+1x80}
    promql_expr_test:
      - {eval_time: 14m, expr: *firing, exp_samples: []}
      - {eval_time: 15m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceNodeRestarting",job="sluice",instance="bad"}', value: 1}]}
      - {eval_time: 50m, expr: *firing, exp_samples: []}

  - name: SluiceReloadFailed
    input_series:
      - {series: 'sluice_config_reload_failed{job="sluice",instance="bad"}', values: 1x10}
      - {series: 'sluice_config_reload_failed{job="sluice",instance="corrected"}', values: 1x2 0x8}
    promql_expr_test:
      - {eval_time: 4m, expr: *firing, exp_samples: []}
      - {eval_time: 5m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceReloadFailed",job="sluice",instance="bad"}', value: 1}]}

  - name: SluiceServerErrors
    input_series:
      - {series: 'sluice_http_request_seconds_count{job="sluice",instance="bad",route="/v1/rooms",status="500"}', values: 0+1x20}
      - {series: 'sluice_http_request_seconds_count{job="sluice",instance="once",status="500"}', values: 0 1x20}
      - {series: 'sluice_http_request_seconds_count{job="sluice",instance="good",status="503"}', values: 0+9x20}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing, exp_samples: []}
      - {eval_time: 11m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceServerErrors",job="sluice",instance="bad"}', value: 1}]}

  - name: SluiceAuthUnavailable
    input_series:
      - {series: 'sluice_auth_jwks_keys{job="sluice",instance="bad"}', values: 0x5}
      - {series: 'sluice_auth_webhook_out{job="sluice",instance="bad-webhook"}', values: 1x5}
      - {series: 'sluice_auth_webhook_failures_total{job="sluice",instance="bad-webhook"}', values: 0+1x5}
      - {series: 'sluice_auth_webhook_out{job="sluice",instance="idle-since-outage"}', values: 1x5}
      - {series: 'sluice_auth_webhook_failures_total{job="sluice",instance="idle-since-outage"}', values: 5x5}
      - {series: 'sluice_auth_jwks_keys{job="sluice",instance="good"}', values: 0 2x5}
      - {series: 'sluice_auth_webhook_out{job="sluice",instance="good"}', values: 0x5}
    promql_expr_test:
      - {eval_time: 1m, expr: *firing, exp_samples: []}
      - eval_time: 3m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="SluiceAuthUnavailable",job="sluice",instance="bad"}', value: 1}
          - {labels: '{alertname="SluiceAuthUnavailable",job="sluice",instance="bad-webhook"}', value: 1}

  - name: SluiceNoQuorum
    input_series:
      - {series: 'sluice_cluster_quorum{job="demo-sluice-nodes",instance="bad",namespace="media"}', values: 1 0x5}
      - {series: 'sluice_cluster_quorum{job="demo-sluice-nodes",instance="good",namespace="other"}', values: 1x6}
      - {series: 'sluice_cluster_quorum{job="sluice",instance="election"}', values: 1 0 1x4}
    promql_expr_test:
      - {eval_time: 1m, expr: *firing, exp_samples: []}
      - {eval_time: 2m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceNoQuorum",job="demo-sluice-nodes"}', value: 1}]}
      - {eval_time: 5m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceNoQuorum",job="demo-sluice-nodes"}', value: 1}]}

  - name: SluiceNodeWithoutLeader
    input_series:
      - {series: 'sluice_cluster_quorum{job="sluice",instance="bad"}', values: 0x5}
      - {series: 'sluice_cluster_quorum{job="sluice",instance="good"}', values: 1x5}
    promql_expr_test:
      - {eval_time: 1m, expr: *firing, exp_samples: []}
      - {eval_time: 2m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceNodeWithoutLeader",job="sluice",instance="bad"}', value: 1}]}

  - name: SluiceMemberLost
    input_series:
      - {series: 'sluice_cluster_members{job="sluice",instance="bad",state="dead"}', values: 1x9}
      - {series: 'sluice_cluster_unheard{job="sluice",instance="bad"}', values: 0x9}
      - {series: 'sluice_cluster_members{job="demo-sluice-nodes",instance="bad",state="dead"}', values: 0x9}
      - {series: 'sluice_cluster_unheard{job="demo-sluice-nodes",instance="bad"}', values: 2x9}
      - {series: 'sluice_cluster_members{job="other",instance="good",state="dead"}', values: 1x3 0x5}
      - {series: 'sluice_cluster_members{job="other",instance="good",state="up"}', values: 3x9}
      - {series: 'sluice_cluster_unheard{job="other",instance="good"}', values: 0x9}
    promql_expr_test:
      - {eval_time: 4m, expr: *firing, exp_samples: []}
      - eval_time: 5m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="SluiceMemberLost",job="sluice"}', value: 1}
          - {labels: '{alertname="SluiceMemberLost",job="demo-sluice-nodes"}', value: 1}

  - name: SluiceRegistryFailed
    input_series:
      - {series: 'sluice_registry_failed{job="sluice",instance="bad"}', values: 1x5}
      - {series: 'sluice_registry_failed{job="sluice",instance="good"}', values: 1 0x5}
    promql_expr_test:
      - {eval_time: 0m, expr: *firing, exp_samples: []}
      - {eval_time: 1m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceRegistryFailed",job="sluice",instance="bad"}', value: 1}]}

  - name: SluiceRegistryWriteErrors
    input_series:
      - {series: 'sluice_registry_write_errors_total{job="sluice",instance="bad"}', values: 0+1x20}
      - {series: 'sluice_registry_write_errors_total{job="sluice",instance="good"}', values: 0 9x20}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing, exp_samples: []}
      - {eval_time: 11m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceRegistryWriteErrors",job="sluice",instance="bad"}', value: 1}]}

  - name: SluiceRegistrySlow
    input_series:
      - {series: 'sluice_registry_write_seconds_sum{job="sluice",instance="bad"}', values: 0+3x20}
      - {series: 'sluice_registry_write_seconds_count{job="sluice",instance="bad"}', values: 0+10x20}
      - {series: 'sluice_registry_write_seconds_sum{job="sluice",instance="good"}', values: 0+2x20}
      - {series: 'sluice_registry_write_seconds_count{job="sluice",instance="good"}', values: 0+10x20}
      - {series: 'sluice_registry_write_seconds_sum{job="sluice",instance="idle"}', values: 0x20}
      - {series: 'sluice_registry_write_seconds_count{job="sluice",instance="idle"}', values: 0x20}
    promql_expr_test:
      - {eval_time: 15m, expr: *firing, exp_samples: []}
      - {eval_time: 16m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceRegistrySlow",job="sluice",instance="bad"}', value: 1}]}

  - name: SluiceCapacityLow
    input_series:
      - {series: 'sluice_viewers_left{job="sluice",instance="bad"}', values: 140x12}
      - {series: 'sluice_egress_viewers{job="sluice",instance="bad"}', values: 860x12}
      - {series: 'sluice_ready{job="sluice",instance="bad"}', values: 1x12}
      - {series: 'sluice_viewers_left{job="sluice",instance="drained"}', values: 1000x12}
      - {series: 'sluice_egress_viewers{job="sluice",instance="drained"}', values: 0x12}
      - {series: 'sluice_ready{job="sluice",instance="drained"}', values: 0x12}
      - {series: 'sluice_viewers_left{job="other",instance="full"}', values: 0x12}
      - {series: 'sluice_egress_viewers{job="other",instance="full"}', values: 1000x12}
      - {series: 'sluice_ready{job="other",instance="full"}', values: 1x12}
      - {series: 'sluice_viewers_left{job="other",instance="good"}', values: 320x12}
      - {series: 'sluice_egress_viewers{job="other",instance="good"}', values: 680x12}
      - {series: 'sluice_ready{job="other",instance="good"}', values: 1x12}
    promql_expr_test:
      - {eval_time: 9m, expr: *firing, exp_samples: []}
      - {eval_time: 10m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceCapacityLow",job="sluice"}', value: 1}]}

  - name: SluiceOffersRefused
    input_series:
      - {series: 'sluice_admission_refused_total{job="sluice",instance="bad",role="viewer",reason="cpu"}', values: 0+1x9}
      - {series: 'sluice_admission_refused_total{job="sluice",instance="good",role="viewer",reason="cpu"}', values: 0 50x9}
    promql_expr_test:
      - {eval_time: 5m, expr: *firing, exp_samples: []}
      - {eval_time: 6m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceOffersRefused",job="sluice",instance="bad"}', value: 1}]}

  - name: SluiceConnectionLimit
    input_series:
      - {series: 'sluice_connections_refused_total{job="sluice",instance="bad",cause="crowded"}', values: 0+1x9}
      - {series: 'sluice_connections_refused_total{job="sluice",instance="good",cause="unknown"}', values: 0+99x9}
    promql_expr_test:
      - {eval_time: 5m, expr: *firing, exp_samples: []}
      - {eval_time: 6m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceConnectionLimit",job="sluice",instance="bad"}', value: 1}]}

  - name: SluiceCertificateMissing
    input_series:
      - {series: 'sluice_certificate_expiry_seconds{job="sluice",instance="bad",name="media.example.org"}', values: 0x20}
      - {series: 'sluice_certificate_expiry_seconds{job="sluice",instance="good",name="media.example.org"}', values: 0 0 7776000x20}
    promql_expr_test:
      - {eval_time: 14m, expr: *firing, exp_samples: []}
      - {eval_time: 15m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceCertificateMissing",job="sluice",instance="bad"}', value: 1}]}

  - name: SluiceCertificateExpiring
    input_series:
      - {series: 'sluice_certificate_expiry_seconds{job="sluice",instance="bad"}', values: 1123200x20}
      - {series: 'sluice_certificate_lifetime_seconds{job="sluice",instance="bad"}', values: 7776000x20}
      - {series: 'sluice_certificate_expiry_seconds{job="sluice",instance="good",name="media.example.org"}', values: 1296000x20}
      - {series: 'sluice_certificate_lifetime_seconds{job="sluice",instance="good",name="media.example.org"}', values: 7776000x20}
      - {series: 'sluice_certificate_expiry_seconds{job="sluice",instance="good-six-day",name="media.example.org"}', values: 172800x20}
      - {series: 'sluice_certificate_lifetime_seconds{job="sluice",instance="good-six-day",name="media.example.org"}', values: 518400x20}
    promql_expr_test:
      - {eval_time: 14m, expr: *firing, exp_samples: []}
      - {eval_time: 15m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceCertificateExpiring",job="sluice",instance="bad"}', value: 1}]}
    alert_rule_test:
      - eval_time: 15m
        alertname: SluiceCertificateExpiring
        exp_alerts:
          - exp_labels: {severity: warning, job: sluice, instance: bad}
            exp_annotations:
              summary: The certificate for --tls-cert on bad is overdue for renewal.
              description: Replace the file of --tls-cert. With ACME, search the log for "certificate not received", fix the cause, and send SIGHUP.

  - name: SluiceCertificateExpiryImminent
    input_series:
      - {series: 'sluice_certificate_expiry_seconds{job="sluice",instance="bad",name="media.example.org"}', values: 172800x20}
      - {series: 'sluice_certificate_lifetime_seconds{job="sluice",instance="bad",name="media.example.org"}', values: 7776000x20}
      - {series: 'sluice_certificate_expiry_seconds{job="sluice",instance="bad-six-day",name="media.example.org"}', values: 43200x20}
      - {series: 'sluice_certificate_lifetime_seconds{job="sluice",instance="bad-six-day",name="media.example.org"}', values: 518400x20}
      - {series: 'sluice_certificate_expiry_seconds{job="sluice",instance="bad-expired",name="media.example.org"}', values: 120x20}
      - {series: 'sluice_certificate_lifetime_seconds{job="sluice",instance="bad-expired",name="media.example.org"}', values: 7776000x20}
      - {series: 'sluice_certificate_expiry_seconds{job="sluice",instance="good",name="media.example.org"}', values: 345600x20}
      - {series: 'sluice_certificate_lifetime_seconds{job="sluice",instance="good",name="media.example.org"}', values: 7776000x20}
      - {series: 'sluice_certificate_expiry_seconds{job="sluice",instance="good-six-day",name="media.example.org"}', values: 86400x20}
      - {series: 'sluice_certificate_lifetime_seconds{job="sluice",instance="good-six-day",name="media.example.org"}', values: 518400x20}
    promql_expr_test:
      - {eval_time: 0m, expr: *firing, exp_samples: []}
      - eval_time: 5m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="SluiceCertificateExpiryImminent",job="sluice",instance="bad"}', value: 1}
          - {labels: '{alertname="SluiceCertificateExpiryImminent",job="sluice",instance="bad-six-day"}', value: 1}
          - {labels: '{alertname="SluiceCertificateExpiryImminent",job="sluice",instance="bad-expired"}', value: 1}

  - name: SluiceRecordingsFailing
    input_series:
      - {series: 'sluice_recordings_troubled{job="sluice",instance="bad"}', values: 1x12}
      - {series: 'sluice_recordings_troubled{job="sluice",instance="good"}', values: 1x5 0x9}
    promql_expr_test:
      - {eval_time: 9m, expr: *firing, exp_samples: []}
      - {eval_time: 10m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceRecordingsFailing",job="sluice",instance="bad"}', value: 1}]}

  - name: SluiceRecordingBackupBehind
    input_series:
      - {series: 'sluice_recordings_backup_lag_seconds{job="sluice",instance="bad"}', values: 0+60x20}
      - {series: 'sluice_recordings_backup_lag_seconds{job="sluice",instance="good"}', values: 300x20}
    promql_expr_test:
      - {eval_time: 15m, expr: *firing, exp_samples: []}
      - {eval_time: 16m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceRecordingBackupBehind",job="sluice",instance="bad"}', value: 1}]}

  - name: SluiceRecordingNoticesDelayed
    input_series:
      - {series: 'sluice_recordings_notices_pending{job="sluice",instance="bad"}', values: 1x12}
      - {series: 'sluice_recordings_notices_pending{job="sluice",instance="good"}', values: 1x5 0x9}
    promql_expr_test:
      - {eval_time: 9m, expr: *firing, exp_samples: []}
      - {eval_time: 10m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceRecordingNoticesDelayed",job="sluice",instance="bad"}', value: 1}]}

  - name: SluicePastLost
    input_series:
      - {series: 'sluice_dvr_lost_seconds_total{job="sluice",instance="bad",cause="disk"}', values: 0x4 6x30}
      - {series: 'sluice_dvr_lost_seconds_total{job="sluice",instance="good",cause="disk"}', values: 6x35}
    promql_expr_test:
      - {eval_time: 4m, expr: *firing, exp_samples: []}
      - {eval_time: 5m, expr: *firing, exp_samples: [{labels: '{alertname="SluicePastLost",job="sluice",instance="bad"}', value: 1}]}
      - {eval_time: 21m, expr: *firing, exp_samples: []}

  - name: SluiceDVREvicted
    input_series:
      - {series: 'sluice_dvr_deleted_seconds_total{job="sluice",instance="bad",reason="evicted"}', values: 0x4 300x30}
      - {series: 'sluice_dvr_deleted_seconds_total{job="sluice",instance="good",reason="expired"}', values: 0+60x35}
    promql_expr_test:
      - {eval_time: 4m, expr: *firing, exp_samples: []}
      - {eval_time: 5m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceDVREvicted",job="sluice",instance="bad"}', value: 1}]}
      - {eval_time: 21m, expr: *firing, exp_samples: []}

  - name: SluiceRecordingDiskFilling
    input_series:
      - {series: 'sluice_recordings_space_bytes{job="sluice",instance="bad"}', values: 200-1x20}
      - {series: 'sluice_recordings{job="sluice",instance="bad",state="recording"}', values: 1x20}
      - {series: 'sluice_recordings_space_bytes{job="sluice",instance="good"}', values: 300-1x20}
      - {series: 'sluice_recordings{job="sluice",instance="good",state="recording"}', values: 1x20}
      - {series: 'sluice_recordings_space_bytes{job="sluice",instance="not-recording"}', values: 200-1x20}
      - {series: 'sluice_recordings{job="sluice",instance="not-recording",state="recording"}', values: 0x20}
    promql_expr_test:
      - {eval_time: 15m, expr: *firing, exp_samples: []}
      - {eval_time: 16m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceRecordingDiskFilling",job="sluice",instance="bad"}', value: 1}]}

  - name: SluiceRecordingDiskFull
    input_series:
      - {series: 'sluice_recordings_space_bytes{job="sluice",instance="bad"}', values: 0x9}
      - {series: 'sluice_recordings_space_bytes{job="sluice",instance="good"}', values: 1x9}
    promql_expr_test:
      - {eval_time: 4m, expr: *firing, exp_samples: []}
      - {eval_time: 5m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceRecordingDiskFull",job="sluice",instance="bad"}', value: 1}]}

  - name: SluiceWebhookDelayed
    input_series:
      - {series: 'sluice_webhook_oldest_seconds{job="sluice",instance="bad",endpoint="admin",exported_endpoint="ep1"}', values: 601+60x9}
      - {series: 'sluice_webhook_oldest_seconds{job="sluice",instance="good",endpoint="admin",exported_endpoint="ep1"}', values: 599x9}
    promql_expr_test:
      - {eval_time: 4m, expr: *firing, exp_samples: []}
      - {eval_time: 5m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceWebhookDelayed",job="sluice",instance="bad"}', value: 1}]}
    alert_rule_test:
      - eval_time: 5m
        alertname: SluiceWebhookDelayed
        exp_alerts:
          - exp_labels: {severity: warning, job: sluice, instance: bad, endpoint: admin, exported_endpoint: ep1}
            exp_annotations:
              summary: Events for the webhook ep1 have been waiting on bad for over ten minutes.
              description: GET /v1/webhooks shows the endpoint's last error. Repair the receiver, then POST /v1/webhooks/test to retry immediately.

  - name: SluiceWebhookDeadLetters
    input_series:
      - {series: 'sluice_webhook_dead_total{job="sluice",instance="bad",endpoint="ep1"}', values: 0 1x70}
      - {series: 'sluice_webhook_dead{job="sluice",instance="bad",endpoint="ep1"}', values: 0 1x70}
      - {series: 'sluice_webhook_dead_total{job="sluice",instance="replayed",endpoint="ep1"}', values: 0 1x70}
      - {series: 'sluice_webhook_dead{job="sluice",instance="replayed",endpoint="ep1"}', values: 0 1 0x70}
    promql_expr_test:
      - {eval_time: 0m, expr: *firing, exp_samples: []}
      - {eval_time: 2m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceWebhookDeadLetters",job="sluice",instance="bad"}', value: 1}]}
      - {eval_time: 65m, expr: *firing, exp_samples: []}
    alert_rule_test:
      - eval_time: 2m
        alertname: SluiceWebhookDeadLetters
        exp_alerts:
          - exp_labels: {severity: warning, job: sluice, instance: bad, endpoint: ep1}
            exp_annotations:
              summary: bad gave up on events for the webhook ep1.
              description: GET /v1/webhooks/dead?node=NAME lists them with reasons. Repair the receiver, then POST /v1/webhooks/replay?node=NAME.

  - name: SluiceWebhookDiskErrors
    input_series:
      - {series: 'sluice_webhook_disk_errors_total{job="sluice",instance="bad"}', values: 0 1x20}
      - {series: 'sluice_webhook_lost_total{job="sluice",instance="bad-lost"}', values: 0 1x20}
      - {series: 'sluice_webhook_lost_total{job="sluice",instance="good"}', values: 7x20}
    promql_expr_test:
      - {eval_time: 0m, expr: *firing, exp_samples: []}
      - eval_time: 1m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="SluiceWebhookDiskErrors",job="sluice",instance="bad"}', value: 1}
          - {labels: '{alertname="SluiceWebhookDiskErrors",job="sluice",instance="bad-lost"}', value: 1}
      - {eval_time: 20m, expr: *firing, exp_samples: []}

  - name: SluiceHTTPMemoryFull
    input_series:
      - {series: 'sluice_http_evicted_total{job="sluice",instance="bad",kind="request"}', values: 0+10x9}
      - {series: 'sluice_http_evicted_total{job="sluice",instance="good",kind="request"}', values: 0 500x8}
    promql_expr_test:
      - {eval_time: 5m, expr: *firing, exp_samples: []}
      - {eval_time: 6m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceHTTPMemoryFull",job="sluice",instance="bad"}', value: 1}]}

  - name: SluiceMemoryFull
    input_series:
      - {series: 'sluice_memory_shortage_total{job="sluice",instance="bad",action="refused"}', values: 0+10x9}
      - {series: 'sluice_memory_shortage_total{job="sluice",instance="good",action="ended"}', values: 0 500x8}
    promql_expr_test:
      - {eval_time: 5m, expr: *firing, exp_samples: []}
      - {eval_time: 6m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceMemoryFull",job="sluice",instance="bad"}', value: 1}]}

  - name: SluiceKafkaDelayed
    input_series:
      - {series: 'sluice_kafka_oldest_seconds{job="sluice",instance="bad"}', values: 601+60x9}
      - {series: 'sluice_kafka_oldest_seconds{job="sluice",instance="good"}', values: 599x9}
    promql_expr_test:
      - {eval_time: 4m, expr: *firing, exp_samples: []}
      - {eval_time: 5m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceKafkaDelayed",job="sluice",instance="bad"}', value: 1}]}

  - name: SluiceKafkaRejected
    input_series:
      - {series: 'sluice_kafka_rejected_total{job="sluice",instance="bad"}', values: 0 1x20}
      - {series: 'sluice_kafka_rejected_total{job="sluice",instance="good"}', values: 7x20}
    promql_expr_test:
      - {eval_time: 0m, expr: *firing, exp_samples: []}
      - {eval_time: 1m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceKafkaRejected",job="sluice",instance="bad"}', value: 1}]}
      - {eval_time: 20m, expr: *firing, exp_samples: []}

  - name: SluiceAnalyticsDropped
    input_series:
      - {series: 'sluice_analytics_dropped_total{job="sluice",instance="bad",sink="kafka"}', values: 0 1x20}
      - {series: 'sluice_analytics_dropped_total{job="sluice",instance="bad",sink="rollups"}', values: 0x20}
      - {series: 'sluice_analytics_dropped_total{job="sluice",instance="good",sink="kafka"}', values: 7x20}
    promql_expr_test:
      - {eval_time: 0m, expr: *firing, exp_samples: []}
      - eval_time: 1m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="SluiceAnalyticsDropped",job="sluice",instance="bad"}', value: 1}
      - {eval_time: 20m, expr: *firing, exp_samples: []}
    alert_rule_test:
      - eval_time: 1m
        alertname: SluiceAnalyticsDropped
        exp_alerts:
          - exp_labels: {severity: warning, job: sluice, instance: bad, sink: kafka}
            exp_annotations:
              summary: bad lost analytics events (kafka).
              description: The log has the cause. Free the disk of --data, or repair the Kafka brokers or the store. Media is not affected.

  - name: SluiceSendDrops
    input_series:
      - {series: 'sluice_rtp_out_dropped_total{job="sluice",instance="bad"}', values: 0+11x12}
      - {series: 'sluice_rtp_out_dropped_total{job="sluice",instance="good"}', values: 0+9x12}
      - {series: 'sluice_rtp_out_packets_total{job="sluice",instance="bad"}', values: 0+1000x12}
      - {series: 'sluice_rtp_out_packets_total{job="sluice",instance="good"}', values: 0+1000x12}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing, exp_samples: []}
      - {eval_time: 11m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceSendDrops",job="sluice",instance="bad"}', value: 1}]}

  - name: SluiceReceiveDrops
    input_series:
      - {series: 'sluice_media_socket_dropped_total{job="sluice",instance="bad"}', values: 0+600x12}
      - {series: 'sluice_media_socket_dropped_total{job="sluice",instance="good"}', values: 0+50x12}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing, exp_samples: []}
      - {eval_time: 11m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceReceiveDrops",job="sluice",instance="bad"}', value: 1}]}

  - name: SluiceRelayDrops
    input_series:
      - {series: 'sluice_relay_dropped_total{job="sluice",instance="bad"}', values: 0+11x12}
      - {series: 'sluice_relay_dropped_total{job="sluice",instance="good"}', values: 0+9x12}
      - {series: 'sluice_relay_packets_total{job="sluice",instance="bad",direction="in"}', values: 0+1000x12}
      - {series: 'sluice_relay_packets_total{job="sluice",instance="bad",direction="out"}', values: 0+1000x12}
      - {series: 'sluice_relay_packets_total{job="sluice",instance="good",direction="in"}', values: 0+1000x12}
      - {series: 'sluice_relay_packets_total{job="sluice",instance="good",direction="out"}', values: 0+1000x12}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing, exp_samples: []}
      - {eval_time: 11m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceRelayDrops",job="sluice",instance="bad"}', value: 1}]}

  - name: SluiceTURNDrops
    input_series:
      - {series: 'sluice_turn_dropped_total{job="sluice",instance="bad"}', values: 0+110x12}
      - {series: 'sluice_turn_dropped_total{job="sluice",instance="good"}', values: 0+90x12}
      - {series: 'sluice_turn_packets_total{job="sluice",instance="bad",direction="in"}', values: 0+1000x12}
      - {series: 'sluice_turn_packets_total{job="sluice",instance="bad",direction="out"}', values: 0+1000x12}
      - {series: 'sluice_turn_packets_total{job="sluice",instance="good",direction="in"}', values: 0+1000x12}
      - {series: 'sluice_turn_packets_total{job="sluice",instance="good",direction="out"}', values: 0+1000x12}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing, exp_samples: []}
      - {eval_time: 11m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceTURNDrops",job="sluice",instance="bad"}', value: 1}]}

  - name: SluiceStreamUnhealthy
    input_series:
      - {series: 'sluice_rooms_unhealthy{job="sluice",instance="bad",verdict="encoder"}', values: 1x12}
      - {series: 'sluice_rooms_unhealthy{job="sluice",instance="good",verdict="encoder"}', values: 0x12}
      - {series: 'sluice_rooms_unhealthy{job="sluice",instance="good",verdict="viewers"}', values: 1x12}
    promql_expr_test:
      - {eval_time: 4m, expr: *firing, exp_samples: []}
      - {eval_time: 5m, expr: *firing, exp_samples: [{labels: '{alertname="SluiceStreamUnhealthy",job="sluice",instance="bad"}', value: 1}]}

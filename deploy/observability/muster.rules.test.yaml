# promtool test rules muster.rules.test.yaml
rule_files: [muster.rules.yaml]
evaluation_interval: 15s
tests:
  - name: nobody is called where all is well, nor for what mends itself
    interval: 15s
    input_series:
      - {series: 'up{job="muster", instance="a"}', values: 1x100 0x4 1x300}
      - {series: 'up{job="database", instance="d"}', values: 0x400}
      - {series: 'muster_master_elected{job="muster", instance="a"}', values: 1x200 0x1 0x200}
      - {series: 'muster_master_elected{job="muster", instance="b"}', values: 0x200 0x1 1x200}
      - {series: 'muster_registrar_log_leaderless_secs{job="muster", instance="b"}', values: 0x200 2 4 0x200}
      - {series: 'muster_registrar_log_voters_silent{job="muster", instance="a"}', values: 0x100 1x2 0x300}
      - {series: 'muster_registrar_log_voters_silent{job="muster", instance="c"}', values: 1x400} # only this node misses a voter
      - {series: 'muster_registrar_log_term{job="muster", instance="a"}', values: 7x200 8x200}
      - {series: 'muster_master_slaves_awaited{job="muster", instance="b"}', values: 0x200 3x1 0x200}
      - {series: 'muster_master_slaves_unreachable{job="muster", instance="a"}', values: 0x400}
      - {series: 'muster_jobs_runs_skipped_total{job="muster", instance="a"}', values: 3x200 0x200}
      - {series: 'muster_role_quota_unmet{job="muster", instance="a", role="web", resource="cpus"}', values: 0x400}
      - {series: 'muster_registrar_state_store_slow_total{job="muster", instance="a"}', values: 3x400}
      - {series: 'muster_mesh_certificate_remaining_secs{job="muster", instance="a"}', values: 31536000-15x400}
      - {series: 'muster_tls_certificate_remaining_secs{job="muster", instance="a"}', values: 2592000-15x400}
      - {series: 'muster_registrar_stalled_secs{job="muster", instance="a"}', values: 0x100 4 0x300}
      - {series: 'muster_snapshots_overdue_secs{job="muster", instance="a"}', values: 0x400}
      - {series: 'muster_slave_disk_unusable{job="muster", instance="a"}', values: 0x100 1x4 0x300}
      - {series: 'muster_network_enabled{job="muster", instance="a"}', values: 1x400}
      - {series: 'muster_network_tunnel_running{job="muster", instance="a"}', values: 1x100 0x2 1x300}
      - {series: 'muster_network_rules_failing{job="muster", instance="a"}', values: 0x400}
      - {series: 'muster_network_map_current{job="muster", instance="a"}', values: 1x200 0x4 1x200}
      - {series: 'muster_network_peers_unreachable{job="muster", instance="a"}', values: 0x100 1x8 0x300}
      - {series: 'muster_ingress_enabled{job="muster", instance="a"}', values: 1x400}
      - {series: 'muster_ingress_running{job="muster", instance="a"}', values: 1x100 0x2 1x300}
      - {series: 'muster_ingress_services_exposed{job="muster", instance="a"}', values: 2x400}
      - {series: 'muster_network_enabled{job="muster", instance="b"}', values: 0x400}
      - {series: 'muster_network_tunnel_running{job="muster", instance="b"}', values: 0x400}
      - {series: 'muster_network_map_current{job="muster", instance="b"}', values: 0x400}
      - {series: 'muster_ingress_enabled{job="muster", instance="b"}', values: 0x400}
      - {series: 'muster_ingress_running{job="muster", instance="b"}', values: 0x400}
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[100m])
        eval_time: 100m
        exp_samples: []

  - name: each rule fires
    interval: 15s
    input_series:
      - {series: 'up{job="muster-far", instance="x"}', values: 0x40}
      - {series: 'muster_master_elected{job="muster-far", instance="y"}', values: 0x40}
      - {series: 'muster_master_elected{job="muster", instance="a"}', values: 1x40}
      - {series: 'muster_registrar_log_leaderless_secs{job="muster", instance="b"}', values: 0+15x40}
      - {series: 'muster_registrar_log_voters_silent{job="muster", instance="a"}', values: 1x40}
      - {series: 'muster_registrar_log_term{job="muster", instance="a"}', values: 1+1x40}
      - {series: 'muster_master_slaves_awaited{job="muster", instance="a"}', values: 2x40}
      - {series: 'muster_master_slaves_unreachable{job="muster", instance="a"}', values: 1x40}
      - {series: 'muster_jobs_runs_skipped_total{job="muster", instance="a"}', values: 0x20 1x20}
      - {series: 'muster_role_quota_unmet{job="muster", instance="a", role="web", resource="cpus"}', values: 2x40}
      - {series: 'muster_registrar_state_store_slow_total{job="muster", instance="a"}', values: 0+1x40}
      - {series: 'muster_mesh_certificate_remaining_secs{job="muster", instance="a"}', values: 86400x300}
      - {series: 'muster_tls_certificate_remaining_secs{job="muster", instance="a"}', values: 86400x300}
      - {series: 'muster_registrar_stalled_secs{job="muster", instance="a"}', values: 0+15x40}
      - {series: 'muster_snapshots_overdue_secs{job="muster", instance="a"}', values: 300+15x40}
      - {series: 'muster_slave_disk_unusable{job="muster", instance="a"}', values: 1x40}
      - {series: 'muster_slave_volumes_unavailable{job="muster", instance="a"}', values: 1x40}
      - {series: 'muster_services_scheduler_failing{job="muster", instance="a"}', values: 0x40}
      - {series: 'muster_jobs_scheduler_failing{job="muster", instance="a"}', values: 1x40}
      - {series: 'muster_services_backups_failing{job="muster", instance="a"}', values: 1x40}
      - {series: 'muster_services_quarantined{job="muster", instance="a"}', values: 1x40}
      - {series: 'muster_jobs_quarantined{job="muster", instance="a"}', values: 0x40}
      - {series: 'muster_network_enabled{job="muster", instance="a"}', values: 1x40}
      - {series: 'muster_network_tunnel_running{job="muster", instance="a"}', values: 0x40}
      - {series: 'muster_network_map_current{job="muster", instance="a"}', values: 0x40}
      - {series: 'muster_network_range_clashes{job="muster", instance="a"}', values: 0x40}
      - {series: 'muster_network_firewall_blocks{job="muster", instance="a"}', values: 1x40}
      - {series: 'muster_network_map_omissions{job="muster", instance="a"}', values: 0x40}
      - {series: 'muster_network_peers_unreachable{job="muster", instance="a"}', values: 1x40}
      - {series: 'muster_ingress_enabled{job="muster", instance="a"}', values: 1x40}
      - {series: 'muster_ingress_running{job="muster", instance="a"}', values: 0x40}
      - {series: 'muster_ingress_problems{job="muster", instance="a"}', values: 0x40}
      - {series: 'muster_ingress_certificates_expiring{job="muster", instance="a"}', values: 1x40}
      - {series: 'muster_ingress_enabled{job="muster-far", instance="y"}', values: 0x40}
      - {series: 'muster_ingress_services_exposed{job="muster-far", instance="y"}', values: 1x40}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="MusterNodeDown"}', value: 1}
          - {labels: '{alertname="MusterNoLeader"}', value: 1}
          - {labels: '{alertname="MusterVoterSeesNoLeader"}', value: 1}
          - {labels: '{alertname="MusterVotersSilent"}', value: 1}
          - {labels: '{alertname="MusterLeaderChangesOften"}', value: 1}
          - {labels: '{alertname="MusterAgentsAwaited"}', value: 1}
          - {labels: '{alertname="MusterAgentsUnreachable"}', value: 1}
          - {labels: '{alertname="MusterDiskUnusable"}', value: 1}
          - {labels: '{alertname="MusterVolumeUnavailable"}', value: 1}
          - {labels: '{alertname="MusterSchedulerFailing"}', value: 1}
          - {labels: '{alertname="MusterBackupFailing"}', value: 1}
          - {labels: '{alertname="MusterDefinitionQuarantined"}', value: 1}
          - {labels: '{alertname="MusterJobRunsSkipped"}', value: 1}
          - {labels: '{alertname="MusterGuaranteeUnmet"}', value: 1}
          - {labels: '{alertname="MusterRegistrySlow"}', value: 1}
          - {labels: '{alertname="MusterRegistryStalled"}', value: 1}
          - {labels: '{alertname="MusterSnapshotOverdue"}', value: 1}
          - {labels: '{alertname="MusterNetworkDown"}', value: 1}
          - {labels: '{alertname="MusterNetworkMapStale"}', value: 1}
          - {labels: '{alertname="MusterNetworkMisconfigured"}', value: 1}
          - {labels: '{alertname="MusterPeersUnreachable"}', value: 1}
          - {labels: '{alertname="MusterIngressDown"}', value: 1}
          - {labels: '{alertname="MusterIngressDegraded"}', value: 1}
          - {labels: '{alertname="MusterNoIngressNode"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname=~".*CertificateEnds"})
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="MusterCertificateEnds"}', value: 1}
          - {labels: '{alertname="MusterTLSCertificateEnds"}', value: 1}

  - name: each lasting problem fires one alert that names its subject, also just after a leader change
    interval: 15s
    input_series:
      - {series: 'muster_problems{job="muster", instance="a", severity="critical"}', values: 1x60}
      - {series: 'muster_master_slaves_unreachable{job="muster", instance="a"}', values: 1x60}
      - series: 'muster_problem_start_time_seconds{job="muster", instance="a", kind="service_down", severity="critical", subject_type="service", subject="/web"}'
        values: 1x60
      - series: 'muster_problem_start_time_seconds{job="muster", instance="a", kind="job_failed", severity="warning", subject_type="job", subject="report"}'
        values: 1x60
      - series: 'muster_problem_start_time_seconds{job="muster", instance="a", kind="node_down", severity="critical", subject_type="node", subject="shop1"}'
        values: 1x60
      - series: 'muster_problem_start_time_seconds{job="muster", instance="a", kind="backup_failed", severity="critical", subject_type="service", subject="/db"}'
        values: 1x60
      - series: 'muster_problem_start_time_seconds{job="muster", instance="a", kind="job_quarantined", severity="critical", subject_type="job", subject="old"}'
        values: 1x60
      - series: 'muster_problem_start_time_seconds{job="muster", instance="a", kind="scheduler_failing", severity="critical", subject_type="scheduler", subject="jobs"}'
        values: 1x60
      - series: 'muster_problem_start_time_seconds{job="muster", instance="a", kind="image_lost", severity="critical", subject_type="image", subject="app"}'
        values: 1x60
      - series: 'muster_problem_start_time_seconds{job="muster", instance="a", kind="node_link_down", severity="info", subject_type="node", subject="hq"}'
        values: 1x60
      - series: 'muster_problem_start_time_seconds{job="muster", instance="a", kind="service_crash_looping", severity="critical", subject_type="service", subject="/crash"}'
        values: 1x34 stale
      - series: 'muster_problem_start_time_seconds{job="muster", instance="b", kind="service_crash_looping", severity="critical", subject_type="service", subject="/crash"}'
        values: _x37 1x20
      - series: 'muster_problem_start_time_seconds{job="muster", instance="a", kind="node_down", severity="critical", subject_type="node", subject="restarted"}'
        values: _x35 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, subject) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="MusterServiceDown", subject="/web"}', value: 1}
          - {labels: '{alertname="MusterJobFailed", subject="report"}', value: 1}
          - {labels: '{alertname="MusterAgentsUnreachable", subject="shop1"}', value: 1}
          - {labels: '{alertname="MusterBackupFailing", subject="/db"}', value: 1}
          - {labels: '{alertname="MusterDefinitionQuarantined", subject="old"}', value: 1}
          - {labels: '{alertname="MusterSchedulerFailing", subject="jobs"}', value: 1}
          - {labels: '{alertname="MusterProblem", subject="app"}', value: 1}
          - {labels: '{alertname="MusterNotice", subject="hq"}', value: 1}
          - {labels: '{alertname="MusterServiceCrashLooping", subject="/crash"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing", instance="a"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="MusterAgentsUnreachable"}', value: 1}
          - {labels: '{alertname="MusterBackupFailing"}', value: 1}
          - {labels: '{alertname="MusterDefinitionQuarantined"}', value: 1}
          - {labels: '{alertname="MusterSchedulerFailing"}', value: 1}

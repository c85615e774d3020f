# Alerts about clusters of muster, for Prometheus. Each cluster is a job whose name begins with muster. The handbook's page
# "monitoring" says how its metrics are collected; muster.rules.test.yaml fires each rule.
groups:
  - name: muster
    rules:
      - alert: MusterNodeDown
        expr: up{job=~"muster.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Its daemon is down, or out of reach from here. `muster nodes` at another node says since when it is silent."

      - alert: MusterNoLeader
        expr: sum by (job) (muster_master_elected) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no leader"
          description: "Tasks run on; nothing new is decided. `muster quorum` says which voters have to answer: start them, or mend the way to them."

      - alert: MusterVoterSeesNoLeader
        expr: muster_registrar_log_leaderless_secs > 60 and on (job) sum by (job) (muster_master_elected) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is cut off from the leader"
          description: "It votes, and has seen no leader for {{ $value | humanizeDuration }}, though there is one. Mend the way between them: there is nothing to recover."

      - alert: MusterVotersSilent
        expr: muster_registrar_log_voters_silent > 0 and on (job, instance) muster_master_elected == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} voters of {{ $labels.job }} are silent"
          description: "Others take their places where there are any. `muster doctor` says how many more may fail."

      - alert: MusterLeaderChangesOften
        expr: changes(muster_registrar_log_term[15m]) > 3 and on (job, instance) muster_master_elected == 1
        labels: {severity: warning}
        annotations:
          summary: "the leaders of {{ $labels.job }} do not last"
          description: "{{ $value }} terms in 15 minutes; each takes all offers back. Voters lose packets, or are too busy to answer: `muster quorum` shows them."

      - alert: MusterAgentsAwaited
        expr: muster_master_slaves_awaited > 0
        for: 30s
        labels: {severity: info}
        annotations:
          summary: "{{ $value }} agents of {{ $labels.job }} are awaited"
          description: "They have not come to the new leader, and are given up after 75 s of silence. `muster agents` names them."

      - alert: MusterAgentsUnreachable
        expr: muster_master_slaves_unreachable > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} agents of {{ $labels.job }} are unreachable"
          description: "Their tasks are, too. `muster agents` names them. One that will not come back: `muster gone NODE`."

      - alert: MusterDiskUnusable
        expr: muster_slave_disk_unusable > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.instance }} is full, takes no writes, or hangs"
          description: "No task starts there, and it gives up its vote. `muster doctor` there says which, and what to do."

      - alert: MusterVolumeUnavailable
        expr: muster_slave_volumes_unavailable > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} persistent volumes or disks of {{ $labels.instance }} are unavailable"
          description: "A disk is not mounted, or a directory was deleted or replaced. `muster doctor` names it."

      - alert: MusterSchedulerFailing
        expr: muster_services_scheduler_failing + muster_jobs_scheduler_failing > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "a built-in scheduler on {{ $labels.instance }} cannot subscribe or has crashed"
          description: "Services or jobs may not start. `muster doctor` shows the reason, and the leader's log has the details."

      - alert: MusterDefinitionQuarantined
        expr: muster_services_quarantined + muster_jobs_quarantined > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} stored services or jobs cannot be launched"
          description: "`muster doctor` names each with the reason. Submit a corrected definition, or delete it."

      - alert: MusterJobRunsSkipped
        expr: increase(muster_jobs_runs_skipped_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "scheduled job runs were skipped in {{ $labels.job }}"
          description: "An earlier run is still in progress, or the cluster had no leader. `muster job list` names the jobs. Set maxRunTimeSeconds to stop runs that hang."

      - alert: MusterRegistrySlow
        expr: increase(muster_registrar_state_store_slow_total[10m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} writes slowly to the registry"
          description: "Writes take more than a second: its disk, those of the other voters, or the way between them is ailing."

      - alert: MusterRegistryStalled
        expr: muster_registrar_stalled_secs > 60
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has written nothing to the registry for {{ $value | humanizeDuration }}, though writes wait"
          description: "No agent or framework is admitted meanwhile. `muster quorum` shows which voters lag: look after their disks, and the way to them."

      - alert: MusterTLSCertificateEnds
        expr: muster_tls_certificate_remaining_secs < 7 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "the HTTPS certificate of {{ $labels.instance }} is valid for {{ $value | humanizeDuration }} more"
          description: "Replace the files of tls_cert and tls_key: they are read without a restart. A node without them has not been able to renew its own by the leader."

      - alert: MusterCertificateEnds
        expr: muster_mesh_certificate_remaining_secs < 60 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is a member for {{ $value | humanizeDuration }} more"
          description: "It renews its certificate by the leader long before, and has not been able to. `muster doctor` there says more."

      - alert: MusterSnapshotOverdue
        expr: muster_snapshots_overdue_secs > 600
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has saved no snapshot for {{ $value | humanizeDuration }} longer than it should"
          description: "Its log says why. Without one the cluster cannot be restored when all machines are lost."

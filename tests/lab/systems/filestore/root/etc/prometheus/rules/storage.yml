groups:
  - name: seaweedfs
    rules:
      - alert: SeaweedFSNoLeader
        expr: max by (job) (SeaweedFS_master_is_leader{job="seaweedfs-master"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No SeaweedFS master is the leader"
      - alert: SeaweedFSS3HighErrorRate
        expr: >
          sum by (job, instance) (rate(SeaweedFS_s3_request_total{code=~"5.."}[2m]))
          / sum by (job, instance) (rate(SeaweedFS_s3_request_total[2m])) > 0.05
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "More than 5% of the S3 requests on {{ $labels.instance }} fail"
      - alert: SeaweedFSVolumeSlotsAlmostUsed
        expr: >
          sum by (job, instance) (SeaweedFS_volumeServer_volumes{type="volume"})
          / sum by (job, instance) (SeaweedFS_volumeServer_max_volumes) > 0.9
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses more than 90% of its volume slots"

  - name: etcd
    rules:
      - alert: EtcdNoLeader
        expr: etcd_server_has_leader == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The etcd member {{ $labels.instance }} has no leader"
      - alert: EtcdFailedProposals
        expr: increase(etcd_server_proposals_failed_total[5m]) > 5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "More than 5 proposals failed on {{ $labels.instance }} in 5 minutes"
      - alert: EtcdFailedGrpcRequests
        expr: >
          sum by (job, instance, grpc_method) (rate(grpc_server_handled_total{job="etcd",
            grpc_code=~"Unknown|Internal|Unavailable|ResourceExhausted|DeadlineExceeded|DataLoss"}[2m]))
          / sum by (job, instance, grpc_method) (rate(grpc_server_handled_total{job="etcd"}[2m])) > 0.05
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "More than 5% of the {{ $labels.grpc_method }} requests to {{ $labels.instance }} fail"

# A Prometheus configuration for one cluster, or one node. docs/monitoring.md explains it.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yaml]

scrape_configs:
  # One job per cluster: the rules and the dashboard treat the targets of a job as one service.
  - job_name: sluice
    static_configs:
      # The --admin address of each node, never that of a load balancer.
      - targets: ["node1:9090", "node2:9090", "node3:9090"]

# One job for each tier. Its name has to begin with `pollux`: the rules and dashboards find the nodes by that.
global:
  scrape_interval: 10s
  evaluation_interval: 15s

rule_files:
  - alerts.yml
  - forecasts.yml

# alertmanager.yml is an example of its routes.
alerting:
  alertmanagers:
    - static_configs:
        - targets: ["127.0.0.1:9093"]

scrape_configs:
  - job_name: pollux
    # For a tier with TLS whose reads need a token (docs/guides/tokens.md):
    # scheme: https
    # tls_config: { ca_file: pollux-ca.pem }
    # authorization: { credentials_file: prometheus.token }
    static_configs:
      # Every node, the witness too, at its own address and never through a load balancer.
      - targets: ["10.1.0.5:7400"]
        labels: { instance: pollux-a }
      - targets: ["10.2.0.5:7400"]
        labels: { instance: pollux-b }
      - targets: ["10.3.0.5:7400"]
        labels: { instance: pollux-w }

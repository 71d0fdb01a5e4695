apiVersion: multibeam.dev/v1
kind: Run
name: interrupted
seed: 7
suite:
  binary: /tmp/multibeam-stored/suite-with-secrets
  args: [--api-token=dummy-token-not-real]
  env: {FROZEN_MS: "500", DB_PASSWORD: dummy-password-not-real}
  focus: ['Steps']
limits: {lease: 10s, heartbeat: 1s, grace: 2s}
targets:
  - name: v1.34
    labels: {cni: cilium}
    processes: 2
    clusters: [{name: east}]

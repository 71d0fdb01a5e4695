apiVersion: multibeam.dev/v1
kind: Run
name: sharded
seed: 7
suite:
  binary: /tmp/multibeam-stored/suite
  env: {FROZEN_MS: "10", FROZEN_ONCE: once}
  focus: ['States (passes|fails|panics)|step [1-3] ']
limits: {lease: 10s, heartbeat: 1s, grace: 2s}
targets:
  - name: v1.34
    labels: {cni: cilium}
    processes: 2
    clusters: [{name: east}]

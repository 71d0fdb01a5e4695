apiVersion: multibeam.dev/v1
kind: Run
name: confirm
seed: 7
suite:
  binary: /tmp/multibeam-stored/suite
  env: {FROZEN_MS: "2000", FROZEN_ONCE: once}
  focus: ['States fails|step [1-5] ']
limits: {lease: 10s, heartbeat: 1s, grace: 2s}
targets:
  - name: v1.34
    labels: {cni: cilium}
    processes: 1
    clusters: [{name: east}]
skipIdleWaits: true

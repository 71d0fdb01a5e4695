# yaml-language-server: $schema=../../crates/runfile/schema/run.schema.json
#
# The run of `make demo`: one suite, built like in three Kubernetes versions, on six clusters. The suite has
# the names, Serial labels, and relative durations of a real conformance run. Each spec sleeps as long as the
# real one took, divided by SHAPED_SCALE. It needs no real cluster.
apiVersion: multibeam.dev/v1
kind: Run
name: demo

suite:
  binary: ../../tests/suites/bin/${matrix.ginkgo}/shaped.test
  args: [--provider=skeleton]
  env: {SHAPED_SCALE: "50"}
  focus: ['\[Conformance\]']

results:
  matrixJUnit: true

targets:
  # Each row is a target, which gets one e2e.log and one junit_01.xml.
  - name: v${matrix.kubernetes}
    matrix:
      include:
        - {kubernetes: "1.35", ginkgo: 2.27.2}
        - {kubernetes: "1.36", ginkgo: 2.28.0}
        - {kubernetes: "1.37", ginkgo: 2.32.0}
    labels: {kubernetes: "${matrix.kubernetes}"}
    # Two interchangeable clusters share the specs of their target.
    clusters:
      - name: v${matrix.kubernetes}-${cluster.index}
        count: 2
        processes: 4

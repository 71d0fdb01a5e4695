# yaml-language-server: $schema=https://multibeam.dev/schema/v1/run.schema.json
apiVersion: multibeam.dev/v1
kind: Run
certified: true      # results that the CNCF accepts; remove it to run other specs

suite:
  release: v1.36.2     # or binary: ./e2e.test
  focus: ['\[Conformance\]']

defaults:
  processes: auto      # as many as the cluster and this host can bear

targets:
  - name: my-cluster
    clusters:
      - name: my-cluster
        kubeconfig: ./kubeconfig

# `multibeam check --schema` prints the JSON schema of this file, for your editor.
apiVersion: multibeam.dev/v1
kind: Run
certified: true      # results that the CNCF accepts; remove it to run other specs

suite:
  release: v1.36.2     # or binary: ./e2e.test
  focus: ['\[Conformance\]']

defaults:
  processes: auto      # as many as the cluster and this host can handle

targets:
  - name: my-cluster
    clusters:
      - name: my-cluster
        kubeconfig: ./kubeconfig

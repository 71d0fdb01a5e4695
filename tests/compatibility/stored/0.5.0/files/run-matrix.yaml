# `multibeam check --schema` prints the JSON schema of this file, for your editor.
#
# A nightly run of a matrix. One entry stands for 3 versions x 2 CNIs x 3 kube-proxy modes, without the
# excluded rows, and with one more. Each row is a target with two interchangeable clusters.
apiVersion: multibeam.dev/v1
kind: Run
name: nightly

# ${matrix.AXIS} is replaced by the value of that axis.
suite:
  binary: ./suites/v${matrix.kubernetes}/e2e.test
  args: [--provider=skeleton]
  focus: ['\[Conformance\]']
  skip: ['\[Disruptive\]']

defaults:
  processes: auto
  labels:
    distribution: example

results:
  matrixJUnit: true

targets:
  - name: v${matrix.kubernetes} / ${matrix.cni} / ${matrix.kube-proxy}
    # Every axis is also a label of the target. Put versions in quotes: without them, 1.30 is the number 1.3.
    matrix:
      kubernetes: ["1.35", "1.36", "1.37"]
      cni: [cilium, calico]
      kube-proxy: [iptables, ipvs, nftables]
      # Leaves out all rows with these values.
      exclude:
        - {cni: cilium, kube-proxy: ipvs}
        - {kubernetes: "1.35", kube-proxy: nftables}
      # Adds rows. Each must name every axis.
      include:
        - {kubernetes: "1.37", cni: flannel, kube-proxy: iptables}
    clusters:
      # Two clusters, for which ${cluster.index} is 1 and 2.
      - name: v${matrix.kubernetes}-${matrix.cni}-${matrix.kube-proxy}-${cluster.index}
        count: 2
        kubeconfig: ./kubeconfigs/${matrix.kubernetes}-${matrix.cni}.yaml
        context: ${matrix.kube-proxy}-${cluster.index}

# Two versions x two CNIs x two modes of kube-proxy, each in two shards. The workflow fails when tests have begun to
# fail, or when results are missing. Replace OWNER with the owner of Multibeam's repository.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency: nightly

env:
  TARGETS: 8

jobs:
  # One job asks the cache for the durations of earlier nights, so that all shards get the same answer.
  durations:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: OWNER/multibeam@v0.4.0
        with:
          command: durations

  test:
    needs: durations
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        version: [v1.35.0, v1.36.1]
        cni: [kindnet, cilium]
        proxy: [iptables, nftables]
        shard: [1, 2]
    steps:
      - name: Create a cluster
        env:
          VERSION: ${{ matrix.version }}
          OTHER_CNI: ${{ matrix.cni != 'kindnet' }}
          PROXY: ${{ matrix.proxy }}
        run: |
          kind create cluster --kubeconfig kubeconfig --image "kindest/node:$VERSION" --config - <<EOF
          kind: Cluster
          apiVersion: kind.x-k8s.io/v1alpha4
          networking: {disableDefaultCNI: $OTHER_CNI, kubeProxyMode: $PROXY}
          nodes: [{role: control-plane}, {role: worker}, {role: worker}]
          EOF
      - name: Install Cilium
        if: matrix.cni == 'cilium'
        run: |
          helm install cilium cilium --repo https://helm.cilium.io --kubeconfig kubeconfig \
            --namespace kube-system --set ipam.mode=kubernetes --wait
      - name: Wait for the nodes
        run: kubectl --kubeconfig kubeconfig wait --for condition=Ready nodes --all --timeout 5m
      - uses: OWNER/multibeam@v0.4.0
        # The gate decides: a flake or a known failure does not fail the night.
        continue-on-error: true
        with:
          shard: ${{ matrix.shard }}/2
          confirm-failures: "true"
          arguments: |
            --kubeconfig=kubeconfig
            --name=${{ matrix.version }}-${{ matrix.cni }}-${{ matrix.proxy }}
            --label=version=${{ matrix.version }}
            --label=cni=${{ matrix.cni }}
            --label=kube-proxy=${{ matrix.proxy }}

  gate:
    needs: test
    if: always()
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: OWNER/multibeam@v0.4.0
        id: merge
        continue-on-error: true
        with:
          command: merge
          arguments: --targets=${{ env.TARGETS }}
      - uses: actions/cache/restore@v6
        with:
          path: history
          key: history-
          restore-keys: history-
      # A night that is repeated replaces itself.
      - name: Add the night to the history, and keep the last 14
        env:
          RUN: ${{ steps.merge.outputs.run }}
        run: |
          rm -rf "history/$GITHUB_RUN_ID"
          mkdir -p history
          cp -r "$RUN" "history/$GITHUB_RUN_ID"
          printf '%s\n' history/* | sort -V | head -n -14 | xargs -r rm -r
      - uses: actions/cache/save@v6
        with:
          path: history
          key: history-${{ github.run_id }}-${{ github.run_attempt }}
      - name: Have tests begun to fail?
        run: multibeam grid history --gate --github --html grid.html
      - name: Has everything run?
        if: always()
        env:
          VERDICT: ${{ steps.merge.outputs.verdict }}
        run: test "$VERDICT" = passed || test "$VERDICT" = failed
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: grid
          path: grid.html

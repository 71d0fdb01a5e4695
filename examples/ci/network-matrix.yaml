# The seven cells that SIG Network tests every night. github-nightly.yaml gives each of them its own jobs.
apiVersion: multibeam.dev/v1
kind: Run
name: nightly
notes: network-notes.txt
# Shortens the cells that run serial specs.
skipIdleWaits: true
suite:
  release: v1.36.1
  focus: ['\[sig-network\]|\[Conformance\]']
  skip: ['Alpha|Beta|LoadBalancer|Disruptive|Flaky']
defaults: {processes: auto}
targets:
  - name: iptables
    labels: {proxy: iptables, family: ipv4}
    clusters: [{name: kind}]
    alsoSkip:
      - {pattern: Networking-IPv6|IPv6DualStack, reason: the cluster has only IPv4}
      - {pattern: PerformanceDNS, reason: too much load for one machine}
  - name: iptables-ipv6
    labels: {proxy: iptables, family: ipv6}
    clusters: [{name: kind}]
    alsoSkip:
      - {pattern: Networking-IPv4|IPv6DualStack, reason: the cluster has only IPv6}
      - {pattern: Internet.connection|upstream.nameserver, reason: the runner has no IPv6 route to the internet}
      - {pattern: PerformanceDNS, reason: too much load for one machine}
  - name: iptables-dual
    labels: {proxy: iptables, family: dual}
    clusters: [{name: kind}]
    alsoSkip:
      - {pattern: Networking-IPv6, reason: the runner has no IPv6 route to the internet}
      - {pattern: '\[Serial\]', reason: the first two cells run these}
  - name: ipvs
    labels: {proxy: ipvs, family: ipv4}
    clusters: [{name: kind}]
    alsoSkip:
      - {pattern: Networking-IPv6|IPv6DualStack, reason: the cluster has only IPv4}
      - {pattern: AdmissionWebhook|session.affinity.timeout, reason: SIG Network leaves these out with IPVS}
      - {pattern: '\[Serial\]', reason: the first two cells run these}
  - name: nftables
    labels: {proxy: nftables, family: ipv4}
    clusters: [{name: kind}]
    alsoSkip:
      - {pattern: Networking-IPv6|IPv6DualStack, reason: the cluster has only IPv4}
      - {pattern: '\[Serial\]|Internet.connection', reason: other cells run these}
  - name: nftables-ipv6
    labels: {proxy: nftables, family: ipv6}
    clusters: [{name: kind}]
    alsoSkip:
      - {pattern: Networking-IPv4|IPv6DualStack, reason: the cluster has only IPv6}
      - {pattern: '\[Serial\]|Internet.connection', reason: other cells run these}
  # Unlike SIG Network's own job, this cell runs the dual-stack specs.
  - name: nftables-dual
    labels: {proxy: nftables, family: dual}
    clusters: [{name: kind}]
    alsoSkip:
      - {pattern: Networking-IPv6, reason: the runner has no IPv6 route to the internet}
      - {pattern: '\[Serial\]|Internet.connection|NetworkPolicy', reason: other cells run these}

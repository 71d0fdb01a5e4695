# The needs that `doctor` checks by reading. Each id is the name of its check. `needs.rs` explains the keys.

- id: rights
  doctor: always
  fault: the kubeconfig's user lacks cluster-admin rights
  advice: "use an administrator: `kubectl auth can-i '*' '*'` must say yes"
  symptom: 'User \\?"[^"]+" cannot |attempting to grant RBAC permissions'
- id: api-services
  always-warns: true
  doctor: always
  fault: an aggregated API has no server
  advice: repair the Service behind it, or delete it with `kubectl delete apiservice NAME`
  specs: 'NamespaceDeletion|removed when a namespace is deleted'
  symptom: Fail to access. /apis/|stale GroupVersion discovery|unable to retrieve the complete list of server APIs|Discovery failed for some groups
- id: webhooks
  doctor: at-start
  fault: an admission webhook for all pods does not respond
  advice: start the Service behind it, or delete its configuration
  symptom: failed calling webhook
- id: dns
  always-warns: true
  doctor: always
  fault: cluster DNS has no ready pod
  advice: check its pods with `kubectl -n kube-system get pods -l k8s-app=kube-dns`
  specs: DNS should (provide|resolve) DNS
  symptom: getaddrinfo|[Cc]ould not resolve host|no servers could be reached
- id: clock
  doctor: always
  fault: the clock of the suite's host is ahead of the API server's
  advice: synchronize both clocks, for example with NTP
  symptom: not yet valid|webhook configuration to be ready
- id: release
  doctor: always
  fault: the suite and the cluster have different releases
  advice: use the suite of the cluster's release
  symptom: could not find the requested resource($|[^ ])|no matches for kind|unknown field
- id: nodes
  doctor: at-start
  fault: fewer than two nodes can run test pods
  advice: add a node, or untaint and uncordon one
  specs: at least two untainted nodes|rollback without unnecessary restarts
  symptom: (?i)at least (2|two) nodes|no ready, schedulable nodes
- id: system-pods
  doctor: at-start
  fault: pods in kube-system are not ready, and the suite waits for them
  advice: find out why with `kubectl -n kube-system describe pod NAME`
  symptom: waiting for all pods to be running and ready
- id: taints
  doctor: at-start
  fault: an earlier suite has left taints on nodes
  advice: remove them with `multibeam clean`
  symptom: Unschedulable nodes|untolerated taint
- id: not-ready-nodes
  doctor: at-start
  with-warnings: true
  fault: nodes were not ready
  advice: check their kubelets, or remove the nodes
  symptom: (?i)nodes should be ready|not ready nodes|Unschedulable nodes
- id: pending-pods
  doctor: at-start
  fault: other pods in the cluster are unschedulable
  advice: delete the pods, or add capacity
  specs: SchedulerPredicates .*(resource limits|if not matching)
- id: pressure
  doctor: always
  with-warnings: true
  fault: nodes are short of disk space, memory, or PIDs
  advice: free them on the node
  symptom: 'Evicted|had condition: \['
- id: room
  doctor: at-start
  with-warnings: true
  fault: nodes have almost no pod capacity
  advice: remove other workloads, raise `maxPods` of the kubelets, or add a node
  symptom: Too many pods|Insufficient (cpu|memory)|OutOf(pods|cpu|memory)
  unless: \[sig-scheduling\]
- id: windows
  doctor: at-start
  fault: test pods can be scheduled on Windows nodes
  advice: taint them, for example with `kubectl taint node NAME os=windows:NoSchedule`
  symptom: no match(ing manifest)? for (platform|windows)|hcsshim
  is-root: true
- id: ip-families
  doctor: at-start
  fault: nodes have no address in the family of Services
  advice: set `--node-ip` of their kubelets
  symptom: (?i)internal ?IP

# Allowed connections: workers to coordinators and aggregators, coordinators to aggregators, aggregators to
# each other, users to coordinators and aggregators, scrapers to the admin ports, and services to a trace
# collector. Everything else is denied, in both directions. Ports are numbers, because some CNIs ignore named ones.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: nothing-else
  namespace: multibeam
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: names
  namespace: multibeam
spec:
  podSelector: {}
  policyTypes: [Egress]
  egress:
    # To any address: the resolver may be on the node, or outside of the cluster.
    - ports:
        - protocol: UDP
          port: 53
        - protocol: TCP
          port: 53
        # The DNS pods of OpenShift.
        - protocol: UDP
          port: 5353
        - protocol: TCP
          port: 5353
---
# The kubelet's probes need no rule, because traffic from a pod's own node is always allowed.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: admin
  namespace: multibeam
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/part-of: multibeam
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
      ports:
        - protocol: TCP
          port: 7410
  egress:
    - to:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
      ports:
        - protocol: TCP
          port: 4317
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: aggregator
  namespace: multibeam
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: aggregator
      app.kubernetes.io/part-of: multibeam
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - podSelector:
            matchExpressions:
              - key: app.kubernetes.io/name
                operator: In
                values: [aggregator, coordinator, worker]
            matchLabels:
              app.kubernetes.io/part-of: multibeam
        # Pods of users, in any namespace, for commands that read runs and members.
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              multibeam.dev/user: "true"
      ports:
        - protocol: TCP
          port: 7401
  egress:
    - to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: aggregator
              app.kubernetes.io/part-of: multibeam
      ports:
        - protocol: TCP
          port: 7401
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: coordinator
  namespace: multibeam
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: coordinator
      app.kubernetes.io/part-of: multibeam
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: worker
              app.kubernetes.io/part-of: multibeam
        # Pods of users, in any namespace. They also need a certificate with the role `user`.
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              multibeam.dev/user: "true"
      ports:
        - protocol: TCP
          port: 7400
  egress:
    - to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: aggregator
              app.kubernetes.io/part-of: multibeam
      ports:
        - protocol: TCP
          port: 7401
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: worker
  namespace: multibeam
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: worker
      app.kubernetes.io/part-of: multibeam
  policyTypes: [Egress]
  egress:
    - to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: aggregator
              app.kubernetes.io/part-of: multibeam
      ports:
        - protocol: TCP
          port: 7401
    - to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: coordinator
              app.kubernetes.io/part-of: multibeam
      ports:
        - protocol: TCP
          port: 7400
    # The cluster under test: its API server, and the node ports that specs connect to. Use an overlay to
    # restrict this to the addresses of that cluster.
    - to:
        - ipBlock:
            cidr: 0.0.0.0/0
        - ipBlock:
            cidr: ::/0

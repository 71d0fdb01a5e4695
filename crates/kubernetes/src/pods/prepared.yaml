# What an administrator applies for users who may not create namespaces or grant rights:
#
#   multibeam init --example pods | kubectl apply -f -
#   multibeam run --in-cluster --namespace multibeam-workers ...
#
# These users need the verbs get, list, create, and delete for pods in this namespace, create and get for
# pods/exec and pods/portforward, and get for the namespace kube-system. With images.dockerConfig they also create
# secrets here.
apiVersion: v1
kind: Namespace
metadata:
  name: multibeam-workers
  labels:
    # The worker pods fit the strictest level.
    pod-security.kubernetes.io/enforce: restricted
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: multibeam-worker
  namespace: multibeam-workers
---
# The conformance suite needs all rights.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: multibeam-workers
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: cluster-admin
subjects:
  - kind: ServiceAccount
    name: multibeam-worker
    namespace: multibeam-workers

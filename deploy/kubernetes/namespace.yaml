# Deleting the namespace deletes the ledger. It is in no kustomization, so that `kubectl delete -k` keeps both.
apiVersion: v1
kind: Namespace
metadata:
  name: multibeam
  labels:
    app.kubernetes.io/part-of: multibeam
    # All pods comply with the strictest standard.
    pod-security.kubernetes.io/enforce: restricted
    pod-security.kubernetes.io/audit: restricted
    pod-security.kubernetes.io/warn: restricted
  # OpenShift admits only the ids of a namespace's range. Other platforms need fixed ids to make volumes
  # writable, so the range is set to those. OpenShift then assigns no SELinux level either.
  annotations:
    openshift.io/sa.scc.uid-range: 65532/1
    openshift.io/sa.scc.supplemental-groups: 65532/1
    openshift.io/sa.scc.mcs: s0:c1000,c532

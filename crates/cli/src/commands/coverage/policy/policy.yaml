# An audit policy for `multibeam coverage`: every request once, without its content.
# Give it to the API server, together with a place for the log:
#
#   --audit-policy-file=/etc/kubernetes/audit-policy.yaml
#   --audit-log-path=/var/log/kubernetes/audit.log
#   --audit-log-maxsize=500
#
# `multibeam coverage policy --for kubeadm` (or kind, k3s, managed) shows where these flags belong.
# Then run the tests, and read the log: `multibeam coverage add audit.log`.
# To get the events without a file, see `multibeam coverage policy --for webhook`.
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
- level: Metadata

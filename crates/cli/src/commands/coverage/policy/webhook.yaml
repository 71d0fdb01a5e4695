# Makes an API server send its audit events to `multibeam coverage add --listen`, to `coverage watch --listen`, or to a
# run whose file has `coverage: {audit: "http://127.0.0.1:7490"}`. On each control plane node:
#   multibeam coverage policy >/etc/kubernetes/audit-policy.yaml
#   multibeam coverage policy --for webhook >/etc/kubernetes/audit-webhook.yaml
# Give the API server these flags. If it runs in a pod, mount both files as `--for kubeadm` shows for the policy.
#   --audit-policy-file=/etc/kubernetes/audit-policy.yaml
#   --audit-webhook-config-file=/etc/kubernetes/audit-webhook.yaml
#   --audit-webhook-batch-max-wait=1s
#   --audit-webhook-initial-backoff=100ms
#
# The API server must run as root or as Multibeam's user, and in a pod it needs the host's network. For any other user,
# start Multibeam with a random MULTIBEAM_AUDIT_TOKEN, use http://apiserver:TOKEN@127.0.0.1:7490 below, and let only
# that user read this file.
#
# If Multibeam runs on another host, open a tunnel from there:
#   ssh -N -R 7490:127.0.0.1:7490 NODE
# Or, for --listen, use certificates. Both sides then prove who they are:
#   multibeam pki ca --dir audit-pki
#   multibeam pki issue coordinator --name webhook --host HOST --dir audit-pki
#   multibeam pki issue user --name apiserver --dir audit-pki
#   multibeam coverage add --listen 0.0.0.0:7490 --ca audit-pki/ca.pem \
#     --cert audit-pki/coordinator-webhook.pem --key audit-pki/coordinator-webhook.key
# Copy the three files named below next to this one, remove the # before them, and use https://HOST:7490.
apiVersion: v1
kind: Config
current-context: multibeam
contexts:
- name: multibeam
  context: {cluster: multibeam, user: apiserver}
clusters:
- name: multibeam
  cluster:
    server: http://127.0.0.1:7490
    # certificate-authority: ca.pem
users:
- name: apiserver
  user:
    # client-certificate: user-apiserver.pem
    # client-key: user-apiserver.key

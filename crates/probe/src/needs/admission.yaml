# Specs need their objects as they have asked for them. `needs.rs` explains the keys.
# A changed field belongs to the first row that finds it.

- id: added-containers
  always-warns: true
  fields: ^spec\.containers\[[^\]]*\]$
  fault: admission adds containers to test pods
  advice: &exempt exempt namespaces with the label `e2e-framework` from that webhook or policy
  specs: 'Container Runtime blackbox|InPlace Resize|Pods Set QOS Class|InitContainer .*(RestartNever|if init containers fail)|Kubelet when scheduling .*(logs|reason|filesystem|hosts)|Kubectl replace|Job .*(to completion|Indexed job|indexes|pod failure policy|successPolicy)'
  symptom: still runs, while the spec's own containers have ended|a container name must be specified|(?i:unexpected|exactly) .*container
  unless: &on-purpose AdmissionWebhook.*mutate pod
- id: added-init-containers
  fields: ^spec\.initContainers\[[^\]]*\]$
  fault: admission adds init containers to test pods
  advice: *exempt
  specs: 'InitContainer |Pods Set QOS Class'
  unless: *on-purpose
- id: changed-users
  always-warns: true
  fields: \.(runAsUser|runAsGroup|runAsNonRoot|fsGroup|supplementalGroups|hostUsers)\b
  fault: admission changes the user or the groups of pods
  advice: *exempt
  symptom: (?i)runAsNonRoot|non-root policy|permission denied|not permitted|(mode|perms|owner \w+) of (file )?\\?"|\b[ug]id[=:]|with uid
  is-root: true
- id: changed-root-file-system
  fields: \.readOnlyRootFilesystem$
  fault: admission makes the root file system of containers read-only
  advice: *exempt
  symptom: (?i)read-only file system
  is-root: true
# Some products give every pod a label for SELinux, a seccomp profile, and fewer capabilities, and specs pass.
- id: changed-privileges
  fields: \.(privileged|allowPrivilegeEscalation|capabilities|sysctls|hostNetwork|hostPID|hostIPC)\b
  fault: admission changes the security context of containers
  advice: *exempt
  symptom: '(?i)bind: permission denied|operation not permitted|Effective uid|shm_rmid_forced'
- id: changed-resources
  fields: \.(resources|overhead)\b
  fault: admission changes the requests or limits of pods
  advice: exempt namespaces with the label `e2e-framework` from what sets them, such as a default LimitRange
  specs: default limits\.cpu/memory|if the limit is not set|ResourceQuota with best effort|capture the life of a pod|burstable pods - extended 6
  symptom: OOMKilled|OOM-killed|Insufficient (cpu|memory)|OutOf(cpu|memory)|QOSClass|must be less than or equal to \w+ limit
  unless: LimitRange|RuntimeClass
  is-root: true
- id: changed-images
  fields: \.(image|imagePullPolicy)$
  fault: admission changes the images of pods, or when they are pulled
  advice: exempt namespaces with the label `e2e-framework`, or turn the admission plugin AlwaysPullImages off
  symptom: (?i)cannot pull|cannot be pulled|(wrong|expected|unexpected) (container )?image|image .{0,100}(to equal|expected)
  is-root: true
- id: changed-placement
  fields: ^spec\.(nodeSelector|affinity|schedulerName|schedulingGates|topologySpreadConstraints|runtimeClassName)\b
  fault: admission changes where pods may run
  advice: exempt namespaces with the label `e2e-framework`, also from a default node selector
  symptom: "finds no node: .*didn't|NodeAffinity|node label selector|no runtime for|SchedulingGated"
  unless: RuntimeClass
  is-root: true
- id: changed-tokens
  fields: ^spec\.automountServiceAccountToken
  fault: admission changes whether pods get the token of their service account
  advice: *exempt
  specs: ServiceAccounts .*(automount|mount an API token|OIDC discovery)|Aggregator Should
  symptom: secrets/kubernetes\.io/serviceaccount
- id: changed-dns
  fields: ^spec\.(dnsPolicy|dnsConfig\.options\[ndots)
  fault: admission changes the DNS settings of pods
  advice: *exempt
  specs: partial qualified names
- id: changed-service-links
  fields: ^spec\.enableServiceLinks
  fault: admission disables the Service environment variables of pods
  advice: *exempt
  specs: environment variables for services
- id: changed-tolerations
  fields: ^spec\.tolerations
  fault: admission changes the tolerations of pods
  advice: *exempt
  symptom: (?i)failed to evict|existing toleration
- id: changed-termination-messages
  fields: \.terminationMessage(Path|Policy)$
  fault: admission changes where the termination messages of containers come from
  advice: *exempt
  symptom: to match Container's Termination Message
- id: changed-readiness
  fields: ^spec\.readinessGates
  fault: admission adds readiness gates to pods
  advice: *exempt
  symptom: readiness gate|ReadinessGatesNotReady
- id: changed-lifetimes
  fields: ^spec\.(activeDeadlineSeconds|restartPolicy)
  fault: admission changes when pods end
  advice: *exempt
  symptom: active on the node longer|spec\.activeDeadlineSeconds|keeps ending. Completed
- id: changed-objects
  fields: .
  fault: admission changes test objects
  advice: *exempt
  unless: AdmissionWebhook|MutatingAdmissionPolicy|LimitRange

- id: foreign-$EACH
  kubernetes-only: true
  fault: something puts a $EACH into test namespaces
  advice: exempt namespaces with the label `e2e-framework` from the controller that creates it
  each:
    LimitRange: {specs: LimitRange should create, symptom: (minimum|maximum) \S+ usage per|limit to request ratio}
    ResourceQuota: {symptom: exceeded quota|failed quota|status unknown for quota, unless: ResourceQuota|exceeded quota, is-root: true}
    NetworkPolicy:
      symptom: service is not reachable|[Cc]onnection timed out|connections failed|id not get expected responses|webhook configuration to be ready|Lookups using \S+ failed|error trying to reach service

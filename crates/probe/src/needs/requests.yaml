# The needs for certain kinds of requests to the API server. `needs.rs` and `step.rs` explain the keys.

- id: requests-$EACH
  advice: check proxies in front of the API server
  each:
    discovery:
      fault: the API server does not answer with aggregated discovery
      specs: AggregatedDiscovery
      since: 30
      expect:
      - ask: GET /api
        headers: {Accept: "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"}
        has: {kind: APIGroupDiscoveryList}
        is-final: true
    tables:
      fault: the Accept header is changed on its way to the API server
      specs: Table transformation
      expect:
      - {ask: GET v1/~/configmaps/data, headers: {Accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}, has: {kind: Table}, is-final: true}
    impersonation:
      fault: requests cannot impersonate a service account
      specs: SubjectReview
      only-explains: true
      given:
      - {ask: POST authentication.k8s.io/v1/selfsubjectreviews, with: {metadata: {name: own}}, is-final: true}
      expect:
      - ask: POST authentication.k8s.io/v1/selfsubjectreviews
        headers: {Impersonate-User: "system:serviceaccount:$NS:default", Impersonate-Uid: $NS}
        with: {metadata: {name: other}}
        has: {status: {userInfo: {username: "system:serviceaccount:$NS:default"}}}
        is-final: true
    validation:
      fault: the API server accepts unknown fields in a strict request
      specs: FieldValidation should (detect|create/apply an invalid)
      expect:
      - {ask: "POST v1/~/configmaps?dryRun=All&fieldValidation=Strict", with: {metadata: {name: strict}, unknown: 1}, status: 400, is-final: true}
    dry-runs:
      fault: the API server stores the objects of dry runs
      specs: Kubectl (diff|server-side dry-run)
      given: [{ask: "POST v1/~/configmaps?dryRun=All", with: {metadata: {name: dry}}}]
      expect: [{ask: GET v1/~/configmaps/dry, status: 404, is-final: true, otherwise: the object of a dry run can be read}]
    patches:
      fault: objects cannot be patched
      specs: (?i)patch|API operations|the lifecycle of|ConfigMap lifecycle
      given: [{ask: POST v1/~/configmaps, with: {metadata: {name: patched}}}]
      expect: [{ask: PATCH v1/~/configmaps/patched, with: &changed {data: {key: new}}, has: *changed}]
    collections:
      fault: collections of objects cannot be deleted
      specs: delete a collection|by collection|API operations|ConfigMap lifecycle
      given: [{ask: POST v1/~/configmaps, with: {metadata: {name: listed, labels: {role: listed}}}}]
      expect: [{ask: "DELETE v1/~/configmaps?labelSelector=role=listed"}]
    counts:
      fault: lists in chunks do not say how many items remain
      advice: check the storage of the API server, and proxies in front of it
      specs: support for API chunking
      only-explains: true
      expect: [{ask: "GET v1/~/configmaps?limit=1", at: /metadata/remainingItemCount, is-final: true, otherwise: remainingItemCount is missing}]
    history:
      fault: watches cannot start at an earlier resourceVersion
      advice: check the storage of the API server, and how often it is compacted
      specs: Watchers should (be able to|receive events)
      symptom: too old resource version|resourceVersion for the provided \w+ is too old|continue parameter is too old
      only-explains: true
      given:
      - {ask: POST v1/~/configmaps, with: {metadata: {name: watched}}}
      - {ask: GET v1/~/configmaps/watched, at: /metadata/resourceVersion, keep: VERSION}
      - {ask: PATCH v1/~/configmaps/watched, with: *changed}
      expect:
      - ask: GET v1/~/configmaps?watch=true&timeoutSeconds=1&fieldSelector=metadata.name=watched&resourceVersion=$VERSION
        like: '"MODIFIED"'
    events:
      fault: the API server does not keep events
      advice: check its `--event-ttl` and `--etcd-servers-overrides`
      specs: '\[sig-instrumentation\] Events'
      only-explains: true
      given: [{ask: POST v1/~/events, with: {metadata: {name: kept}, involvedObject: {namespace: $NS}}}]
      expect: [{ask: GET v1/~/events/kept}]
    access-reviews:
      fault: the API server does not review access
      advice: check its `--runtime-config`
      specs: SubjectReview|should locate the groupVersion
      expect:
      - {ask: GET authorization.k8s.io/v1, has: {resources: [{name: subjectaccessreviews}, {name: localsubjectaccessreviews}]}, is-final: true}
    token-reviews:
      fault: the API server does not accept the tokens that it issues
      advice: check its flags `--service-account-*`, `--api-audiences`, and `--runtime-config`
      specs: ServiceAccounts .*(TokenReview|mount an API token)
      given:
      - {ask: POST v1/~/serviceaccounts/default/token, with: {spec: {expirationSeconds: 600}}, at: /status/token, keep: TOKEN, is-final: true}
      expect:
      - ask: POST authentication.k8s.io/v1/tokenreviews
        with: {spec: {token: $TOKEN}}
        has: {status: {authenticated: true}}
        # An answer may repeat the token.
        otherwise: the review of a new token fails

- id: issuer-role
  fault: the role for discovering the issuer of tokens is missing or empty
  advice: check the ClusterRole system:service-account-issuer-discovery
  specs: ServiceAccountIssuerDiscovery
  # The spec needs no role for an issuer outside of the cluster.
  only-explains: true
  expect:
  - {ask: "GET rbac.authorization.k8s.io/v1/clusterroles/system:service-account-issuer-discovery", at: /rules, like: openid, is-final: true}

# The specs of discovery skip groups that end in example.com. No namespace waits for a resource of the cluster's scope.
- id: custom-resources
  fault: the API server does not serve new custom resources
  advice: check its log, and caches in proxies in front of it
  specs: CustomResource|custom resource|for CRDs|FieldValidation .* CR\b
  only-explains: true
  given: &definition
  - {ask: GET v1/~, at: /metadata/uid, keep: UID}
  - ask: POST apiextensions.k8s.io/v1/customresourcedefinitions
    with:
      metadata: {name: trials.$NS.example.com, ownerReferences: [{apiVersion: v1, kind: Namespace, name: $NS, uid: $UID}]}
      spec:
        group: $NS.example.com
        scope: Cluster
        names: {plural: trials, kind: Trial}
        versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
  expect:
  - {ask: GET $NS.example.com/v1/trials, otherwise: "listing them: $GOT"}
  - {ask: GET /apis, has: {groups: [{name: $NS.example.com}]}, otherwise: their group is not in /apis}
- id: custom-schemas
  fault: the API server does not publish the schemas of custom resources
  advice: look for `OpenAPI` in its log, at aggregated APIs, and at caches in proxies in front of it
  specs: CustomResourcePublishOpenAPI
  only-explains: true
  given: *definition
  expect:
  - {ask: GET /openapi/v3/apis/$NS.example.com/v1, at: /components, is-queued: true, otherwise: "/openapi/v3 gives: $GOT"}
  - {ask: GET /openapi/v2, headers: {Range: bytes=0-99}, otherwise: "/openapi/v2 gives: $GOT"}

# `admission.yaml` judges pods. Here a dry run shows the fields of other objects that specs rely on.
- id: changed-$EACH
  fault: admission changes the $EACH of specs
  advice: exempt namespaces with the label `e2e-framework` from that webhook or policy
  only-explains: true
  each:
    Jobs:
      specs: '\] Job |CronJob should (replace|schedule|not schedule new)'
      given:
      - &jobs
        ask: POST batch/v1/~/jobs?dryRun=All
        with: {metadata: {name: dry}, spec: {template: {spec: {restartPolicy: Never, containers: &containers [{name: agnhost, image: $IMAGE}]}}}}
        is-final: true
      expect:
      - <<: *jobs
        has: {spec: {suspend: false, managedBy: null}}
      - <<: *jobs
        at: /spec
        unlike: '"(ttlSecondsAfterFinished|activeDeadlineSeconds)":\d\d?\b|"backoffLimit":[01]\b'
        otherwise: a Job gets a low ttlSecondsAfterFinished, activeDeadlineSeconds, or backoffLimit
    CronJobs:
      specs: CronJob should
      given:
      - &cronjobs
        ask: POST batch/v1/~/cronjobs?dryRun=All
        with: {metadata: {name: dry}, spec: {schedule: "* * * * *", jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: *containers}}}}}}
        is-final: true
      expect:
      - <<: *cronjobs
        has: {spec: {suspend: false, concurrencyPolicy: Allow, schedule: "* * * * *"}}
    Deployments:
      specs: '\] Deployment |a Deployment'
      given:
      - &deployments
        ask: POST apps/v1/~/deployments?dryRun=All
        with: {metadata: {name: dry}, spec: {selector: {matchLabels: {role: dry}}, template: {metadata: {labels: {role: dry}}, spec: {containers: *containers}}}}
        is-final: true
      expect:
      - <<: *deployments
        has: {spec: {replicas: 1, paused: null, minReadySeconds: null, strategy: {type: RollingUpdate}}}
    Services:
      specs: Services should .*(NodePort|ClusterIP|affinity|serve)
      given:
      - &services
        ask: POST v1/~/services?dryRun=All
        with: {metadata: {name: dry}, spec: {type: NodePort, selector: {role: dry}, ports: [{port: 80}]}}
        is-final: true
      expect:
      - <<: *services
        has: {spec: {type: NodePort, sessionAffinity: None, internalTrafficPolicy: Cluster, externalTrafficPolicy: Cluster}}
    ConfigMaps:
      specs: '[cC]onfigMap .*(update|immutable|lifecycle)|Watchers should'
      given:
      - &configmaps
        ask: POST v1/~/configmaps?dryRun=All
        with: {metadata: {name: fields}}
        is-final: true
      expect:
      - <<: *configmaps
        has: {immutable: null, data: null, metadata: {finalizers: null}}
    Secrets:
      specs: '[sS]ecrets? .*(update|immutable|patch)'
      given:
      - &secrets
        ask: POST v1/~/secrets?dryRun=All
        with: {metadata: {name: dry}}
        is-final: true
      expect:
      - <<: *secrets
        has: {immutable: null, data: null, metadata: {finalizers: null}}
    ServiceAccounts:
      specs: ServiceAccounts .*(automount|mount an API token|a ServiceAccount)
      given:
      - &serviceaccounts
        ask: POST v1/~/serviceaccounts?dryRun=All
        with: {metadata: {name: dry}}
        is-final: true
      expect:
      - <<: *serviceaccounts
        has: {automountServiceAccountToken: null, metadata: {finalizers: null}}

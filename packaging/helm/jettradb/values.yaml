# Number of voters. Deregister a node before you lower this. 0 stops the cluster.
replicas: 3

# Push the image of packaging/release or packaging/Dockerfile to your registry.
image:
  repository: jettradb
  tag: "" # the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: []

# Either a Secret with the keys admin-password and cluster-secret, or both values.
auth:
  existingSecret: ""
  adminPassword: ""
  clusterSecret: ""
  # The previous secret during a rotation. In an existing Secret, use the key cluster-secret-before.
  clusterSecretBefore: ""

tls:
  # A Secret with tls.crt, tls.key and ca.crt. Empty turns TLS off.
  existingSecret: ""
  # Require client certificates.
  clientAuth: false

ports:
  http: 8080
  mongodb: 27017
  probes: 8081

metrics:
  # Serve /metrics without credentials, also on the probe port.
  public: false

storage:
  size: 10Gi
  className: "" # the cluster's default

# How long a terminating pod keeps serving while Kubernetes removes it from the Service.
drainSeconds: 5

# How long a terminating pod keeps voting while the others are not a majority without it. 0 turns this off.
majorityWaitSeconds: 300

# Reject an upgrade that endangers the majority, and keep the previous cluster secret during a rotation.
safetyChecks: true
# Compare the members with `replicas` before every upgrade. For tools that run hooks but no lookups, such as Argo CD.
alwaysCheckMembers: false

# Pods that do not start their node, such as [jettra-1]. Delete a running pod to stop its node.
maintenance: []

clusterDomain: cluster.local

resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 1Gi

# Further settings, such as [{name: JETTRA_LOG_FORMAT, value: json}].
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []

serviceAccount:
  create: false
  name: "" # the release's name if it is created, or else the namespace's default
  annotations: {}
  # A node does not call Kubernetes.
  automountToken: false

# Each field replaces the chart's default, and "" removes it. Pods run with user, group and fsGroup 10001.
podSecurityContext: {}
# The same for containers, which have a read-only root and no capabilities.
securityContext: {}

podAnnotations: {}
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
# Replaces the default, which prefers one pod per machine.
affinity: {}
# Such as [{topologyKey: topology.kubernetes.io/zone}]. The defaults are maxSkew 1, DoNotSchedule and this release's pods.
topologySpreadConstraints: []
# The label of a pod that names the zone of its node, such as topology.kubernetes.io/zone.
zoneLabel: ""

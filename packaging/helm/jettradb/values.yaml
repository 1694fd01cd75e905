# Number of voters. Deregister a node before you lower this.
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

clusterDomain: cluster.local

resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 1Gi

# Further settings, such as [{name: JETTRA_LOG_FORMAT, value: json}].
extraEnv: []
podAnnotations: {}
nodeSelector: {}
tolerations: []
# Replaces the default, which prefers one pod per machine.
affinity: {}

# The manual's page kubernetes.md explains these values.

image:
  # No registry has this image. Build cmake/packaging/Dockerfile, and push it to your own.
  repository: quorate
  tag: ""  # the chart's appVersion by default
  pullPolicy: IfNotPresent
  pullSecrets: []  # names of secrets

# Every pod is a broker, and its ordinal is its node id. Decommission a broker before you lower this number.
replicas: 3
# The first pods are also controllers. Keep this number, the cluster id and the domain after the installation.
controllers: 3
clusterId: ""  # NAMESPACE-NAME by default
clusterDomain: cluster.local
fullnameOverride: ""  # the objects' name, which must stay too; RELEASE-quorate by default

# Each pod's broker.rack: from this list by ordinal, which repeats, or from this label of the pod.
racks: []
rackLabel: ""

# The ordinals of pods that don't start their node, for repairs. Delete a running pod to hold it.
hold: []
# Each lets one refused upgrade pass. The refusal names the number to set.
forceRestart: 0
forceChange: 0

# Further keys of server.properties, such as `num.partitions: 6`. A change restarts the pods one at a time.
# A running cluster keeps a min.insync.replicas above 1: change that with `quorate configs`. Quote numbers beyond 2^53.
config: {}

storage:
  size: 10Gi
  className: ""  # the cluster's default

tls:
  # A secret with tls.crt, tls.key and ca.crt, as cert-manager writes it. It turns TLS on for all Kafka listeners.
  secret: ""
  # A secret whose ca.crt replaces that of `secret`. It can hold two authorities while you change from one to the other.
  caSecret: ""
  # Whether clients need a certificate: none, requested or required. Nodes always need one.
  clientAuth: none

sasl:
  # A secret with admin-password and node-password. It turns SASL and ACLs on.
  secret: ""

external:
  # NodePort or LoadBalancer gives each pod a service for clients outside Kubernetes.
  type: ""
  # The name or address of each pod's service, by ordinal. With NodePort, the default is the address of the pod's machine.
  hosts: []
  # With NodePort, a pod's port is this number plus its ordinal. A load balancer's port is 9094.
  firstNodePort: 31090
  annotations: {}

# required: no two pods share a machine. preferred: they may, as in a test cluster of one machine.
antiAffinity: required
# A new pod waits this long before it starts its node. It should be the time for which the DNS caches of nodes and
# clients keep the pod's former address, which is 30 s with CoreDNS's usual settings.
dnsCacheSeconds: 30
# A rolling restart waits this long after a pod has become ready.
minReadySeconds: 10

resources:
  requests:
    cpu: 250m
    memory: 1Gi
  limits:
    memory: 1Gi
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
podAnnotations: {}
nodeSelector: {}
tolerations: []
podLabels: {}
priorityClassName: ""
# Further entries of the pod's env, volumes and volumeMounts.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

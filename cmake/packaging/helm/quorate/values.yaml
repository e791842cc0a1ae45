# The manual's page containers.md shows how to install and operate the chart.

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
# The list doesn't place the pods, so list where their volumes are. The label, such as topology.kubernetes.io/zone, must
# be on the pod itself, so your cluster must copy it from the machine. A pod without it doesn't start.
racks: []
rackLabel: ""

# The ordinals of pods that don't start their node, for repairs. Delete a running pod to hold it.
hold: []
# Each lets one refused upgrade pass. The refusal names the number to set.
# forceRestart: for a change that restarts pods, while a pod isn't ready or awaits its restart.
# forceChange: for other controllers, clusterId, clusterDomain or fullnameOverride, and for fewer replicas, because the
# chart can't tell whether those brokers are decommissioned. Also for turning TLS or SASL on or off, for another
# node-password, and for a secret with none of the present authorities; after these three, delete all pods.
#
# `helm rollback` has no such override but --no-hooks. Its job fails if the revision has other voters, or another cluster
# id, security protocol, node-password or storage, or if it would hold pods again or remove a running broker. Otherwise
# it waits until all pods have been in sync for minReadySeconds plus 10 s, or all but the last for dnsCacheSeconds plus 60 s.
forceRestart: 0
forceChange: 0

# Further keys of server.properties, such as `num.partitions: 6`. A change restarts the pods one at a time.
# A running cluster keeps a min.insync.replicas above 1: change that with `quorate configs`. Quote numbers beyond 2^53.
config: {}

# Kubernetes can't change these in a StatefulSet. The refusal of such an upgrade says how to replace it.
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
  # The admin's password can't contain spaces, commas or semicolons, and a new one takes effect when the pods restart.
  # The chart notices an edited node-password only at the next upgrade or rollback, by a digest that it keeps. If you
  # force such a change and then roll back, the old digest returns, so the next upgrade needs forceChange too.
  secret: ""

external:
  # NodePort or LoadBalancer gives each pod a service for clients outside Kubernetes.
  # That listener has the same TLS and SASL as the inner one. Outside clients bootstrap from the same addresses.
  type: ""
  # The name or address of each pod's service, by ordinal. With NodePort, the default is the address of the pod's machine.
  # With LoadBalancer, point each name at the service RELEASE-quorate-ORDINAL-external.
  hosts: []
  # With NodePort, a pod's port is this number plus its ordinal. A load balancer's port is 9094.
  firstNodePort: 31090
  annotations: {}

# required: no two pods share a machine. preferred: they may, as in a test cluster of one machine.
antiAffinity: required
# A new pod waits this long before it starts its node. It should be the time for which the DNS caches of nodes and
# clients keep the pod's former address, which is 30 s with CoreDNS's usual settings.
# A client that dials that address waits for its socket.connection.setup.timeout.ms, which is 30 s in librdkafka.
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
# Further entries of the pod's env, volumes and volumeMounts. extraEnv can't set what the chart decides, such as the
# listeners, client certificates or the users of sasl.secret.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

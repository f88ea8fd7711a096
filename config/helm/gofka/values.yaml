# docs/guides/kubernetes.md explains these values, and values.schema.json checks them.

# For a chart that depends on this one with condition: gofka.enabled.
enabled: true

# The name of the StatefulSet and of the clients' Service. The default is RELEASE-gofka, or RELEASE
# if that contains gofka. Another name means other volumes, and so a new, empty cluster.
fullnameOverride: ""

image:
  # Required: registry.example.com/gofka, or gofka for an image that the machines already have.
  # Build it from config/container/Containerfile.
  repository: ""
  # The default is the chart's appVersion. The image must have bash, coreutils, grep and sed.
  tag: ""
  pullPolicy: IfNotPresent
  # The names of Secrets for the registry.
  pullSecrets: []

# The number of nodes: 1, or 3 and more. Change it with helm upgrade, never with kubectl scale.
replicas: 3

# The Secret that has the key cluster.secret. The default is the name of the StatefulSet.
# During a rotation, it also has the key cluster.secret.previous.
clusterSecret: ""

# The DNS domain of the Kubernetes cluster.
clusterDomain: cluster.local
# How long clients may use the old address of a replaced pod: 30 s in CoreDNS plus 30 s in Java.
# With several nodes, a pod is not ready earlier, so that the next one keeps running until then.
dnsCacheSeconds: 60

# Broker settings, such as num.partitions: 3. A change restarts the nodes one at a time.
settings: {}
# More variables for the nodes, in Kubernetes' format. Use them for settings that are secret.
extraEnv: []
# More volumes for the nodes, and their mounts, in Kubernetes' format.
extraVolumes: []
extraVolumeMounts: []

# The volume of each node. Kubernetes does not let an upgrade change these values.
storage:
  size: 100Gi
  # The default is the cluster's default storage class.
  className: ""

resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 2Gi

zones:
  # Spreads the pods over zones, and makes each pod's zone its rack. This needs Kubernetes 1.35.
  enabled: false

nodeSelector: {}
tolerations: []
affinity: {}
podAnnotations: {}
podLabels: {}
# An existing service account, for example one with a cloud role for tiered storage.
serviceAccountName: ""
# An existing PriorityClass, for the nodes and the hooks.
priorityClassName: ""

# With true, the pods name no user and no group, so that OpenShift assigns them. With false, both
# are 65532. auto means true if the cluster has the API security.openshift.io/v1.
openShift: auto
# Fields that replace those of the pods' securityContext, such as runAsUser and fsGroup.
podSecurityContext: {}

# Users authenticate on port 9094. A name that ends in * is a prefix. For example:
#   alice:
#     passwordSecret: {name: alice, key: password}
#     read: [orders, "orders.*"]
#     write: [invoices]
#     groups: [billing]
#     transactionalIds: ["billing-*"]
#     metrics: false
#     admin: false
users: {}

apply:
  # The text of a file for gofka apply, with topics, queues, users, ACLs, quotas and schemas.
  # With Helm's command line: --set-file apply.file=cluster.yaml
  file: ""
  # Secrets for the file's users, who have password_file: /etc/gofka/secrets/SECRET/KEY.
  secrets: []
  # The flags --allow-data-loss and --remove-permissions of gofka apply.
  allowDataLoss: false
  removePermissions: false

plaintext:
  # With false, port 9092 is open only inside each pod, so clients must authenticate.
  enabled: true

tls:
  # A Secret with a certificate for port 9094, such as cert-manager writes. By default, the
  # cluster is its own CA.
  secretName: ""
  # The PEM files in that Secret. Omit ca.crt if the issuer does not write it.
  keys: [tls.crt, tls.key, ca.crt]

# Gives each node a Service for users outside Kubernetes. This needs a user.
external:
  enabled: false
  # LoadBalancer or NodePort.
  type: LoadBalancer
  # The host that a node advertises. {node} stands for its ID: "gofka-{node}.example.com".
  host: ""
  # LoadBalancer: the port of every node. NodePort: the port of node 0; node N has this port + N.
  port: 9094
  # Annotations of each Service. {node} stands for the node's ID.
  annotations: {}
  # LoadBalancer: the networks that may connect. By default, all may.
  sourceRanges: []

tieredStorage:
  # s3://BUCKET/PREFIX, az://CONTAINER/PREFIX or gs://BUCKET/PREFIX.
  url: ""
  region: ""
  endpoint: ""
  # A Secret with the keys access.key and secret.key, or with service-account.json for gs://.
  credentialsSecret: ""
  # Uses the cloud role of the pod or its machine instead of a Secret.
  instanceRole: false

# For the Prometheus Operator.
podMonitor:
  enabled: false
  # The labels by which your Prometheus selects PodMonitors.
  labels: {}
  # More fields of the endpoint, such as interval, scheme, tlsConfig and authorization.
  endpoint: {}

networkPolicy:
  enabled: true
  # The peers that may use Kafka's ports and the schema registry. The default is this namespace.
  clients:
    - podSelector: {}
  # The peers that may use port 8080, which has the metrics and the console.
  monitoring: []

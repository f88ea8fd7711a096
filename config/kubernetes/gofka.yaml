# A cluster of three nodes, for Kubernetes 1.28 or later. Nodes know each other by a secret:
#   kubectl create secret generic gofka --from-literal=cluster.secret="$(openssl rand -hex 32)"
#   kubectl apply --filename config/kubernetes/gofka.yaml
# Users log in at gofka:9094 after: kubectl exec gofka-0 -- gofka user add alice --admin
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: gofka
spec:
  serviceName: gofka-nodes
  replicas: 3
  # After an outage none is ready before two are there.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: gofka
  template:
    metadata:
      labels:
        app.kubernetes.io/name: gofka
    spec:
      automountServiceAccountToken: false
      # Variables such as GOFKA_PORT, made from the service's name, would be taken for settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 120
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: gofka
      containers:
        - name: gofka
          # Made from config/container/Containerfile; name the registry that has it.
          image: gofka
          env:
            - name: NODE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: DOMAIN
              value: gofka-nodes.$(NAMESPACE).svc.cluster.local
            - name: GOFKA_CLUSTER_SECRET
              valueFrom:
                secretKeyRef:
                  name: gofka
                  key: cluster.secret
            # Only while the secret changes.
            - name: GOFKA_CLUSTER_SECRET_PREVIOUS
              valueFrom:
                secretKeyRef:
                  name: gofka
                  key: cluster.secret.previous
                  optional: true
          args:
            - --node.id=$(NODE)
            - --raft.addr=gofka-$(NODE).$(DOMAIN):19093
            - --advertised.listeners=PLAINTEXT://gofka-$(NODE).$(DOMAIN):9092
            # The names of the service below, for the certificate.
            - --tls.names=gofka,gofka.$(NAMESPACE),gofka.$(NAMESPACE).svc,gofka.$(NAMESPACE).svc.cluster.local
            # The first of these forms the cluster, unless another one knows of it already.
            - --controller.quorum.voters=0@gofka-0.$(DOMAIN):19093,1@gofka-1.$(DOMAIN):19093,2@gofka-2.$(DOMAIN):19093
          ports:
            - name: kafka
              containerPort: 9092
            - name: tls
              containerPort: 9094
            - name: internal
              containerPort: 19093
            - name: http
              containerPort: 8080
          livenessProbe:
            httpGet:
              path: /health/live
              port: http
            timeoutSeconds: 5
          # Ready once its copies have caught up: until then an update does not restart the next node, nor
          # is that drained.
          readinessProbe:
            httpGet:
              path: /health/ready
              port: http
            periodSeconds: 5
          resources:
            requests:
              cpu: 500m
              memory: 1Gi
            limits:
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/gofka
            - name: tls
              mountPath: /etc/gofka/tls
              readOnly: true
      volumes:
        # Empty without certificate.yaml.
        - name: tls
          secret:
            secretName: gofka-tls
            optional: true
            defaultMode: 288 # 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 100Gi
---
# The names of the nodes. They look for each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: gofka-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: gofka
---
# Clients begin at gofka:9092, and are told each node's own name.
apiVersion: v1
kind: Service
metadata:
  name: gofka
spec:
  selector:
    app.kubernetes.io/name: gofka
  ports:
    - name: kafka
      port: 9092
    - name: tls
      port: 9094
---
# Machines are drained one at a time: two of three nodes are a majority.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: gofka
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: gofka

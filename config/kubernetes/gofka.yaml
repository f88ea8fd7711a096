# A cluster of three nodes, for Kubernetes 1.28 or later. Nodes authenticate with a shared secret:
#   kubectl create secret generic gofka --from-literal=cluster.secret="$(openssl rand -hex 32)"
#   kubectl apply --filename config/kubernetes/gofka.yaml
# To let users authenticate at gofka:9094, run: kubectl exec gofka-0 -- gofka user add alice --admin
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: gofka
spec:
  serviceName: gofka-nodes
  replicas: 3
  # After an outage, no pod becomes ready until two pods are running.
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
      # Gofka would mistake service variables such as GOFKA_PORT for settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 120
      securityContext:
        runAsNonRoot: true
        # On OpenShift, which assigns the group, remove fsGroup.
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
          # Build the image from config/container/Containerfile, and add your registry here.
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
            # Needed only while you rotate the secret.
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
            # The first voter creates the cluster, unless another voter already knows the cluster.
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
          # A node is ready once its replicas have caught up. Until then, Kubernetes does not update
          # or evict the next node.
          readinessProbe:
            httpGet:
              path: /health/ready
              port: http
            # Clients must know this pod's new address before the next node hands over to it.
            # CoreDNS and Java each cache the old one for up to 30 s.
            initialDelaySeconds: 60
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
        # This volume is empty unless you apply certificate.yaml.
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
# DNS names for the nodes, which must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: gofka-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: gofka
  # A service mesh encrypts only the ports that a headless Service declares.
  ports:
    - name: tcp-kafka
      port: 9092
    - name: tcp-tls
      port: 9094
    - name: tcp-http
      port: 8080
    - name: tcp-internal
      port: 19093
---
# Clients bootstrap at gofka:9092, and then connect to each node by its own name.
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
# Drain one machine at a time, because the quorum needs two of the three nodes.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: gofka
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: gofka

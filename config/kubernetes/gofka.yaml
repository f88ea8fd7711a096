# A cluster of three nodes, for Kubernetes 1.28 or later. Nodes authenticate with a shared secret:
#   kubectl create secret generic gofka --from-literal=cluster.secret="$(openssl rand -hex 32)"
#   kubectl apply --filename config/kubernetes/gofka.yaml
# To let users authenticate at gofka:9094, run: kubectl exec gofka-0 -- gofka user add alice --admin
#
# Build the image from config/container/Containerfile, and add your registry to its name below.
# On OpenShift, which assigns the group, remove fsGroup.
#
# This file is generated from the Helm chart, whose templates explain each field:
#   UPDATE=1 cargo xtask test helm::manifest
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: gofka
spec:
  podManagementPolicy: Parallel
  replicas: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: gofka
  serviceName: gofka-nodes
  template:
    metadata:
      labels:
        app.kubernetes.io/name: gofka
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - --node.id=$(NODE)
        - --raft.addr=gofka-$(NODE).gofka-nodes.$(NAMESPACE).svc.cluster.local:19093
        - --advertised.listeners=PLAINTEXT://gofka-$(NODE).gofka-nodes.$(NAMESPACE).svc.cluster.local:9092
        - --tls.names=gofka,gofka.$(NAMESPACE),gofka.$(NAMESPACE).svc,gofka.$(NAMESPACE).svc.cluster.local
        - --peers=gofka-0.gofka-nodes.$(NAMESPACE).svc.cluster.local:19093,gofka-1.gofka-nodes.$(NAMESPACE).svc.cluster.local:19093,gofka-2.gofka-nodes.$(NAMESPACE).svc.cluster.local:19093
        env:
        - name: NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: NODE
          valueFrom:
            fieldRef:
              fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
        - name: GOFKA_CLUSTER_SECRET
          valueFrom:
            secretKeyRef:
              key: cluster.secret
              name: gofka
        - name: GOFKA_CLUSTER_SECRET_PREVIOUS
          valueFrom:
            secretKeyRef:
              key: cluster.secret.previous
              name: gofka
              optional: true
        image: gofka
        livenessProbe:
          httpGet:
            path: /health/live
            port: http
          timeoutSeconds: 5
        name: gofka
        ports:
        - containerPort: 9092
          name: kafka
        - containerPort: 9094
          name: tls
        - containerPort: 8080
          name: http
        - containerPort: 19093
          name: internal
        readinessProbe:
          httpGet:
            path: /health/ready
            port: http
          initialDelaySeconds: 60
          periodSeconds: 5
          timeoutSeconds: 5
        resources:
          limits:
            memory: 2Gi
          requests:
            cpu: 500m
            memory: 1Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /var/lib/gofka
          name: data
        - mountPath: /etc/gofka/tls
          name: tls
          readOnly: true
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 120
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/name: gofka
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - name: tls
        secret:
          defaultMode: 288
          optional: true
          secretName: gofka-tls
  volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 100Gi
---
apiVersion: v1
kind: Service
metadata:
  name: gofka-nodes
spec:
  clusterIP: None
  ports:
  - name: tcp-kafka
    port: 9092
    targetPort: kafka
  - name: tcp-tls
    port: 9094
    targetPort: tls
  - name: tcp-http
    port: 8080
    targetPort: http
  - name: tcp-internal
    port: 19093
    targetPort: internal
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: gofka
---
apiVersion: v1
kind: Service
metadata:
  name: gofka
spec:
  ports:
  - name: kafka
    port: 9092
    targetPort: kafka
  - name: tls
    port: 9094
    targetPort: tls
  selector:
    app.kubernetes.io/name: gofka
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: gofka
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: gofka

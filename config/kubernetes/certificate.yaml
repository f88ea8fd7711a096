# Beside gofka.yaml, for a certificate of cert-manager at the port for users. Name your issuer, and
# your namespace in the place of `default`, then:
#   kubectl apply --filename config/kubernetes/certificate.yaml
#   kubectl set env statefulset/gofka \
#     GOFKA_TLS_FILES=/etc/gofka/tls/tls.crt,/etc/gofka/tls/tls.key,/etc/gofka/tls/ca.crt
# Leave ca.crt out where the issuer writes none. Nodes take renewed files without a restart.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: gofka
spec:
  secretName: gofka-tls
  issuerRef:
    kind: ClusterIssuer
    name: your-issuer
  dnsNames:
    # Each node, and the service at which clients begin.
    - "*.gofka-nodes.default.svc.cluster.local"
    - gofka
    - gofka.default
    - gofka.default.svc
    - gofka.default.svc.cluster.local

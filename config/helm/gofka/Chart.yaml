apiVersion: v2
name: gofka
description: A message broker that speaks Kafka's protocol
type: application
# Both are the version of the workspace. appVersion is the default tag of the image.
version: 0.6.0
appVersion: "0.6.0"
# Each node takes its ID from the label apps.kubernetes.io/pod-index.
kubeVersion: ">=1.28.0-0"

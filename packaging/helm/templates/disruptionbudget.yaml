apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "commander.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "commander.selector" . | nindent 6 }}

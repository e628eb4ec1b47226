apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "commander.metadata" . | nindent 2 }}
  annotations: {{ toJson .Values.serviceAccount.annotations }}

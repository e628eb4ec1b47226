apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "commander.metadata" . | nindent 2 }}
data: {{ toJson .Values.files }}

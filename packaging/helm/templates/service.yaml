apiVersion: v1
kind: Service
metadata:
  {{- include "commander.metadata" . | nindent 2 }}
spec:
  selector:
    {{- include "commander.selector" . | nindent 4 }}
  ports:
    - {name: http, port: 8000, targetPort: http}

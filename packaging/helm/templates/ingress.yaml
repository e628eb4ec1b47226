{{- if .Values.ingress.enabled }}
{{- if not (hasPrefix "https://" (.Values.publicUrl | default "")) }}
{{- fail "The Ingress needs a publicUrl that starts with https://." }}
{{- end }}
{{- if not (or .Values.ingress.tlsSecret .Values.ingress.controllerHasCertificate) }}
{{- fail "The Ingress needs TLS. Set ingress.tlsSecret, or set ingress.controllerHasCertificate=true if the ingress controller has the certificate itself." }}
{{- end }}
{{- if not (or .Values.trustedProxies (get (.Values.settings | default dict) "IC_TRUSTED_PROXIES")) }}
{{- fail "The Ingress needs trustedProxies, or all clients would share one sign-in limit. Set it to the network of the ingress controller's pods, or of the load balancer." }}
{{- end }}
{{- $url := urlParse .Values.publicUrl }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "commander.metadata" . | nindent 2 }}
  annotations: {{ toJson .Values.ingress.annotations }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- with .Values.ingress.tlsSecret }}
  tls:
    - hosts: [{{ $url.hostname | quote }}]
      secretName: {{ . }}
  {{- end }}
  rules:
    - host: {{ $url.hostname | quote }}
      http:
        paths:
          - path: {{ $url.path | default "/" }}
            pathType: Prefix
            backend:
              service:
                name: {{ .Release.Name }}
                port:
                  name: http
{{- end }}

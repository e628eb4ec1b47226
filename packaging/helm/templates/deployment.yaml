apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "commander.metadata" . | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  strategy:
    rollingUpdate:
      maxUnavailable: 0
  selector:
    matchLabels:
      {{- include "commander.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "commander.selector" . | nindent 8 }}
      annotations:
        checksum/files: {{ toJson .Values.files | sha256sum | quote }}
    spec:
      serviceAccountName: {{ .Release.Name }}
      automountServiceAccountToken: {{ .Values.serviceAccount.mountToken }}
      # A Service named "ic" would set IC_PORT.
      enableServiceLinks: false
      imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
      # Replicas prefer different nodes and zones, but still start if there is only one.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range $key, $weight := dict "kubernetes.io/hostname" 100 "topology.kubernetes.io/zone" 50 }}
            - weight: {{ $weight }}
              podAffinityTerm:
                topologyKey: {{ $key }}
                labelSelector:
                  matchLabels:
                    {{- include "commander.selector" $ | nindent 20 }}
            {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile:
          type: RuntimeDefault
      # With SQLite, each replica would have its own database, and would lose it with the pod.
      initContainers:
        - name: require-postgresql
          {{- include "commander.container" . | nindent 10 }}
          command:
            - sh
            - -c
            - |
              case "$IC_DATABASE_URL" in postgres*) exit 0 ;; esac
              echo "The chart needs PostgreSQL. Set IC_DATABASE_URL in the Secret to a postgresql:// URL." >&2
              exit 2
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            - name: IC_DATABASE_URL
              valueFrom:
                secretKeyRef:
                  name: {{ .Values.existingSecret }}
                  key: IC_DATABASE_URL
      containers:
        - name: app
          {{- include "commander.container" . | nindent 10 }}
          ports:
            - name: http
              containerPort: 8000
          envFrom:
            - secretRef:
                name: {{ .Values.existingSecret }}
          env:
            {{- /* Named one by one, so that a pod does not start with a database or keys of its own. */}}
            {{- range list "IC_DATABASE_URL" "IC_OPERATOR_TOKEN" "IC_SECRET_KEY" }}
            - name: {{ . }}
              valueFrom:
                secretKeyRef:
                  name: {{ $.Values.existingSecret }}
                  key: {{ . }}
            {{- end }}
            {{- $own := dict "IC_DATA_DIR" "/data/scratch" "IC_PUBLIC_URL" .Values.publicUrl }}
            {{- with .Values.trustedProxies }}
            {{- $_ := set $own "IC_TRUSTED_PROXIES" (kindIs "string" . | ternary (list .) .) }}
            {{- end }}
            {{- range $name, $value := mergeOverwrite $own .Values.settings }}
            - name: {{ $name }}
              value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}
            {{- end }}
          startupProbe:
            httpGet: {path: /health/live, port: http}
            periodSeconds: 2
            failureThreshold: 90
          livenessProbe:
            httpGet: {path: /health/live, port: http}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /health/ready, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          lifecycle:
            # The ingress controller needs a moment to stop sending requests.
            preStop:
              exec:
                command: [sleep, "5"]
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            - {name: files, mountPath: /etc/incident-commander, readOnly: true}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - {name: data, emptyDir: {}}
        - {name: tmp, emptyDir: {}}
        - name: files
          configMap:
            name: {{ .Release.Name }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}

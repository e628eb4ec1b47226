image:
  # Where you pushed the image of packaging/Dockerfile.
  repository: incident-commander
  # Empty: the chart's appVersion.
  tag: ""
  pullSecrets: []

replicas: 2

# The URL of the pages. The Ingress gets its host and path.
publicUrl: ""

# The addresses or networks of the ingress controller's pods.
trustedProxies: []

# A Secret with IC_DATABASE_URL, IC_OPERATOR_TOKEN, IC_SECRET_KEY, IC_ALERT_SECRETS and any other secret settings.
# Without IC_ANONYMOUS=none, here or in settings, anybody who reaches the Service or the Ingress can read incidents.
existingSecret: incident-commander

# Other settings of docs/reference/settings.md.
settings:
  IC_LOG_FORMAT: json

# Files in /etc/incident-commander by name, such as policy.toml.
files: {}

# More volumes, such as one with the local clones of IC_REPOSITORIES.
extraVolumes: []
extraVolumeMounts: []

ingress:
  enabled: false
  className: ""
  tlsSecret: ""
  annotations: {}

serviceAccount:
  # Needed for in_cluster of docs/integrations/kubernetes.md.
  mountToken: false
  # Such as eks.amazonaws.com/role-arn.
  annotations: {}

resources:
  requests:
    cpu: 500m
    memory: 768Mi
  limits:
    memory: 2Gi

image:
  # Where you pushed the image of packaging/Dockerfile.
  repository: incident-commander
  # Empty: the chart's appVersion.
  tag: ""
  pullSecrets: []

replicas: 2

# The URL of the pages. An Ingress needs an https:// URL, and gets its host and path.
publicUrl: ""

# The addresses or networks of the ingress controller's pods, or of the load balancer. An Ingress needs them.
trustedProxies: []

# A Secret with IC_DATABASE_URL, IC_OPERATOR_TOKEN, IC_SECRET_KEY and any other secret settings.
# The database must be PostgreSQL.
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
  # The Secret with the TLS certificate for the host of publicUrl.
  tlsSecret: ""
  # Set this instead of tlsSecret if the controller has the certificate itself, as an AWS load balancer does.
  controllerHasCertificate: false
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

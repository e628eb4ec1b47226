"""The actions on Kubernetes. Each file is named after its action, and is found without being listed."""

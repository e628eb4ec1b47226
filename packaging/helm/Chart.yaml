apiVersion: v2
name: incident-commander
description: Groups alerts into incidents, finds their cause, and fixes them within your policy.
type: application
version: 0.8.0
appVersion: 0.8.0

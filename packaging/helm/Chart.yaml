apiVersion: v2
name: incident-commander
description: Groups alerts into incidents, finds their cause, and fixes them within your policy.
type: application
version: 0.7.0
appVersion: 0.7.0

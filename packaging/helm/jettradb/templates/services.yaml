apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "jettradb.labels" . | nindent 4 }}
spec:
  selector: {{- include "jettradb.selector" . | nindent 4 }}
  ports: {{- include "jettradb.servicePorts" . | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-headless
  labels: {{- include "jettradb.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # Nodes must find each other before any of them can be ready.
  publishNotReadyAddresses: true
  selector: {{- include "jettradb.selector" . | nindent 4 }}
  ports: {{- include "jettradb.servicePorts" . | nindent 4 }}

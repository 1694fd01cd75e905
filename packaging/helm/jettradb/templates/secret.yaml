{{- if not .Values.auth.existingSecret }}
{{- $password := toString .Values.auth.adminPassword }}
{{- $secret := toString .Values.auth.clusterSecret }}
{{- if or (lt (len $password) 8) (lt (len $secret) 16) }}
{{- fail "set auth.existingSecret, or auth.adminPassword (at least 8 bytes) and auth.clusterSecret (at least 16)" }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "jettradb.labels" . | nindent 4 }}
data:
  admin-password: {{ b64enc .Values.auth.adminPassword | quote }}
  cluster-secret: {{ b64enc .Values.auth.clusterSecret | quote }}
{{- end }}

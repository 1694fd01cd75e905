{{- if not .Values.auth.existingSecret }}
{{- $password := include "jettradb.authValue" (list . "adminPassword") }}
{{- $secret := include "jettradb.authValue" (list . "clusterSecret") }}
{{- if or (lt (len $password) 8) (lt (len $secret) 16) }}
{{- fail "set auth.existingSecret, or auth.adminPassword (at least 8 bytes) and auth.clusterSecret (at least 16)" }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "jettradb.labels" . | nindent 4 }}
data:
  admin-password: {{ b64enc $password | quote }}
  cluster-secret: {{ b64enc $secret | quote }}
  {{- with include "jettradb.clusterSecretBefore" . }}
  cluster-secret-before: {{ b64enc . | quote }}
  {{- end }}
{{- else if .Values.auth.clusterSecretBefore }}
{{- fail "with auth.existingSecret, put the previous secret in that Secret's key cluster-secret-before" }}
{{- end }}

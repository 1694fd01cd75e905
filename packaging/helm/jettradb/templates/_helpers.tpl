{{/*
`helm upgrade --reuse-values` renders these templates with the values.yaml of the installed version. Every value that
was added after 0.5.0 must therefore be optional, and any default other than "empty" is repeated here.
*/}}

{{- define "jettradb.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "jettradb.labels" -}}
{{ include "jettradb.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "jettradb.scheme" -}}
http{{ if .Values.tls.existingSecret }}s{{ end }}
{{- end }}

{{/* The DNS domain of the pods. */}}
{{- define "jettradb.domain" -}}
{{ .Release.Name }}-headless.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The URL of a pod, from a list of the root context and the pod's name. */}}
{{- define "jettradb.url" -}}
{{- $root := first . -}}
{{ include "jettradb.scheme" $root }}://{{ last . }}.{{ include "jettradb.domain" $root }}:{{ $root.Values.ports.http }}
{{- end }}

{{- define "jettradb.servicePorts" -}}
- name: http
  port: {{ .Values.ports.http }}
  targetPort: http
- name: mongodb
  port: {{ .Values.ports.mongodb }}
  targetPort: mongodb
{{- end }}

{{- define "jettradb.image" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end }}

{{- define "jettradb.secretName" -}}
{{ .Values.auth.existingSecret | default .Release.Name }}
{{- end }}

{{/* Empty for the namespace's default account. */}}
{{- define "jettradb.serviceAccountName" -}}
{{- with .Values.serviceAccount }}{{ .name | default (ternary $.Release.Name "" (not (empty .create))) }}{{ end }}
{{- end }}

{{/* Not empty if the checks before an upgrade are on. */}}
{{- define "jettradb.hasSafetyChecks" -}}
{{- if ne (toString .Values.safetyChecks) "false" }}true{{ end }}
{{- end }}

{{/* From a list of default fields and the user's fields. An empty string or null removes a field. */}}
{{- define "jettradb.overlay" -}}
{{- $fields := first . }}
{{- range $name, $value := last . }}
{{- if or (kindIs "invalid" $value) (eq (toString $value) "") }}
{{- $_ := unset $fields $name }}
{{- else }}
{{- $_ := set $fields $name $value }}
{{- end }}
{{- end }}
{{- toYaml $fields }}
{{- end }}

{{- define "jettradb.podSecurityContext" -}}
{{- $defaults := dict "runAsNonRoot" true "runAsUser" 10001 "runAsGroup" 10001 "fsGroup" 10001 }}
{{- $_ := set $defaults "fsGroupChangePolicy" "OnRootMismatch" }}
{{- $_ := set $defaults "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- include "jettradb.overlay" (list $defaults .Values.podSecurityContext) }}
{{- end }}

{{- define "jettradb.securityContext" -}}
{{- $defaults := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true }}
{{- $_ := set $defaults "capabilities" (dict "drop" (list "ALL")) }}
{{- include "jettradb.overlay" (list $defaults .Values.securityContext) }}
{{- end }}

{{/* The variables with which jettra-shell logs in. */}}
{{- define "jettradb.shellEnv" -}}
- name: JETTRA_USER
  value: admin
- name: JETTRA_PASSWORD_FILE
  value: /run/jettra/admin/password
{{- if .Values.tls.existingSecret }}
- name: JETTRA_CACERT
  value: /tls/ca.crt
{{- end }}
{{- if .Values.tls.clientAuth }}
- name: JETTRA_CERT
  value: /tls/tls.crt
- name: JETTRA_KEY
  value: /tls/tls.key
{{- end }}
{{- end }}

{{- define "jettradb.credentialMounts" -}}
- name: jettra-admin
  mountPath: /run/jettra/admin
  readOnly: true
{{- if .Values.tls.existingSecret }}
- name: tls
  mountPath: /tls
  readOnly: true
{{- end }}
{{- end }}

{{- define "jettradb.credentialVolumes" -}}
- name: jettra-admin
  secret:
    secretName: {{ include "jettradb.secretName" . }}
    items: [{ key: admin-password, path: password }]
    defaultMode: 0440
    # A hook runs before the upgrade that creates the Secret.
    optional: true
{{- with .Values.tls.existingSecret }}
- name: tls
  secret:
    secretName: {{ . }}
    defaultMode: 0440
{{- end }}
{{- end }}

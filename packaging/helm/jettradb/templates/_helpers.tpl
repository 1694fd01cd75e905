{{- define "jettradb.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "jettradb.labels" -}}
{{ include "jettradb.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* The URL of a pod, from a list of the root context and the pod's name. */}}
{{- define "jettradb.url" -}}
{{- $root := first . -}}
http{{ if $root.Values.tls.existingSecret }}s{{ end }}://{{ last . }}.{{ $root.Release.Name }}-headless.
{{- $root.Release.Namespace }}.svc.{{ $root.Values.clusterDomain }}:{{ $root.Values.ports.http }}
{{- end }}

{{- define "jettradb.servicePorts" -}}
- name: http
  port: {{ .Values.ports.http }}
  targetPort: http
- name: mongodb
  port: {{ .Values.ports.mongodb }}
  targetPort: mongodb
{{- end }}

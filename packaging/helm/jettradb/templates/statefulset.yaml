{{- if and .Values.tls.clientAuth (not .Values.tls.existingSecret) }}
{{- fail "tls.clientAuth requires tls.existingSecret" }}
{{- end }}
{{- range $name := list "http" "mongodb" "probes" }}
{{- $port := int (get $.Values.ports $name) }}
{{- if or (lt $port 1) (gt $port 65535) }}
{{- fail (printf "ports.%s must be a number from 1 to 65535" $name) }}
{{- end }}
{{- end }}
{{- $replicas := int .Values.replicas }}
{{- $pod := include "jettradb.pod" . }}
{{- $checksum := fromYaml $pod | toJson | sha256sum }}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- $installedPods := int (include "jettradb.installedPods" $installed) }}

{{- if and $installed $replicas (include "jettradb.hasSafetyChecks" .) }}
{{- if and (not $installed.spec.replicas) (lt $replicas $installedPods) }}
{{- fail (printf "the cluster was stopped with %d pods: start all of them before you lower replicas" $installedPods) }}
{{- end }}
{{- $isChanged := ne $checksum (dig "annotations" "checksum/pod" "" $installed.metadata) }}
{{- if and $isChanged (eq $installed.spec.updateStrategy.type "RollingUpdate") }}
{{- include "jettradb.checkUpdate" (list . $installed) }}
{{- end }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "jettradb.labels" . | nindent 4 }}
  annotations:
    checksum/pod: {{ $checksum | quote }}
    jettradb/pods: {{ $replicas | default $installedPods | quote }}
spec:
  replicas: {{ $replicas }}
  # updateStrategy is left to `kubectl patch`: server-side apply cannot remove its default fields to switch to OnDelete.
  template: {{- $pod | nindent 4 }}
  # The remaining fields are immutable: an upgrade fails if they differ from those of the installed version.
  serviceName: {{ .Release.Name }}-headless
  # No pod is ready until a majority runs. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "jettradb.selector" . | nindent 6 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}

{{- /*
A Job compares the cluster's members with `replicas` before an upgrade that scales, and before any rollback to this
revision. Without access to Kubernetes, as in `helm template`, lookups are empty and there is no Job unless it is forced.
*/}}
{{- $replicas := int .Values.replicas }}
{{- $jobs := list }}
{{- if and $replicas (include "jettradb.hasSafetyChecks" .) }}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}

{{- /* A claim that the controller created has its labels. One that was prepared for a new pod has none. */}}
{{- $retained := list }}
{{- if $installed }}
{{- range untilStep (int $installed.spec.replicas) $replicas 1 }}
{{- $pod := printf "%s-%d" $.Release.Name . }}
{{- $claim := lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (print "data-" $pod) }}
{{- if and $installed.spec.replicas (dig "metadata" "labels" "app.kubernetes.io/instance" "" $claim) }}
{{- $retained = append $retained $pod }}
{{- end }}
{{- end }}
{{- end }}

{{- if or .Values.alwaysCheckMembers $retained (lt $replicas (int (include "jettradb.installedPods" $installed))) }}
{{- $jobs = append $jobs (dict "name" "check" "hook" "pre-upgrade" "retained" $retained) }}
{{- end }}
{{- if or $installed (lookup "apps/v1" "StatefulSet" .Release.Namespace "") }}
{{- $jobs = append $jobs (dict "name" "rollback" "hook" "pre-rollback" "retained" list) }}
{{- end }}
{{- end }}

{{- range $jobs }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $.Release.Name }}-{{ .name }}
  labels: {{- include "jettradb.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: {{ .hook }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      # Another name keeps this pod out of the Services and the disruption budget.
      labels:
        app.kubernetes.io/name: {{ $.Chart.Name }}-check
        app.kubernetes.io/instance: {{ $.Release.Name | quote }}
    spec:
      restartPolicy: Never
      enableServiceLinks: false
      {{- /* An account that the chart creates may not exist yet. */}}
      {{- if and (include "jettradb.serviceAccountName" $) (not $.Values.serviceAccount.create) }}
      serviceAccountName: {{ include "jettradb.serviceAccountName" $ }}
      {{- end }}
      automountServiceAccountToken: false
      securityContext: {{- include "jettradb.podSecurityContext" $ | nindent 8 }}
      imagePullSecrets: {{- toYaml $.Values.image.pullSecrets | nindent 8 }}
      nodeSelector: {{- toYaml $.Values.nodeSelector | nindent 8 }}
      tolerations: {{- toYaml $.Values.tolerations | nindent 8 }}
      containers:
        - name: check
          {{- include "jettradb.image" $ | nindent 10 }}
          command:
            - sh
            - -c
            - | {{- $.Files.Get "scripts/check-members.sh" | trim | nindent 14 }}
          env:
            - { name: HOOK, value: {{ .hook }} }
            - { name: RELEASE, value: {{ $.Release.Name | quote }} }
            - { name: NAMESPACE, value: {{ $.Release.Namespace | quote }} }
            - { name: REPLICAS, value: {{ $replicas | quote }} }
            - { name: RETAINED, value: {{ join " " .retained | quote }} }
            - { name: SCHEME, value: {{ include "jettradb.scheme" $ }} }
            - { name: DOMAIN, value: {{ include "jettradb.domain" $ }} }
            - { name: HTTP_PORT, value: {{ $.Values.ports.http | quote }} }
            - { name: PROBE_PORT, value: {{ $.Values.ports.probes | quote }} }
            {{- include "jettradb.shellEnv" $ | nindent 12 }}
          resources:
            requests: { cpu: 100m, memory: 128Mi }
            limits: { cpu: 500m, memory: 128Mi }
          securityContext: {{- include "jettradb.securityContext" $ | nindent 12 }}
          volumeMounts: {{- include "jettradb.credentialMounts" $ | nindent 12 }}
      volumes: {{- include "jettradb.credentialVolumes" $ | nindent 8 }}
{{- end }}

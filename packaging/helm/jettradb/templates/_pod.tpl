{{/* The first three pods found the cluster and the others join it, so scaling up restarts no pod. */}}
{{- define "jettradb.founders" -}}
{{- $urls := list }}
{{- range until (int (min 3 .Values.replicas)) }}
{{- $urls = append $urls (include "jettradb.url" (list $ (printf "%s-%d" $.Release.Name .))) }}
{{- end }}
{{- join "," $urls }}
{{- end }}

{{- define "jettradb.defaultEnv" -}}
{{- $secret := include "jettradb.secretName" . -}}
# The root file system is read-only, and `backup verify` downloads to this directory.
- name: TMPDIR
  value: /data
- name: JETTRA_ADMIN_PASSWORD
  valueFrom:
    secretKeyRef: { name: {{ $secret }}, key: admin-password }
- name: JETTRA_CLUSTER_SECRET
  valueFrom:
    secretKeyRef: { name: {{ $secret }}, key: cluster-secret }
- name: JETTRA_CLUSTER_SECRET_BEFORE
  valueFrom:
    secretKeyRef: { name: {{ $secret }}, key: cluster-secret-before, optional: true }
{{- with .Values.zoneLabel }}
- name: JETTRA_ZONE
  valueFrom:
    fieldRef: { fieldPath: "metadata.labels['{{ . }}']" }
{{- end }}
- name: JETTRA_URL
  value: {{ include "jettradb.url" (list . "$(POD_NAME)") }},{{ include "jettradb.founders" . }}
{{ include "jettradb.shellEnv" . }}
{{- end }}

{{/* The fields that the node's container shares with the maintenance container. It ends with the list of mounts. */}}
{{- define "jettradb.container" -}}
{{- $extraNames := list }}
{{- range .Values.extraEnv }}
{{- $extraNames = append $extraNames .name }}
{{- end -}}
{{ include "jettradb.image" . }}
env:
  - name: POD_NAME
    valueFrom:
      fieldRef: { fieldPath: metadata.name }
  {{- /* Server-side apply rejects a name that appears twice. */}}
  {{- range include "jettradb.defaultEnv" . | fromYamlArray }}
  {{- if not (has .name $extraNames) }}
  {{- list . | toYaml | nindent 2 }}
  {{- end }}
  {{- end }}
  {{- with .Values.extraEnv }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- with .Values.extraEnvFrom }}
envFrom: {{- toYaml . | nindent 2 }}
{{- end }}
resources: {{- toYaml .Values.resources | nindent 2 }}
securityContext: {{- include "jettradb.securityContext" . | nindent 2 }}
volumeMounts:
  - name: data
    mountPath: /data
  - name: jettra-chart
    mountPath: /run/jettra/chart
    readOnly: true
  {{- include "jettradb.credentialMounts" . | nindent 2 }}
  {{- with .Values.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{- define "jettradb.podAnnotations" -}}
{{- $annotations := dict "kubectl.kubernetes.io/default-container" "jettradb" }}
{{- if not .Values.auth.existingSecret }}
{{- /* A node reads its cluster secrets at each start, and the password only at the first. */}}
{{- $secrets := list (include "jettradb.authValue" (list . "clusterSecret")) (include "jettradb.clusterSecretBefore" .) }}
{{- $_ := set $annotations "checksum/cluster-secrets" (toJson $secrets | sha256sum) }}
{{- end }}
{{- mergeOverwrite $annotations (.Values.podAnnotations | default dict) | toYaml }}
{{- end }}

{{- define "jettradb.pod" -}}
{{- $founders := include "jettradb.founders" . }}
{{- $stopSeconds := add .Values.drainSeconds 10 }}
{{- $waitSeconds := kindIs "invalid" .Values.majorityWaitSeconds | ternary 300 .Values.majorityWaitSeconds | int -}}
metadata:
  labels: {{- merge (include "jettradb.labels" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 4 }}
  annotations: {{- include "jettradb.podAnnotations" . | nindent 4 }}
spec:
  enableServiceLinks: false
  {{- with include "jettradb.serviceAccountName" . }}
  serviceAccountName: {{ . }}
  {{- end }}
  automountServiceAccountToken: {{ (.Values.serviceAccount).automountToken | default false }}
  terminationGracePeriodSeconds: {{ add $waitSeconds $stopSeconds }}
  securityContext: {{- include "jettradb.podSecurityContext" . | nindent 4 }}
  imagePullSecrets: {{- toYaml .Values.image.pullSecrets | nindent 4 }}
  {{- with .Values.priorityClassName }}
  priorityClassName: {{ . }}
  {{- end }}
  nodeSelector: {{- toYaml .Values.nodeSelector | nindent 4 }}
  tolerations: {{- toYaml .Values.tolerations | nindent 4 }}
  affinity:
    {{- if .Values.affinity }}
    {{- toYaml .Values.affinity | nindent 4 }}
    {{- else }}
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: {{- include "jettradb.selector" . | nindent 16 }}
    {{- end }}
  {{- with .Values.topologySpreadConstraints }}
  topologySpreadConstraints:
    {{- range . }}
    {{- $defaults := dict "maxSkew" 1 "whenUnsatisfiable" "DoNotSchedule" }}
    {{- $_ := set $defaults "labelSelector" (dict "matchLabels" (include "jettradb.selector" $ | fromYaml)) }}
    - {{- include "jettradb.overlay" (list $defaults .) | nindent 6 }}
    {{- end }}
  {{- end }}
  # An init container has no probes, so it can wait for as long as a repair takes.
  initContainers:
    - name: maintenance
      command: [sh, /run/jettra/chart/maintenance.sh]
      {{- include "jettradb.container" . | nindent 6 }}
        # The manual's commands name the data directory /var/lib/jettra, and create directories beside it.
        - name: data
          mountPath: /var/lib
  containers:
    - name: jettradb
      args:
        - --distributed
        - --data-dir=/data/jettra
        - --node-id=$(POD_NAME)
        - --advertise-url={{ include "jettradb.url" (list . "$(POD_NAME)") }}
        - --bootstrap-expect={{ min 3 .Values.replicas }}
        - --peers={{ $founders }}
        - --port={{ .Values.ports.http }}
        - --mongo-port={{ .Values.ports.mongodb }}
        - --probe-port={{ .Values.ports.probes }}
        - --drain-ms={{ mul .Values.drainSeconds 1000 }}
        - --metrics-public={{ .Values.metrics.public }}
        {{- if .Values.tls.existingSecret }}
        - --tls-cert=/tls/tls.crt
        - --tls-key=/tls/tls.key
        - --tls-ca=/tls/ca.crt
        - --tls-client-auth={{ .Values.tls.clientAuth }}
        {{- end }}
      ports:
        {{- range $name, $port := .Values.ports }}
        - name: {{ $name }}
          containerPort: {{ $port }}
        {{- end }}
      # It also succeeds while the node replays its log or repairs its state.
      livenessProbe:
        httpGet: { path: /livez, port: probes }
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
        terminationGracePeriodSeconds: {{ $stopSeconds }}
      readinessProbe:
        httpGet: { path: /readyz, port: probes }
        periodSeconds: 2
        timeoutSeconds: 2
        failureThreshold: 3
      {{- if $waitSeconds }}
      lifecycle:
        preStop:
          exec:
            command:
              - sh
              - /run/jettra/chart/wait-for-majority.sh
              - {{ .Release.Name | quote }}
              - {{ include "jettradb.domain" . }}
              - {{ .Values.ports.probes | quote }}
              - {{ $waitSeconds | quote }}
      {{- end }}
      {{- include "jettradb.container" . | nindent 6 }}
  volumes:
    - name: jettra-chart
      configMap:
        name: {{ .Release.Name }}-scripts
    {{- include "jettradb.credentialVolumes" . | nindent 4 }}
    {{- with .Values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}

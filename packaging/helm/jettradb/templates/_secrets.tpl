{{/* A value of `auth` as text, from a list of the root context and the value's name. */}}
{{- define "jettradb.authValue" -}}
{{- $value := get (first .).Values.auth (last .) | default "" }}
{{- if kindIs "string" $value }}
{{- $value }}
{{- /* Helm stores numbers as floats, which keep 15 digits. */}}
{{- else if regexMatch "^[0-9]{1,15}$" (toJson $value) }}
{{- toJson $value }}
{{- else }}
{{- fail (printf "auth.%s is not a string: quote it, or use --set-string" (last .)) }}
{{- end }}
{{- end }}

{{/*
The previous cluster secret, or nothing. Without auth.clusterSecretBefore it comes from the installed Secret: the upgrade
that changes auth.clusterSecret keeps the old secret, and the first upgrade after all pods have restarted drops it.
*/}}
{{- define "jettradb.findClusterSecretBefore" -}}
{{- $secret := include "jettradb.authValue" (list . "clusterSecret") }}
{{- $before := include "jettradb.authValue" (list . "clusterSecretBefore") }}
{{- if and $before (or (lt (len $before) 16) (eq $before $secret)) }}
{{- fail "auth.clusterSecretBefore must have at least 16 bytes, and differ from auth.clusterSecret" }}
{{- end }}

{{- $installed := (lookup "v1" "Secret" .Release.Namespace .Release.Name).data | default dict }}
{{- $installedSecret := get $installed "cluster-secret" | b64dec }}
{{- $installedBefore := get $installed "cluster-secret-before" | b64dec }}
{{- $statefulSet := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- if and $installedSecret $statefulSet (include "jettradb.hasSafetyChecks" .) }}
{{- $status := $statefulSet.status }}
{{- $isObserved := eq (int $status.observedGeneration) (int $statefulSet.metadata.generation) }}
{{- $isUpdating := or (not $isObserved) (lt (int $status.updatedReplicas) (int $status.replicas)) }}
{{- if eq $secret $installedSecret }}
{{- if and $isUpdating (not $before) }}
{{- $before = $installedBefore }}
{{- end }}
{{- else if and $isUpdating $installedBefore (ne $secret $installedBefore) }}
{{- fail "the previous change of auth.clusterSecret has not reached every pod: wait for `kubectl rollout status`" }}
{{- else if and $before (ne $before $installedSecret) }}
{{- fail "auth.clusterSecretBefore is not the secret that the pods use, so a restarted pod could not reach the others" }}
{{- else }}
{{- $before = $installedSecret }}
{{- end }}
{{- end }}
{{- $before }}
{{- end }}

{{/* Decides once, because a rollout may finish between the lookups for the Secret and for the pods' checksum. */}}
{{- define "jettradb.clusterSecretBefore" -}}
{{- if not (hasKey .Values "foundClusterSecretBefore") }}
{{- $_ := set .Values "foundClusterSecretBefore" (include "jettradb.findClusterSecretBefore" .) }}
{{- end }}
{{- .Values.foundClusterSecretBefore }}
{{- end }}

{{/* The number of pods that may be members, from the installed StatefulSet. It survives a stop with 0 replicas. */}}
{{- define "jettradb.installedPods" -}}
{{- if . }}{{ max .spec.replicas (dig "annotations" "jettradb/pods" 0 .metadata) }}{{ else }}0{{ end }}
{{- end }}

{{/*
Fails if a rolling update would stop writes. The controller starts at the highest number and waits for each pod, but
does not look at the pods below it.
*/}}
{{- define "jettradb.checkUpdate" -}}
{{- $root := first . }}
{{- $voters := int (min $root.Values.replicas (last .).spec.replicas) }}
{{- $ready := 0 }}
{{- $down := list }}
{{- $skipped := list }}
{{- range until $voters }}
{{- $name := printf "%s-%d" $root.Release.Name . }}
{{- $isReady := false }}
{{- range dig "status" "conditions" list (lookup "v1" "Pod" $root.Release.Namespace $name) }}
{{- $isReady = or $isReady (and (eq .type "Ready") (eq .status "True")) }}
{{- end }}
{{- if $isReady }}
{{- $ready = add1 $ready }}
{{- $skipped = $down }}
{{- else }}
{{- $down = append $down $name }}
{{- end }}
{{- end }}
{{- $majority := add1 (div $voters 2) }}
{{- if and $skipped (ge $ready $majority) (le (sub $voters (len $skipped)) $majority) }}
{{- $problem := printf "this upgrade restarts the pods, which would stop writes while these are not ready: %s" (join ", " $skipped) }}
{{- fail (print $problem ". Wait for them, or see \"Upgrade while a pod is down\" in the manual") }}
{{- end }}
{{- end }}

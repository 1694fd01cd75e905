{{- $maintenance := list }}
{{- with .Values.maintenance }}
{{- $maintenance = kindIs "slice" . | ternary . (list .) | toStrings | compact }}
{{- end }}
{{- range $maintenance }}
{{- if not (regexMatch (printf "^%s-(0|[1-9][0-9]*)$" $.Release.Name) .) }}
{{- fail (printf "maintenance: %s is not the name of a pod, such as %s-0" . $.Release.Name) }}
{{- end }}
{{- end }}
# Running pods see changes of this ConfigMap, so none of them restarts a pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-scripts
  labels: {{- include "jettradb.labels" . | nindent 4 }}
data:
  replicas: {{ .Values.replicas | quote }}
  maintenance: {{ join "\n" $maintenance | quote }}
  {{- range list "maintenance.sh" "wait-for-majority.sh" }}
  {{ . }}: | {{- $.Files.Get (print "scripts/" .) | trim | nindent 4 }}
  {{- end }}

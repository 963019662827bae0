{{- if .Values.media.externalIP }}
{{- /* Nodes belong to no namespace, so neither does the role, and its name must not collide with that of another release. */}}
{{- $role := printf "%s:%s:get-nodes" .Release.Namespace (include "sluice.name" .) }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ quote $role }}
  labels: {{- include "sluice.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ quote $role }}
  labels: {{- include "sluice.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $role }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "sluice.serviceAccount" . | quote }}, namespace: {{ quote .Release.Namespace }}}
{{- end }}

{{/* These refuse an upgrade that would cost the quorum. Pass them a list of the root and the existing StatefulSet. */}}

{{/* Kubernetes stops the pods before the others remove their members, which takes a majority of the old size. */}}
{{- define "holdfast.checkReduction" -}}
{{- $root := first . -}}
{{- $old := last . -}}
{{- $removed := sub $old.spec.replicas $root.Values.cluster.replicas -}}
{{- $majority := add1 (div $old.spec.replicas 2) -}}
{{- $ready := ($old.status).readyReplicas | default 0 -}}
{{- $marker := lookup "v1" "ConfigMap" $root.Release.Namespace (printf "%s-founded" $old.metadata.name) -}}
{{- $isNew := and (eq (dig "metadata" "annotations" "holdfast/founding" "" $old) "automatic") (not $marker) (not $ready) -}}
{{- if and (gt $removed 0) (lt (sub $ready $removed) $majority) (not $isNew) -}}
  {{- fail (printf "cluster.replicas cannot fall from %v to %v, because the quorum needs %v pods, and only %v ready ones are sure to remain" $old.spec.replicas $root.Values.cluster.replicas $majority (max 0 (sub $ready $removed))) -}}
{{- end -}}
{{- end -}}

{{/*
A rollout begins with the last pod, and waits until each replacement is ready. When it stops the highest ready pod, only
the lower ones can therefore still be down. A cluster without a quorum has nothing to lose.
*/}}
{{- define "holdfast.checkRollout" -}}
{{- $root := first . -}}
{{- $old := last . -}}
{{- $checksum := dig "metadata" "annotations" "holdfast/pod-checksum" "" $old -}}
{{- $changes := or (ne $checksum (include "holdfast.serverPod" $root | sha256sum)) (eq $old.spec.updateStrategy.type "OnDelete") -}}
{{- if and $changes (ne ($root.Values.server.updateStrategy | default "") "OnDelete") -}}
  {{- $size := min $old.spec.replicas $root.Values.cluster.replicas -}}
  {{- $majority := add1 (div $size 2) -}}
  {{- $down := list -}}
  {{- $lower := list -}}
  {{- range until (int $size) -}}
    {{- $name := printf "%s-%d" $old.metadata.name . -}}
    {{- $pod := lookup "v1" "Pod" $root.Release.Namespace $name -}}
    {{- $isReady := false -}}
    {{- range dig "status" "conditions" list $pod -}}
      {{- $isReady = or $isReady (and (eq .type "Ready") (eq .status "True") (not $pod.metadata.deletionTimestamp)) -}}
    {{- end -}}
    {{- if $isReady }}{{ $lower = $down }}{{ else }}{{ $down = append $down $name }}{{ end -}}
  {{- end -}}
  {{- if and $lower (ge (sub $size (len $down)) $majority) (le (sub $size (len $lower)) $majority) -}}
    {{- /* The chart of 0.3.0 did not set the strategy, and a server-side apply cannot remove its defaults. */ -}}
    {{- $flag := empty $checksum | ternary " (and in Helm 4 --server-side=false)" "" -}}
    {{- fail (printf "this upgrade would stop a pod that the quorum needs while %s is not ready; wait for that pod, or to give it a fix, upgrade with server.updateStrategy=OnDelete%s and delete it" (join " or " $lower) $flag) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

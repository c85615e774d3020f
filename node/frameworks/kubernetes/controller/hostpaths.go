package controller

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"muster/node/frameworks/kubernetes"
	"muster/node/frameworks/kubernetes/kubeapi"
	"muster/node/frameworks/kubernetes/object"
	"muster/node/frameworks/kubernetes/protocol"
)

// A node's file system is deleted with its container. These CEL expressions find the objects that would keep data
// there. They apply only to new objects, so that existing ones can still be updated and deleted.
const (
	acceptsLoss = `object.metadata.?annotations[?'muster/ephemeral'].orValue('') == 'true'`
	remedy      = `' is erased whenever the node restarts, because a muster node is a container: use a claim of the ` +
		`StorageClass ` + kubernetes.StorageClass + `, or set the annotation muster/ephemeral: "true" to accept that'`

	podPaths = `object.spec.?volumes.orValue([]).filter(v,
		has(v.hostPath) && !v.hostPath.path.matches('` + object.SystemPaths + `') &&
		(object.spec.containers + object.spec.?initContainers.orValue([])).exists(c,
			c.?volumeMounts.orValue([]).exists(m, m.name == v.name && !m.?readOnly.orValue(false)))
	).map(v, v.hostPath.path)`
)

var volumePaths = `[?object.spec.?hostPath.path, ?object.spec.?local.path].filter(path,
	!path.startsWith('` + protocol.VolumePath("pvc-") + `'))`

// ensureHostPathPolicies creates the admission policies for hostPath and local volumes.
func ensureHostPathPolicies(ctx context.Context, api kubeapi.Client) error {
	return errors.Join(
		ensureHostPathPolicy(ctx, api, kubernetes.Volumes, volumePaths),
		ensureHostPathPolicy(ctx, api, kubernetes.Pods, podPaths))
}

// ensureHostPathPolicy rejects the objects for which the expression paths returns any path. It only warns about pods
// if the cluster already has such workloads, which could otherwise not replace their pods after an upgrade.
func ensureHostPathPolicy(ctx context.Context, api kubeapi.Client, kind kubernetes.Kind, paths string) error {
	const group = "/apis/admissionregistration.k8s.io/v1/"
	name := "muster-host-paths-" + string(kind)
	if err := ensureObject(ctx, api, group+"validatingadmissionpolicies", name, fields{"spec": fields{
		"matchConstraints": fields{"resourceRules": []fields{{
			"apiGroups": []string{""}, "apiVersions": []string{"v1"},
			"operations": []string{"CREATE"}, "resources": []kubernetes.Kind{kind},
		}}},
		"variables": []fields{{"name": "paths", "expression": paths}},
		"validations": []fields{{
			"expression":        "size(variables.paths) == 0 || " + acceptsLoss,
			"messageExpression": "'the host path ' + string(variables.paths[0]) + " + remedy,
		}},
	}}); err != nil {
		return err
	}
	const bindings = group + "validatingadmissionpolicybindings"
	if err := api.Get(ctx, bindings+"/"+name, &struct{}{}); !kubeapi.HasCode(err, http.StatusNotFound) {
		return err
	}
	action := "Deny"
	if kind == kubernetes.Pods {
		if used, err := usesHostPaths(ctx, api); err != nil {
			return err
		} else if used {
			action = "Warn"
		}
	}
	return ensureObject(ctx, api, bindings, name, fields{"spec": fields{
		"policyName": name, "validationActions": []string{action},
	}})
}

// workload is a pod, or an object that contains a pod template.
type workload struct {
	Metadata object.Meta
	Spec     struct {
		object.PodSpec
		Template, JobTemplate *workload
	}
}

func (w *workload) usesHostPaths() bool {
	if w == nil {
		return false
	}
	pod := object.Pod{Spec: w.Spec.PodSpec}
	return len(pod.WritableHostPaths()) > 0 && w.Metadata.Annotations.Ephemeral != "true" ||
		w.Spec.Template.usesHostPaths() || w.Spec.JobTemplate.usesHostPaths()
}

// usesHostPaths reports whether the policy would reject an existing pod, or the next pod of a controller.
func usesHostPaths(ctx context.Context, api kubeapi.Client) (bool, error) {
	for _, collection := range kubeapi.WorkloadCollections {
		var list struct{ Items []*workload }
		if err := api.Get(ctx, collection, &list); err != nil {
			return false, err
		}
		if slices.ContainsFunc(list.Items, (*workload).usesHostPaths) {
			return true, nil
		}
	}
	return false, nil
}

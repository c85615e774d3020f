package controller

import (
	"context"
	"errors"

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

// ensureHostPathPolicy rejects the objects for which the expression paths returns any path.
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
	binding := name
	if kind == kubernetes.Pods {
		binding += "-deny" // a cluster may have a binding with the policy's name that only warns
	}
	return ensureObject(ctx, api, group+"validatingadmissionpolicybindings", binding, fields{"spec": fields{
		"policyName": name, "validationActions": []string{"Deny"},
	}})
}

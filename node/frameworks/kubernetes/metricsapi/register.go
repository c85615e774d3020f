package metricsapi

import (
	"context"
	"net/http"
	"net/netip"

	"muster/node/frameworks/kubernetes/kubeapi"
	"muster/node/frameworks/kubernetes/object"
)

const (
	apiServices    = "/apis/apiregistration.k8s.io/v1/apiservices"
	apiServiceName = version + "." + apiGroup
	namespace      = "kube-system"
	serviceName    = "muster-metrics"
)

type apiService struct {
	object.Meta `json:"metadata"`
	Spec        struct {
		Service struct{ Namespace, Name string }
	}
	Status struct{ Conditions []object.Condition }
}

func (s apiService) isOwn() bool {
	return s.Spec.Service.Namespace == namespace && s.Spec.Service.Name == serviceName
}

// Register makes the API server send requests for metrics to the Frontends behind a virtual IP. It does nothing while
// another server, such as metrics-server, provides the API.
func Register(ctx context.Context, api kubeapi.Client, vip netip.Addr) error {
	var existing apiService
	err := api.Get(ctx, apiServices+"/"+apiServiceName, &existing)
	missing := kubeapi.HasCode(err, http.StatusNotFound)
	if !missing && (err != nil || !existing.isOwn()) {
		return err
	}
	for collection, o := range dependencies(vip) {
		if _, err := api.Apply(ctx, collection+"/"+serviceName, o); err != nil {
			return err
		}
	}
	if !missing {
		return nil
	}
	// The manifest of metrics-server can replace these fields, which it could not do with a caBundle. The cluster network
	// already guarantees who has the virtual IP.
	return api.Create(ctx, apiServices, fields{"metadata": fields{"name": apiServiceName}, "spec": fields{
		"group": apiGroup, "version": version, "groupPriorityMinimum": 100, "versionPriority": 100,
		"service": fields{"namespace": namespace, "name": serviceName}, "insecureSkipTLSVerify": true,
	}})
}

// dependencies returns the objects that the APIService needs, by collection. Kubernetes 1.33 reads the Endpoints, and
// later releases read the EndpointSlice.
func dependencies(vip netip.Addr) map[string]fields {
	const scope, port = "/namespaces/" + namespace, "https"
	meta := func(labels fields) fields { return fields{"name": serviceName, "labels": labels} }
	ports := []fields{{"name": port, "port": Port, "protocol": "TCP"}}
	return map[string]fields{
		"/api/v1" + scope + "/services": {
			"apiVersion": "v1", "kind": "Service", "metadata": meta(fields{}),
			"spec": fields{"ports": []fields{{"name": port, "port": 443, "protocol": "TCP", "targetPort": Port}}},
		},
		"/api/v1" + scope + "/endpoints": {
			"apiVersion": "v1", "kind": "Endpoints", "metadata": meta(fields{"endpointslice.kubernetes.io/skip-mirror": "true"}),
			"subsets": []fields{{"addresses": []fields{{"ip": vip}}, "ports": ports}},
		},
		"/apis/discovery.k8s.io/v1" + scope + "/endpointslices": {
			"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
			"metadata":    meta(fields{"kubernetes.io/service-name": serviceName}),
			"addressType": "IPv4", "ports": ports,
			"endpoints": []fields{{"addresses": []netip.Addr{vip}, "conditions": fields{"ready": true}}},
		},
		"/apis/rbac.authorization.k8s.io/v1/clusterroles": {
			"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
			"metadata": meta(fields{"rbac.authorization.k8s.io/aggregate-to-view": "true"}),
			"rules": []fields{{
				"apiGroups": []string{apiGroup}, "resources": []string{"pods", "nodes"}, "verbs": []string{"get", "list"},
			}},
		},
	}
}

// UnregisterIfUnavailable deletes muster's APIService if no Frontend serves it, as with a node image that has
// none. It would otherwise block the deletion of namespaces.
func UnregisterIfUnavailable(ctx context.Context, api kubeapi.Client) error {
	var existing apiService
	err := api.Get(ctx, apiServices+"/"+apiServiceName, &existing)
	if err == nil && existing.isOwn() && object.FindCondition(existing.Status.Conditions, "Available").Status == "False" {
		err = api.Delete(ctx, apiServices+"/"+apiServiceName, fields{"preconditions": fields{"uid": existing.UID}})
	}
	if kubeapi.HasCode(err, http.StatusNotFound) {
		return nil
	}
	return err
}

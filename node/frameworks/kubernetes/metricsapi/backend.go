package metricsapi

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"time"

	"muster/node/frameworks/kubernetes/kubeapi"
	"muster/node/frameworks/kubernetes/object"
	"muster/node/frameworks/kubernetes/spec"
)

// window is the period over which agents average the use of CPUs.
const window = "10s"

// allContainers names the only entry of a pod with several containers, because muster measures a pod as a whole.
const allContainers = "(all)"

// Usage is the latest measurement of a pod or node.
type Usage struct {
	At         time.Time
	CPUs       float64
	WorkingSet uint64 // bytes
}

// NodeUsage is what one agent reports about its Kubernetes node.
type NodeUsage struct {
	Usage                  // including the pods
	Pods  map[string]Usage // by UID
}

// MeasureFunc returns the usage of nodes by their names. It omits those whose agents do not respond.
type MeasureFunc func(ctx context.Context, nodes []string) (map[string]NodeUsage, error)

// Backend serves the measurements. The caller must have authorized the request.
func Backend(api kubeapi.Client, measure MeasureFunc) http.Handler {
	b, mux := backend{api, measure}, http.NewServeMux()
	for _, path := range []string{"/nodes", "/nodes/{name}"} {
		mux.HandleFunc("GET "+root+path, serve("NodeMetrics", b.listNodes))
	}
	for _, path := range []string{"/pods", "/namespaces/{namespace}/pods", "/namespaces/{namespace}/pods/{name}"} {
		mux.HandleFunc("GET "+root+path, serve("PodMetrics", b.listPods))
	}
	return mux
}

type backend struct {
	api     kubeapi.Client
	measure MeasureFunc
}

func serve(kind string, list func(*http.Request) ([]fields, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if watch := r.URL.Query().Get("watch"); watch != "" && watch != "false" && watch != "0" {
			writeStatus(w, http.StatusMethodNotAllowed, "MethodNotAllowed", "metrics cannot be watched")
			return
		}
		switch items, err := list(r); {
		case kubeapi.HasCode(err, http.StatusBadRequest):
			writeStatus(w, http.StatusBadRequest, "BadRequest", errors.Unwrap(err).Error())
		case err != nil:
			writeStatus(w, http.StatusServiceUnavailable, "ServiceUnavailable", err.Error())
		case r.PathValue("name") == "":
			items = append([]fields{}, items...)
			writeJSON(w, http.StatusOK, fields{"apiVersion": groupVersion, "kind": kind + "List", "items": items})
		case len(items) == 0:
			writeStatus(w, http.StatusNotFound, "NotFound", fmt.Sprintf("muster has not measured %.300q", r.PathValue("name")))
		default:
			items[0]["apiVersion"], items[0]["kind"] = groupVersion, kind
			writeJSON(w, http.StatusOK, items[0])
		}
	}
}

func writeStatus(w http.ResponseWriter, code int, reason, message string) {
	writeJSON(w, code, fields{
		"apiVersion": "v1", "kind": "Status", "status": "Failure", "code": code, "reason": reason, "message": message,
	})
}

// query returns the parameters that list the objects of a request from the API server's cache.
func query(r *http.Request) string {
	given := r.URL.Query()
	if name := r.PathValue("name"); name != "" {
		given = url.Values{"fieldSelector": {"metadata.name=" + name}}
	}
	return "?" + url.Values{
		"resourceVersion": {"0"},
		"labelSelector":   {given.Get("labelSelector")}, "fieldSelector": {given.Get("fieldSelector")},
	}.Encode()
}

func (b backend) listNodes(r *http.Request) (items []fields, _ error) {
	var list struct {
		Items []struct{ Metadata object.Meta }
	}
	if err := b.api.Get(r.Context(), "/api/v1/nodes"+query(r), &list); err != nil {
		return nil, err
	}
	var names []string
	for _, n := range list.Items {
		names = append(names, n.Metadata.Name)
	}
	measured, err := b.measure(r.Context(), names)
	for _, n := range list.Items {
		if u, found := measured[n.Metadata.Name]; found {
			items = append(items, u.item(n.Metadata, "usage", u.quantities()))
		}
	}
	return items, err
}

func (b backend) listPods(r *http.Request) (items []fields, _ error) {
	path := "/api/v1/pods"
	if namespace := r.PathValue("namespace"); spec.IsNamespaceName(namespace) {
		path = "/api/v1/namespaces/" + namespace + "/pods"
	} else if namespace != "" {
		return nil, nil
	}
	var list struct{ Items []object.Pod }
	if err := b.api.Get(r.Context(), path+query(r), &list); err != nil {
		return nil, err
	}
	var nodes []string
	for _, p := range list.Items {
		nodes = append(nodes, p.Spec.NodeName)
	}
	slices.Sort(nodes)
	measured, err := b.measure(r.Context(), slices.Compact(nodes))
	for _, p := range list.Items {
		if u, found := measured[p.Spec.NodeName].Pods[p.UID]; found {
			items = append(items, u.item(p.Meta, "containers", []fields{{"name": containerName(p), "usage": u.quantities()}}))
		}
	}
	return items, err
}

func containerName(p object.Pod) string {
	isSidecar := func(c object.Container) bool { return c.RestartPolicy == "Always" }
	if len(p.Spec.Containers) != 1 || slices.ContainsFunc(p.Spec.InitContainers, isSidecar) {
		return allContainers
	}
	return p.Spec.Containers[0].Name
}

func (u Usage) item(of object.Meta, field string, value any) fields {
	return fields{
		"metadata":  fields{"namespace": of.Namespace, "name": of.Name, "labels": of.Labels},
		"timestamp": u.At.UTC().Format(time.RFC3339), "window": window, field: value,
	}
}

// quantities limits the values, because a client rejects the whole list if one node has reported nonsense.
func (u Usage) quantities() fields {
	const maxCPUs = 1e6
	return fields{
		"cpu":    fmt.Sprintf("%.0fn", min(max(u.CPUs, 0), maxCPUs)*1e9),
		"memory": fmt.Sprint(min(u.WorkingSet, math.MaxInt64)>>10, "Ki"),
	}
}

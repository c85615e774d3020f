package metricsapi

import (
	"encoding/json"
	"net/http"

	"muster/node/frameworks/kubernetes/kubeapi"
)

// Port is the port of the Frontend.
const Port = 10261

const (
	apiGroup, version = "metrics.k8s.io", "v1beta1"
	groupVersion      = apiGroup + "/" + version
	root              = "/apis/" + groupVersion
)

type fields = kubeapi.Object

// Frontend serves discovery, and passes requests for measurements to backend. Only the API server may reach it.
func Frontend(backend http.Handler) http.Handler {
	mux, verbs := http.NewServeMux(), []string{"get", "list"}
	mux.Handle("GET "+root+"/", backend)
	mux.HandleFunc("GET "+root, func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(w, http.StatusOK, fields{
			"apiVersion": "v1", "kind": "APIResourceList", "groupVersion": groupVersion,
			"resources": []fields{
				{"name": "nodes", "kind": "NodeMetrics", "namespaced": false, "verbs": verbs},
				{"name": "pods", "kind": "PodMetrics", "namespaced": true, "verbs": verbs},
			},
		})
	})
	return mux
}

func writeJSON(w http.ResponseWriter, code int, body fields) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(body) // fails only if the client has disconnected
}

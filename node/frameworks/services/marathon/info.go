package marathon

import (
	"io"
	"net"
	"net/http"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
	"muster/offers/registry/gate"
)

// serveInfo serves GET /v2/info. Marathon's types require the settings for ZooKeeper and for lost tasks; muster has
// no such settings and reports zero values.
func (a *API) serveInfo(w http.ResponseWriter, _ *http.Request) error {
	host, _, err := net.SplitHostPort(a.info.Leader)
	if err != nil {
		return err
	}
	format := gate.Current
	if a.info.UpgradeFinished != nil && !a.info.UpgradeFinished() {
		format = gate.Previous
	}
	return write(w, http.StatusOK, map[string]any{
		"name": "marathon", "version": "1.11.24", "buildref": "muster", "elected": true, "leader": a.info.Leader,
		"frameworkId": a.run.FrameworkID(), "muster_format": format,
		"marathon_config": map[string]any{
			"master": a.info.Leader, "framework_name": "marathon", "hostname": host, "checkpoint": true, "ha": true,
			"mesos_role":     "*",
			"features":       []string{"external_volumes", "gpu_resources", "secrets", "task_killing"},
			"local_port_min": services.FirstServicePort, "local_port_max": services.LastServicePort,
			"task_lost_expunge_initial_delay": 0, "task_lost_expunge_interval": 0,
		},
		"zookeeper_config": map[string]any{
			"zk": "", "zk_connection_timeout": 0, "zk_session_timeout": 0, "zk_timeout": 0, "zk_max_versions": 0,
		},
		"http_config": map[string]any{"http_port": a.info.Port, "https_port": 0},
	})
}

// serveSchemas serves GET /v2/schemas and the JSON Schema of each kind of definition.
func serveSchemas(w http.ResponseWriter, r *http.Request) error {
	kind := r.PathValue("kind")
	if kind == "" {
		return write(w, http.StatusOK, []string{"app", "group", "pod"})
	}
	if schema := definition.JSONSchema(kind); schema != nil {
		return write(w, http.StatusOK, schema)
	}
	return refuse(http.StatusNotFound, "Schema '%s' does not exist", kind)
}

// abdicate serves DELETE /v2/leader. Unlike Marathon, it responds after the leadership has moved.
func (a *API) abdicate(w http.ResponseWriter, r *http.Request) error {
	for _, name := range []string{"backup", "restore"} {
		if r.URL.Query().Has(name) {
			return invalid("/"+name, "is not supported")
		}
	}
	if a.info.TransferLeadership == nil {
		return refuse(http.StatusConflict, "failed to transfer leadership: there is no other node")
	}
	if err := a.info.TransferLeadership(r.Context()); err != nil {
		return refuse(http.StatusConflict, "failed to transfer leadership: %v", err)
	}
	return write(w, http.StatusOK, map[string]string{"message": "Leadership abdicated"})
}

func servePing(w http.ResponseWriter, _ *http.Request) error {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, err := io.WriteString(w, "pong")
	return err
}

func (a *API) serveLeader(w http.ResponseWriter, _ *http.Request) error {
	return write(w, http.StatusOK, map[string]string{"leader": a.info.Leader})
}

func servePlugins(w http.ResponseWriter, _ *http.Request) error {
	return write(w, http.StatusOK, map[string]any{"plugins": []any{}})
}

package access

import (
	"net/http"
	"sync"

	"muster/offers/acl"
)

// audience is the set of users that may use a route, in addition to admins.
type audience struct {
	viewers bool // viewers too, and not only deployers
	limited bool // users that are limited to a group too; the handler must check the group
}

var (
	everyone         = audience{viewers: true, limited: true}
	clusterReaders   = audience{viewers: true}
	deployers        = audience{limited: true}
	clusterDeployers = audience{}
)

// routes lists the routes of both APIs that users other than admins may use, as http.ServeMux patterns.
var routes = map[audience][]string{
	everyone: {
		"GET /health", "GET /version", "GET /redirect", "GET /help", "GET /help/", "GET /ping",
		"GET /muster/v1/whoami", "GET /muster/v1/ca.pem", "GET /muster/v1/nodes",
		// The operator APIs authorize each call. The target node of a proxied request applies this table again.
		"POST /api/v1", "/muster/v1/agents/",
		"GET /state", "GET /tasks", "GET /slaves",
		"GET /files/browse", "GET /files/read", "GET /files/download", "GET /muster/v1/output",

		"GET /v2/apps", "GET /v2/apps/", "GET /v2/pods", "GET /v2/pods/", "GET /v2/pods::status",
		"GET /v2/groups", "GET /v2/groups/", "GET /v2/tasks", "GET /v2/deployments", "GET /v2/queue",
		"GET /v2/volumes", "GET /v2/events", "GET /v2/info", "GET /v2/leader", "GET /v2/plugins",
		"GET /v2/schemas", "GET /v2/schemas/", "GET /v2/moves", "GET /v2/backups",
		"GET /v1/jobs", "GET /v1/jobs/", "GET /v1/queue", "GET /info", "GET /leader",
		"GET /muster/v1/browse/services", "GET /muster/v1/browse/service", "GET /muster/v1/browse/instances",
		"GET /muster/v1/browse/jobs", "GET /muster/v1/browse/tasks", "GET /muster/v1/browse/task",
		"GET /muster/v1/browse/nodes", "GET /muster/v1/browse/overview",
		"GET /muster/v1/browse/service-definition", "GET /muster/v1/browse/service-usage",
		"GET /muster/v1/browse/job", "GET /muster/v1/browse/job-definition", "GET /muster/v1/usage/series",
		"GET /muster/v1/images/pushed", "GET /muster/v1/volumes",
		"GET /muster/v1/secrets", "GET /muster/v1/secrets/", "GET /muster/v1/configs",
	},
	clusterReaders: {
		"GET /state-summary", "GET /frameworks", "GET /roles", "GET /quota", "GET /weights", "GET /flags",
		"GET /maintenance/schedule", "GET /maintenance/status", "GET /registrar(1)/registry",
		"GET /metrics", "GET /metrics/snapshot", "GET /system/stats", "GET /files/debug",
		"GET /containers", "GET /monitor/statistics", "GET /containerizer/debug",
		"GET /hierarchical-allocator(1)/offer_constraints_debug",
		"GET /v1/metrics", "GET /v1/version", "GET /v1/config", "GET /v1/enumerate", "GET /v1/axfr",
		"GET /v1/hosts/", "GET /v1/services/",
		"GET /muster/v1/browse/frameworks", "GET /muster/v1/browse/roles", "GET /muster/v1/browse/offers",
		"GET /muster/v1/browse/events", "GET /muster/v1/browse/sites", "GET /muster/v1/network/links",
		"GET /muster/v1/recovery",
		"GET /muster/v1/csi", "GET /muster/v1/kubernetes", "GET /muster/v1/kubernetes/{name}",
		"GET /muster/v1/quorum", "GET /muster/v1/clock", "GET /muster/v1/announced", "GET /muster/v1/awaited",
		"GET /muster/v1/explain", "GET /muster/v1/schedulers", "GET /muster/v1/disks", "GET /muster/v1/images",
		"GET /muster/v1/usage", "GET /muster/v1/usage/container", "GET /muster/v1/usage/history",
		"GET /muster/v1/oversubscription", "GET /muster/v1/network", "GET /muster/v1/network/services",
	},
	deployers: {
		"/v2/apps", "/v2/apps/", "/v2/pods", "/v2/pods/", "/v2/groups", "/v2/groups/",
		"POST /v2/tasks/delete", "DELETE /v2/deployments/", "DELETE /v2/queue/",
		"POST /v2/volumes/{instance}/attach", "DELETE /v2/volumes/{instance}", "POST /v2/volumes/{instance}/undelete",
		"DELETE /muster/v1/volumes", "DELETE /muster/v1/trash/{entry}", "POST /muster/v1/trash/{entry}/undelete",
		"POST /v2/moves", "DELETE /v2/moves/{id}", "POST /v2/moves/{id}/confirm", "POST /v2/moves/{id}/revert",
		"POST /v2/group-volumes/backup", "POST /v2/group-volumes/restore",
		"PUT /v2/moves/{id}/archive", "POST /v2/backups", "GET /v2/backups/stored", "POST /v2/backups/verify",
		"/v1/jobs", "/v1/jobs/", "/v0/scheduled-jobs", "/v0/scheduled-jobs/",
		"/muster/v1/images/uploads", "POST /muster/v1/images/push", "DELETE /muster/v1/images/pushed",
		"/muster/v1/secrets/", "/muster/v1/configs/",
		"POST /muster/v1/volumes/relocate", "GET /muster/v1/images/volumes",
	},
	clusterDeployers: {
		"POST /api/v1/scheduler", "/muster/v1/variables", "POST /muster/v1/kill", "POST /teardown",
		"POST /reserve", "POST /unreserve", "POST /create-volumes", "POST /destroy-volumes",
		"POST /muster/v1/images/pull",
	},
}

// ServeHTTP makes an audience a handler, so that an http.ServeMux can look it up. It is never called.
func (audience) ServeHTTP(http.ResponseWriter, *http.Request) {}

var audiences = sync.OnceValue(func() *http.ServeMux {
	mux := http.NewServeMux()
	for a, patterns := range routes {
		for _, pattern := range patterns {
			mux.Handle(pattern, a)
		}
	}
	return mux
})

// Allows reports whether a user may send a request. Only admins may use a route that is not listed.
func Allows(g acl.Grant, r *http.Request) bool {
	if g.Role == acl.Admin {
		return true
	}
	h, _ := audiences().Handler(r)
	a, listed := h.(audience)
	return listed && (g.Role == acl.Deployer || g.Role == acl.Viewer && a.viewers) && (g.Group == "" || a.limited)
}

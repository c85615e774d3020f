package marathon

import (
	"cmp"
	"errors"
	"net/http"
	"strings"

	"muster/node/feature"
	"muster/node/frameworks/apierror"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/storage"
)

// Routes declares the Marathon API and its extensions.
func (a *API) Routes() []feature.Route {
	routes := []feature.Route{
		{Pattern: "DELETE /v2/leader", Handle: a.abdicate},
		{Pattern: "/v2/", Handle: a.serveUnmatched, Authorize: feature.ByHandler},
	}
	for _, rt := range a.readRoutes() {
		rt.Audience = feature.Everyone
		routes = append(routes, rt)
	}
	for _, rt := range a.deployerRoutes() {
		rt.Audience = feature.Deployers
		routes = append(routes, rt)
	}
	for i := range routes {
		rt := &routes[i]
		rt.Protocol, rt.Forwarders, rt.Errors = feature.Services, feature.AnyMember, feature.JSONErrors
		rt.Handle, rt.MaxBody = a.wrapHandler(rt.Handle), cmp.Or(rt.MaxBody, maxBody)
	}
	return routes
}

func (a *API) readRoutes() []feature.Route {
	return []feature.Route{
		{Pattern: "GET /ping", Handle: servePing},
		{Pattern: "GET /v2/apps", Handle: a.apps},
		{Pattern: "GET /v2/apps/{rest...}", Handle: a.app},
		{Pattern: "GET /v2/pods", Handle: a.pods},
		{Pattern: "GET /v2/pods/{rest...}", Handle: a.pods},
		{Pattern: "GET /v2/pods::status", Handle: a.pods},
		{Pattern: "GET /v2/groups", Handle: a.groups},
		{Pattern: "GET /v2/groups/{rest...}", Handle: a.groups},
		{Pattern: "GET /v2/tasks", Handle: a.tasks},
		{Pattern: "GET /v2/volumes", Handle: a.listVolumes},
		{Pattern: "GET /v2/moves", Handle: a.listMoves},
		{Pattern: "GET /v2/backups", Handle: a.listBackups},
		{Pattern: "GET /v2/deployments", Handle: a.deployments},
		{Pattern: "GET /v2/events", Handle: a.serveEvents},
		{Pattern: "GET /v2/queue", Handle: a.queue},
		{Pattern: "GET /v2/info", Handle: a.serveInfo},
		{Pattern: "GET /v2/leader", Handle: a.serveLeader},
		{Pattern: "GET /v2/schemas", Handle: serveSchemas},
		{Pattern: "GET /v2/schemas/{kind...}", Handle: serveSchemas},
		{Pattern: "GET /v2/plugins", Handle: servePlugins},
		{Pattern: "GET /muster/v1/browse/services", Handle: a.summaries},
		{Pattern: "GET /muster/v1/browse/service", Handle: a.overview},
		{Pattern: "GET /muster/v1/browse/instances", Handle: a.instances},
		{Pattern: "GET /muster/v1/browse/service-definition", Handle: a.definitionText},
		{Pattern: "GET " + UsagePath, Handle: a.usage},
	}
}

func (a *API) deployerRoutes() []feature.Route {
	return []feature.Route{
		{Pattern: "/v2/apps", Handle: a.apps, DryRun: true},
		{Pattern: "/v2/apps/{rest...}", Handle: a.app, DryRun: true},
		{Pattern: "/v2/pods", Handle: a.pods, DryRun: true},
		{Pattern: "/v2/pods/{rest...}", Handle: a.pods, DryRun: true},
		{Pattern: "/v2/groups", Handle: a.groups, DryRun: true},
		{Pattern: "/v2/groups/{rest...}", Handle: a.groups, DryRun: true},
		{Pattern: "POST /v2/tasks/delete", Handle: a.killTasks},
		{Pattern: "DELETE /v2/deployments/{id}", Handle: a.deleteDeployment, DryRun: true},
		{Pattern: "DELETE /v2/queue/{rest...}", Handle: a.undelay},

		{Pattern: "POST /v2/volumes/{instance}/attach", Handle: a.attachVolumes},
		{Pattern: "POST /v2/volumes/{instance}/undelete", Handle: a.cancelWipe},
		{Pattern: "DELETE /v2/volumes/{instance}", Handle: a.wipeVolumes},
		{Pattern: "POST /v2/moves", Handle: a.startMove},
		{Pattern: "DELETE /v2/moves/{id}", Handle: a.changeMove(withoutMachines((*storage.Catalog).CancelMove))},
		{Pattern: "POST /v2/moves/{id}/confirm", Handle: a.confirmMove},
		{Pattern: "POST /v2/moves/{id}/revert", Handle: a.changeMove((*storage.Catalog).RevertMove)},
		{Pattern: UploadRoute, Handle: a.uploadArchive, MaxBody: feature.Unlimited},

		{Pattern: "GET /v2/backups/stored", Handle: a.listStoredBackups},
		{Pattern: "POST /v2/backups", Handle: a.backUp, Audit: feature.AuditAtEnd},
		{Pattern: "POST /v2/backups/verify", Handle: a.verifyBackup, Audit: feature.AuditAtEnd},
		{Pattern: "POST " + GroupBackupPath, Handle: a.backUpGroupVolume, Audit: feature.AuditAtEnd},
		{
			Pattern: "POST " + GroupRestorePath, Handle: a.restoreGroupVolume, Audit: feature.AuditAtEnd,
			MaxBody: feature.Unlimited,
		},
	}
}

// wrapHandler adds the header that names the leader, checks the caller's group and translates errors.
func (a *API) wrapHandler(handle feature.Handler) feature.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		scheme := "http://"
		if a.info.TLSOnly != nil && a.info.TLSOnly() {
			scheme = "https://"
		}
		w.Header().Set("X-Marathon-Leader", scheme+a.info.Leader)
		if err := a.checkURL(r); err != nil {
			return err
		}
		err := handle(w, r)
		if errors.Is(err, definition.ErrSyntax) { // Metronome has no such form
			fields := map[string]any{"message": "Invalid JSON", "details": err.Error()}
			return &feature.Error{Status: http.StatusBadRequest, Err: err, Fields: fields}
		}
		return apierror.Translate(err)
	}
}

func (a *API) serveUnmatched(w http.ResponseWriter, r *http.Request) error {
	if strings.HasPrefix(r.URL.Path, "/v2/pods::") {
		return a.pods(w, r)
	}
	return feature.Errorf(http.StatusNotFound, "there is no such endpoint")
}

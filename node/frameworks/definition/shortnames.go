package definition

import (
	"slices"
	"strings"

	"muster/offers/tenant"
)

// Home is the group to which a user is limited, such as /shop. It expands the names in which that user has left out the
// group. The empty Home, that of all other users, expands nothing.
//
// A name is expanded only if it would otherwise be outside the group, and the result is always inside. Callers expand
// names before any access check, so a short name gives the same access as the full one.
type Home string

// Path expands the name of a service, group, secret, config or group volume: web becomes /shop/web. It does not change
// /web, shop/web, or the name of the group itself or of one of its parents.
func (h Home) Path(name string) string {
	if h == "" || strings.HasPrefix(name, "/") || slices.Contains(strings.Split(name, "/"), "..") {
		return name
	}

	group, fromRoot := string(h), Path(name, "/")
	if fromRoot == "/" || tenant.Contains(group, fromRoot) || tenant.Contains(fromRoot, group+"/") {
		return name
	}
	return group + "/" + name
}

// Absolute is like Path, for the fields that require a leading slash. It also turns shop/web into /shop/web.
func (h Home) Absolute(name string) string {
	if full := "/" + strings.TrimPrefix(h.Path(name), "/"); h != "" && tenant.ContainsName(string(h), full) {
		return full
	}
	return name
}

// Job expands the ID of an existing job: report becomes shop.report.
func (h Home) Job(id string) string {
	if h == "" || id == "" || tenant.Contains(string(h), tenant.PathOfJob(id)) {
		return id
	}
	return strings.ReplaceAll(string(h[1:]), "/", ".") + "." + id
}

// Image expands the name of a pushed image: web:1 becomes shop/web:1. A name with a slash is complete. The short name
// also selects an image on Docker Hub, so the result applies only to an image that is pushed under that short name.
func (h Home) Image(name string) string {
	if h == "" || name == "" || strings.ContainsAny(name, "/@") {
		return name
	}
	return string(h[1:]) + "/" + name
}

// ExpandService expands the ID and allowFrom in the decoded definition of an app, pod or group.
func (h Home) ExpandService(fields map[string]any) {
	if id, ok := fields["id"].(string); ok {
		fields["id"] = h.Path(id)
	}
	h.expandClients(fields)
}

func (h Home) expandClients(fields map[string]any) {
	clients, _ := fields["allowFrom"].([]any)
	for n, client := range clients {
		if id, ok := client.(string); ok {
			clients[n] = h.Absolute(id)
		}
	}

	for _, members := range []string{"apps", "pods", "groups"} {
		for _, member := range objectsIn(fields[members]) {
			h.expandClients(member)
		}
	}
}

// ExpandJob expands the ID in the decoded definition of a job, and then also those of its dependencies. Job IDs have no
// absolute form, so one with a dot counts as complete. Another team's file must not become a job of this group.
func (h Home) ExpandJob(fields map[string]any) {
	id, _ := fields["id"].(string)
	if id == "" || strings.Contains(id, ".") {
		return
	}
	fields["id"] = h.Job(id)

	for _, dependency := range objectsIn(fields["dependencies"]) {
		if id, ok := dependency["id"].(string); ok {
			dependency["id"] = h.Job(id)
		}
	}
}

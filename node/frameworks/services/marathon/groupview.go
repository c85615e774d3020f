package marathon

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
)

// Group is a group with all its members.
type Group struct {
	ID           string      `json:"id"`
	Dependencies []string    `json:"dependencies"`
	Version      string      `json:"version"`
	Apps         []App       `json:"apps"`
	Pods         []PodStatus `json:"pods"`
	Groups       []*Group    `json:"groups"`
	EnforceRole  *bool       `json:"enforceRole,omitempty"` // only for top-level groups
}

// groupViewOf builds the tree of a group, with the members that the request's embed parameters select.
func groupViewOf(r *http.Request, root string, st services.GroupStatus) *Group {
	e, omitDefaults := embedsOf(r), fromMarathonPython(r)
	views := map[string]*Group{}
	var viewAt func(id string) *Group
	viewAt = func(id string) *Group {
		if views[id] != nil {
			return views[id]
		}
		g := st.Groups[id]
		v := &Group{
			ID: id, Dependencies: append([]string{}, g.Dependencies...),
			Version: cmp.Or(g.Version, definition.Timestamp(time.Unix(0, 0))),
			Apps:    []App{}, Pods: []PodStatus{}, Groups: []*Group{},
		}
		if isTopLevel(id) && (g.EnforceRole || !omitDefaults) {
			v.EnforceRole = &g.EnforceRole
		}
		if views[id] = v; id != root {
			viewAt(services.Parent(id))
		}
		return v
	}
	for id := range st.Groups {
		viewAt(id)
	}
	apps, pods, groups := groupEmbeds(r)
	for _, one := range st.Services {
		v := viewAt(services.Parent(one.App.ID))
		v.Version = max(v.Version, one.App.Version) // a group may have no stored version
		if one.App.Pod == nil && apps {
			v.Apps = append(v.Apps, viewOf(one, e))
		} else if one.App.Pod != nil && pods {
			v.Pods = append(v.Pods, podStatusOf(one))
		}
	}
	for _, id := range slices.Backward(slices.Sorted(maps.Keys(views))) { // children before their parents
		if slices.Reverse(views[id].Groups); id == root {
			break
		}
		parent := views[services.Parent(id)]
		if parent.Version = max(parent.Version, views[id].Version); groups {
			parent.Groups = append(parent.Groups, views[id])
		}
	}
	return views[root]
}

// groupEmbeds returns which kinds of members a request selects. If the request names none, all kinds are selected.
func groupEmbeds(r *http.Request) (apps, pods, groups bool) {
	names := r.URL.Query()["embed"]
	apps, pods = slices.Contains(names, "group.apps"), slices.Contains(names, "group.pods")
	groups = slices.Contains(names, "group.groups")
	all := !apps && !pods && !groups
	return apps || all, pods || all, groups || all
}

func isTopLevel(id string) bool { return id != "/" && services.Parent(id) == "/" }

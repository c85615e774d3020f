package projects

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"muster/node/frameworks/definition"
)

// A port or host name that moves to another service stays with the old one until the new one is ready. One deployment
// then gives both their final definitions, so that clients are served throughout.

// routes are the addresses at which clients outside the cluster reach a service.
type routes struct {
	Publish []definition.Published `json:"publish"`
	Expose  []definition.Expose    `json:"expose"`
}

// routesOf returns none for an invalid definition, which the scheduler rejects.
func routesOf(text json.RawMessage) (r routes) {
	if json.Unmarshal(text, &r) != nil {
		return routes{}
	}
	return r
}

func (r routes) isEmpty() bool { return len(r.Publish)+len(r.Expose) == 0 }

func (r routes) with(other routes) routes {
	return routes{slices.Concat(r.Publish, other.Publish), slices.Concat(r.Expose, other.Expose)}
}

// partition returns the routes that no service can have together with the other ones, and the rest.
func (r routes) partition(other routes) (conflicting, rest routes) {
	for _, p := range r.Publish {
		if slices.ContainsFunc(other.Publish, p.Overlaps) {
			conflicting.Publish = append(conflicting.Publish, p)
		} else {
			rest.Publish = append(rest.Publish, p)
		}
	}
	for _, e := range r.Expose {
		if slices.ContainsFunc(other.Expose, func(o definition.Expose) bool { return address(o) == address(e) }) {
			conflicting.Expose = append(conflicting.Expose, e)
		} else {
			rest.Expose = append(rest.Expose, e)
		}
	}
	return conflicting, rest
}

func address(e definition.Expose) string {
	e.Host = strings.TrimRight(strings.ToLower(e.Host), ".")
	e.Path = strings.TrimRight(e.Path, "/")
	return e.Address()
}

// handover holds the definitions of the services between which routes move, by ID.
type handover struct {
	interim map[string]json.RawMessage // until all are ready
	final   map[string]json.RawMessage
}

// planHandover finds the routes that the new definitions take from the holders, which are IDs of deployed services.
func planHandover(c Cluster, next map[string]json.RawMessage, holders []string) handover {
	h := handover{interim: map[string]json.RawMessage{}, final: map[string]json.RawMessage{}}
	wanted := map[string]routes{}
	for id, text := range next {
		if r := routesOf(text); !r.isEmpty() {
			wanted[id] = r
		}
	}

	gained, lost := map[string]routes{}, map[string]routes{}
	for _, holder := range slices.DeleteFunc(slices.Clone(holders), func(id string) bool { return !isService(id) }) {
		a := c.Services[holder].App
		for _, id := range slices.Sorted(maps.Keys(wanted)) {
			moving, _ := routes{a.Publish, a.Expose}.partition(wanted[id])
			if id != holder && !moving.isEmpty() {
				_, further := moving.partition(lost[holder]) // a range can go to several services
				lost[holder] = lost[holder].with(further)
				gained[id] = gained[id].with(moving)
			}
		}
	}

	for id := range next {
		if gained[id].isEmpty() && lost[id].isEmpty() {
			continue
		}
		_, own := wanted[id].partition(gained[id].with(lost[id]))
		fields := withRoutes(next[id], own.with(lost[id]))
		if !lost[id].isEmpty() {
			keepPortMappings(fields, c.Services[id].App)
		}
		h.interim[id] = encode(fields)
		h.final[id] = next[id]
	}
	for id := range lost {
		if next[id] == nil {
			a := c.Services[id].App
			_, rest := routes{a.Publish, a.Expose}.partition(lost[id])
			h.final[id] = encode(withRoutes(encode(a), rest))
		}
	}
	return h
}

func withRoutes(text json.RawMessage, r routes) map[string]any {
	fields := decodeObject(text)
	fields["publish"] = append([]definition.Published{}, r.Publish...)
	fields["expose"] = append([]definition.Expose{}, r.Expose...)
	return fields
}

// keepPortMappings makes a new definition declare the ports that the routes of the deployed one refer to.
func keepPortMappings(fields map[string]any, deployed *definition.App) {
	container, isObject := fields["container"].(map[string]any)
	var declared []definition.PortMapping
	if !isObject || deployed.Container == nil || json.Unmarshal(encode(container["portMappings"]), &declared) != nil {
		return
	}

	mappings, _ := container["portMappings"].([]any)
	for _, m := range deployed.Container.PortMappings {
		samePort := func(d definition.PortMapping) bool { return d.ContainerPort == m.ContainerPort }
		if !slices.ContainsFunc(declared, samePort) {
			mappings = append(mappings, m)
		}
	}
	container["portMappings"] = mappings
}

// addHandover adds the stage in which the routes move. deployed has the earlier steps of the services, by ID.
func (l *stepList) addHandover(c Cluster, h handover, deployed map[string]int, stored bool) {
	stage := l.nextStage()
	for _, id := range slices.Sorted(maps.Keys(h.final)) {
		s := step{Verb: declare, ID: id, Name: c.name(id), Quiet: true} // it only loses the routes
		if at, isDeployed := deployed[id]; isDeployed {
			s = (*l)[at]
			s.Gates = nil
		}
		s.Stage = stage
		s.Definition = h.final[id]
		s.Stored = stored
		s.Together = true
		l.add(s)
	}
}

// putTogether returns the actions that give services their definitions in one deployment.
//
// A submitted definition gets the current secrets and configs. That would restart a service that only loses its routes,
// with its old code and the new versions. In that case the routes move first, between the stored definitions.
func putTogether(c Cluster, steps []*step) (actions []Action) {
	var put PutServices
	for _, s := range steps {
		onlyLosesRoutes := s.Verb == declare && s.Source == ""
		if s.Stored || !onlyLosesRoutes || !c.hasOutdatedItems(s.ID) {
			put.add(s)
		}
	}
	if len(put.Definitions) == len(steps) {
		return []Action{put}
	}

	move := PutServices{Stored: true}
	for _, s := range steps {
		if sv := c.Services[s.ID]; sv != nil {
			next, final := *sv.App, routesOf(s.Definition)
			next.Publish = final.Publish
			next.Expose = final.Expose
			move.Definitions = append(move.Definitions, encode(&next))
		}
	}
	if len(put.Definitions) == 0 {
		return []Action{move}
	}
	return []Action{move, put}
}

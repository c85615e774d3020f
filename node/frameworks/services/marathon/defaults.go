package marathon

import (
	"maps"
	"net/http"
	"slices"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
)

// isFromRequest reports whether a definition was parsed from the request. Scaling, restarts and rollbacks reuse a stored
// definition, which must stay as it is.
func isFromRequest(a *definition.App) bool {
	return a != nil && a.Version == "" && a.VersionInfo == definition.VersionInfo{}
}

// stopsOrStarts reports whether a client has sent a stored definition back only to stop or start it, as Compose does.
func stopsOrStarts(old, next *definition.App) bool {
	return old != nil && (old.Instances == 0) != (next.Instances == 0) && old.SameRunSpec(next)
}

// applyGroupDefaults completes the new definitions in c, and returns warnings.
func (a *API) applyGroupDefaults(r *http.Request, s *services.Scheduler, c services.Change) (warnings []string) {
	home := definition.Home(a.grant(r).Group)
	for _, id := range slices.Sorted(maps.Keys(c)) {
		if isFromRequest(c[id]) && !stopsOrStarts(s.App(id), c[id]) {
			defaults := placement.GroupDefaults{Policy: s.Policy(), Home: home, Path: id, Previous: s.App(id)}
			var more []string
			c[id], more = defaults.Apply(c[id])
			warnings = append(warnings, more...)
		}
	}
	return warnings
}

// followMovedTags makes the new definitions in c deploy the images that were last pushed under their tags.
func followMovedTags(s *services.Scheduler, c services.Change) {
	for _, id := range slices.Sorted(maps.Keys(c)) {
		if isFromRequest(c[id]) && len(s.MovedTags(c[id])) > 0 {
			c[id] = services.WithRestart(c[id])
		}
	}
}

// withBridgePorts turns the port definitions of an app that names no network into port mappings, if the caller's group
// may not use the host network. The tasks listen on the same ports, and get them in the same variables. It returns raw
// if that is not possible, and leaves any error to the parser and the group's policy.
func withBridgePorts(s *services.Scheduler, callerGroup, id string, raw map[string]any) map[string]any {
	if callerGroup == "" || definition.IsPod(raw) || !s.Policy().Directory().DefaultsToBridge(id, false, false) {
		return raw
	}
	if old := s.App(id); old != nil && old.NetworkMode() == definition.HostNetwork {
		return raw
	}
	fields, err := definition.FieldsOf(raw)
	if err != nil || fields["networks"] != nil || fields["portDefinitions"] == nil {
		return raw
	}
	app, err := fields.DecodeStored()
	if err != nil || len(app.PortDefinitions) == 0 || objectAt(fields, "container")["portMappings"] != nil {
		return raw
	}

	var mappings []definition.PortMapping
	for _, p := range app.PortDefinitions {
		if p.Port != 0 && !app.RequirePorts {
			return raw // a mapping cannot give clients another port than the one that the task listens on
		}
		mappings = append(mappings,
			definition.PortMapping{ContainerPort: p.Port, Protocol: p.Protocol, Name: p.Name, Labels: p.Labels})
	}
	objectAt(fields, "container")["portMappings"] = mappings
	delete(fields, "portDefinitions")
	delete(fields, "requirePorts")

	for name, value := range placement.FixedPortVariables(app) {
		if env := objectAt(fields, "env"); env[name] == nil {
			env[name] = value
		}
	}
	return fields
}

// objectAt returns a field that holds an object, and adds it if it is missing.
func objectAt(fields definition.Fields, name string) map[string]any {
	object, ok := fields[name].(map[string]any)
	if !ok {
		object = map[string]any{}
		fields[name] = object
	}
	return object
}

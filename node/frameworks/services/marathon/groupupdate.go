package marathon

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
)

// maxFieldErrors limits how many invalid fields one response reports.
const maxFieldErrors = 100

// updateBuilder combines definitions of groups and services into one update.
//
// Fields that a group's definition omits stay unchanged. If the definition has an "apps" or "groups" list, existing
// members that are not in the list are deleted. Existing pods that are not in the "pods" list are kept, because
// Marathon ignores that list. Marathon: raml/GroupConversion.scala.
type updateBuilder struct {
	s        *services.Scheduler
	services services.Change
	groups   services.GroupChange
	errs     definition.Errors

	callerGroup string // see withBridgePorts

	// These apps and groups will be deleted unless the request defines them. A group is also kept if the request
	// defines one of its members.
	obsoleteApps, obsoleteGroups []string
}

func newUpdateBuilder(s *services.Scheduler) *updateBuilder {
	return &updateBuilder{s: s, services: services.Change{}, groups: services.GroupChange{}}
}

// IsGroup reports whether a definition describes a group.
func IsGroup(raw map[string]any) bool {
	return raw["apps"] != nil || raw["groups"] != nil || raw["pods"] != nil
}

// update returns the combined update, or the validation errors of all definitions.
func (b *updateBuilder) update() (services.Update, error) {
	if len(b.errs) > 0 {
		return services.Update{}, b.errs
	}
	defined := map[string]bool{}
	mark := func(id string) {
		for ; !defined[id]; id = services.Parent(id) {
			defined[id] = true
		}
	}
	for id := range b.services {
		mark(services.Parent(id))
	}
	for id := range b.groups {
		mark(id)
	}
	for _, id := range b.obsoleteApps {
		if b.services[id] == nil {
			b.services[id] = nil
		}
	}
	for _, id := range b.obsoleteGroups {
		if defined[id] {
			continue
		}
		members, subgroups := b.s.GroupMembers(id)
		for _, member := range members {
			b.services[member] = nil
		}
		for _, group := range append(subgroups, id) {
			b.groups[group] = nil
		}
	}
	return services.Update{Services: b.services, Groups: b.groups}, nil
}

// scaleGroup multiplies the instances of all services below a group, rounding up.
func (b *updateBuilder) scaleGroup(id string, scaleBy any) {
	factor, ok := scaleBy.(float64)
	if !ok || factor < 0 {
		b.fail("/scaleBy", "got %.40s, expected a number from 0", fmt.Sprint(scaleBy))
		return
	}
	members, _ := b.s.GroupMembers(id)
	for _, member := range members {
		old := b.s.App(member)
		next, err := old.Scaled(math.Ceil(float64(old.Instances) * factor))
		if err != nil {
			b.fail("/scaleBy", "cannot scale %s by %v: %v", member, factor, err)
			continue
		}
		b.services[member] = next
	}
}

// addGroup adds a group and all its members to the update. The argument path is the group's position in the request,
// and is used in error messages.
func (b *updateBuilder) addGroup(path, id string, raw map[string]any) {
	if _, exists := b.s.Group(id); !exists {
		if reason := definition.CheckGroupID(id); reason != "" {
			b.fail(path+"/id", "%s", reason)
			return
		}
	}
	if b.groups[id] != nil {
		b.fail(path+"/id", "the group %s is defined twice", id)
		return
	}
	if raw["scaleBy"] != nil {
		b.fail(path+"/scaleBy", "can only be combined with the id, in a request for that group")
	}
	b.groups[id] = b.properties(path, id, raw)
	for _, child := range b.s.Children(id) {
		if old := b.s.App(child); raw["apps"] != nil && old != nil && old.Pod == nil {
			b.obsoleteApps = append(b.obsoleteApps, child)
		}
		if _, exists := b.s.Group(child); raw["groups"] != nil && exists {
			b.obsoleteGroups = append(b.obsoleteGroups, child)
		}
	}
	for _, kind := range []string{"apps", "pods", "groups"} {
		for n, member := range b.list(path, raw, kind) {
			b.addMember(fmt.Sprintf("%s/%s(%d)", path, kind, n), id, kind, member)
		}
	}
}

// properties returns a group's current properties, with the values set in the definition raw applied.
func (b *updateBuilder) properties(path, id string, raw map[string]any) *services.Group {
	g, exists := b.s.Group(id)
	if raw["dependencies"] != nil {
		g.Dependencies = nil
	}
	for n, value := range b.list(path, raw, "dependencies") {
		name, _ := value.(string)
		if name == "" {
			b.fail(fmt.Sprintf("%s/dependencies(%d)", path, n), "expecting the ID of a service or group")
		}
		g.Dependencies = append(g.Dependencies, definition.Path(name, id+"/"))
	}
	switch enforce, ok := raw["enforceRole"].(bool); {
	case raw["enforceRole"] == nil:
	case !ok:
		b.fail(path+"/enforceRole", "expecting true or false")
	case enforce && !isTopLevel(id):
		b.fail(path+"/enforceRole", "enforceRole can only be set for top-level groups, and %s is not top-level", id)
	case exists && enforce != g.EnforceRole && changesServices(raw):
		b.fail(path+"/enforceRole", "enforceRole cannot be modified in a request that adds, removes or modifies "+
			"services; please make these changes in separate requests.")
	default:
		g.EnforceRole = enforce
	}
	return &g
}

// changesServices reports whether a group's definition contains a list of apps, either directly or in a subgroup.
func changesServices(raw map[string]any) bool {
	subgroups, _ := raw["groups"].([]any)
	return raw["apps"] != nil || slices.ContainsFunc(subgroups, func(g any) bool {
		subgroup, _ := g.(map[string]any)
		return changesServices(subgroup)
	})
}

// list returns the elements of an optional field, which must be an array.
func (b *updateBuilder) list(path string, raw map[string]any, field string) []any {
	list, ok := raw[field].([]any)
	if !ok && raw[field] != nil {
		b.fail(path+"/"+field, "expecting an array")
	}
	return list
}

// addMember adds one entry of a group's apps, pods or groups.
func (b *updateBuilder) addMember(path, group, kind string, member any) {
	raw, ok := member.(map[string]any)
	if !ok {
		b.fail(path, "expecting an object")
		return
	}
	// The member is a pod status as returned by GET, which holds the definition in "spec".
	if spec, ok := raw["spec"].(map[string]any); ok && kind == "pods" {
		raw = spec
	}
	name, _ := raw["id"].(string)
	id := definition.Path(name, group+"/")
	switch {
	case name == "":
		b.fail(path+"/id", "must be a string that is not empty")
	case id == group || !services.Within(id, group):
		b.fail(path+"/id", "Identifier is not child of '%s': %.300q", group, name)
	case kind == "groups":
		b.addGroup(path, id, raw)
	default:
		raw["id"] = id
		b.addService(path, id, raw, kind == "pods" || definition.IsPod(raw))
	}
}

func (b *updateBuilder) addService(path, id string, raw map[string]any, pod bool) {
	if isPod(b.s.App(id)) && !pod {
		b.fail(path+"/id", "Applications and Pods may not share the same id: %s is a pod", id)
		return
	}
	next, err := parseService(b.s, withBridgePorts(b.s, b.callerGroup, id, raw), pod)
	if err == nil {
		b.setService(path, id, next)
		return
	}
	fields, ok := errors.AsType[definition.Errors](err)
	if !ok {
		b.fail(path, "%v", err)
	}
	for _, f := range fields {
		if len(b.errs) < maxFieldErrors {
			b.errs = append(b.errs, definition.FieldError{Path: path + strings.TrimSuffix(f.Path, "/"), Errors: f.Errors})
		}
	}
}

func (b *updateBuilder) setService(path, id string, next *definition.App) {
	if b.services[id] != nil {
		b.fail(path+"/id", "the service %s is defined twice", id)
	}
	b.services[id] = next
}

func (b *updateBuilder) fail(path, format string, args ...any) {
	if len(b.errs) < maxFieldErrors {
		b.errs = append(b.errs, invalid(path, format, args...)...)
	}
}

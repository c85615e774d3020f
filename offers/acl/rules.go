package acl

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/offers/mesos"
)

// Rules is a set of ACLs. For each action, the first matching rule decides. A nil *Rules allows everything.
// Mesos: src/authorizer/local/authorizer.cpp.
type Rules struct {
	Permissive bool // allow requests that match no rule
	Whole      bool // true if any rule uses an action that was added after muster's first release
	Of         map[Action][]Rule
	Users      Users `json:"-"` // principals that have a role instead of rules; may be nil
}

// allowsByDefault reports whether an action is allowed when no rule matches.
//
// The first release had no ACLs for most reads or for container calls, and allowed them to every authenticated client.
// For compatibility, these actions stay allowed as long as the rules use only actions that the first release supported.
func (r *Rules) allowsByDefault(do Action) bool {
	return r.Permissive || !r.Whole && !firstReleaseActions[do]
}

// Rule allows or denies an action for some principals and objects.
type Rule struct{ Principals, Objects Entity }

// Entity is a set of principals or objects: the listed values, any, or none.
type Entity struct {
	Type   string   `json:"type"` // SOME, ANY or NONE [SOME]
	Values []string `json:"values"`
}

// Parse parses ACLs in Mesos's JSON format. It rejects unknown actions and fields, because an ACL that was silently
// ignored would protect nothing.
func Parse(text []byte) (*Rules, error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(text, &fields); err != nil {
		return nil, fmt.Errorf("ACLs: %w", err)
	}
	r := &Rules{Permissive: true, Of: map[Action][]Rule{}}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if name == "permissive" {
			if err := json.Unmarshal(fields[name], &r.Permissive); err != nil {
				return nil, fmt.Errorf("ACLs: permissive: %w", err)
			}
			continue
		}
		do := cmp.Or(deprecatedNames[name], Action(name))
		kind, known := actions[do]
		if !known {
			return nil, fmt.Errorf("ACLs: %s: unknown ACL name", name)
		}
		var list []map[string]Entity
		if err := json.Unmarshal(fields[name], &list); err != nil {
			return nil, fmt.Errorf("ACLs: %s: %w", name, err)
		}
		for i, entities := range list {
			principals, named := entities["principals"]
			objects, complete := entities[kind.objects]
			if !named || !complete || len(entities) != 2 || !principals.valid() || !objects.valid() {
				return nil, fmt.Errorf("ACLs: %s[%d]: expecting 'principals' and '%s', each with 'values' or a 'type' ANY or NONE", name, i, kind.objects)
			}
			if err := checkEnforceable(do, objects); err != nil {
				return nil, fmt.Errorf("ACLs: %s[%d]: %s: %w", name, i, kind.objects, err)
			}
			r.Of[do] = append(r.Of[do], Rule{principals, objects})
			r.Whole = r.Whole || !firstReleaseActions[do]
		}
	}
	return r, nil
}

// checkEnforceable rejects a rule that would have no effect.
func checkEnforceable(do Action, objects Entity) error {
	if do == registerAgents && objects.Type == "NONE" {
		return errors.New("agents register as cluster members, which is controlled by join tokens and node roles")
	}
	if do == GetEndpoints && objects.some() {
		for _, path := range objects.Values {
			if !slices.Contains(endpoints, path) {
				return fmt.Errorf("%q is not an authorizable path; valid paths: %s", path, strings.Join(endpoints, ", "))
			}
		}
	}
	return nil
}

func (e Entity) valid() bool {
	return e.some() && len(e.Values) > 0 || e.Type == "ANY" || e.Type == "NONE"
}

func (e Entity) some() bool { return e.Type == "" || e.Type == "SOME" }

// matches reports whether the entity includes the given value. An empty value is unspecified, and matches only entities
// of type ANY or NONE.
func (e Entity) matches(value string) bool {
	return !e.some() || value != "" && slices.ContainsFunc(e.Values, func(v string) bool {
		above, below := strings.CutSuffix(v, "/%") // "role/%" matches all descendants of the role
		return v == value || below && strings.HasPrefix(value, above+"/")
	})
}

// Authorize checks that the principal may perform the action on each of the objects. The error names the ACL and the
// first object that is denied. If no objects are given, the ACLs must allow the action regardless of the object.
func (r *Rules) Authorize(principal string, do Action, objects ...string) error {
	if len(objects) == 0 && !r.Allows(principal, do, "") {
		return mesos.Errorf("Principal '%s' is not authorized to %s (%s)", principal, actions[do].text, r.source(principal, do))
	}
	for _, o := range objects {
		if !r.Allows(principal, do, o) {
			return mesos.Errorf("Principal '%s' is not authorized to %s '%s' (%s)", principal, actions[do].text, o, r.source(principal, do))
		}
	}
	return nil
}

// source names the role or the ACL that decides whether a principal may perform an action, for error messages.
func (r *Rules) source(principal string, do Action) string {
	if g, isUser := r.Grant(principal); isUser {
		return "role: " + g.String()
	}
	return "ACL " + string(do)
}

// Restricts reports whether any rule, or the default, can deny an action.
func (r *Rules) Restricts(do Action) bool {
	return r != nil && (len(r.Of[do]) > 0 || !r.allowsByDefault(do))
}

// Allows reports whether a principal may perform an action on an object. An empty principal is an anonymous client. An
// empty object is unspecified, and matches only rules whose objects are ANY or NONE.
func (r *Rules) Allows(principal string, do Action, object string) bool {
	if r == nil || principal == BuiltInPrincipal {
		return true
	}
	if g, isUser := r.Grant(principal); isUser {
		return g.allows(principal, do, object)
	}
	if principal == "" && viewerActions[do] == 0 && r.Users != nil && r.Users.HasUsers() {
		return false // the request came through a node that does not know yet that the cluster has users
	}
	for _, rule := range r.Of[do] {
		if rule.Principals.matches(principal) && rule.Objects.matches(object) {
			return rule.Principals.Type != "NONE" && rule.Objects.Type != "NONE"
		}
	}
	return r.allowsByDefault(do)
}

// AllowsSome reports whether a principal may perform an action on at least one object.
func (r *Rules) AllowsSome(principal string, do Action) bool {
	if r.Allows(principal, do, "") {
		return true
	}
	allowed := func(object string) bool { return r.Allows(principal, do, object) }
	return slices.ContainsFunc(r.Of[do], func(rule Rule) bool { return slices.ContainsFunc(rule.Objects.Values, allowed) })
}

// AllowsAll reports whether a principal may perform an action on every object.
func (r *Rules) AllowsAll(principal string, do Action) bool {
	if r == nil {
		return true
	}
	if g, isUser := r.Grant(principal); isUser {
		return g.Group == "" && g.allows(principal, do, "")
	}
	for _, rule := range r.Of[do] {
		if rule.Principals.matches(principal) {
			return rule.Principals.Type != "NONE" && rule.Objects.Type == "ANY"
		}
	}
	return r.allowsByDefault(do)
}

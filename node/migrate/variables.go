package migrate

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"muster/node/users"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/registry"
)

// VariablesStayWithUsers reports whether a leader of 0.7.0 may still take over, and would then look for the variables of
// a group's users only under their own names. It does so in a cluster from before edition060.
func VariablesStayWithUsers(s *registry.State) bool {
	if s.UpgradeFinished() {
		return false
	}
	_, last := editionsOf(s)
	return last < edition060
}

// recordVariableOwners stores the groups in which each user keeps its own variables, instead of getting the group's.
// The variables are not moved, because those of two users may have the same names.
func recordVariableOwners(s *registry.State) (entries []*registry.Entry) {
	const store = "variable-owners"
	if !VariablesStayWithUsers(s) {
		return nil
	}
	grants := acl.Grants{}.With(s.Entries(acl.UsersStore))
	for _, owner := range slices.Sorted(maps.Keys(s.VariableBytes())) {
		var recorded []string
		if value := s.Entry(store, owner); value != nil && json.Unmarshal(value, &recorded) != nil {
			continue
		}
		groups := slices.Concat(recorded, groupsOfUsers(grants, owner))
		if users.IsExternal(owner) {
			groups = slices.Concat(groups, groupsOfRules(grants, owner), groupsOfFrameworks(s, owner))
		}
		groups = slices.DeleteFunc(groups, func(group string) bool { return group == "" })
		groups = slices.Compact(slices.Sorted(slices.Values(groups)))
		if !slices.Equal(groups, recorded) {
			value, _ := json.Marshal(groups) // cannot fail for strings
			entries = append(entries, put(store, owner, value))
		}
	}
	return entries
}

// groupsOfUsers returns the groups of a person's stored users.
func groupsOfUsers(grants acl.Grants, person string) (groups []string) {
	for name, g := range grants {
		if users.PersonOf(name) == person {
			groups = append(groups, g.Group)
		}
	}
	return groups
}

// groupsOfRules returns the groups to which a single sign-on user may log in. Its entry is deleted a day after a login,
// and only the provider knows which rules admit a person. The user of a CI job has the name of its rule.
func groupsOfRules(grants acl.Grants, user string) (groups []string) {
	ownRule := users.RuleEntryOf(user)
	if g, found := grants[ownRule]; found {
		return []string{g.Group}
	}
	rulePrefix := users.RuleEntryOf(users.ProviderOf(user) + "+")
	for name, g := range grants {
		if strings.HasPrefix(name, rulePrefix) {
			groups = append(groups, g.Group)
		}
	}
	return groups
}

// groupsOfFrameworks returns the groups in which a person has run frameworks.
func groupsOfFrameworks(s *registry.State, person string) (groups []string) {
	add := func(info *mesos.FrameworkInfo) {
		if users.PersonOf(info.GetPrincipal()) == person {
			groups = append(groups, acl.GroupOf(info))
		}
	}
	for _, f := range s.Frameworks() {
		add(f.GetInfo())
	}
	for _, f := range s.CompletedFrameworks() {
		add(f.GetInfo())
	}
	return groups
}

package variables

import (
	"context"
	"maps"
	"slices"
	"strings"

	"muster/node/feature"
	"muster/node/users"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/registry"
)

// groupPrefix and a group's ID replace the principal in the keys of the group's variables. No principal's name begins
// with it, because HTTP Basic credentials allow no colon.
const groupPrefix = "group:"

// Owners decides to whom variables belong: to the caller's group if it has one, and otherwise to the caller.
// All users of a person count as one caller, because the order of the logins decides which name each of them gets.
//
// Earlier clusters store all variables by principal. Those of a group's users are never merged, because they may have
// the same names. A user therefore keeps using its own for as long as it has any, and stays in the same group.
type Owners struct {
	terms     *feature.Terms
	acls      *acl.Rules
	hasGroups func() bool // the cluster has the default versions.GroupVariables
	isCIUser  func(name string) bool
	earlier   *feature.Table[[]string] // each person's groups when the cluster adopted that default
}

// NewOwners returns the Owners of a cluster. hasGroups reports whether groups own variables, and isCIUser
// whether a user's provider serves CI.
func NewOwners(terms *feature.Terms, acls *acl.Rules, hasGroups func() bool, isCIUser func(string) bool) *Owners {
	return &Owners{terms, acls, hasGroups, isCIUser, feature.NewTable[[]string](terms, "variable-owners")}
}

// RecordUsers adds the users' groups to the batch in which the cluster adopts the default. It includes the users
// without variables, who may store one before the batch is committed, and removed users, who may return.
func (o *Owners) RecordUsers(b *feature.Batch) {
	known := o.currentGroups()
	o.addFrameworkGroups(known)
	for person, groups := range known {
		if groups = slices.DeleteFunc(groups, func(g string) bool { return g == "" }); len(groups) > 0 {
			o.earlier.In(b).Put(person, slices.Compact(slices.Sorted(slices.Values(groups))))
		}
	}
}

// Unassigned returns the single sign-on users who have variables, but whose current groups are unknown. Unless they log
// in before the cluster adopts the default, they reach those variables only in the groups of their frameworks.
func (o *Owners) Unassigned() []string {
	known := o.currentGroups()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(o.sizes())), func(owner string) bool {
		return !users.IsExternal(owner) || known[owner] != nil
	})
}

// currentGroups returns the groups of each person's users, with "" for a user without one. The entry of a single
// sign-on user is deleted a day after its login. The user of a CI job then has the group of the rule with its name.
func (o *Owners) currentGroups() map[string][]string {
	var grants acl.Grants
	o.terms.Read(func(s *registry.State) { grants = acl.Grants{}.With(s.Entries(acl.UsersStore)) })
	groups := map[string][]string{}
	for name, g := range grants {
		groups[users.PersonOf(name)] = append(groups[users.PersonOf(name)], g.Group)
	}
	for owner := range o.sizes() {
		if g, found := grants[users.RuleEntryOf(owner)]; found && groups[owner] == nil && o.isCIUser(owner) {
			groups[owner] = []string{g.Group}
		}
	}
	return groups
}

// addFrameworkGroups adds the groups in which the single sign-on users with variables have run frameworks.
func (o *Owners) addFrameworkGroups(groups map[string][]string) {
	sizes := o.sizes()
	add := func(info *mesos.FrameworkInfo) {
		if person := users.PersonOf(info.GetPrincipal()); users.IsExternal(person) && sizes[person] > 0 {
			groups[person] = append(groups[person], acl.GroupOf(info))
		}
	}
	o.terms.Read(func(s *registry.State) {
		for _, f := range s.Frameworks() {
			add(f.GetInfo())
		}
		for _, f := range s.CompletedFrameworks() {
			add(f.GetInfo())
		}
	})
}

// deleteUnusedRecord deletes the earlier groups of an owner without variables. It must precede each write from outside
// of a group. Otherwise the new variable would become visible in those groups, and hide the groups' own variables.
func (o *Owners) deleteUnusedRecord(ctx context.Context, owner string) error {
	if _, found, err := o.earlier.Get(owner); err != nil || !found || o.sizes()[owner] > 0 {
		return err
	}
	return o.earlier.Update(ctx, func(tx *feature.Tx[[]string]) error {
		tx.Delete(owner)
		return nil
	})
}

// of returns the name under which a principal's variables are stored.
func (o *Owners) of(principal string) (string, error) {
	g, _ := o.acls.Grant(principal) // other principals have no group
	return o.ownerIn(g.Group, users.PersonOf(principal))
}

// ownerIn returns the name under which a person's variables are stored while the person is in a group, or in none.
func (o *Owners) ownerIn(group, person string) (string, error) {
	if group == "" || !o.hasGroups() {
		return person, nil
	}
	earlier, _, err := o.earlier.Get(person)
	if err != nil {
		return "", err
	}
	if slices.Contains(earlier, group) && o.sizes()[person] > 0 {
		return person, nil
	}
	return groupPrefix + group, nil
}

// InaccessibleBytes returns the size of a user's own variables if the user cannot reach them with a new grant, and
// otherwise 0. The grant of a removed user is empty.
func (o *Owners) InaccessibleBytes(name string, g acl.Grant) (int64, error) {
	person := users.PersonOf(name)
	if owner, err := o.ownerIn(g.Group, person); err != nil || g.Role != "" && owner == person {
		return 0, err
	}
	return o.sizes()[person], nil
}

// sizes returns the size of each owner's variables.
func (o *Owners) sizes() (sizes map[string]int64) {
	o.terms.Read(func(s *registry.State) { sizes = s.VariableBytes() })
	return sizes
}

// groupOf returns the group to which an owner's variables count, or "".
func (o *Owners) groupOf(owner string) string {
	if group, ok := strings.CutPrefix(owner, groupPrefix); ok {
		return group
	}
	g, _ := o.acls.Grant(owner)
	return g.Group
}

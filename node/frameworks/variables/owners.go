package variables

import (
	"strings"

	"muster/node/leader"
	"muster/node/users"
	"muster/offers/acl"
	"muster/offers/registry"
	"muster/offers/registry/gate"
)

// groupPrefix and a group's ID replace the principal in the keys of the group's variables. No principal's name begins
// with it, because HTTP Basic credentials allow no colon.
const groupPrefix = "group:"

// unknownGroup is recorded for a single sign-on user whose variables cannot be assigned to one group, because its entry
// has expired or its person is logged in to several groups.
const unknownGroup = "*"

// Owners decides to whom variables belong: to the caller's group if it has one, and otherwise to the caller.
// All users of a person count as one caller, because the order of the logins decides which name each of them gets.
//
// Earlier clusters store all variables by principal. Those of a group's users are never merged, because they may have
// the same names. A user therefore keeps using its own for as long as it has any, and stays in the same group.
type Owners struct {
	terms     *leader.Terms
	acls      *acl.Rules
	hasGroups func() bool           // the cluster has the default versions.GroupVariables
	earlier   *leader.Table[string] // each user's group when the cluster adopted that default
}

// NewOwners returns the Owners of a cluster. hasGroups reports whether groups own variables.
func NewOwners(terms *leader.Terms, acls *acl.Rules, hasGroups func() bool) *Owners {
	return &Owners{terms, acls, hasGroups, leader.NewTable[string](terms, "variable-owners", gate.V6)}
}

// RecordUsers adds the users' groups to the batch in which the cluster adopts the default. It includes the users
// without variables, who may store one before the batch is committed, and removed users, who may return.
func (o *Owners) RecordUsers(b *leader.Batch) {
	var entries map[string][]byte
	o.terms.Read(func(s *registry.State) { entries = s.Entries(acl.UsersStore) })
	groups := map[string]string{}
	for name, g := range (acl.Grants{}).With(entries) {
		switch person := users.PersonOf(name); {
		case g.Group == "", groups[person] == g.Group:
		case groups[person] == "":
			groups[person] = g.Group
		default:
			groups[person] = unknownGroup
		}
	}
	for name := range o.sizes() {
		if users.IsExternal(name) && entries[name] == nil {
			groups[name] = unknownGroup
		}
	}
	for name, group := range groups {
		o.earlier.In(b).Put(name, group)
	}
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
	if (earlier == group || earlier == unknownGroup) && o.sizes()[person] > 0 {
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

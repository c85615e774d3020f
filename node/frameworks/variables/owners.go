package variables

import (
	"context"
	"slices"
	"strings"

	"muster/node/feature"
	"muster/node/users"
	"muster/offers/acl"
	"muster/offers/registry"
)

// groupPrefix and a group's ID replace the principal in the keys of the group's variables. No principal's name begins
// with it, because HTTP Basic credentials allow no colon.
const groupPrefix = "group:"

// Owners decides to whom variables belong: to the caller's group if it has one, and otherwise to the caller.
// All users of a person count as one caller, because the order of the logins decides which name each of them gets.
//
// A user of a group can have variables of its own, if they are from before the groups owned them. They are never merged
// with the group's, because they may have the same names. The user keeps using them for as long as it has any, in the
// groups that are recorded for it.
type Owners struct {
	terms    *feature.Terms
	acls     *acl.Rules
	recorded *feature.Table[[]string] // the groups in which each person has its own variables

	// stayWithUsers reports whether a leader of 0.7.0 may take over that does not look for a group's variables.
	stayWithUsers func(*registry.State) bool
}

// NewOwners returns the Owners of a cluster. See migrate.VariablesStayWithUsers for stayWithUsers.
func NewOwners(terms *feature.Terms, acls *acl.Rules, stayWithUsers func(*registry.State) bool) *Owners {
	return &Owners{terms, acls, feature.NewTable[[]string](terms, "variable-owners"), stayWithUsers}
}

// deleteUnusedRecord deletes the recorded groups of an owner without variables. It must precede each write from outside
// of a group. Otherwise the new variable would become visible in those groups, and hide the groups' own variables.
func (o *Owners) deleteUnusedRecord(ctx context.Context, owner string) error {
	if _, found, err := o.recorded.Get(owner); err != nil || !found || o.sizes()[owner] > 0 {
		return err
	}
	return o.recorded.Update(ctx, func(tx *feature.Tx[[]string]) error {
		tx.Delete(owner)
		return nil
	})
}

// of returns the name under which a principal's variables are stored.
func (o *Owners) of(ctx context.Context, principal string) (string, error) {
	g, _ := o.acls.Grant(principal) // other principals have no group
	person := users.PersonOf(principal)

	var stayWithUsers bool
	o.terms.Read(func(s *registry.State) { stayWithUsers = o.stayWithUsers(s) })
	if stayWithUsers && g.Group != "" {
		return person, o.recordGroup(ctx, person, g.Group)
	}
	return o.ownerIn(g.Group, person)
}

// recordGroup lets a person keep the variables that it uses in a group once the upgrade from 0.7.0 is finished.
func (o *Owners) recordGroup(ctx context.Context, person, group string) error {
	return o.recorded.UpdateRecord(ctx, person, func(groups *[]string) {
		*groups = slices.Compact(slices.Sorted(slices.Values(append(*groups, group))))
	})
}

// ownerIn returns the name under which a person's variables are stored while the person is in a group, or in none.
func (o *Owners) ownerIn(group, person string) (string, error) {
	if group == "" {
		return person, nil
	}
	groups, _, err := o.recorded.Get(person)
	if err != nil {
		return "", err
	}
	if slices.Contains(groups, group) && o.sizes()[person] > 0 {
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

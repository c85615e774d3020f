package users

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"muster/node/feature"
	"muster/node/limits"
	"muster/offers/acl"
	"muster/offers/registry"
)

var maxUsers, maxTokensPerUser = int(limits.Users.Total), int(limits.Tokens.Share)

const (
	maxRemoved = 100 // removed users that are remembered

	// MaxEncoded is the size limit of the local users in an encoded table, in bytes.
	MaxEncoded = limits.MaxUserData
)

var errLastUser = errors.New("is the last user")

// Policy holds the checks that depend on the rest of the cluster.
type Policy interface {
	// InFile reports whether the leader's credentials file lists a principal.
	InFile(name string) bool
	// CheckFirst returns an error if the first user cannot be added now.
	CheckFirst(ctx context.Context, force bool) error
}

// Store reads and changes users on the leader.
type Store struct {
	table  *feature.Table[User]
	policy Policy

	terms       feature.TermSource
	issued      *feature.Table[Credential] // join tokens and kubeconfigs; changed only within an update of table
	tokenPolicy *feature.Table[TokenPolicy]
	sources     []func() []Credential

	replacements feature.MemberLimit // by user; every node fetches all users after each one
}

// NewStore returns the Store of the users in the replicated state.
func NewStore(terms feature.TermSource, policy Policy) *Store {
	return &Store{
		table: feature.NewTable[User](terms, acl.UsersStore), policy: policy, terms: terms,
		issued:       feature.NewTable[Credential](terms, issuedStore),
		tokenPolicy:  feature.NewTable[TokenPolicy](terms, "token-policy"),
		replacements: feature.MemberLimit{Interval: time.Minute, Burst: 10},
	}
}

// all is the decoded contents of the store, including removed users, by name.
type all map[string]User

// sorted returns the current local users, or the removed ones, by name.
func (a all) sorted(removed bool) []User {
	out := []User{}
	for _, name := range slices.Sorted(maps.Keys(a)) {
		if (a[name].Role == "") == removed && !IsExternal(name) {
			out = append(out, a[name])
		}
	}
	return out
}

func (a all) hasAdmin() bool {
	return slices.ContainsFunc(a.sorted(false), func(u User) bool { return u.Role == acl.Admin })
}

func (a all) find(name string) (User, error) {
	if a[name].Role == "" || isRuleEntry(name) {
		return User{}, notFound("user %.80q does not exist", name)
	}
	return a[name], nil
}

// change calls edit with all users, and commits the differences. It first revokes the join tokens of each local admin
// that loses the role, so that repeating an interrupted change completes it.
func (s *Store) change(ctx context.Context, edit func(a all, now time.Time) error) error {
	return s.table.Update(ctx, func(tx *feature.Tx[User]) error {
		users, err := tx.List()
		if err != nil {
			return err
		}
		_, secured := users[registry.SecuredKey]
		delete(users, registry.SecuredKey)
		hadAdmin, previous := all(users).hasAdmin(), maps.Clone(users)
		err = edit(users, time.Now().UTC().Truncate(time.Millisecond))
		if secured && (errors.Is(err, errLastUser) || err == nil && hadAdmin && !all(users).hasAdmin()) {
			return invalid("a secured cluster needs an admin: first add another with `muster user add NAME --role admin`")
		}
		if err != nil {
			return err
		}
		before := tx.Encoded()
		for name := range before {
			if name != registry.SecuredKey {
				tx.Delete(name)
			}
		}
		for name, u := range users {
			tx.Put(name, u)
		}
		if size := localSize(tx.Encoded()); size > MaxEncoded && size > localSize(before) {
			return invalid("the users and tokens would exceed %d bytes: revoke unused tokens", MaxEncoded)
		}
		for name, u := range previous {
			if u.Role == acl.Admin && users[name].Role != acl.Admin && !IsExternal(name) { // its login may only have expired
				err = errors.Join(err, s.revokeJoinTokens(ctx, name))
			}
		}
		return err
	})
}

// List returns the users, without the hashes of their tokens.
func (s *Store) List() ([]User, error) {
	users, err := s.table.List()
	external := slices.DeleteFunc(all(users).external(), func(u User) bool { return u.Role == "" })
	list := append(all(users).sorted(false), external...)
	for _, u := range list {
		for i := range u.Tokens {
			u.Tokens[i].Hash = nil
		}
	}
	return list, err
}

// Add creates a user with one token.
func (s *Store) Add(ctx context.Context, r AddRequest) (out IssuedToken, err error) {
	if err := cmp.Or(checkName(r.Name), checkGrant(r.Grant)); err != nil {
		return out, err
	}
	err = s.change(ctx, func(a all, now time.Time) error {
		if err := a.checkIssuer(r.Caller); err != nil {
			return err
		}
		count := len(a.sorted(false))
		switch {
		case a[r.Name].Role != "":
			return invalid("user %q already exists: change it with `muster user set`", r.Name)
		case count >= maxUsers:
			return invalid("the cluster already has the maximum of %d users", maxUsers)
		case count == 0:
			if err := s.policy.CheckFirst(ctx, r.Force); err != nil {
				return invalid("%v", err)
			}
		}
		a[r.Name] = User{Name: r.Name, Grant: r.Grant, Created: now, AddedBy: r.Caller.Name}
		out, err = s.issueToken(a, r.Name, now, r.TokenRequest)
		out.First = count == 0
		return err
	})
	return out, err
}

// Set changes a user's role and group.
func (s *Store) Set(ctx context.Context, name string, g acl.Grant) error {
	if err := cmp.Or(checkLocal(name), checkGrant(g)); err != nil {
		return err
	}
	return s.change(ctx, func(a all, _ time.Time) error {
		u, err := a.find(name)
		u.Grant = g
		a[name] = u
		return err
	})
}

// Remove deletes a user and its tokens, and any other users of the same person. Removing the last user requires force,
// because it disables authentication.
//
// The name is remembered without a role. Otherwise a request that was authenticated just before the removal would be
// authorized like one from a principal in the credentials file, which by default may do everything. The group is kept
// too, so that such a request stays limited to it.
func (s *Store) Remove(ctx context.Context, name string, force bool) error {
	return s.change(ctx, func(a all, now time.Time) error {
		if names := a.removePerson(name, now); len(names) > 0 {
			return s.revokeJoinTokens(ctx, names...)
		}
		if _, err := a.find(name); err != nil && IsExternal(name) {
			return notFound("%v: an account keeps the name of its first login, so check `muster user list`", err)
		} else if err != nil {
			return err
		}
		if len(a.sorted(false)) == 1 && !force {
			return invalid("%q %w, and without users the nodes no longer require credentials, "+
				"unless their settings do: add another user first, or use --force", name, errLastUser)
		}
		removed := a.sorted(true)
		slices.SortStableFunc(removed, func(x, y User) int { return y.Created.Compare(x.Created) })
		for _, old := range removed[min(len(removed), maxRemoved-1):] {
			delete(a, old.Name)
		}
		if a[name] = (User{Name: name, Group: a[name].Group, Created: now}); s.policy.InFile(name) {
			delete(a, name)
		}
		if len(a.sorted(false)) == 0 { // without users, the names are ordinary principals again
			for _, u := range a {
				a[u.Name] = User{Name: u.Name, Created: u.Created}
			}
		}
		return nil
	})
}

// CreateToken gives a user another token.
func (s *Store) CreateToken(ctx context.Context, name string, r TokenRequest) (out IssuedToken, err error) {
	err = s.change(ctx, func(a all, now time.Time) error {
		if err := a.checkIssuer(r.Caller); err != nil {
			return err
		}
		if out, err = s.issueToken(a, name, now, r); err != nil {
			return err
		}
		return s.checkExtension(a, r.Caller, out)
	})
	return out, err
}

// issue adds a token to a user, and deletes the user's expired tokens.
func (a all) issue(name string, now time.Time, r TokenRequest) (IssuedToken, error) {
	u, err := a.find(name)
	if err != nil {
		return IssuedToken{}, err
	}
	u.Tokens = slices.DeleteFunc(u.Tokens, func(t Token) bool { return t.Expired(now) })
	if len(u.Tokens) >= maxTokensPerUser {
		return IssuedToken{}, invalid("user %q already has the maximum of %d tokens: revoke one", name, maxTokensPerUser)
	}
	text, t, err := newToken(now, r)
	u.Tokens = append(u.Tokens, t)
	a[name] = u
	return IssuedToken{User: name, ID: t.ID, Token: text, Expires: t.Expires}, err
}

// RevokeToken deletes one of a user's tokens.
func (s *Store) RevokeToken(ctx context.Context, name, id string) error {
	return s.change(ctx, func(a all, _ time.Time) error {
		u, err := a.find(name)
		if err != nil {
			return err
		}
		at := u.indexOfToken(id)
		if at < 0 {
			return notFound("user %q has no token with the ID %.12q", name, id)
		}
		u.Tokens = slices.Delete(u.Tokens, at, at+1)
		a[name] = u
		return nil
	})
}

package users

import (
	"context"
	"slices"
	"strings"
	"time"
)

// extraUserSeparator joins a person's name and a rule. No name from a provider contains "=".
const extraUserSeparator = "+rule="

// PersonOf returns the name of the person to whom a user belongs.
//
// A user has one grant. A person who is logged in under several rules at once therefore has extra users, with names
// such as corp+ann+rule=bank. Any other name is returned unchanged.
func PersonOf(user string) string {
	person, _, _ := strings.Cut(user, extraUserSeparator)
	return person
}

// usersOfPerson returns the entries of an external user's person, including removed ones.
func (a all) usersOfPerson(name string) []User {
	return slices.DeleteFunc(a.external(), func(u User) bool { return PersonOf(u.Name) != PersonOf(name) })
}

func (a all) usersOfAccount(provider, subject string) []User {
	return slices.DeleteFunc(a.external(), func(u User) bool {
		return subject == "" || u.Origin.Provider != provider || u.Origin.Subject != subject
	})
}

// UsersOfAccount returns the users of a provider's account. Those that have expired or were removed have no role.
func (s *Store) UsersOfAccount(provider, subject string) ([]User, error) {
	users, err := s.table.List()
	return all(users).usersOfAccount(provider, subject), err
}

// nameFor returns the name of a login's user. That is the person's name, unless a rule in r.Keep has tokens or other
// credentials under it. A renamed account keeps its name, so that it cannot use up the limit.
func (s *Store) nameFor(a all, r SignIn) (string, error) {
	name := r.Origin.Provider + providerSeparator + r.Name
	if own := a.usersOfAccount(r.Origin.Provider, r.Origin.Subject); len(own) > 0 {
		name = PersonOf(own[0].Name)
	}
	u := a[name]
	if u.Origin == r.Origin || u.Origin.Subject != r.Origin.Subject || !slices.Contains(r.Keep, u.Origin.Rule) {
		return name, nil
	}
	issuers, err := s.listIssuers()
	if u.Role != "" || issuers[name] {
		name += extraUserSeparator + r.Origin.Rule
	}
	return name, err
}

// RevokeLogin revokes the API tokens and join tokens of one of a person's users, unless a login under another rule has
// since replaced it. Unlike Remove, it writes nothing if there are none.
func (s *Store) RevokeLogin(ctx context.Context, name string, from Origin) error {
	return s.change(ctx, func(a all, now time.Time) error {
		u := a[name]
		if u.Origin != from {
			return nil
		}
		if u.Role != "" {
			a.closeLogin(u, now)
		}
		return s.revokeJoinTokens(ctx, name)
	})
}

// removePerson removes all of a person's users, and returns their names. It includes those that have expired.
func (a all) removePerson(name string, now time.Time) (names []string) {
	for _, u := range a.usersOfPerson(name) {
		a.removeExternal(u, now)
		names = append(names, u.Name)
	}
	return names
}

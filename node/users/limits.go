package users

import (
	"slices"
	"time"

	"muster/node/limits"
	"muster/offers/acl"
	"muster/offers/registry"
)

// MeasureLimits adds the local users and their valid tokens.
func (s *Store) MeasureLimits(measured map[*limits.Limit]limits.Usage) error {
	users, err := s.List()
	users = slices.DeleteFunc(users, func(u User) bool { return IsExternal(u.Name) })
	s.terms.Current().Read(func(state *registry.State) {
		measured[limits.UserData] = limits.Usage{"": int64(localSize(state.Entries(acl.UsersStore)))}
	})
	measured[limits.Users], measured[limits.Tokens] = limits.Usage{"": int64(len(users))}, limits.Usage{}
	for _, u := range users {
		for _, t := range u.Tokens {
			if !t.Expired(time.Now()) {
				measured[limits.Tokens][u.Name]++
			}
		}
	}
	return err
}

package users

import (
	"time"

	"muster/node/limits"
	"muster/offers/acl"
	"muster/offers/registry"
)

// MeasureLimits adds the users, and the valid tokens of local users.
func (s *Store) MeasureLimits(measured map[*limits.Limit]limits.Usage) error {
	entries, err := s.table.List()
	users := all(entries).sorted(false)
	measured[limits.SSOUsers] = limits.Usage{"": int64(len(all(entries).external()))}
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

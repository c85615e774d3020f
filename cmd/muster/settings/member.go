package settings

import (
	"reflect"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"muster/node/config"
	"muster/offers/registry"
)

// UnappliedFlags returns the settings that a member has without the flags for keys. It also returns the keys whose
// flags would change those settings, except for the flags that the member has saved.
func UnappliedFlags(c *cobra.Command, keys []string) (current config.Config, unapplied []string, err error) {
	without := new(*c)
	without.ResetFlags()
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !slices.ContainsFunc(keys, func(key string) bool { return FlagName(key) == f.Name }) {
			without.Flags().AddFlag(f)
		}
	})
	if current, err = Read(without); err != nil {
		return current, nil, err
	}
	saved, err := readSaved(current)
	if err != nil {
		return current, nil, err
	}
	for _, s := range config.Settings() {
		f := c.Flags().Lookup(FlagName(s.Key))
		if !slices.Contains(keys, s.Key) || !f.Changed || f.Value.String() == saved[s.Key] {
			continue
		}
		changed := current
		if err := s.Set(&changed, f.Value.String()); err != nil {
			return current, nil, err
		}
		if !reflect.DeepEqual(changed, current) {
			unapplied = append(unapplied, s.Key)
		}
	}
	return current, unapplied, nil
}

// IsSaved reports whether a member has saved a setting with the given value.
func IsSaved(cfg config.Config, key, value string) (bool, error) {
	saved, err := readSaved(cfg)
	return saved[key] == value, err
}

// AllowVoting changes a member's saved role so that it no longer keeps the node from voting.
func AllowVoting(cfg config.Config) error {
	saved, err := readSaved(cfg)
	if err != nil || registry.MayVote(saved["role"]) {
		return err
	}
	if registry.RunsTasks(saved["role"]) {
		delete(saved, "role")
	} else {
		saved["role"] = registry.RoleVoter
	}
	return cfg.WriteSavedSettings(saved)
}

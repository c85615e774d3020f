package settings

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/net/http/httpproxy"

	"muster/node/config"
)

// Saved holds the settings that `muster init` or `muster join` got as flags, by key. They apply to the daemon too,
// which a service manager starts without flags.
type Saved map[string]string

// readSaved returns the node's saved settings. A user who may not read the node's identity gets none.
func readSaved(cfg config.Config) (Saved, error) {
	saved, err := cfg.ReadSavedSettings()
	if errors.Is(err, fs.ErrPermission) {
		return Saved{}, nil
	}
	return saved, err
}

// ToSave returns the node's saved settings, updated with the flags of c.
func ToSave(c *cobra.Command, cfg config.Config) (Saved, error) {
	saved, err := readSaved(cfg)
	if err != nil {
		return nil, err
	}
	for _, s := range config.Settings() {
		if f := c.Flags().Lookup(FlagName(s.Key)); f != nil && f.Changed && s.Key != "dir" {
			if saved[s.Key], err = resolvePath(s.Kind, f.Value.String()); err != nil {
				return nil, fmt.Errorf("--%s: %w", f.Name, err)
			}
		}
	}
	return saved, nil
}

// Require adds a setting. It returns an error if a flag, the environment or the configuration file would override it.
func (s Saved) Require(c *cobra.Command, key, value string) error {
	_, file, err := load(c, readFile)
	if err != nil {
		return err
	}
	given := []string{file[key], os.Getenv(variable(key))}
	if f := c.Flags().Lookup(FlagName(key)); f != nil {
		given = append(given, f.Value.String())
	}
	for _, other := range given {
		if other != "" && other != value {
			return fmt.Errorf("%s is set to %q: remove that setting, or change it to %q", key, other, value)
		}
	}
	s[key] = value
	return nil
}

// CheckServiceSettings returns an error if the settings for which c has flags would differ in a daemon that a service
// manager starts. That daemon has only the default configuration file and the saved settings.
func CheckServiceSettings(c *cobra.Command) error {
	for _, name := range []string{"config", "dir"} {
		if c.Flags().Changed(name) {
			return fmt.Errorf("the service does not get --%s: put the settings in %s instead", name, defaultFile)
		}
	}
	for _, s := range config.Settings() {
		switch f := c.Flags().Lookup(FlagName(s.Key)); {
		case f == nil:
		case f.Changed:
			if err := (Saved{}).Require(c, s.Key, f.Value.String()); err != nil {
				return err
			}
		case os.Getenv(variable(s.Key)) != "":
			return fmt.Errorf("the service does not get $%s: unset it, and set %s in %s if the daemon needs it",
				variable(s.Key), s.Key, defaultFile)
		}
	}
	return nil
}

// AddProxy adds the proxy that this process uses, because a service manager starts the daemon in another environment.
func (s Saved) AddProxy() {
	env := httpproxy.FromEnvironment()
	if s["http_proxy"] = env.HTTPSProxy; !strings.Contains(env.HTTPSProxy, "://") {
		s["http_proxy"] = "http://" + env.HTTPSProxy
	}
	if env.NoProxy != "" {
		s["no_proxy"] = env.NoProxy
	}
}

// UpdateSaved saves those of the flags for keys that c has, for a node that is already a member.
func UpdateSaved(c *cobra.Command, cfg config.Config, keys []string) error {
	given := Saved{}
	for _, key := range keys {
		if f := c.Flags().Lookup(FlagName(key)); f.Changed {
			given[key] = f.Value.String()
		}
	}
	if len(given) == 0 {
		return nil
	}
	saved, err := readSaved(cfg)
	if err != nil {
		return err
	}
	maps.Copy(saved, given)
	return saved.Write(cfg)
}

// resolvePath makes a value absolute if it is a path, because the daemon runs in another working directory.
func resolvePath(kind, value string) (string, error) {
	path, isPath := strings.CutPrefix(value, "file://")
	switch kind {
	case "file", "dir":
		isPath = true
	case "json", "jsonfile":
		isPath = !json.Valid([]byte(value))
	}
	if !isPath || path == "" || path[0] == '~' { // the daemon expands ~ itself
		return value, nil
	}
	absolute, err := filepath.Abs(path)
	return strings.TrimSuffix(value, path) + absolute, err
}

// Write stores the settings for a node that has become a member.
func (s Saved) Write(cfg config.Config) error {
	if len(s) == 0 {
		return nil
	}
	if err := cfg.WriteSavedSettings(s); err != nil {
		return fmt.Errorf("the node is a member, but saving its settings failed: %w; put them in %s", err, cfg.File)
	}
	return nil
}

package settings

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/config"
	"muster/node/fleet/nodesettings"
	"muster/node/fleet/profile"
	"muster/node/fleet/trial"
)

// ReadWithStored is like Read, but gets the settings from the cluster by calling readStored with the node directory.
func ReadWithStored(
	c *cobra.Command, readStored func(dir string) ([]byte, error),
) (config.Config, nodesettings.Sources, error) {
	r, err := NewReader(c)
	if err != nil {
		return config.Config{}, nodesettings.Sources{}, err
	}
	return r.readWithStored(readStored)
}

// Reader is for commands that change the node's membership, on which the defaults depend. It reads the configuration
// file only once, because that may be a pipe.
type Reader struct {
	cmd  *cobra.Command
	file source
}

// NewReader loads the configuration file of c.
func NewReader(c *cobra.Command) (Reader, error) {
	name, values, err := load(c, readFile)
	return Reader{c, source{name, values}}, err
}

// Read is like the function Read, for the node's current membership.
func (r Reader) Read() (config.Config, error) {
	cfg, _, err := r.readWithStored(trial.ReadSettings)
	return cfg, err
}

func (r Reader) readWithStored(
	readStored func(dir string) ([]byte, error),
) (cfg config.Config, sources nodesettings.Sources, err error) {
	c, file := r.cmd, r.file
	if cfg, err = merge(c, []source{file}, "dir"); err != nil {
		return cfg, sources, err
	}
	data, err := readStored(cfg.Dir)
	if err != nil {
		return cfg, sources, err
	}
	stored, err := nodesettings.DecodeStored(data)
	if err != nil {
		return cfg, sources, err
	}
	cfg, sources.Settings, err = resolve(c, file, stored.Values)
	if _, ok := stored.Values["ingress"]; ok && errors.Is(err, fs.ErrNotExist) {
		// Only an ingress node needs its certificate files. The daemon must start to receive a corrected profile.
		output.Notef(c, "muster: warning: ignoring the stored setting ingress: %v", err)
		delete(stored.Values, "ingress")
		cause := err
		cfg, sources.Settings, err = resolve(c, file, stored.Values)
		if !slices.ContainsFunc(sources.Settings, func(s profile.Setting) bool { return s.Key == "ingress" }) {
			sources.Settings = append(sources.Settings, profile.Setting{Key: "ingress", Value: "false", Source: "default"})
		}
		profile.MarkIgnored(sources.Settings, "ingress", cause)
	}
	if err != nil {
		return cfg, sources, err
	}
	sources.Revision = stored.ID
	sources.Preview = func(values profile.Values) (config.Config, error) { return preview(c, values) }
	return cfg, sources, cfg.ExportProxy()
}

// preview reads the file again, because a mistake that was made in it since would also defeat a rollback.
func preview(c *cobra.Command, stored profile.Values) (config.Config, error) {
	r, err := NewReader(c)
	if err != nil {
		return config.Config{}, err
	}
	cfg, report, err := resolve(c, r.file, stored)
	if err != nil {
		return cfg, err
	}
	for _, s := range report {
		if s.Ignored != "" {
			return cfg, fmt.Errorf("%s: %q: %s", s.Key, stored[s.Key].Text, s.Ignored)
		}
	}
	return cfg, nil
}

// resolve merges all sources, and reports where each value came from.
func resolve(c *cobra.Command, file source, stored profile.Values) (cfg config.Config, report []profile.Setting, err error) {
	if cfg, err = merge(c, []source{file}, "dir"); err != nil {
		return cfg, nil, err
	}
	saved := source{name: cfg.SavedSettingsFile()}
	if saved.values, err = readSaved(cfg); err != nil {
		return cfg, nil, err
	}
	ownKeys := append([]string{"locked_settings", "no_upgrades", "release_keys"}, apiPolicyKeys...)
	if cfg, err = merge(c, []source{saved, file}, ownKeys...); err != nil {
		return cfg, nil, err
	}
	api := apiPolicyOf(cfg)
	var ignoredAPI error
	defaults := source{"the defaults of the node's role", map[string]string{}}
	if api.byDefault {
		defaults.values["api"] = config.OpenAPI
	}
	sources := []source{defaults, saved}
	for key, v := range stored {
		switch {
		case !config.IsStorable(key) || cfg.IsLocked(key) || v.Profile == profile.Defaults:
			continue
		case key == "api" && !config.IsLoopback(v.Text) && api.unprotected != nil:
			ignoredAPI = api.unprotected
		default:
			sources = append(sources, source{"profile " + v.Profile, map[string]string{key: v.Text}})
		}
	}
	sources = append(sources, file)
	for _, s := range config.Settings() {
		text, from := pick(c, sources, s.Key)
		kinds := map[string]string{
			"": "default", saved.name: "saved flag", file.name: "file", "$" + variable(s.Key): "environment",
			"--" + FlagName(s.Key): "flag", defaults.name: "default",
		}
		entry := profile.Setting{
			Key: s.Key, Value: cmp.Or(text, s.Default), Source: cmp.Or(kinds[from], from),
			Locked: config.IsStorable(s.Key) && cfg.IsLocked(s.Key),
		}
		if kinds[from] != "" && stored[s.Key].Profile != profile.Defaults {
			entry.Overrides = stored[s.Key].Profile
		}
		if config.IsSecret(s.Key, text) {
			entry.Value = profile.Redacted
		}
		if from != "" || entry.Overrides != "" {
			report = append(report, entry)
		}
	}
	if ignoredAPI != nil {
		profile.MarkIgnored(report, "api", ignoredAPI)
	}
	cfg, err = merge(c, sources)
	return cfg, report, err
}

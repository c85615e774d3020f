package settings

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"muster/cmd/muster/output"
	"muster/node/config"
	"muster/node/config/setting"
	"muster/node/fleet/trial"
)

const defaultFile = "/etc/muster/muster.yaml"

// flagValue validates a setting's flag and stores its text.
type flagValue struct {
	setting.Setting
	text string
}

func (f *flagValue) String() string { return f.text }

func (f *flagValue) Set(text string) error {
	f.text = text
	return f.Setting.Set(new(config.Config), text)
}

// AddFlags adds --config and the flags of the given settings.
func AddFlags(c *cobra.Command, keys ...string) { addFlags(c, keys) }

// AddAllFlags adds --config and the flags of all settings, and groups them into sections in the help.
func AddAllFlags(c *cobra.Command) {
	addFlags(c, nil)
	c.SetUsageFunc(usage)
}

func addFlags(c *cobra.Command, keys []string) {
	c.Flags().String("config", "", "configuration file (default "+defaultFile+", if there is one)")
	_ = c.MarkFlagFilename("config") // cannot fail: the flag is defined above
	for _, s := range config.Settings() {
		if keys != nil && !slices.Contains(keys, s.Key) {
			continue
		}
		f := c.Flags().VarPF(&flagValue{Setting: s}, FlagName(s.Key), "", s.Help())
		if s.Type() == "bool" {
			f.NoOptDefVal = "true"
		}
		switch s.Kind { // shell completion
		case "dir":
			_ = c.MarkFlagDirname(f.Name) // cannot fail: the flag is defined above
		case "file", "jsonfile":
			_ = c.MarkFlagFilename(f.Name) // cannot fail: the flag is defined above
		}
	}
}

// FlagName returns the flag name of a setting.
func FlagName(key string) string { return strings.ReplaceAll(key, "_", "-") }

// usage prints the usage of c, with settings grouped by section and other flags last.
func usage(c *cobra.Command) error {
	output.ShortenSwitches(c.Flags())
	out := c.OutOrStderr()
	fmt.Fprintf(out, "Usage:\n  %s\n", c.UseLine())
	var part *pflag.FlagSet
	begin := func(title string) {
		if part != nil {
			fmt.Fprint(out, part.FlagUsagesWrapped(120))
		}
		fmt.Fprintf(out, "\n%s:\n", title)
		part = pflag.NewFlagSet("", pflag.ContinueOnError)
		part.SortFlags = false
	}
	section := ""
	isSetting := map[string]bool{}
	for _, s := range config.Settings() {
		if s.Section != section {
			section = s.Section
			begin(section)
		}
		f := c.Flags().Lookup(FlagName(s.Key))
		isSetting[f.Name] = true
		part.AddFlag(f)
	}
	begin("Other flags")
	part.SortFlags = true
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !isSetting[f.Name] {
			part.AddFlag(f)
		}
	})
	fmt.Fprint(out, part.FlagUsagesWrapped(120))
	return nil
}

// Read merges the saved settings, the settings from the cluster, the configuration file, MUSTER_… variables and flags,
// in increasing order of precedence. It applies the proxy settings to this process.
func Read(c *cobra.Command) (config.Config, error) {
	cfg, _, err := ReadWithStored(c, trial.ReadSettings)
	return cfg, err
}

// ReadSubset is like Read, for commands that must work even if the configuration has mistakes. It reads only the given
// settings, and all others keep their defaults. A syntax error in the file is only a warning.
func ReadSubset(c *cobra.Command, keys ...string) (config.Config, error) {
	file, values, err := load(c, func(name string) (map[string]string, error) { return salvageFile(name, keys) })
	if err != nil && values == nil {
		return config.Config{}, err
	}
	if err != nil {
		output.Notef(c, "muster: warning: %v; using only its valid lines", err)
	}
	fromFile := source{file, values}
	node, err := merge(c, []source{fromFile}, "dir")
	if err != nil {
		return node, err
	}
	saved, err := readSaved(node)
	if err != nil {
		output.Notef(c, "muster: warning: %v", err)
	}
	return merge(c, []source{{node.SavedSettingsFile(), saved}, fromFile}, keys...)
}

// ReadDir returns the node directory. It ignores all other settings, which may be meant for a newer release.
func ReadDir(c *cobra.Command) (string, error) {
	keys := []string{"dir"}
	file, values, err := load(c, func(name string) (map[string]string, error) { return salvageFile(name, keys) })
	if err != nil && values == nil {
		return "", err
	}
	node, err := merge(c, []source{{file, values}}, keys...)
	return node.Dir, err
}

// load reads the file that --config names, or the default file if it exists.
func load(c *cobra.Command, read func(string) (map[string]string, error)) (string, map[string]string, error) {
	name, err := c.Flags().GetString("config")
	if err != nil {
		return "", nil, err
	}
	file := cmp.Or(name, defaultFile)
	values, err := read(file)
	if err != nil && (name != "" || !errors.Is(err, fs.ErrNotExist)) {
		return file, values, fmt.Errorf("configuration file: %w", err)
	}
	return file, values, nil
}

// source holds the settings in one file, by key.
type source struct {
	name   string
	values map[string]string
}

// merge overrides the values from sources, of which the last is the configuration file, with environment variables and
// flags. If there are keys in only, just those settings are merged.
func merge(c *cobra.Command, sources []source, only ...string) (config.Config, error) {
	var cfg config.Config
	for _, s := range config.Settings() {
		if only != nil && !slices.Contains(only, s.Key) {
			continue
		}
		text, from := pick(c, sources, s.Key)
		if err := s.Set(&cfg, text); err != nil {
			return cfg, fmt.Errorf("%w: %s: %q in %s: %w", config.ErrConfig, s.Key, text, from, err)
		}
		if text != "" && s.IsUnset(&cfg) && s.Default != "" {
			output.Notef(c, "muster: %s: %s in %s selects the default value, %s", s.Key, text, from, s.Default)
		}
	}
	cfg.Version, cfg.File = c.Root().Version, sources[len(sources)-1].name
	return cfg.WithDefaults()
}

// pick returns the text of a setting and the name of its source, which is "" if no source has it.
func pick(c *cobra.Command, sources []source, key string) (text, from string) {
	if f := c.Flags().Lookup(FlagName(key)); f != nil && f.Changed {
		return f.Value.String(), "--" + f.Name
	}
	if v := os.Getenv(variable(key)); v != "" {
		return v, "$" + variable(key)
	}
	for _, s := range slices.Backward(sources) {
		if v, ok := s.values[key]; ok {
			return v, s.name
		}
	}
	return "", ""
}

func variable(key string) string { return "MUSTER_" + strings.ToUpper(key) }

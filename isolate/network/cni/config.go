package cni

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"muster/offers/mesos"
)

// ErrUnknown means that no configuration defines the network. The wrapping error lists the networks that exist.
var ErrUnknown = errors.New("unknown network")

// Networks is the set of CNI networks that a directory configures. The directory is read at each lookup, so operators
// can change it while the daemon runs.
type Networks struct {
	Configs string   // directory of configurations
	Plugins []string // directories of plugins, searched in this order
}

// Check returns an error if the configuration directory or a plugin directory cannot be read.
func (n Networks) Check() error {
	if _, err := os.ReadDir(n.Configs); err != nil {
		return fmt.Errorf("network_cni_config_dir: %w", err)
	}
	for _, dir := range n.Plugins {
		if _, err := os.ReadDir(dir); err != nil {
			return fmt.Errorf("network_cni_plugins_dir: %w", err)
		}
	}
	return nil
}

// configExtensions lists the extensions of configuration files. Other files, such as editor backups, are ignored.
var configExtensions = []string{".conf", ".conflist", ".json"}

// Find returns a network's configuration as a CNI plugin list. Like Mesos, it adds the NetworkInfo to each plugin's
// args. The caller should store the result and use it to detach the container later, because the configuration file may
// change in the meantime. Mesos: src/slave/containerizer/mesos/isolators/network/cni/cni.cpp, attach.
func (n Networks) Find(name string, info *mesos.NetworkInfo) (json.RawMessage, error) {
	entries, err := os.ReadDir(n.Configs)
	if err != nil {
		return nil, fmt.Errorf("network_cni_config_dir: %w", err)
	}
	var found config
	var others, broken, files []string
	for _, e := range entries {
		if e.IsDir() || !slices.Contains(configExtensions, filepath.Ext(e.Name())) || strings.HasPrefix(e.Name(), ".") {
			continue
		}
		c, err := read(filepath.Join(n.Configs, e.Name()))
		switch {
		case err != nil:
			broken = append(broken, fmt.Sprintf("%s: %v", e.Name(), err))
		case c.name == name:
			found, files = c, append(files, e.Name())
		default:
			others = append(others, c.name)
		}
	}
	switch len(files) {
	case 0:
	case 1:
		return found.withNetworkInfo(info)
	default:
		return nil, fmt.Errorf("network %q: defined by several files in %s: %s", name, n.Configs, strings.Join(files, ", "))
	}
	slices.Sort(others)
	err = fmt.Errorf("%w %q: %s has %q", ErrUnknown, name, n.Configs, others)
	if len(broken) > 0 {
		err = fmt.Errorf("%w, and cannot be read: %s", err, strings.Join(broken, "; "))
	}
	return nil, err
}

// config is a parsed configuration file, with either a plugin list or a single plugin.
type config struct {
	name    string
	whole   map[string]any
	plugins []map[string]any
}

func read(path string) (config, error) {
	body, err := os.ReadFile(path)
	if err != nil {
		return config{}, err
	}
	var c config
	if err := json.Unmarshal(mesos.Text(body), &c.whole); err != nil {
		return config{}, err
	}
	c.name, _ = c.whole["name"].(string)
	if c.name == "" {
		return config{}, errors.New("name: missing")
	}
	list, ok := c.whole["plugins"]
	if !ok {
		// The file configures a single plugin. This is the only format that Mesos supports.
		c.plugins = []map[string]any{c.whole}
		c.whole = map[string]any{"name": c.name}
		if v, ok := c.plugins[0]["cniVersion"]; ok {
			c.whole["cniVersion"] = v
		}
		return c, c.check()
	}
	items, ok := list.([]any)
	if !ok || len(items) == 0 {
		return config{}, errors.New("plugins: must be a list of plugins")
	}
	for i, item := range items {
		p, ok := item.(map[string]any)
		if !ok {
			return config{}, fmt.Errorf("plugins[%d]: not an object", i)
		}
		c.plugins = append(c.plugins, p)
	}
	return c, c.check()
}

// mesosKey is the key in args under which plugins find Mesos's metadata.
const mesosKey = "org.apache.mesos"

func (c config) check() error {
	for i, p := range c.plugins {
		if kind, _ := p["type"].(string); kind == "" {
			return fmt.Errorf("plugins[%d]: type: missing", i)
		}
		args, ok := p["args"].(map[string]any)
		if _, has := p["args"]; has && !ok {
			return fmt.Errorf("plugins[%d]: args: not an object", i)
		}
		if _, taken := args[mesosKey]; taken {
			return fmt.Errorf("plugins[%d]: args: %s is reserved and must not be set", i, mesosKey)
		}
	}
	return nil
}

// withNetworkInfo returns the plugin list with info added to each plugin's args.
func (c config) withNetworkInfo(info *mesos.NetworkInfo) (json.RawMessage, error) {
	text, err := mesos.MarshalJSON(info)
	if err != nil {
		return nil, fmt.Errorf("network %q: encode: %w", c.name, err)
	}
	reported := json.RawMessage(text)
	for _, p := range c.plugins {
		args, _ := p["args"].(map[string]any) // validated by check
		if args == nil {
			args = map[string]any{}
		}
		args[mesosKey] = map[string]any{"network_info": reported}
		p["args"] = args
	}
	c.whole["plugins"] = c.plugins
	body, err := json.Marshal(c.whole)
	if err != nil {
		return nil, fmt.Errorf("network %q: encode: %w", c.name, err)
	}
	return body, nil
}

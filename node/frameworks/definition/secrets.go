package definition

import (
	"maps"
	"math"
	"slices"
	"strconv"
)

// Secret refers to a secret or a config. The source of a secret is the name of a cluster secret, or else NAME or
// NAME/KEY in the nodes' secret_dir. Marathon has only the field Source.
type Secret struct {
	Source  string `json:"source"`
	Version int    `json:"version,omitempty"` // 0 follows the current version
	Mode    string `json:"mode,omitempty"`    // permissions of mounted files, in octal
	UID     *int   `json:"uid,omitempty"`     // owner of mounted files [the task's user]
	GID     *int   `json:"gid,omitempty"`

	// Resolved is the version that the tasks get, or 0 for a secret in secret_dir. The scheduler sets it.
	Resolved int `json:"resolvedVersion,omitempty"`
}

// Permissions returns the parsed Mode, or nil if it is absent or invalid.
func (s Secret) Permissions() *int {
	mode, err := strconv.ParseUint(s.Mode, 8, 9)
	if err != nil {
		return nil
	}
	return new(int(mode))
}

func (a *App) validateSecrets(v *violations) {
	v.secrets("/secrets/", a.Secrets)
	v.secrets("/configs/", a.Configs)
}

func (v *violations) secrets(path string, all map[string]Secret) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		s, at := all[name], path+displayKey(name)
		v.required(at+"/source", s.Source)
		v.between(at+"/version", float64(s.Version), 0, math.MaxInt32)
		if s.Mode != "" && s.Permissions() == nil {
			v.add(at+"/mode", `got %s, expected an octal number from "0000" to "0777"`, quote(s.Mode))
		}
		if s.UID != nil {
			v.between(at+"/uid", float64(*s.UID), 0, math.MaxInt32)
		}
		if s.GID != nil {
			v.between(at+"/gid", float64(*s.GID), 0, math.MaxInt32)
		}
	}
}

func (a *App) validateSecretName(path, name string, v *violations) {
	if _, ok := a.Secrets[name]; !ok {
		v.add(path, "secret %s is not defined in secrets", quote(name))
	}
}

func (a *App) validateConfigName(path, name string, v *violations) {
	if _, ok := a.Configs[name]; !ok {
		v.add(path, "config %s is not defined in configs", quote(name))
	}
}

// UsesConfigAsVariable reports whether an environment variable gets its value from an entry of Configs.
func (a *App) UsesConfigAsVariable(name string) bool {
	uses := func(env map[string]Variable) bool {
		return slices.Contains(slices.Collect(maps.Values(env)), Variable{Config: name})
	}
	return uses(a.Env) || a.Pod != nil &&
		slices.ContainsFunc(a.Pod.Containers, func(c PodContainer) bool { return uses(c.Environment) })
}

package placement

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/node/frameworks/definition"
	"muster/node/secrets/catalog"
	"muster/offers/mesos"
	"muster/offers/tenant"
)

var kinds = []catalog.Kind{catalog.Secret, catalog.Config}

// ResolveSecrets returns a with the versions of its cluster secrets and configs filled in. It returns a itself if they
// are up to date. The error is a definition.Errors.
//
// A source that the previous definition read from secret_dir is never rejected. The argument previous may be nil.
func (p Policy) ResolveSecrets(a, previous *definition.App, c catalog.Consumer) (*definition.App, error) {
	if len(a.Secrets)+len(a.Configs) == 0 {
		return a, nil
	}
	var errs []error
	next := *a
	next.Secrets, next.Configs = maps.Clone(a.Secrets), maps.Clone(a.Configs)
	for _, kind := range kinds {
		entries := entriesOf(&next, kind)
		for _, name := range slices.Sorted(maps.Keys(entries)) {
			s, field := entries[name], fmt.Sprintf("/%ss/%.100s", kind, name)
			item, exists, err := p.findItem(kind, s.Source, c)
			switch {
			case a.IsPerNode(s): // see ResolveNodeValues
				if s.Resolved, err = 0, checkPerNodeSource(a, s); err != nil {
					errs = append(errs, invalid(field+"/source", "%v", err))
				}
			case err == nil:
				if s.Resolved, err = selectVersion(item, s, kind == catalog.Config && a.UsesConfigAsVariable(name)); err != nil {
					errs = append(errs, invalid(field, "%v", err))
				}
			case kind == catalog.Config, s.Version != 0 || s.Mode != "" || s.UID != nil || s.GID != nil:
				errs = append(errs, invalid(field+"/source", "%v", err))
			case readsSecretDir(previous, s.Source), !exists && p.HasSecretDir():
				s.Resolved = 0
			default:
				errs = append(errs, invalid(field+"/source", "%v", err))
			}
			entries[name] = s
		}
	}
	if errs != nil {
		return nil, definition.Join(errs...)
	}
	if maps.Equal(a.Secrets, next.Secrets) && maps.Equal(a.Configs, next.Configs) {
		return a, nil
	}
	return &next, nil
}

// MissingSources returns an error for each secret and config of a group that a definition needs and that does not exist.
// Unlike ResolveSecrets, it reveals nothing about other groups, so it can examine a rejected definition. The empty group
// contains everything.
func (p Policy) MissingSources(group string, a *definition.App) (missing []error) {
	for _, kind := range kinds {
		if kind == catalog.Secret && p.HasSecretDir() {
			continue
		}
		entries := entriesOf(a, kind)
		for _, name := range slices.Sorted(maps.Keys(entries)) {
			s := entries[name]
			if a.IsPerNode(s) || (group != "" && !tenant.ContainsName(group, s.Source)) {
				continue
			}
			if _, exists, err := p.findItem(kind, s.Source, catalog.Consumer{}); !exists {
				missing = append(missing, err)
			}
		}
	}
	return missing
}

func entriesOf(a *definition.App, kind catalog.Kind) map[string]definition.Secret {
	switch {
	case a == nil:
		return nil
	case kind == catalog.Config:
		return a.Configs
	}
	return a.Secrets
}

// findItem returns the item that a source names, or an error if it does not exist or c may not use it.
func (p Policy) findItem(kind catalog.Kind, source string, c catalog.Consumer) (_ catalog.Item, exists bool, _ error) {
	name, err := catalog.CleanName(source)
	if err != nil {
		return catalog.Item{}, false, err
	}
	item, exists := p.LookupSecret(kind, name)
	if !exists {
		return item, false, fmt.Errorf("%s %s does not exist: create it with `muster %[1]s set %[2]s`", kind, name)
	}
	return item, true, item.CheckScope(c)
}

func selectVersion(item catalog.Item, s definition.Secret, asVariable bool) (int, error) {
	v, retained := item.Version(cmp.Or(s.Version, item.Current))
	switch {
	case !retained:
		return 0, fmt.Errorf("%v has no version %d; its current version is %d", item, s.Version, item.Current)
	case v.Tree && asVariable:
		return 0, fmt.Errorf("%v is a directory, so it cannot be the value of a variable", item)
	}
	return v.Number, nil
}

func readsSecretDir(a *definition.App, source string) bool {
	return a != nil && slices.Contains(slices.Collect(maps.Values(a.Secrets)), definition.Secret{Source: source})
}

// MustRoll reports whether a service must be restarted now, because ResolveSecrets has changed its definition to next.
func (p Policy) MustRoll(a, next *definition.App) bool {
	for _, kind := range kinds {
		for name, s := range entriesOf(next, kind) {
			if s.Resolved != entriesOf(a, kind)[name].Resolved {
				if item, _ := p.LookupSecret(kind, itemName(s)); !item.Deferred {
					return true
				}
			}
		}
	}
	return false
}

func itemName(s definition.Secret) string { return "/" + strings.TrimPrefix(s.Source, "/") }

// SecretUses returns the cluster secrets and configs that a resolved definition uses. The earlier definitions are those
// from which tasks may still be launched; they may be nil. If change is not nil, the result includes its effect.
func (p Policy) SecretUses(c catalog.Consumer, change *catalog.Item, a *definition.App, earlier ...*definition.App) (uses []catalog.Use) {
	definitions := append([]*definition.App{a}, earlier...)
	confined := func(group string) bool {
		path := cmp.Or(c.Service, tenant.PathOfJob(c.Job))
		return !slices.ContainsFunc(definitions, func(a *definition.App) bool { return p.CheckTasksConfined(group, path, a) != nil })
	}
	useOf := func(kind catalog.Kind, name string) *catalog.Use {
		at := slices.IndexFunc(uses, func(u catalog.Use) bool { return u.Kind == kind && u.Name == name })
		if at < 0 {
			at, uses = len(uses), append(uses, catalog.Use{Consumer: c, Kind: kind, Name: name, Confined: confined})
		}
		return &uses[at]
	}
	for _, def := range definitions {
		for _, kind := range kinds {
			entries := entriesOf(def, kind)
			for _, name := range slices.Sorted(maps.Keys(entries)) {
				if s := entries[name]; s.Resolved != 0 {
					u := useOf(kind, itemName(s))
					u.Versions = append(u.Versions, s.Resolved)
				}
			}
		}
	}
	if change == nil {
		return uses
	}
	if slices.ContainsFunc(definitions, func(a *definition.App) bool { return maySelect(a, change) }) {
		useOf(change.Kind, change.Name)
	}
	p = p.withSecret(*change)
	for name, s := range entriesOf(a, change.Kind) {
		if itemName(s) != change.Name {
			continue
		}
		if next, err := p.ResolveSecrets(a, a, c); err != nil {
			useOf(change.Kind, change.Name).Broken = err.Error()
		} else if entriesOf(next, change.Kind)[name].Resolved != s.Resolved {
			useOf(change.Kind, change.Name).Changes = true
		}
	}
	return uses
}

// secret returns the reference to an entry of a.Secrets.
func secret(a *definition.App, name string) *mesos.Secret {
	return reference(catalog.Secret, a.Secrets[name])
}

// config returns the reference to an entry of a.Configs.
func config(a *definition.App, name string) *mesos.Secret {
	return reference(catalog.Config, a.Configs[name])
}

// reference returns the Mesos reference to a secret or config. The source of a secret in secret_dir has the form NAME or
// NAME/KEY. In DC/OS definitions it also has a leading slash.
func reference(kind catalog.Kind, s definition.Secret) *mesos.Secret {
	source := strings.TrimPrefix(s.Source, "/")
	name, key, _ := strings.Cut(source, "/")
	if s.Resolved != 0 || kind == catalog.Config {
		r := catalog.Reference{
			Kind: kind, Name: "/" + source, Version: s.Resolved, Mode: s.Permissions(), UID: s.UID, GID: s.GID,
		}
		name, key = r.String(), ""
	}
	return &mesos.Secret{
		Type: mesos.Secret_REFERENCE.Enum(), Reference: &mesos.Secret_Reference{Name: &name, Key: optional(key)},
	}
}

func secretVolume(s *mesos.Secret, containerPath string, readOnly bool) *mesos.Volume {
	return &mesos.Volume{
		ContainerPath: &containerPath, Mode: volumeMode(readOnly),
		Source: &mesos.Volume_Source{Type: mesos.Volume_Source_SECRET.Enum(), Secret: s},
	}
}

// WithNextVersion returns the policy as it would be after a new value of a secret or config is set. If r has a version,
// the new value is that of this stored version.
func (p Policy) WithNextVersion(r catalog.Reference) Policy {
	item := catalog.Lookup(p.LookupSecret).NextVersion(r.Kind, r.Name)
	p.Cluster = assumedSecret{Cluster: p.Cluster, item: item, valueOf: r.Version}
	return p
}

func (p Policy) withSecret(item catalog.Item) Policy {
	p.Cluster = assumedSecret{Cluster: p.Cluster, item: item}
	return p
}

// assumedSecret is a cluster in which item replaces the secret or config of the same name.
type assumedSecret struct {
	Cluster
	item    catalog.Item
	valueOf int // the stored version that has the item's value; 0 if there is none
}

func (c assumedSecret) LookupSecret(kind catalog.Kind, name string) (catalog.Item, bool) {
	return catalog.Lookup(c.Cluster.LookupSecret).With(c.item)(kind, name)
}

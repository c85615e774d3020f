package placement

import (
	"fmt"
	"maps"
	"path"
	"slices"

	"muster/node/frameworks/definition"
	"muster/node/secrets/catalog"
)

// ResolveNodeValues returns the labels, secrets and configs that a service's task gets on an agent. previous holds those
// of the last task of the same configuration, or is nil.
//
// A label's value contains no slash and does not begin with a dot. A source therefore stays in the group for which
// CheckConfined has accepted it.
func (p Policy) ResolveNodeValues(a *definition.App, agent string, previous *definition.NodeValues) (definition.NodeValues, error) {
	v := definition.NodeValues{Labels: map[string]string{}, Secrets: map[string]int{}, Configs: map[string]int{}}
	labels := p.TrustedLabels(agent)
	for _, key := range a.NodeLabels {
		if v.Labels[key] = labels[key]; labels[key] == "" {
			return v, fmt.Errorf(
				"the node has no label %s: have an admin run `muster node set NODE --label %[1]s=VALUE`", key)
		}
	}
	for _, kind := range kinds {
		entries := entriesOf(a, kind)
		for _, name := range slices.Sorted(maps.Keys(entries)) {
			s := entries[name]
			if !a.IsPerNode(s) {
				continue
			}
			item, _, err := p.findItem(kind, v.Expand(s.Source), catalog.Consumer{Service: a.ID, Role: a.Role})
			if err != nil {
				return v, err
			}
			if kept, retained := item.Version(versionsOf(previous, kind)[item.Name]); item.Deferred && retained {
				s.Version = kept.Number
			}
			asVariable := kind == catalog.Config && a.UsesConfigAsVariable(name)
			if versionsOf(&v, kind)[item.Name], err = selectVersion(item, s, asVariable); err != nil {
				return v, err
			}
		}
	}
	return v, nil
}

func versionsOf(v *definition.NodeValues, kind catalog.Kind) map[string]int {
	switch {
	case v == nil:
		return nil
	case kind == catalog.Config:
		return v.Configs
	}
	return v.Secrets
}

// checkPerNodeSource returns an error if a source cannot expand to a valid name.
func checkPerNodeSource(a *definition.App, s definition.Secret) error {
	sample := definition.NodeValues{Labels: map[string]string{}}
	for _, key := range a.NodeLabels {
		sample.Labels[key] = key
	}
	_, err := catalog.CleanName(sample.Expand(s.Source))
	return err
}

// maySelect reports whether the labels of any node, including a future one, could give an item to a definition's task.
func maySelect(a *definition.App, item *catalog.Item) bool {
	for _, s := range entriesOf(a, item.Kind) {
		if matches, err := path.Match(s.SourcePattern(), item.Name); a.IsPerNode(s) && (matches || err != nil) {
			return true
		}
	}
	return false
}

// AddNodeUses adds the per-node secrets and configs of a service's instances to its result of SecretUses.
func AddNodeUses(uses []catalog.Use, c catalog.Consumer, change *catalog.Item, all []*definition.NodeValues) []catalog.Use {
	for _, kind := range kinds {
		versions := map[string][]int{}
		for _, v := range all {
			for name, version := range versionsOf(v, kind) {
				versions[name] = append(versions[name], version)
			}
		}
		shared := len(uses)
		for _, name := range slices.Sorted(maps.Keys(versions)) {
			at := slices.IndexFunc(uses[:shared], func(u catalog.Use) bool { return u.Kind == kind && u.Name == name })
			if at < 0 {
				at, uses = len(uses), append(uses, catalog.Use{Consumer: c, Kind: kind, Name: name})
			}
			u := &uses[at]
			u.Versions = append(u.Versions, versions[name]...)
			if change == nil || change.Kind != kind || change.Name != name {
				continue
			}
			u.Changes = u.Changes || slices.ContainsFunc(versions[name], func(n int) bool { return n != change.Current })
			if err := change.CheckScope(c); err != nil {
				u.Broken = err.Error()
			}
		}
	}
	return uses
}

// AddBackupUses adds the uses of secrets by backup settings, which may be nil, unless the consumer's tasks use those
// secrets too.
func AddBackupUses(uses []catalog.Use, c catalog.Consumer, change *catalog.Item, b *definition.Backup) []catalog.Use {
	if b == nil {
		return uses
	}
	for _, secret := range []string{b.Secret, b.KeySecret} {
		name, err := catalog.CleanName(secret)
		if err != nil || slices.ContainsFunc(uses, func(u catalog.Use) bool {
			return u.Consumer == c && u.Kind == catalog.Secret && u.Name == name
		}) {
			continue
		}
		use := catalog.Use{Consumer: c, Kind: catalog.Secret, Name: name}
		if change != nil && change.Kind == catalog.Secret && change.Name == name {
			if err := change.CheckScope(c); err != nil {
				use.Broken = err.Error()
			}
		}
		uses = append(uses, use)
	}
	return uses
}

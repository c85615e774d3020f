package desired

import (
	"path"
	"slices"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services/marathon"
	"muster/offers/tenant"
)

// willUse reports whether the new definition of a service, job or project needs the object of another change.
func (c change) willUse(other change) bool {
	if c.draft != nil {
		return slices.ContainsFunc(c.draft.Changes, func(member marathon.DefinitionChange) bool {
			return change{Kind: nounOf(member.ID), ID: member.ID, After: member.After}.willUse(other)
		})
	}

	fields, defined := c.After.(map[string]any)
	if !defined || c.Kind != "service" && c.Kind != "job" {
		return false
	}
	id := c.ID
	if c.Kind == "job" {
		id = tenant.PathOfJob(id)
	}
	switch other.Kind {
	case "group":
		return tenant.Contains(other.ID, id)
	case "config":
		configs, _ := fields["configs"].(map[string]any)
		if c.Kind == "job" {
			configs, _ = fieldOf(fields["run"], "configs").(map[string]any)
		}
		for _, config := range configs {
			if source, _ := fieldOf(config, "source").(string); sourceMatches(source, other.ID) {
				return true
			}
		}
	case c.Kind:
		dependencies, _ := fields["dependencies"].([]any)
		return slices.ContainsFunc(dependencies, func(d any) bool { return d == other.ID || fieldOf(d, "id") == other.ID })
	}
	return false
}

// sourceMatches reports whether a source names a config, for any values of the node labels in it.
func sourceMatches(source, name string) bool {
	matches, err := path.Match(path.Clean("/"+definition.Secret{Source: source}.SourcePattern()), name)
	return matches && err == nil
}

// selectsPerNode reports whether node labels can give a config to a service. The cluster reports such a use only while
// the node has an instance, which a drained node does not.
func selectsPerNode(a *definition.App, name string) bool {
	for _, config := range a.Configs {
		if a.IsPerNode(config) && sourceMatches(config.Source, name) {
			return true
		}
	}
	return false
}

// fieldOf returns a field of a decoded JSON object, or nil.
func fieldOf(value any, key string) any {
	fields, _ := value.(map[string]any)
	return fields[key]
}

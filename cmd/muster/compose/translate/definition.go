package translate

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
)

func (s *service) finishService() {
	if s.global {
		s.fields["mode"] = definition.Global
	} else if s.extra["autoscale"] == nil {
		s.fields["instances"] = s.replicas
	}
	if len(s.aliases) > 0 {
		s.fields["aliases"] = s.aliases
	}
	if len(s.Constraints) > 0 {
		s.fields["constraints"] = s.Constraints
	}
	s.resolveRouteSecrets()
	s.Definition = s.toJSON(s.fields)
	s.applyExtension(s.Definition)
	for _, f := range definition.UnknownFields(s.Definition) {
		s.failUnknown(f)
	}
	a, err := parseService(s.Definition)
	if s.failInvalid(err); err == nil {
		s.Constraints, s.Pools = a.Constraints, a.Pools
		s.HasNodeData = s.global && len(s.Shared) == 0 && a.HasNodeData() // a shared volume pins it to one node
		s.explainClientAddresses(a)
	}
}

func parseService(def map[string]any) (*definition.App, error) {
	text, err := json.Marshal(def)
	if err != nil {
		return nil, err
	}
	fields, err := definition.Parse(text)
	if err != nil {
		return nil, err
	}
	a, err := fields.New()
	if err != nil {
		return nil, err
	}
	return a, placement.Validate(a)
}

func (s *service) failUnknown(f definition.UnknownField) {
	if f.Suggestion == "" {
		s.failAt(extensionKey+"."+f.Path, "unknown field")
	} else if f.BelongsAtTopLevel() {
		s.failAt(extensionKey+"."+f.Path, "unknown field; did you mean %q?", extensionKey+"."+f.Suggestion)
	} else {
		s.failAt(extensionKey+"."+f.Path, "unknown field; did you mean %q?", f.Suggestion)
	}
}

// sourceKeys maps the fields of a definition to the Compose keys that they come from. Longer paths come first.
var sourceKeys = [][2]string{
	{"/container/docker/image", "image"}, {"/container/volumes", "volumes"}, {"/container/portMappings", "ports"},
	{"/docker/image", "image"}, {"/volumes", "volumes"}, {"/publish", "ports"}, {"/env", "environment"},
	{"/args", "command"}, {"/user", "user"}, {"/labels", "labels"}, {"/secrets", "secrets"}, {"/configs", "configs"},
	{"/healthChecks", "healthcheck"}, {"/instances", "deploy.replicas"}, {"/constraints", "deploy.placement"},
	{"/cpus", "deploy.resources"}, {"/mem", "deploy.resources"}, {"/resourceLimits", "deploy.resources"},
	{"/upgradeStrategy", "deploy.update_config"}, {"/initSteps", "pre_start"},
}

// failInvalid reports why a translated definition is invalid, under the Compose keys that have caused it.
func (s *service) failInvalid(err error) {
	fields, ok := errors.AsType[definition.Errors](err)
	if !ok && err != nil {
		s.fail(s.key, "%v", err)
	}
	for _, f := range fields {
		key, path := s.key, strings.TrimPrefix(f.Path, "/run")
		top := strings.FieldsFunc(path+"/-", func(r rune) bool { return r == '/' || r == '(' })[0]
		at := slices.IndexFunc(sourceKeys, func(k [2]string) bool { return strings.HasPrefix(path, k[0]) })
		if s.extra[top] != nil {
			key += "." + extensionKey
		} else if at >= 0 {
			key += "." + sourceKeys[at][1]
		}
		s.fail(key, "%s: %s", f.Path, strings.Join(f.Errors, "; "))
	}
}

// toJSON converts a value to generic JSON objects and arrays, and drops nulls.
func (s *service) toJSON(fields map[string]any) map[string]any {
	out := map[string]any{}
	text, err := json.Marshal(fields)
	if err == nil {
		var decoded map[string]any
		decoded, err = definition.Decode(text)
		merge(out, decoded)
	}
	if err != nil {
		s.fail(s.key, "%v", err)
	}
	return out
}

// applyExtension merges x-muster over a definition.
func (s *service) applyExtension(definition map[string]any) {
	if s.extra["id"] != nil {
		s.failAt(extensionKey+".id", "cannot be set: the ID is %s", s.ID)
	}
	merge(definition, s.extra)
	// A null in a selection must reach the validation. Only x-muster sets these fields, so it would delete nothing.
	if labels, given := s.extra["nodeLabels"]; given {
		definition["nodeLabels"] = labels
	}
	if strategy, _ := s.extra["upgradeStrategy"].(map[string]any); strategy["rollout"] != nil {
		object(definition, "upgradeStrategy")["rollout"] = strategy["rollout"]
	}
	for name, value := range object(definition, "labels") {
		object(definition, "labels")[name] = fmt.Sprint(value)
	}
}

// appendedLists names the lists to which x-muster adds elements. It replaces all other lists.
var appendedLists = []string{"aliases", "constraints", "parameters", "volumes", "publish", "initSteps"}

// merge copies fields into a JSON object recursively. A null deletes a field.
func merge(into, from map[string]any) {
	for key, value := range from {
		switch value := value.(type) {
		case nil:
			delete(into, key)
		case map[string]any:
			merge(object(into, key), value)
		case []any:
			if before, ok := into[key].([]any); ok && slices.Contains(appendedLists, key) {
				value = slices.Concat(before, value)
			}
			into[key] = value
		default:
			into[key] = value
		}
	}
}

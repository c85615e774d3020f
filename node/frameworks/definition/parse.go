package definition

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// Fields are the fields of an app that a request sets, with deprecated forms translated to current ones.
type Fields map[string]any

// Decode decodes a JSON object like json.Unmarshal, except that a number in the place of a string becomes a
// json.Number. An environment variable written as 1.10 therefore keeps its text. Errors wrap ErrSyntax.
func Decode(body []byte) (map[string]any, error) {
	var raw map[string]any
	// Unlike json.Decoder, json.Unmarshal rejects trailing data and numbers such as 1e999.
	if err := json.Unmarshal(body, &raw); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSyntax, err)
	}
	if raw == nil {
		return nil, fmt.Errorf("%w: expected an object", ErrSyntax)
	}
	var exact any
	if err := decodeExactly(body, &exact); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSyntax, err)
	}
	restoreNumbers(raw, exact, nil)
	return raw, nil
}

func decodeExactly(text []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	return d.Decode(into)
}

// restoreNumbers replaces each number in v with its original text wherever the schema expects a string. The original
// text comes from the argument exact, which must be decoded from the same JSON as v.
func restoreNumbers(v, exact any, path []string) any {
	if len(path) > 2*MaxDepth {
		return v
	}
	switch v := v.(type) {
	case map[string]any:
		for key, value := range exact.(map[string]any) {
			v[key] = restoreNumbers(v[key], value, append(path, key))
		}
	case []any:
		for i, value := range exact.([]any) {
			v[i] = restoreNumbers(v[i], value, path)
		}
	case float64:
		if ExpectsString(path) {
			return exact
		}
	}
	return v
}

// convert converts a value to another type by encoding and decoding it as JSON. Numbers in untyped values become
// json.Number.
func convert(from, into any) error {
	text, err := json.Marshal(from)
	if err == nil {
		err = decodeExactly(text, into)
	}
	if err != nil {
		return Errors{{Path: "/", Errors: []string{err.Error()}}}
	}
	return nil
}

// Parse decodes an app in any form that Marathon has accepted. It ignores unknown fields and null values.
func Parse(body []byte) (Fields, error) {
	raw, err := Decode(body)
	if err != nil {
		return nil, err
	}
	return FieldsOf(raw)
}

// FieldsOf is like Parse for a definition that is already decoded. It does not modify raw.
func FieldsOf(raw map[string]any) (Fields, error) {
	f, err := appSchema.normalizeObject(raw)
	if err != nil {
		return nil, err
	}
	var v violations
	f.rejectGlobalCount(&v)
	f.rejectEmptyNodeLabels(raw, &v)
	delete(f, "version") // ignore the version, because users send back the definition that they received
	f.translatePorts(&v)
	f.translateURIs(&v)
	f.translateDocker(&v)
	f.translateNetworks(&v)
	return f, v.err()
}

// MapsPortsWithoutNetwork reports whether the fields have port mappings, but name no network.
func (f Fields) MapsPortsWithoutNetwork() bool {
	container, _ := f["container"].(map[string]any)
	return nonEmpty(container["portMappings"]) && !nonEmpty(f["networks"])
}

// New returns the App that the fields define, with all defaults. If the definition is invalid, the error is of type
// Errors.
func (f Fields) New() (*App, error) {
	a, err := f.DecodeStored()
	if err != nil {
		return nil, err
	}
	return a, a.validate().err()
}

// DecodeStored is like New, but checks only the types of the fields and skips validation. Use it for stored
// definitions, which an earlier release may have accepted under different rules.
func (f Fields) DecodeStored() (*App, error) {
	f, err := appSchema.normalizeObject(f)
	if err != nil {
		return nil, err
	}
	return f.build()
}

func (f Fields) build() (*App, error) {
	container, _ := f["container"].(map[string]any)
	a := defaultApp(hasVolume(container["volumes"], "persistent", "external"))
	executor := defaultExecutorResources
	fillIn(f["executorResources"], Fields{"cpus": executor.CPUs, "mem": executor.Mem, "disk": executor.Disk})
	f.applyModeDefaults(a)
	if err := convert(f, a); err != nil {
		return nil, err
	}
	a.complete()
	return a, nil
}

// Merge returns a copy of old in which the top-level fields set in f are replaced. It ignores validation errors that
// old already has. A definition that an earlier release accepted under laxer rules can therefore still be scaled and
// updated.
func (f Fields) Merge(old *App) (*App, error) {
	f, err := appSchema.normalizeObject(f)
	if err != nil {
		return nil, err
	}
	if n, ok := f["instances"].(float64); ok && (len(f) == 1 || len(f) == 2 && f["id"] == old.ID) {
		// A scaling request must change only the instance count, so do not apply defaults that were introduced after
		// the definition was stored.
		return old.Scaled(n)
	}
	var merged Fields
	if err := convert(old, &merged); err != nil {
		return nil, err
	}
	for _, name := range f.supersededFields(old) {
		delete(merged, name)
	}
	maps.Copy(merged, f)
	a, err := merged.build()
	if err != nil {
		return nil, err
	}
	return a, a.validate().without(old.validate()).err()
}

// supersededFields returns the fields of old that must be discarded when f is merged into old.
func (f Fields) supersededFields(old *App) []string {
	names := append(f.strategiesSupersededByMode(old), "version", "versionInfo")
	if cmd, _ := f["cmd"].(string); cmd != "" {
		names = append(names, "args")
	}
	if nonEmpty(f["args"]) {
		names = append(names, "cmd")
	}
	if slices.ContainsFunc(objectsIn(f["networks"]), func(n map[string]any) bool { return n["mode"] != HostNetwork }) {
		names = append(names, "portDefinitions")
	}
	// Adding the first persistent volume changes the default upgrade and unreachable strategies.
	if container, _ := f["container"].(map[string]any); hasVolume(container["volumes"], "persistent") &&
		!old.IsResident() {
		stateless := defaultApp(false)
		if old.UpgradeStrategy == stateless.UpgradeStrategy {
			names = append(names, "upgradeStrategy")
		}
		if old.UnreachableStrategy == stateless.UnreachableStrategy {
			names = append(names, "unreachableStrategy")
		}
	}
	return names
}

// Scaled returns a copy of the App with the given number of instances, or Errors if that number is not allowed.
func (a *App) Scaled(instances float64) (*App, error) {
	if err := a.CheckScalable(); err != nil {
		return nil, err
	}
	var v violations
	if !whole(instances) {
		v.add("/instances", "got %v, expected a whole number", instances)
	}
	if v.between("/instances", instances, 0, float64(max(MaxInstances, a.Instances))); len(v) > 0 {
		return nil, v.err()
	}
	next := *a
	if next.Instances = int(instances); next.Instances > a.Instances {
		next.validateInstances(&v)
	}
	return &next, v.err()
}

// objectsIn returns the objects in a decoded array.
func objectsIn(array any) (out []map[string]any) {
	list, _ := array.([]any)
	for _, v := range list {
		if object, ok := v.(map[string]any); ok {
			out = append(out, object)
		}
	}
	return out
}

func nonEmpty(array any) bool {
	list, _ := array.([]any)
	return len(list) > 0
}

// hasVolume reports whether a decoded array of volumes contains a volume of any of the given kinds.
func hasVolume(volumes any, kinds ...string) bool {
	return slices.ContainsFunc(objectsIn(volumes), func(v map[string]any) bool {
		return slices.ContainsFunc(kinds, func(kind string) bool { return v[kind] != nil })
	})
}

// fillIn sets the missing fields of a decoded JSON object. It does nothing if the object is absent.
func fillIn(object any, defaults Fields) {
	if fields, ok := object.(map[string]any); ok {
		for name, v := range defaults {
			if fields[name] == nil {
				fields[name] = v
			}
		}
	}
}

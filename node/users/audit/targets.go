package audit

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// Only identifiers are copied from request bodies. All other fields may hold secrets.

const maxTargets = 20

// jsonTargets returns the identifiers at the top level of a JSON object, or of each object in an array. The input may
// be truncated or not be JSON at all, in which case the identifiers before the error are returned.
func jsonTargets(body []byte) (out []string) {
	d := json.NewDecoder(bytes.NewReader(body))
	open, _ := d.Token() // nil after an error
	if open == json.Delim('[') {
		open, _ = d.Token()
	}
	for open == json.Delim('{') && len(out) < maxTargets {
		for d.More() {
			var value any
			key, err := d.Token()
			if err != nil || d.Decode(&value) != nil {
				return out
			}
			out = append(out, jsonTarget(key, value)...)
		}
		if _, err := d.Token(); err != nil {
			return out
		}
		open, _ = d.Token()
	}
	return out
}

func jsonTarget(key json.Token, value any) (out []string) {
	switch v := value.(type) {
	case string:
		if key == "id" || key == "name" || key == "serviceId" {
			return []string{v}
		}
		if (key == "role" || key == "group") && v != "" && v != "*" {
			return []string{key.(string) + "=" + v}
		}
	case []any:
		if key == "ids" {
			for _, id := range v {
				out = append(out, jsonTarget("id", id)...)
			}
		}
	}
	return out
}

// callTargets appends the IDs, roles, host names and framework names in a Mesos call to out.
func callTargets(m protoreflect.Message, out []string) []string {
	kind, fields := string(m.Descriptor().Name()), m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if !m.Has(f) || f.IsMap() {
			continue
		}
		values := []protoreflect.Value{m.Get(f)}
		if f.IsList() {
			values = nil
			for list, j := m.Get(f).List(), 0; j < min(list.Len(), maxTargets); j++ {
				values = append(values, list.Get(j))
			}
		}
		identifies := f.Name() == "role" || strings.HasSuffix(kind, "ID") || kind == "FrameworkInfo" && f.Name() == "name"
		for _, v := range values {
			switch {
			case len(out) >= maxTargets:
				return out
			case f.Message() != nil:
				out = callTargets(v.Message(), out)
			case f.Kind() == protoreflect.StringKind && identifies && !slices.Contains(out, v.String()):
				out = append(out, v.String())
			}
		}
	}
	return out
}

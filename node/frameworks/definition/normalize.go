package definition

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
)

// normalizeObject returns a deep copy of raw that conforms to the schema. In the copy, field names and enum values have
// their canonical case. Unknown fields, read-only fields and null values other than selections are omitted. If a value
// has the wrong type, normalizeObject returns Errors.
func (s *schema) normalizeObject(raw map[string]any) (Fields, error) {
	object := map[string]any{}
	if err := convert(raw, &object); err != nil {
		return nil, err
	}
	var v violations
	return s.normalizeFields(object, "", &v), v.err()
}

// normalize returns the canonical form of a value at path, or nil if the value counts as absent or is invalid.
func (s *schema) normalize(value any, path string, v *violations) any {
	if s.types == jsonAny {
		return value
	}
	if s.types&typeOf(value) == 0 {
		v.add(path, "got %s, expected %s", describeValue(value), s.describe())
		return nil
	}
	switch value := value.(type) {
	case map[string]any:
		return s.normalizeFields(value, path, v)
	case []any:
		for i := range value {
			value[i] = s.elem.normalize(value[i], item(path, i), v)
		}
	case json.Number:
		return s.normalizeNumber(value, path, v)
	case string:
		return s.normalizeString(value, path, v)
	}
	return value
}

func (s *schema) normalizeFields(object map[string]any, path string, v *violations) map[string]any {
	out := make(map[string]any, len(object))
	for _, key := range slices.Sorted(maps.Keys(object)) {
		name, field := key, s.elem
		if s.elem == nil || s.fields[key] != nil {
			name = s.fieldName(key, object)
			field = s.fields[name]
		}
		if field == nil || field == opaque {
			continue
		}
		if field.protects && isBlank(object[key]) { // as when a template's variable is not set
			v.add(path+"/"+displayKey(name), "is empty: give it a value, or remove the field to admit all clients")
			continue
		}
		if object[key] == nil {
			if field.selects { // validation rejects it
				out[name] = nil
			}
			continue
		}
		if value := field.normalize(object[key], path+"/"+displayKey(name), v); value != nil {
			out[name] = value
		}
	}
	secret, _ := out["secret"].(string)
	if config, _ := out["config"].(string); s.types == variableTypes && (secret == "") == (config == "") {
		v.add(path, expectedVariable)
	}
	return out
}

func (s *schema) normalizeNumber(number json.Number, path string, v *violations) any {
	if s.types&jsonScalar == jsonScalar {
		return number.String()
	}
	n, err := number.Float64()
	if err != nil || s.types == jsonInteger && math.Abs(n) > math.MaxInt32 {
		v.add(path, "%s is out of range", describeValue(number))
	}
	if n == 0 {
		return 0.0 // avoid negative zero
	}
	return n
}

// normalizeString matches enum values in any case, as Marathon does.
func (s *schema) normalizeString(text, path string, v *violations) any {
	if s.enum == nil {
		return text
	}
	if i := slices.IndexFunc(s.enum, func(name string) bool { return strings.EqualFold(name, text) }); i >= 0 {
		return s.enum[i]
	}
	if text != "" {
		v.add(path, "got %s, expected %s", quote(text), s.describe())
	}
	return nil
}

func typeOf(value any) jsonTypes {
	switch value := value.(type) {
	case map[string]any:
		return jsonObject
	case []any:
		return jsonArray
	case string:
		return jsonString
	case bool:
		return jsonBool
	case json.Number:
		if n, err := value.Float64(); err == nil && whole(n) {
			return jsonInteger
		}
		return jsonFraction
	}
	return 0
}

func whole(v float64) bool { return v == math.Trunc(v) }

func describeValue(value any) string {
	switch value := value.(type) {
	case nil:
		return "null"
	case map[string]any:
		return "an object"
	case []any:
		return "an array"
	case string:
		return quote(value)
	}
	return fmt.Sprintf("%.*s", maxShown, fmt.Sprint(value))
}

// describe lists the values that the schema allows.
func (s *schema) describe() string {
	if s.types&jsonString != 0 && s.enum == nil {
		return "a string"
	}
	names := map[jsonTypes][]string{
		jsonInteger: {"a whole number"}, jsonNumber: {"a number"}, jsonBool: {"true", "false"},
		jsonArray: {"an array"}, jsonObject: {"an object"},
	}[s.types&^jsonString]
	for _, name := range s.enum {
		names = append(names, quote(name))
	}
	last := len(names) - 1
	if last == 0 {
		return names[0]
	}
	return strings.Join(names[:last], ", ") + " or " + names[last]
}

// isBlank reports whether a JSON value is null, an empty string or an empty array.
func isBlank(value any) bool {
	list, isList := value.([]any)
	return value == nil || value == "" || (isList && len(list) == 0)
}

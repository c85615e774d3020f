package definition

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// UnknownField is a field of a definition that parsing ignores.
type UnknownField struct {
	// Path locates the field, as in "apps[0].container.image". It is printable ASCII: unusual keys are quoted.
	Path string
	// Suggestion is the field that was probably meant, or "". It is a path such as "container.docker.image". The path
	// starts at the enclosing app, pod or group, and has no array indexes.
	Suggestion string
}

// BelongsAtTopLevel reports whether the field is spelled correctly, but belongs directly in its app, pod or group. The
// suggestion then only repeats its name.
func (f UnknownField) BelongsAtTopLevel() bool {
	return strings.HasSuffix(f.Path, "."+f.Suggestion) && !strings.Contains(f.Suggestion, ".")
}

// maxUnknownFields limits the result of UnknownFields.
const maxUnknownFields = 100

// UnknownFields returns the unknown fields in an app, a pod or a group. A field is unknown if neither muster nor
// Marathon accepts it in requests or returns it in responses. UnknownFields infers the kind of definition from the
// fields that are present, and descends into nested objects and group members. The result is in a stable order and has
// at most 100 entries.
func UnknownFields(raw map[string]any) []UnknownField {
	var f unknownFinder
	f.definition(raw, schemaByShape(raw), 0)
	return f.found
}

func schemaByShape(raw map[string]any) *schema {
	has := func(key string) bool { return raw[key] != nil }
	switch {
	case IsPod(raw):
		return podSchema
	case has("spec") && has("status"):
		return podStatusSchema
	case slices.ContainsFunc([]string{"apps", "pods", "groups", "scaleBy", "enforceRole"}, has):
		return groupSchema
	}
	return appSchema
}

type unknownFinder struct {
	path  []string // elements such as ".name" and "[0]"
	found []UnknownField
}

func (f *unknownFinder) within(element string, visit func()) {
	if len(f.found) < maxUnknownFields {
		f.path = append(f.path, element)
		visit()
		f.path = f.path[:len(f.path)-1]
	}
}

// definition collects the unknown fields of an app, a pod or a group. depth is the number of enclosing groups.
func (f *unknownFinder) definition(raw map[string]any, root *schema, depth int) {
	f.value(raw, root, root, nil)
	if root != groupSchema || depth > MaxDepth { // deeper groups are rejected
		return
	}
	for _, kind := range []string{"apps", "pods", "groups"} {
		members, _ := raw[kind].([]any)
		for i, m := range members {
			member, _ := m.(map[string]any)
			s := schemaByShape(member)
			switch {
			case kind == "groups":
				s = groupSchema
			case s == groupSchema:
				s = appSchema
			}
			f.within(fmt.Sprintf(".%s[%d]", kind, i), func() { f.definition(member, s, depth+1) })
		}
	}
}

// value collects the unknown fields of v. s is the schema of v, and keys is its path from root.
func (f *unknownFinder) value(v any, s, root *schema, keys []string) {
	if list, ok := v.([]any); ok && s.types == jsonArray {
		for i, item := range list {
			f.within(fmt.Sprintf("[%d]", i), func() { f.value(item, s.elem, root, keys) })
		}
	}
	object, ok := v.(map[string]any)
	if !ok || s.types&jsonObject == 0 || s.fields == nil && s.elem == nil {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(object)) {
		f.within("."+displayKey(key), func() {
			name := s.fieldName(key, object)
			switch {
			case s.elem != nil && s.fields[key] == nil:
				f.value(object[key], s.elem, root, append(keys, displayKey(key)))
			case name == "", root == groupSchema && name != key: // the keys of groups are case-sensitive
				path := strings.Join(f.path, "")[len("."):]
				f.found = append(f.found, UnknownField{path, suggest(key, s, root, keys)})
			default:
				f.value(object[key], s.fields[name], root, append(keys, name))
			}
		})
	}
}

var plainKey = regexp.MustCompile(`^[\w$/-]+$`)

// displayKey makes a key safe to print in a terminal or an HTTP header.
func displayKey(key string) string {
	if len(key) <= maxShown && plainKey.MatchString(key) {
		return key
	}
	return fmt.Sprintf("%+.*q", maxShown, key)
}

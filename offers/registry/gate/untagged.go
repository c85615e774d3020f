package gate

import (
	"reflect"
	"slices"
)

// Untagged returns the encoded fields that have no valid tag, in the types of the values and in the types that they
// contain, such as "definition.App.cmd". It omits the contents of new fields.
func Untagged(values ...any) (fields []string) {
	seen := map[reflect.Type]bool{}
	var visit func(t reflect.Type, path string)
	visit = func(t reflect.Type, path string) {
		for slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map}, t.Kind()) {
			t = t.Elem()
		}
		if t.Kind() != reflect.Struct || seen[t] {
			return
		}
		if t.Name() != "" {
			seen[t] = true
			path = t.String()
		}

		for f := range t.Fields() {
			name, encoded := jsonName(f)
			r, err := parseTag(f.Tag.Get("since"))
			isNew := err == nil && r.tagged && r.value == ""
			if !encoded || isNew {
				continue
			}
			if name != "" {
				fields = append(fields, path+"."+name)
			}
			visit(f.Type, path+"."+name)
		}
	}
	for _, v := range values {
		visit(reflect.TypeOf(v), "")
	}
	return fields
}

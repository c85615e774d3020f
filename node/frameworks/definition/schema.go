package definition

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// jsonTypes is a set of JSON types.
type jsonTypes uint8

const (
	jsonString jsonTypes = 1 << iota
	jsonInteger
	jsonFraction
	jsonBool
	jsonArray
	jsonObject

	jsonNumber = jsonInteger | jsonFraction
	jsonScalar = jsonString | jsonNumber | jsonBool
	jsonAny    = jsonScalar | jsonArray | jsonObject

	variableTypes = jsonScalar | jsonObject // JSON types that a Variable accepts
)

// A schema describes a JSON value in a definition. Schemas are derived from the Go types, so a new struct field is
// type-checked and known to UnknownFields and ExpectsString without further changes.
type schema struct {
	types  jsonTypes
	enum   []string           // the allowed strings, from the struct tag "enum"; nil allows all
	fields map[string]*schema // field schemas of an object with fixed keys
	elem   *schema            // schema of the elements of an array, or of the keys that are not in fields
	hidden bool               // the field is deprecated or read-only, and is never suggested as a correction
	// selects means that null is not the same as an absent field, because that selects everything. It is set by the
	// struct tag "selection".
	selects bool
	// protects means that the field restricts access, so an empty value or null must not count as an absent field. It is
	// set by the struct tag "protects".
	protects bool
}

// opaque is the schema of a read-only field whose content is not checked.
var opaque = &schema{types: jsonAny, hidden: true}

var (
	appSchema = newAppSchema()
	podSchema = newPodSchema()
	// podStatusSchema describes the entries of "pods" in a group that the API returned.
	podStatusSchema = (&schema{types: jsonObject, fields: map[string]*schema{"spec": podSchema}}).
			ignore("id", "status", "statusSince", "message", "instances", "terminationHistory", "lastUpdated", "lastChanged",
			"images")
	// groupSchema describes a group. It does not describe the elements of the "apps", "pods" and "groups" arrays,
	// because the schema of each element depends on which fields the element has.
	groupSchema = schemaFor[struct {
		ID           string   `json:"id"`
		Apps         []any    `json:"apps"`
		Pods         []any    `json:"pods"`
		Groups       []any    `json:"groups"`
		Dependencies []string `json:"dependencies"`
		Version      string   `json:"version"`
		ScaleBy      float64  `json:"scaleBy"`
		EnforceRole  bool     `json:"enforceRole"`
	}]()
)

func newAppSchema() *schema {
	s := schemaFor[App]().deprecate(schemaFor[deprecatedAppFields]())
	s.fields["pod"].hidden = true
	s.fields["check"] = schemaFor[TaskCheck]()
	// Ignore the status fields of responses, because users send back the definitions that they received.
	s.ignore("versionInfo", "tasksStaged", "tasksRunning", "tasksHealthy", "tasksUnhealthy", "deployments", "tasks",
		"readinessCheckResults", "lastTaskFailure", "taskStats", "tasksStats", "quarantine", "persistentVolumes")
	s.ignore("canaryStatus", "autoscaleStatus", "globalStatus", "rebalancing", "exited", "usage")
	s.ignore("pulling", "images", "pulledTags", "movedTags", "assessment")
	s.ignore("networkName", "history", "moves", "backupStatus") // from `muster service show`
	// Ignore fields that Marathon has dropped.
	s.ignore("residency", "storeUrls")

	container := s.fields["container"].ignore("appc")
	container.fields["docker"].deprecate(schemaFor[deprecatedDockerFields]())
	container.fields["linuxInfo"] = schemaFor[LinuxInfo]()
	external := schemaFor[External]()
	external.fields["options"].fields = schemaFor[CSIOptions]().fields // the other keys are options of Docker volumes
	container.fields["volumes"].elem.fields["external"] = external
	return s
}

func newPodSchema() *schema {
	s := schemaFor[PodForm]()
	s.fields["scaling"].ignore("maxInstances")
	s.fields["scheduling"].fields["placement"].fields["constraints"].elem.fields["value"] = &schema{types: jsonScalar}
	return s
}

// ignore adds fields that are accepted but have no effect.
func (s *schema) ignore(names ...string) *schema {
	for _, name := range names {
		s.fields[name] = opaque
	}
	return s
}

// deprecate adds the fields of another schema to this one, and marks them as hidden.
func (s *schema) deprecate(other *schema) *schema {
	for name, field := range other.fields {
		field.hidden = true
		s.fields[name] = field
	}
	return s
}

func schemaFor[T any]() *schema { return schemaOf(reflect.TypeFor[T]()) }

func schemaOf(t reflect.Type) *schema {
	switch t {
	case reflect.TypeFor[json.RawMessage](), reflect.TypeFor[any]():
		return &schema{types: jsonAny}
	case reflect.TypeFor[Variable]():
		return &schema{
			types:  variableTypes,
			fields: map[string]*schema{"secret": {types: jsonString}, "config": {types: jsonString}},
		}
	case reflect.TypeFor[Secret]():
		return (&schema{types: jsonObject, fields: fieldSchemas(t)}).ignore("resolvedVersion")
	case reflect.TypeFor[Constraint]():
		return &schema{types: jsonArray, elem: &schema{types: jsonScalar}}
	case reflect.TypeFor[PortRef]():
		return &schema{types: jsonString | jsonInteger}
	case reflect.TypeFor[Limit]():
		return &schema{types: jsonNumber | jsonString, enum: []string{"unlimited"}}
	case reflect.TypeFor[Unreachable]():
		return &schema{types: jsonObject | jsonString, enum: []string{"disabled"}, fields: fieldSchemas(t)}
	}
	switch t.Kind() {
	case reflect.Pointer:
		return schemaOf(t.Elem())
	case reflect.Struct:
		return &schema{types: jsonObject, fields: fieldSchemas(t)}
	case reflect.Map:
		return &schema{types: jsonObject, elem: schemaOf(t.Elem())}
	case reflect.Slice:
		return &schema{types: jsonArray, elem: schemaOf(t.Elem())}
	case reflect.String:
		return &schema{types: jsonString}
	case reflect.Bool:
		return &schema{types: jsonBool}
	case reflect.Int:
		return &schema{types: jsonInteger}
	}
	return &schema{types: jsonNumber}
}

func fieldSchemas(t reflect.Type) map[string]*schema {
	fields := map[string]*schema{}
	for f := range t.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case f.Anonymous:
			maps.Copy(fields, fieldSchemas(f.Type))
		case f.IsExported() && name != "-":
			fields[name] = schemaOf(f.Type)
			if enum := f.Tag.Get("enum"); enum != "" {
				fields[name].enum = strings.Fields(enum)
			}
			fields[name].protects = f.Tag.Get("protects") == "true"
			if field := fields[name]; f.Tag.Get("selection") == "true" {
				field.selects, field.elem.selects = true, true
			}
		}
	}
	return fields
}

// fieldName returns the name of the schema field that corresponds to a key of the object, or "" if the key is ignored.
// Like encoding/json, it matches keys case-insensitively. If several keys match one field, only the key with the exact
// case is used.
func (s *schema) fieldName(key string, object map[string]any) string {
	if s.fields[key] != nil {
		return key
	}
	for name := range s.fields {
		if !strings.EqualFold(name, key) {
			continue
		}
		for other := range object {
			if other != key && strings.EqualFold(other, key) {
				return ""
			}
		}
		return name
	}
	return ""
}

// lookup returns the schema at a path of object keys, or nil if there is none. The path omits array indexes.
func (s *schema) lookup(path []string) *schema {
	switch {
	case s == nil:
		return nil
	case s.types == jsonArray:
		return s.elem.lookup(path)
	case len(path) == 0:
		return s
	case s.elem != nil && s.fields[path[0]] == nil:
		return s.elem.lookup(path[1:])
	}
	return s.fields[s.fieldName(path[0], nil)].lookup(path[1:])
}

// ExpectsString applies Schema.ExpectsString to a definition that may be an app, a pod or a group.
func ExpectsString(path []string) bool {
	for len(path) > 0 && (path[0] == "apps" || path[0] == "pods" || path[0] == "groups") {
		path = path[1:]
	}
	return slices.ContainsFunc([]Schema{{appSchema}, {podSchema}, {groupSchema}, {podStatusSchema}},
		func(s Schema) bool { return s.ExpectsString(path) })
}

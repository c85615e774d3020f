package gate

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
)

// Format numbers the sets of features that releases can store. A released format never gains a feature.
type Format int

// The formats of this release, and of the only other one that may share a cluster with it.
const (
	Previous Format = Current - 1
	Current  Format = 8
)

// The names of those releases.
const (
	PreviousRelease = "0.7.0"
	CurrentRelease  = "0.8.0"
)

// Header is the HTTP header in which the CLI names its Current format, and a node then names its own.
const Header = "Muster-Format"

// ErrUnfinished means that a request needs the Current format.
var ErrUnfinished = errors.New("the upgrade to " + CurrentRelease +
	" is not finished: upgrade all nodes, and run `muster upgrade finish`")

// Check returns an error that wraps ErrUnfinished if v sets a field that the previous release lacks. Call it only while
// the upgrade is not finished.
func Check(v any) error {
	if field := findNewField(reflect.ValueOf(v)); field != "" {
		return fmt.Errorf("the field %q is not available: %w", field, ErrUnfinished)
	}
	return nil
}

// findNewField returns the JSON path of a field that needs the Current format, or "". The result is deterministic.
func findNewField(v reflect.Value) (path string) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return findNewField(v.Elem())
	case reflect.Struct:
		return findNewFieldOfStruct(v)
	case reflect.Slice, reflect.Array, reflect.Map:
		if kind := v.Type().Elem().Kind(); kind == reflect.String || kind == reflect.Uint8 {
			return ""
		}
		for _, element := range v.Seq2() {
			path = max(path, findNewField(element))
		}
	}
	return path
}

func findNewFieldOfStruct(v reflect.Value) string {
	for field, value := range v.Fields() {
		name, encoded := jsonName(field)
		if !encoded || isEmpty(value) {
			continue
		}
		r, err := parseTag(field.Tag.Get("since"))
		if err != nil {
			panic(fmt.Sprintf("%s.%s: %v", v.Type(), field.Name, err)) // the tests of deploy/layering check all tags
		}
		if r.rejects(value) {
			return name
		}
		if inner := findNewField(value); inner != "" {
			return strings.TrimPrefix(name+"."+inner, ".")
		}
	}
	return ""
}

func isEmpty(v reflect.Value) bool {
	isCollection := v.Kind() == reflect.Slice || v.Kind() == reflect.Map
	return v.IsZero() || (isCollection && v.Len() == 0)
}

// jsonName returns a field's name in JSON, which is empty for an embedded struct, and whether the field is encoded.
func jsonName(f reflect.StructField) (name string, encoded bool) {
	name, _, _ = strings.Cut(f.Tag.Get("json"), ",")
	if f.Anonymous {
		return name, name != "-"
	}
	return cmp.Or(name, f.Name), name != "-" && f.IsExported()
}

// rule is a parsed tag. The zero value is that of a field without one.
type rule struct {
	tagged   bool
	optional bool
	value    string // if not empty, only this value is new
}

func (r rule) rejects(v reflect.Value) bool {
	switch {
	case !r.tagged || r.optional:
		return false
	case r.value == "":
		return true
	case v.Kind() != reflect.Slice:
		return strings.EqualFold(fmt.Sprint(reflect.Indirect(v)), r.value)
	}
	for _, element := range v.Seq2() {
		if r.rejects(element) {
			return true
		}
	}
	return false
}

// ValidateTag returns an error unless tag is a valid value of the struct tag "since".
func ValidateTag(tag string) error {
	_, err := parseTag(tag)
	return err
}

func parseTag(tag string) (rule, error) {
	if tag == "" {
		return rule{}, nil
	}
	text, optional := strings.CutSuffix(tag, ",optional")
	format, value, _ := strings.Cut(text, "=")
	if format != strconv.Itoa(int(Current)) || strings.Contains(value, ",") {
		return rule{}, fmt.Errorf("invalid tag since:%q: expected %d[=VALUE][,optional]; delete the tags of earlier formats",
			tag, Current)
	}
	return rule{tagged: true, optional: optional, value: value}, nil
}

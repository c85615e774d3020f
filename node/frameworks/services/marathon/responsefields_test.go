package marathon

import (
	"reflect"
	"strings"
	"testing"

	"muster/node/frameworks/definition"
)

// TestResponseFieldsAreKnown ensures that a response can be used as a definition file. If the test fails after a
// response field was added, add the field to the schema in package definition.
func TestResponseFieldsAreKnown(t *testing.T) {
	responses := []reflect.Type{reflect.TypeFor[App](), reflect.TypeFor[PodStatus](), reflect.TypeFor[Group]()}
	for _, response := range responses {
		raw := map[string]any{}
		for _, f := range reflect.VisibleFields(response) {
			if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" {
				raw[name] = true
			}
		}
		if unknown := definition.UnknownFields(raw); len(unknown) > 0 {
			t.Errorf("%v has unknown fields: %v", response, unknown)
		}
	}
}

package compose

import (
	"fmt"
	"strings"
	"testing"
)

// These projects have 2^50 paths, so a search that follows each of them never finishes.
func TestLayersOfDependenciesAreVisitedOnce(t *testing.T) {
	for _, dependencies := range []string{
		"depends_on: [a%[2]d, b%[2]d]",
		"links: [a%[2]d, b%[2]d]",
		"depends_on: {a%[2]d: *completed, b%[2]d: *completed}",
	} {
		layer := "  a%[1]d: {image: a, " + dependencies + "}\n  b%[1]d: {image: a, " + dependencies + "}"
		text := "x-completed: &completed {condition: service_completed_successfully}\n" +
			"services:\n" + chain(50, layer) + "  a50: {image: a}\n  b50: {image: a}"
		if _, err := runConfig(t, map[string]string{"compose.yaml": text}); err != nil {
			t.Errorf("%s: %v", dependencies, err)
		}
	}
}

func TestProjectIsCheckedForConsistency(t *testing.T) {
	const others = "b: {image: a, depends_on: [a]}, off: {image: a, profiles: [p]}"
	for fields, want := range map[string]string{
		"depends_on: [b]":       "dependency cycle detected: a -> b -> a",
		"depends_on: [a]":       "dependency cycle detected: a -> a",
		"depends_on: [c]":       `depends on undefined service "c"`,
		"depends_on: [off]":     `depends on undefined service "off"`,
		"depends_on: [nightly]": `cannot depend on job "nightly"`,
		"networks: [n]":         "refers to undefined network n",
		"volumes: ['data:/v']":  "refers to undefined volume data",

		"depends_on: {off: {condition: service_started, required: false}}": "<nil>",
	} {
		text := "services: {a: {image: a, " + fields + "}, " + others + "}\n" +
			"jobs: {nightly: {image: a, triggers: {manual: true}}}"
		_, err := runConfig(t, map[string]string{"compose.yaml": text})
		if got := fmt.Sprint(err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %q", fields, got, want)
		}
	}
}

package service

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/cmd/muster/deffile"
	"muster/node/frameworks/definition"
)

// The file reader converts scalars by one schema for apps, pods and groups, so it could produce a type that the server
// rejects. A test in package definition checks that the manual documents exactly the fields of these shapes.
func TestEveryFieldOfAFileReachesTheServer(t *testing.T) {
	for kind, marker := range map[string]string{"app": "", "pod": "containers", "group": "apps"} {
		samples := samplesOf(definition.ShapeOf(kind))
		if len(samples) == 0 {
			t.Errorf("%s has no fields", kind)
		}
		t.Logf("%s: %d samples", kind, len(samples))

		for _, s := range samples {
			text := s.yaml
			isMarked := marker != "" && !strings.HasPrefix(text, "{"+marker+":")
			if isMarked {
				text = "{" + marker + ": [], " + text[1:]
			}

			c := &cobra.Command{}
			deffile.AddFlags(c)
			c.SetIn(strings.NewReader(text))
			definitions, err := readDefinitions(c, []string{"-"}, "")
			if err != nil {
				t.Errorf("%s: %v", text, err)
				continue
			}

			if isMarked {
				delete(definitions[0].(map[string]any), marker)
			}
			got, err := json.Marshal(definitions[0])
			if err != nil || string(got) != s.json {
				t.Errorf("%s %s is sent as %s, want %s (%v)", kind, text, got, s.json, err)
			}
		}
	}
}

// sample is a value that sets one scalar, as a user writes it and as the server must receive it.
type sample struct{ yaml, json string }

// samplesOf returns a sample for each type and enumerated value of each scalar in a shape.
func samplesOf(shape *definition.Shape) []sample {
	if shape.ReadOnly || len(shape.Types) == 6 { // any JSON value
		return nil
	}

	samples := scalarSamples(shape)
	wrap := func(inner *definition.Shape, yaml, json string) {
		for _, s := range samplesOf(inner) {
			samples = append(samples, sample{fmt.Sprintf(yaml, s.yaml), fmt.Sprintf(json, s.json)})
		}
	}
	for name, field := range shape.Fields {
		wrap(field, "{"+name+": %s}", `{"`+name+`":%s}`)
	}
	if slices.Contains(shape.Types, "array") {
		wrap(shape.Elem, "[%s]", "[%s]")
	} else if shape.Elem != nil {
		wrap(shape.Elem, "{NAME: %s}", `{"NAME":%s}`)
	}
	return samples
}

func scalarSamples(shape *definition.Shape) (samples []sample) {
	for _, value := range shape.Enum {
		samples = append(samples, sample{`"` + value + `"`, `"` + value + `"`})
	}

	has := func(name string) bool { return slices.Contains(shape.Types, name) }
	switch {
	case has("string") && shape.Enum == nil:
		return []sample{{"1.10", `"1.10"`}, {"0444", `"0444"`}, {"true", `"true"`}}
	case has("number"):
		return append(samples, sample{"1.5", "1.5"})
	case has("integer"):
		return append(samples, sample{"7", "7"})
	case has("boolean"):
		return append(samples, sample{"true", "true"})
	}
	return samples
}

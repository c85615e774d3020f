package tasks

import (
	"testing"

	"muster/isolate/image/format"
)

func TestDetachedCommandReplacesTheCommandOfItsImage(t *testing.T) {
	for first, want := range map[string]string{"sleep": "true", "-m": ""} {
		out, err := runOptions{image: "python", argv: []string{first, "9"}}.serviceDefinition(serviceNetwork{name: clusterNetwork}, nil)
		if err != nil || out["env"].(map[string]string)[format.ReplaceCmdVariable] != want {
			t.Errorf("%s: got %v, %v", first, out, err)
		}
	}
}

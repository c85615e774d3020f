package definition

import (
	"testing"

	"muster/offers/extension/composelabel"
)

func TestLabelsThatShareANetworkReplaceTasks(t *testing.T) {
	for key, want := range map[string]bool{"tier": true, composelabel.NetworkOf: false, composelabel.NetworkShared: false} {
		if got := new(App).SameRunSpec(&App{Labels: map[string]string{key: "true"}}); got != want {
			t.Errorf("%s: SameRunSpec = %v, want %v", key, got, want)
		}
	}
}

// A different digest would detach the layers of the containers that an earlier release has started.
func TestHooksReplaceTasksButKeepTheContainerDigest(t *testing.T) {
	for _, key := range []string{composelabel.PostStart, composelabel.PreStop} {
		plain, hooked := &App{}, &App{Labels: map[string]string{key: `[{"command":["a"]}]`}}
		if plain.SameRunSpec(hooked) || plain.ContainerDigest() != hooked.ContainerDigest() {
			t.Errorf("%s: got the same tasks or different digests", key)
		}
	}
}

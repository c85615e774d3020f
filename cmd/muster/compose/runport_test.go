package compose

import "testing"

func TestRunDistinguishesPortsFromProjects(t *testing.T) {
	for name, want := range map[string]bool{"80": true, "8080:80": true, "53/udp": true, "team-a/blog": false, "": false} {
		if got := looksLikePort(name); got != want {
			t.Errorf("%q: got %v, want %v", name, got, want)
		}
	}
}

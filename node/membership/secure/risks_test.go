package secure

import (
	"strings"
	"testing"

	"muster/node/peers"
)

func TestFindRisks(t *testing.T) {
	voter := member{name: "office", mayVote: true, labels: map[string]string{jwtKeyLabel: "shared"}}
	for _, c := range []struct {
		mayVote            bool
		label, value, want string
	}{
		{true, peers.RoleLabel, "worker", "its certificate"},
		{false, peers.RoleLabel, "worker", ""},
		{false, jwtKeyLabel, "shared", "jwt_secret_key"},
		{false, jwtKeyLabel, "own", ""},
		{true, jwtKeyLabel, "shared", ""},
		{false, passwordsLabel, "yes", "plain text"},
		{true, passwordsLabel, "yes", ""},
		{true, anonymousReadsLabel, "yes", "without credentials"},
	} {
		m := member{name: "shop", mayVote: c.mayVote, labels: map[string]string{}}
		m.labels[c.label] = c.value
		got := findRisks([]member{voter, m, {name: "down", mayVote: true}})
		if len(got) != min(1, len(c.want)) || len(got) == 1 && (got[0].Node != "shop" || !strings.Contains(got[0].Cause, c.want)) {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestRemedyKeepsTheNodesVolumes(t *testing.T) {
	labels := map[string]string{peers.RoleLabel: "worker"}
	remedy := findRisks([]member{{name: "shop", mayVote: true, labels: labels}})[0].Remedy
	if !strings.Contains(remedy, "node demote shop") {
		t.Errorf("the remedy abandons the node's volumes: %s", remedy)
	}
}

func TestIncompleteDemotionIsARisk(t *testing.T) {
	for role, want := range map[string]int{"any": 1, "worker": 0} {
		m := member{name: "shop", labels: map[string]string{"role": role}}
		if got := findRisks([]member{m}); len(got) != want {
			t.Errorf("a worker that runs with the role %s: got %v, want %d risks", role, got, want)
		}
	}
}

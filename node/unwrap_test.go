package node

import (
	"net/http"
	"strings"
	"testing"

	"muster/node/config"
	"muster/offers/registry"
)

func TestOnlyTheLeaderMayHaveTheClusterKeyUnwrapped(t *testing.T) {
	member := startCluster(t, func(*config.Config) {}).joinAttacker(registry.RoleWorker)
	status, text := member.request(http.MethodPost, "/muster/v1/secrets-unwrap", "wrapped", "")
	if status != http.StatusForbidden || !strings.Contains(text, "only the leader") {
		t.Errorf("got %d %q, want a denial because the caller is not the leader", status, text)
	}
}

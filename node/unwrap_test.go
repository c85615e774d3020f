package node

import (
	"net/http"
	"strings"
	"testing"

	"muster/node/config"
	"muster/node/secrets/catalog"
	"muster/offers/registry"
)

func TestOnlyTheLeaderMayHaveTheClusterKeyUnwrapped(t *testing.T) {
	member := startCluster(t, func(*config.Config) {}).joinAttacker(registry.RoleWorker)
	status, text := member.request(http.MethodPost, "/muster/v1/secrets-unwrap", "wrapped", "")
	if status != http.StatusForbidden || !strings.Contains(text, "only the leader") {
		t.Errorf("got %d %q, want a denial because the caller is not the leader", status, text)
	}
}

func TestWorkerCannotExportTheKeyOrOrderPulls(t *testing.T) {
	member := startCluster(t, nil).joinAttacker(registry.RoleWorker)
	for _, path := range []string{catalog.KeyPath + "/export", "/muster/v1/images/prefetch"} {
		if status, text := member.request(http.MethodPost, path, "", ""); status != http.StatusForbidden {
			t.Errorf("%s: got %d %q, want 403", path, status, text)
		}
	}
}

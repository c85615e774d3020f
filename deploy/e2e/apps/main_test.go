package apps

import (
	"testing"

	"muster/deploy/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }

func TestThreeApplicationsKeepTheirData_Long(t *testing.T) {
	runCatalogue(t, "^(nginx-proxy|redis-cap-drop|redis-cluster)$", startCluster)
}

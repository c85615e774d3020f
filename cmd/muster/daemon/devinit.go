package daemon

import (
	"os"
	"path/filepath"

	"muster/isolate/lib/durable"
	"muster/node"
	"muster/node/config"
	"muster/node/migrate"
	"muster/node/problems"
	"muster/p2p/identity"
)

// initDev creates the development cluster unless it exists, and returns its join token. It stores the token, which
// nodes do not, so that a later run can add nodes.
func initDev(first config.Config) (string, error) {
	file := filepath.Join(first.Dir, "dev-join-token")
	if identity.HasMembership(first.IdentityDir()) {
		if err := migrate.SaveDevToken(first, file); err != nil {
			return "", err
		}
		stored, err := os.ReadFile(file)
		return string(stored), err
	}
	token, err := node.Init(first, problems.DevCluster)
	if err != nil {
		return "", err
	}
	return token.String(), durable.WriteFile(file, []byte(token.String()), 0o600)
}

package migrate

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"muster/node/config"
)

// deleteSecretFiles deletes the plain copies of secrets that releases before 0.3.0 made for each container. A running
// container keeps its secrets, because it has them mounted.
func deleteSecretFiles(node config.Config) (bool, error) {
	dir := filepath.Join(node.Dir, "volume-secrets")
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return true, os.RemoveAll(dir)
}

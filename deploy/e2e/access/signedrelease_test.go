package access

import (
	"os"
	"path/filepath"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/fleet/release"
	"muster/node/fleet/release/releasetest"
)

func TestAdminCannotInstallUnsignedRelease(t *testing.T) {
	t.Parallel()
	key, signature, err := releasetest.Sign([]byte("another release"))
	e2e.NoError(t, err)
	c := e2e.StartClusterWith(t, testbed.Config{Args: []string{"--cluster-network", "off", "--release-keys", key.String()}})
	admin, file := c.AwaitLeader().As(c.AdminToken), filepath.Join(t.TempDir(), "muster.tar.gz")
	tarball, err := releasetest.Tarball("99.0.0", []byte("#!/bin/sh\nexit 3\n"))
	e2e.NoError(t, err)
	e2e.NoError(t, os.WriteFile(file, tarball, 0o644))

	admin.MustFail("requires a signature", "upgrade", file)
	e2e.NoError(t, os.WriteFile(file+release.SignatureSuffix, []byte(signature), 0o644))
	admin.MustFail("the signature does not match", "upgrade", file)
}

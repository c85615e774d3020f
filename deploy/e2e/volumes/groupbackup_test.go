package volumes

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

func TestGroupVolumeIsBackedUpAndRestored_Long(t *testing.T) {
	t.Parallel()
	l := &ledger{t: t, shared: t.TempDir()}
	l.Cluster = e2e.StartClusterWith(t, testbed.Config{Nodes: 1, Args: []string{"--host-path-volumes", l.shared}})
	l.AwaitLeader().RunService(strings.NewReplacer("SHARED", l.shared, "id: /db", "id: /shop/db", "data/", "/srv/",
		"data, mode: RW, persistent: {size: 64}", "/srv, mode: RW, groupVolume: files").Replace(ledgerService))
	l.awaitWrites()
	file, directory := filepath.Join(t.TempDir(), "files.tar.zst"), "node:"+l.shared
	volume := func(verb, place string) []string { return []string{"volume", verb, "files", place, "--group", "/shop"} }
	l.run(volume("backup", file)...)
	l.run(volume("backup", directory)...)
	l.run(volume("verify", directory)...)
	l.reject("is in use", volume("restore", file)...)
	l.awaitWrites()

	for n, place := range []string{directory, file} {
		l.run("service", "scale", "/shop/db", "0")
		l.run(volume("restore", place)...)
		l.run("service", "scale", "/shop/db", "1")
		if repeated := l.awaitWrites(); len(repeated) != n+1 || repeated[n] == 1 {
			t.Fatalf("after the restore from %s, the service has continued at %v", place, repeated)
		}
	}
	l.run("service", "scale", "/shop/db", "0")
	e2e.NoError(t, os.Truncate(file, 10<<20))
	l.reject("damaged", volume("restore", file)...)
}

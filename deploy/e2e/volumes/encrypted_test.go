//go:build release

package volumes

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/volumes/s3/s3test"
)

func TestEncryptedBackupsAndSnapshotsSurviveLosses(t *testing.T) {
	l, store, laptop := &ledger{t: t, shared: t.TempDir()}, s3test.Start(t), t.TempDir()+"/"
	l.Cluster = e2e.StartClusterWith(t, testbed.Config{Nodes: 2, Voters: 1, Args: []string{"--host-path-volumes", l.shared}})
	shop := l.otherThan(l.AwaitLeader().Machine)
	offline := func(args ...string) {
		t.Helper()
		_, err := e2e.TryCLI(args...)
		e2e.NoError(t, err)
	}
	offline("cluster", "snapshot", "key", laptop+"backup.key")
	offline("cluster", "snapshot", "key", laptop+"cluster.key")
	l.run("secret", "set", "s3", "--from-file", l.file(store.Credentials))
	l.run("service", "run", l.file(strings.Replace(fmt.Sprintf(e2e.BackedUpService, "db", "replicated", shop.IP, l.shared, "restore"),
		"to: "+l.shared, `to: "s3://backups/shop", secret: s3, keySecret: key`, 1)))
	e2e.ExpectStart(t, l.shared, "db", 1, true)
	l.awaitOutput("backup_key_unusable", "status", "-o", "json")
	l.reject("the backup key", "volume", "backup", "db")
	l.run("secret", "set", "key", "--from-file", laptop+"backup.key")
	l.run("volume", "backup", "db", laptop+"db")
	l.reject("1 of 1", "volume", "verify", "db", laptop+"db", "--key", laptop+"cluster.key")
	l.run("volume", "verify", "db", laptop+"db", "--key", laptop+"backup.key")

	// The newest backup has other data, which a restore then abandons. The store damages the backup after that.
	var good struct{ Location string }
	e2e.ParseJSON(t, []byte(l.run("volume", "backup", "db", "-o", "json")), &good)
	l.run("service", "wipe", "db", "0")
	e2e.ExpectStart(t, l.shared, "db", 2, false)
	l.awaitOutput("encrypted", "volume", "backup", "db")
	l.run("volume", "verify", "db")
	store.Damaging.Store(true)
	l.run("volume", "restore", "db", good.Location)
	e2e.ExpectStart(t, l.shared, "db", 3, true)
	l.awaitOutput("next attempt in", "service", "show", "db")
	l.loseMachine(shop)
	store.Damaging.Store(false)
	l.replaceMachine(shop)
	e2e.ExpectStart(t, l.shared, "db", 4, true)
	l.awaitOutput(", encrypted", "service", "show", "db")

	t.Log(l.run("cluster", "snapshot", "schedule", "s3://backups/shop", "--secret", "s3", "--key", laptop+"cluster.key", "--every", "1s"))
	store.Denying.Store(true)
	l.awaitOutput("snapshot_failed", "status", "-o", "json")
	store.Denying.Store(false)
	e2e.Await(t, "the retry", func() bool { return !strings.Contains(l.run("cluster", "snapshot", "schedule"), "FAILED") })
	for key, content := range store.Objects() {
		if !strings.HasSuffix(key, ".sha256") && !bytes.HasPrefix(content, []byte("age-encryption.org/v1")) {
			t.Errorf("%s is not encrypted", key)
		}
	}
	for _, d := range l.Machines {
		e2e.NoError(t, d.Stop())
	}
	for line := range strings.FieldsSeq(store.Credentials) {
		name, value, _ := strings.Cut(line, "=")
		t.Setenv(name, value)
	}
	office := l.otherThan(shop)
	offline("node", "purge", "--dir", office.Dir)
	e2e.NoError(t, os.RemoveAll(office.Dir))
	offline("cluster", "snapshot", "restore", "s3://backups/shop", "--key", laptop+"cluster.key", "--dir", office.Dir, "--confirm", "muster")
	e2e.NoError(t, office.Start())
	l.awaitOutput("/db", "service", "list")
	l.awaitOutput("s3://backups/shop", "cluster", "snapshot", "schedule")
}

package compose

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// ledgerProject keeps PostgreSQL's data files in a volume of its own, and its log in one that another service reads.
const ledgerProject = `
name: shop
services:
  db:
    image: runtime
    restart: always
    stop_signal: SIGINT
    user: postgres
    command:
    - sh
    - -c
    - |
      [ -s /data/pg/PG_VERSION ] || initdb -D /data/pg -X /wal/pg --wal-segsize 1 --no-locale --no-sync -A trust
      exec postgres -D /data/pg -k ''
    volumes: [data:/data, wal:/wal]
    healthcheck: {test: pg_isready -h 127.0.0.1, interval: 1s, start_period: 5m}
    x-muster: {shutdownDelaySeconds: 0, backup: {schedule: "0 0 29 2 *", to: %s}}
  archiver:
    image: runtime
    restart: always
    init: true
    command: [httpd, -f, -h, /wal]
    volumes: ["wal:/wal:ro"]
    depends_on: {db: {condition: service_healthy}}
    x-muster: {shutdownDelaySeconds: 0}
volumes: {data: {}, wal: {}}
`

// Data files that start on a newer log replay the mistake that the restore should undo, or do not start at all.
func TestOlderBackupRestoresDatabaseWithItsLog_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	store, config := t.TempDir(), e2e.ComposeConfig(e2e.Binary)
	config.Args = append(config.Args, "--host-path-volumes", store)
	e2e.StartClusterWith(t, config)
	e2e.CLI(t, "image", "push", postgresImage(t))
	p := e2e.NewComposeProject(t)
	e2e.NoError(t, os.WriteFile(p.File, fmt.Appendf(nil, ledgerProject, store), 0o644))
	p.Run("up")
	query := func(statement, want string) {
		t.Helper()
		p.Expect("db", `psql -h 127.0.0.1 -U postgres -qAtc "`+statement+`"`, want)
	}
	backUp := func() string {
		var result struct{ Location string }
		e2e.ParseJSON(t, e2e.CLI(t, "volume", "backup", "shop/db", "-o", "json"), &result)
		return result.Location
	}

	query("create table sale as select generate_series(1, 2000) id", "")
	older := backUp()
	query("delete from sale", "")
	e2e.Await(t, "a backup with a later name", func() bool { return backUp() != older })

	e2e.CLI(t, "volume", "restore", "shop/db", filepath.Base(older))
	query("select count(*) from sale", "2000")

	query("delete from sale", "")
	out := string(e2e.CLI(t, "volume", "restore", "/shop/compose/wal", "node:"+older))
	if !strings.Contains(out, "instance 0 of /shop/db was restored") {
		t.Errorf("the output does not name the other volume:\n%s", out)
	}
	query("select count(*) from sale", "2000")

	single := filepath.Join(t.TempDir(), "single.tar.zst")
	e2e.CLI(t, "volume", "backup", "shop/db", single, "--single-volume")
	if _, err := e2e.TryCLI("volume", "restore", "shop/db", single); !strings.Contains(fmt.Sprint(err), "--single-volume") {
		t.Errorf("the restore of one volume from a file has returned %v", err)
	}

	// One download is enough for another project, whose volumes are not protected.
	whole := filepath.Join(t.TempDir(), "whole.tar.zst")
	e2e.CLI(t, "volume", "backup", "shop/db", whole)
	other := strings.NewReplacer("name: shop", "name: other", `, backup: {schedule: "0 0 29 2 *", to: %s}`, "")
	e2e.NoError(t, os.WriteFile(p.File, []byte(other.Replace(ledgerProject)), 0o644))
	p.Run("up")
	e2e.CLI(t, "volume", "restore", "other/db", whole)
	query("select count(*) from sale", "2000")
}

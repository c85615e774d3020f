//go:build release

package compose

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

const moveInFile = `
name: shop
x-db: &db
  image: runtime
  user: "70"
  network_mode: ${NETWORK:-bridge}
  stop_signal: SIGINT
  environment: {PGHOST: /data, PGDATA: /data, PGUSER: postgres}
  command: [sh, -c, '[ -f /data/PG_VERSION ] || initdb -N; exec postgres -k /data -h ""']
  healthcheck: {test: [CMD, pg_isready], interval: 1s, retries: 300}
services:
  anonymous: {<<: *db, volumes: [/data]}
  bind: {<<: *db, volumes: ["./data:/data"]}
  named: {<<: *db, volumes: ["pg:/data"]}
volumes: {pg: {}}
`

func TestComposeImportsPostgreSQLFromDocker(t *testing.T) {
	if out, err := exec.Command("../testdata/install-docker.sh").CombinedOutput(); err != nil {
		t.Fatalf("install Docker: %v: %s", err, out)
	}
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	docker, image, p := e2e.StartDocker(t), postgresImage(t), e2e.NewComposeProject(t)
	e2e.CLI(t, "image", "push", image)
	e2e.NoError(t, os.WriteFile(p.File, []byte(moveInFile), 0o644))
	withoutVolumes, tools := os.Getenv("PATH"), docker.Tools+"/usr/bin:"+docker.Tools+"/compose/bin:"
	t.Setenv("DOCKER_HOST", "unix://"+docker.Dir+"/socket")
	t.Setenv("PATH", tools+withoutVolumes)
	shellIn(p, "docker load -i "+image+`; install -d -o 70 -m 700 data; NETWORK=host docker-compose up --wait
		for s in anonymous bind named; do
			docker-compose exec -T $s psql -c 'create table t as select generate_series(1, 100000) n'
		done`)
	upPrints(p, false, "run `docker compose stop` first", "bind")
	upPrints(p, false, "run `docker compose stop` first", "named")
	shellIn(p, "docker-compose stop")

	broken := t.TempDir()
	script := fmt.Sprintf("#!/bin/sh\n%s/usr/bin/docker \"$@\" | head -c 20000000\n[ $1 != cp ]\n", docker.Tools)
	e2e.NoError(t, os.WriteFile(filepath.Join(broken, "docker"), []byte(script), 0o755))
	t.Setenv("PATH", broken+":"+withoutVolumes)
	upPrints(p, false, "Its services have not started")
	t.Setenv("PATH", withoutVolumes)
	upPrints(p, false, "has not finished")
	if list := string(e2e.CLI(t, "service", "list")); strings.Contains(list, "shop") {
		t.Fatalf("services exist before their data:\n%s", list)
	}

	t.Setenv("PATH", tools+withoutVolumes)
	upPrints(p, true, "importing the volume shop_pg")
	services := []string{"anonymous", "bind", "named"}
	for _, s := range services {
		p.Expect(s, "psql -Atqc 'select sum(n) from t' -c 'insert into t values (1)'", "5000050000")
	}
	p.Run("down")
	shellIn(p, `! (docker ps -a; docker images) | grep muster-import || exit 1
		NETWORK=host docker-compose up --wait bind; docker-compose exec -T bind psql -c 'delete from t'
		docker-compose stop`)
	upPrints(p, false, "cannot copy the local changes to the bind mount data")
	shellIn(p, "mv data data.old")
	upPrints(p, true, "")
	for _, s := range services {
		p.Expect(s, "psql -Atc 'select sum(n) from t'", "5000050001")
	}
}

func TestComposePrintsCommandThatAllowsProject(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	p, dir := e2e.NewComposeProject(t), t.TempDir()
	first := `a: {<<: *box, volumes: ["` + dir + `/it's new:/v"], cap_add: [NET_ADMIN], devices: [/dev/net/tun]}`
	second := `, b: {<<: *box, volumes: ["` + dir + `/b:/v:ro"], privileged: true, cap_add: [SYS_NICE]}`
	for _, services := range []string{first, first + second} {
		p.Write(services, "")
		e2e.NoError(t, runSettingsCommand(upPrints(p, false, "muster node settings set")))
		upPrints(p, true, "a: 1 of 1 ready")
		p.Expect("a", ">/v/file; echo /dev/net/*", "/dev/net/tun")
		p.Run("down")
	}
}

//go:build release

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e/cluster"
	"muster/isolate/volume/csi/csitest"
)

const sleepingPod = `{id: /NAME, containers: [{name: main, resources: {cpus: 0.1, mem: 32},
  exec: {command: {shell: exec sleep 1000}}, healthCheck: {exec: {command: {shell: "true"}}}}],
  scheduling: {placement: {constraints: [{fieldName: hostname, operator: IS, value: HOST}]}}}`

func TestWorkSurvivesSecuringAndRecovery(t *testing.T) {
	t.Parallel()
	c := newWorkerCluster(t, false)
	voter, starts := c.voter, map[string]int{}
	deploy := func(service string, on *daemon) {
		c.deploy(service, on.IP)
		voter.asAdmin("service", "run", c.file(strings.NewReplacer("NAME", service+"-pod", "HOST", on.IP).Replace(sleepingPod)))
		starts[service] = 1
	}
	expectUndisturbed := func(after string) {
		t.Log("checking after", after)
		c.expectProven()
		for service, n := range starts {
			voter.asAdmin("exec", service, "--", "cat", "/data/id")
			c.expectStart(service, n, true)
		}
	}
	voter.asAdmin("image", "push", composeImage(t))
	deploy("online", c.a)
	deploy("offline", c.b)
	c.deploy("trashed", c.a.IP)
	c.expectStart("trashed", 1, true)
	voter.asAdmin("service", "stop", "trashed", "--wipe")
	c.awaitVolumes(1, "trashed")

	c.b.Kill()
	output := strings.Fields(voter.asAdmin("cluster", "secure", "--admin", "admin", "--yes", "--force"))
	for _, d := range c.nodes {
		d.Token = output[len(output)-1]
	}
	voter.Kill()
	voter.start()
	c.b.start()
	expectUndisturbed("securing")

	voter.asAdmin("ca", "rotate", "--overlap", "1h")
	deploy("secured", c.b)
	c.restartDaemons()
	expectUndisturbed("a CA rotation and a restart of all daemons")

	snapshot := filepath.Join(t.TempDir(), "snapshot")
	voter.asAdmin("snapshot", "save", snapshot)
	voter.asAdmin("service", "restart", "online")
	starts["online"]++
	c.expectStart("online", 2, true)
	voter.Kill()
	for _, service := range []string{"offline", "secured"} {
		noError(t, os.WriteFile(filepath.Join(c.shared, service+".exit"), []byte("1"), 0o666))
		starts[service]++
		c.expectStart(service, 2, true)
	}
	voter.muster("snapshot", "restore", snapshot, "--dir", voter.Dir, "--confirm", "muster")
	voter.start()
	expectUndisturbed("offline restarts and a snapshot restore")

	voter.asAdmin("service", "stop", "secured", "--wipe")
	await(t, "the wipe", func() bool { return strings.Count(voter.asAdmin("volume", "list", "-o", "json"), `"trashed"`) == 2 })
	deploy("later", c.b) // the agent evicts proofs when it gets new ones
	voter.asAdmin("volume", "undelete", "secured")
	c.deploy("secured", c.b.IP)
	starts["secured"]++
	expectUndisturbed("an undelete")

	// A volume that was in the trash when the cluster was secured has no proof.
	undeleted := make(chan error, 1)
	go func() { _, err := voter.cliAs(voter.Token, "volume", "undelete", "trashed"); undeleted <- err }()
	await(t, "the remedy", func() bool { return strings.Contains(voter.asAdmin("agents"), "muster node accept") })
	voter.asAdmin("node", "accept", c.a.Name)
	noError(t, <-undeleted)
	c.deploy("trashed", c.a.IP)
	c.expectStart("trashed", 2, true)
}

func TestSecuredWorkerUsesCSIVolume(t *testing.T) {
	t.Parallel()
	l, secrets := &ledger{t: t, shared: t.TempDir()}, t.TempDir()
	noError(t, os.WriteFile(filepath.Join(secrets, "san"), []byte("hunter2\n"), 0o600))
	l.testCluster = clusterOf(t, cluster.Config{Nodes: 2, Voters: 1, Workers: 1, Secured: true, Args: []string{
		"--allow-privileged", "--host-path-volumes", l.shared, "--secret-dir", secrets, "--cluster-network", "off",
	}})
	voter := l.nodes[0]
	self, err := os.Executable()
	noError(t, err)
	noError(t, exec.Command("cp", self, filepath.Join(l.shared, "plugin")).Run())
	voter.asAdmin("deactivate", voter.Name)
	voter.asAdmin("service", "run", l.file(fmt.Sprintf(`{id: /san, mode: global, cpus: 0.1, mem: 256,
  cmd: "%s=$HOST exec /storage/plugin", csiPlugin: {name: san, type: both},
  container: {volumes: [{containerPath: /storage, hostPath: %q}]}}`, csiPluginNode, l.shared)))
	await(t, "the plugin", func() bool { return strings.Contains(voter.asAdmin("volume", "csi", "plugins"), " healthy") })
	voter.asAdmin("secret", "set", "/key", "--from-file", l.file("hunter2"))
	voter.asAdmin("volume", "csi", "create", "db", "--plugin", "san", "--secret", "password=/key")
	for starts := 1; starts <= 2; starts++ {
		voter.asAdmin("service", "run", l.file(writer(starts, "")))
		await(t, "a write", func() bool {
			log, _ := os.ReadFile(filepath.Join(csitest.DataPath(l.shared, "vol/db"), "log")) // missing at first
			return strings.Count(string(log), "start") == starts
		})
		voter.Kill()
		voter.start()
		await(t, "the leader", func() bool { return voter.GetJSON(t.Context(), "/v2/apps", new(any)) == nil })
	}
	voter.asAdmin("service", "stop", "db")
}

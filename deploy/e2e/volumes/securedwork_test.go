//go:build release

package volumes

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/isolate/volume/csi/csitest"
)

const sleepingPod = `{id: /NAME, containers: [{name: main, resources: {cpus: 0.1, mem: 32},
  exec: {command: {shell: exec sleep 1000}}, healthCheck: {exec: {command: {shell: "true"}}}}],
  scheduling: {placement: {constraints: [{fieldName: hostname, operator: IS, value: HOST}]}}}`

func TestWorkSurvivesSecuringAndRecovery(t *testing.T) {
	t.Parallel()
	c := newWorkerCluster(t, e2e.StartUnsecuredCluster)
	voter, starts := c.voter, map[string]int{}
	deploy := func(service string, on *e2e.Node) {
		c.deploy(service, on.IP)
		voter.AsAdmin("service", "run", c.file(strings.NewReplacer("NAME", service+"-pod", "HOST", on.IP).Replace(sleepingPod)))
		starts[service] = 1
	}
	expectUndisturbed := func(after string) {
		t.Log("checking after", after)
		c.expectProven()
		for service, n := range starts {
			voter.AsAdmin("task", "exec", service, "--", "cat", "/data/id")
			e2e.ExpectStart(t, c.shared, service, n, true)
		}
	}
	voter.AsAdmin("image", "push", e2e.ComposeImage(t))
	deploy("online", c.a)
	deploy("offline", c.b)
	c.deploy("trashed", c.a.IP)
	e2e.ExpectStart(t, c.shared, "trashed", 1, true)
	voter.AsAdmin("service", "rm", "trashed", "--wipe")
	c.awaitVolumes(1, "trashed")

	c.b.Kill()
	output := strings.Fields(voter.AsAdmin("cluster", "secure", "--admin", "admin", "--yes", "--force"))
	for _, d := range c.Nodes {
		d.Token = output[len(output)-1]
	}
	voter.Kill()
	voter.MustStart()
	c.b.MustStart()
	expectUndisturbed("securing")

	voter.AsAdmin("cluster", "ca", "rotate", "--overlap", "1h")
	deploy("secured", c.b)
	c.restartDaemons()
	expectUndisturbed("a CA rotation and a restart of all daemons")

	snapshot := filepath.Join(t.TempDir(), "snapshot")
	voter.AsAdmin("cluster", "snapshot", "save", "--unencrypted", snapshot)
	voter.AsAdmin("service", "restart", "online")
	starts["online"]++
	e2e.ExpectStart(t, c.shared, "online", 2, true)
	voter.Kill()
	for _, service := range []string{"offline", "secured"} {
		e2e.NoError(t, os.WriteFile(filepath.Join(c.shared, service+".exit"), []byte("1"), 0o666))
		starts[service]++
		e2e.ExpectStart(t, c.shared, service, 2, true)
	}
	voter.CLI("cluster", "snapshot", "restore", snapshot, "--dir", voter.Dir, "--confirm", "muster")
	voter.MustStart()
	expectUndisturbed("offline restarts and a snapshot restore")

	voter.AsAdmin("service", "rm", "secured", "--wipe")
	e2e.Await(t, "the wipe", func() bool { return strings.Count(voter.AsAdmin("volume", "list", "-o", "json"), `"trashed"`) == 2 })
	deploy("later", c.b) // the agent evicts proofs when it gets new ones
	voter.AsAdmin("volume", "undelete", "secured")
	c.deploy("secured", c.b.IP)
	starts["secured"]++
	expectUndisturbed("an undelete")

	// A volume that was in the trash when the cluster was secured has no proof.
	undeleted := make(chan error, 1)
	go func() { _, err := voter.TryAs(voter.Token, "volume", "undelete", "trashed"); undeleted <- err }()
	e2e.Await(t, "the remedy", func() bool {
		return strings.Contains(voter.AsAdmin("node", "list", "-o", "wide"), "muster node accept")
	})
	voter.AsAdmin("node", "accept", c.a.Name)
	e2e.NoError(t, <-undeleted)
	c.deploy("trashed", c.a.IP)
	e2e.ExpectStart(t, c.shared, "trashed", 2, true)
}

func TestSecuredWorkerUsesCSIVolume(t *testing.T) {
	t.Parallel()
	l, secrets := &ledger{t: t, shared: t.TempDir()}, t.TempDir()
	e2e.NoError(t, os.WriteFile(filepath.Join(secrets, "san"), []byte("hunter2\n"), 0o600))
	l.Cluster = e2e.StartClusterWith(t, testbed.Config{Nodes: 2, Voters: 1, Workers: 1, Args: []string{
		"--allow-privileged", "--host-path-volumes", l.shared, "--secret-dir", secrets, "--cluster-network", "off",
	}})
	voter := l.Nodes[0]
	self, err := os.Executable()
	e2e.NoError(t, err)
	e2e.NoError(t, exec.Command("cp", self, filepath.Join(l.shared, "plugin")).Run())
	voter.AsAdmin("node", "deactivate", voter.Name)
	voter.AsAdmin("service", "run", l.file(fmt.Sprintf(`{id: /san, mode: global, cpus: 0.1, mem: 256,
  cmd: "%s=$HOST exec /storage/plugin", csiPlugin: {name: san, type: both},
  container: {volumes: [{containerPath: /storage, hostPath: %q}]}}`, csiPluginNode, l.shared)))
	e2e.Await(t, "the plugin", func() bool { return strings.Contains(voter.AsAdmin("volume", "csi", "plugins"), " healthy") })
	voter.AsAdmin("secret", "set", "/key", "--from-file", l.file("hunter2"))
	voter.AsAdmin("volume", "csi", "create", "db", "--plugin", "san", "--secret", "password=/key")
	for starts := 1; starts <= 2; starts++ {
		voter.AsAdmin("service", "run", l.file(writer(starts, "")))
		e2e.Await(t, "a write", func() bool {
			log, _ := os.ReadFile(filepath.Join(csitest.DataPath(l.shared, "vol/db"), "log")) // missing at first
			return strings.Count(string(log), "start") == starts
		})
		voter.Kill()
		voter.MustStart()
		e2e.Await(t, "the leader", func() bool { return voter.GetJSON(t.Context(), "/v2/apps", new(any)) == nil })
	}
	voter.AsAdmin("service", "rm", "db")
}

//go:build soak

package alerts

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/deploy/faults/apart"
	"muster/deploy/faults/schedule"
	"muster/deploy/faults/world"
	"muster/deploy/release"
	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
	"muster/isolate/isolatetest"
)

const root = "../../.."

// A world has one partition at a time, so the scenarios run concurrently, each on its own cluster.
var scenarios = map[string]struct {
	nodes int
	run   func(*trial, []schedule.Kind)
}{
	"nodes":     {8, (*trial).breakNodesTogether},
	"links":     {6, (*trial).breakNodesInTurn},
	"network":   {4, (*trial).changeNetwork},
	"machines":  {4, (*trial).changeMachines},
	"disasters": {3, (*trial).loseEverything},
	"workloads": {4, (*trial).breakWorkloads},
}

func TestEveryFaultFiresAnAlertThatNamesItsSubject(t *testing.T) {
	isolatetest.NeedRoot(t)
	if out, err := exec.Command(root+"/deploy/observability/promtool.sh", "prometheus").CombinedOutput(); err != nil {
		t.Fatalf("install Prometheus: %v: %s", err, out)
	}
	earlier, err := release.Binary(t.Context(), root)
	check(t, err)
	for name, kinds := range scenarioFaults {
		s := scenarios[name]
		t.Run(name, func(t *testing.T) {
			if apart.Inside() {
				s.run(newTrial(t, s.nodes, earlier), kinds)
				return
			}
			t.Parallel()
			check(t, apart.Run([]string{"-test.v", "-test.run", t.Name()}, t.Output()))
		})
	}
}

type trial struct {
	*testing.T
	world          *world.World
	leader         int
	voters, others []int // without the leader
}

func newTrial(t *testing.T, nodes int, earlier string) *trial {
	check(t, hosts.SetLinkUp("lo", ""))
	muster, err := filepath.Abs(root + "/bin/muster")
	check(t, err)
	dir, err := os.MkdirTemp("", "alerts") // the path of t.TempDir is too long for sockets
	check(t, err)
	t.Cleanup(func() { check(t, os.RemoveAll(dir)) })
	check(t, os.Chmod(dir, 0o755))
	w, err := world.New(t.Context(), world.Config{
		Muster: muster, UpgradeBinary: earlier, Dir: dir, Nodes: nodes, Disk: 256, // with room for a release, or the nodes warn
	})
	check(t, err)
	t.Cleanup(func() { check(t, w.Close()) })
	members, err := w.Machines[0].Members(t.Context())
	check(t, err)
	r := &trial{T: t, world: w}
	for i, name := range w.Names() {
		switch {
		case name == members.LeaderName():
			r.leader = i
		case slices.Contains(members.Voters(), name):
			r.voters = append(r.voters, i)
		default:
			r.others = append(r.others, i)
		}
	}
	startPrometheus(t, w.Machines, w.Machines[r.voters[0]]) // this voter outlives the leader
	if status := r.muster("status"); !strings.Contains(status, "No problems.") {
		t.Fatalf("the cluster has problems before the first fault:\n%s", status)
	}
	return r
}

func (t *trial) inject(kind schedule.Kind, nodes ...int) (repair func()) {
	step := schedule.Step{Event: schedule.Event{Kind: kind, Nodes: nodes}, Node: nodes[0]}
	check(t.T, t.world.Do(step))
	step.EndsFault = true
	return func() { check(t.T, t.world.Do(step)) }
}

// expectNodeAlert waits for the alert that a fault causes for a node.
func (t *trial) expectNodeAlert(kind schedule.Kind, node int) {
	alert, text := "MusterAgentsUnreachable", " is unreachable"
	switch kind {
	case schedule.FillDisk:
		alert, text = "MusterProblem", ": node_unhealthy"
	case schedule.Upgrade:
		alert, text = "MusterNotice", ": node_version_differs"
	case schedule.PartitionPair:
		alert, text = "MusterNotice", ": node_link_down"
	case schedule.Readdress:
		alert, text = "MusterNotice", ": node_address_changed"
	case schedule.Drift:
		alert, text = "MusterProblem", ": (machine_changed|network_degraded)"
	case schedule.KillAll:
		alert, text = "MusterNodeDown", " is not responding"
	}
	awaitAlert(t.T, string(kind), alert, t.world.Machines[node].Name+text)
}

func (t *trial) breakNodesTogether(kinds []schedule.Kind) {
	for i, kind := range kinds {
		t.inject(kind, t.others[i])
	}
	for i, kind := range kinds {
		t.expectNodeAlert(kind, t.others[i])
	}
	t.Log(t.muster("status"))
}

func (t *trial) breakNodesInTurn(kinds []schedule.Kind) {
	for i, kind := range kinds {
		repair := t.inject(kind, t.others[i])
		t.expectNodeAlert(kind, t.others[i])
		repair()
	}
}

func (t *trial) changeNetwork([]schedule.Kind) {
	hidden := len(t.world.Machines) - 1
	t.inject(schedule.Readdress, hidden)
	t.inject(schedule.PartitionPair, 1, 2)
	t.expectNodeAlert(schedule.Readdress, hidden)
	t.expectNodeAlert(schedule.PartitionPair, 1)
}

// changeMachines makes each change that muster cannot repair on a machine of its own.
func (t *trial) changeMachines([]schedule.Kind) {
	t.muster("service", "run", writeFile(t.T, `{id: web, cpus: 0.1, mem: 32, cmd: sleep 9999, mode: global,
  networks: [{mode: container, name: muster}]}`))
	changes := t.world.LimitDrift()
	for node := range changes {
		defer t.inject(schedule.Drift, node)()
	}
	if made := t.world.MachineChanges(); made != changes || made == 0 {
		t.Fatalf("made %d of %d changes", made, changes)
	}
	for node := range changes {
		t.expectNodeAlert(schedule.Drift, node)
	}
	t.Log(t.muster("status"))
}

func (t *trial) breakWorkloads([]schedule.Kind) {
	const service = "{id: %s, cpus: 0.1, mem: 32, constraints: [[hostname, IS, %s]], %s}"
	stateful := `cmd: sleep 9999, backup: {schedule: "* * * * *", to: ` + t.world.MarkerDir + `/missing},
  container: {type: MESOS, volumes: [{containerPath: data, mode: RW, persistent: {size: 4}}]}`
	stays, lost := t.world.Machines[t.voters[0]].Name, t.world.Machines[t.others[0]].Name
	t.muster("service", "run", "--wait=false",
		writeFile(t.T, fmt.Sprintf(service, "crash", stays, "cmd: sleep 15; exit 3")))
	check(t.T, os.Mkdir(t.world.MarkerDir+"/missing", 0o777)) // the services start only once it has been read
	t.muster("service", "run", writeFile(t.T, fmt.Sprintf(service, "db", stays, stateful)))
	t.muster("service", "run", writeFile(t.T, fmt.Sprintf(service, "stock", lost, stateful)))
	check(t.T, os.RemoveAll(t.world.MarkerDir+"/missing"))
	t.muster("service", "run", writeFile(t.T, fmt.Sprintf(service, "till", "typo", "cmd: sleep 9999, mode: global")))
	t.muster("job", "run", writeFile(t.T, "{id: report, run: {cmd: exit 1, cpus: 0.1, mem: 32}}"))
	t.muster("job", "start", "report")
	t.inject(schedule.Restore, t.others[0]) // destroys only this machine
	t.muster("node", "rm", lost, "--force")

	awaitAlert(t.T, "failed job", "MusterJobFailed", "report")
	awaitAlert(t.T, "no matching node", "MusterServiceDown", "/till")
	awaitAlert(t.T, "lost machine", "MusterBackupFailing", "/stock: volume_lost")
	awaitAlert(t.T, "failed backup", "MusterBackupFailing", "/db: backup_failed")
	since := awaitAlert(t.T, "crash loop", "MusterServiceCrashLooping", "/crash")
	t.Log(t.muster("status"), t.muster("service", "list"))
	t.inject(schedule.Kill, t.leader)
	t.expectNodeAlert(schedule.Kill, t.leader)
	if again := awaitAlert(t.T, "crash loop", "MusterServiceCrashLooping", "/crash"); !again.Equal(since) {
		t.Errorf("the alert of the crash loop restarted at %v", again)
	}
}

func (t *trial) loseEverything([]schedule.Kind) {
	t.muster("service", "run", writeFile(t.T, `{id: db, cpus: 0.1, mem: 32, cmd: sleep 9999,
  backup: {schedule: "0 0 29 2 *", to: `+t.world.MarkerDir+`},
  container: {type: MESOS, volumes: [{containerPath: data, mode: RW, persistent: {size: 4}}]}}`))
	saved := func() float64 {
		n, err := t.world.Machines[t.leader].Metric(t.Context(), "snapshots/saved")
		check(t.T, err)
		return n
	}
	before := saved()
	check(t.T, testbed.Await(t.Context(), "a snapshot with the service", func() bool { return saved() > before+1 }))
	t.inject(schedule.KillAll, 0, 1, 2)
	for node := range t.world.Machines {
		t.expectNodeAlert(schedule.KillAll, node)
	}
	t.inject(schedule.Restore, 0, 1, 2)
	_, err := t.world.Restore(t.Context())
	check(t.T, err)
	t.Log(t.muster("status"))
	awaitAlert(t.T, "restore", "MusterServiceDown", "/db")
	awaitAlert(t.T, "restore", "MusterProblem", "recovery_difference")
}

func (t *trial) muster(args ...string) string {
	t.Helper()
	out, err := t.world.Machines[t.leader].Run(t.Context(), args...)
	check(t.T, err)
	return string(out)
}

func writeFile(t *testing.T, text string) string {
	file := filepath.Join(t.TempDir(), "file.yaml")
	check(t, os.WriteFile(file, []byte("---\n"+text), 0o600))
	return file
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

package volumes

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// markedDatabase is a test service that stores a random marker in its volume. It prints its instance index and the
// marker.
const markedDatabase = `
id: /db
cmd: test -f data/mark || cp /proc/sys/kernel/random/uuid data/mark; echo $MUSTER_INSTANCE $(cat data/mark); exec sleep 9999
cpus: 0.1
mem: 32
container: {volumes: [{containerPath: data, mode: RW, persistent: {size: 16}}]}
`

// databaseOutput returns what the only running instance of markedDatabase has printed.
func databaseOutput(d *e2e.Node) (line string) {
	d.T.Helper()
	e2e.Await(d.T, "the database's output", func() bool {
		s := d.Service("db")
		if len(s.Tasks) != 1 || s.Tasks[0].State != "TASK_RUNNING" || len(s.Deployments) > 0 {
			return false
		}
		out, err := e2e.TryCLI("task", "logs", s.Tasks[0].ID, "--api", d.API())
		line = string(out)
		return err == nil && strings.HasSuffix(line, "\n")
	})
	return line
}

func serviceVolumes(d *e2e.Node) (list []e2e.ServiceVolume) {
	d.T.Helper()
	e2e.ParseJSON(d.T, d.CLI("service", "volumes", "-o", "json", "--api", d.API()), &list)
	return list
}

func TestVolumeStaysWithItsInstance_Long(t *testing.T) {
	t.Parallel()
	d := e2e.StartCluster(t, 3).AwaitLeader()
	run := func(args ...string) []byte { return d.CLI(append(args, "--api", d.API())...) }
	d.RunService(markedDatabase)
	first, port := databaseOutput(d), serviceVolumes(d)[0].Ports
	if !strings.HasPrefix(first, "0 ") || len(port) != 1 {
		t.Fatalf("the first instance printed %q and has ports %v, want the prefix \"0 \" and one port", first, port)
	}
	expectFirst := func(after string) {
		t.Helper()
		if got := databaseOutput(d); got != first {
			t.Fatalf("after %s the database prints %q, want %q", after, got, first)
		}
		if got := serviceVolumes(d)[0].Ports; !slices.Equal(got, port) {
			t.Errorf("after %s the volume's ports are %v, want %v", after, got, port)
		}
	}

	run("service", "scale", "db", "2")
	run("service", "scale", "db", "1")
	run("service", "restart", "db")
	expectFirst("scaling up and down and a restart")
	if shown := string(run("service", "show", "db")); !strings.Contains(shown, "spare") {
		t.Errorf("service show omits the spare volume:\n%s", shown)
	}

	d.RunService(strings.NewReplacer("mem: 32", "mem: 64", "size: 16", "size: 32").Replace(markedDatabase))
	expectFirst("growing")

	host := serviceVolumes(d)[0].Host
	warning, err := exec.Command(e2e.Binary, "node", "drain", host, "--wait", "--api", d.API()).CombinedOutput()
	if err != nil || !strings.Contains(string(warning), "warning: instance 0 of /db") {
		t.Errorf("expected muster drain to warn about the instance with a volume: %v\n%s", err, warning)
	}
	run("node", "reactivate", host)
	expectFirst("a drain")

	attachSpare := func() {
		volumes := d.CLI("service", "volumes", "db", "-o", "json", "--api", d.API())
		run("volume", "recover", e2e.OnlyCopy(t, volumes, "spare"), "--index", "0")
	}
	attachSpare()
	e2e.Await(t, "the spare volume to be in use", func() bool { return databaseOutput(d) != first })
	attachSpare()
	e2e.Await(t, "the first volume to be in use again", func() bool { return databaseOutput(d) == first })
	run("service", "wipe", "db", "1")
	e2e.Await(t, "the spare volume to be destroyed", func() bool { return len(serviceVolumes(d)) == 1 })
	expectFirst("wiping the spare")
}

func TestDrainReplacesServiceFirstAndLetsJobFinish(t *testing.T) {
	t.Parallel()
	d := e2e.StartCluster(t, 3).AwaitLeader()
	run := func(args ...string) []byte { return d.CLI(append(args, "--api", d.API())...) }
	const waitForGate = "until test -e gate; do sleep 0.1; done"
	openGate := func(task string) { d.CLI("task", "exec", "--api", d.API(), task, "--", "touch", "gate") }
	d.RunService(`
id: /web
cmd: exec sleep 9999
cpus: 0.1
mem: 32
healthChecks: [{protocol: COMMAND, command: {value: test -e gate}, delaySeconds: 0, intervalSeconds: 0.2}]
`, "--wait=false")
	var old e2e.Instance
	e2e.Await(t, "the first instance to run", func() bool {
		if tasks := d.Service("web").Tasks; len(tasks) == 1 {
			old = tasks[0]
		}
		return old.State == "TASK_RUNNING"
	})
	openGate(old.ID)
	e2e.Await(t, "the first instance to be healthy", func() bool { return d.Service("web").Healthy == 1 })
	job := filepath.Join(t.TempDir(), "job.yaml")
	if err := os.WriteFile(job, []byte(`
id: report
run:
  cmd: `+waitForGate+`
  cpus: 0.1
  mem: 32
  placement: {constraints: [{attribute: hostname, operator: IS, value: "`+old.Host+`"}]}
`), 0o644); err != nil {
		t.Fatal(err)
	}
	run("job", "run", job)
	run("job", "start", "report")
	var runs []struct {
		Status string
		Tasks  []struct{ ID string }
	}
	e2e.Await(t, "the job to run", func() bool {
		return d.GetJSON(t.Context(), "/v1/jobs/report/runs", &runs) == nil && len(runs) == 1 && runs[0].Status == "ACTIVE"
	})

	run("node", "drain", old.Host)
	e2e.Await(t, "the replacement to run", func() bool {
		tasks := d.Service("web").Tasks
		return len(tasks) == 2 && tasks[1].State == "TASK_RUNNING"
	})
	if s := d.Service("web"); s.Tasks[0] != old || s.Healthy != 1 {
		t.Errorf("the old instance must serve until its replacement is healthy: %+v", s)
	}
	openGate(d.Service("web").Tasks[1].ID)
	_, err := e2e.TryCLI("task", "exec", "--api", d.API(), runs[0].Tasks[0].ID, "--", "touch", "gate")
	e2e.NoError(t, e2e.UnlessKilled(err))
	run("node", "drain", old.Host, "--wait")
	if s := d.Service("web"); len(s.Tasks) != 1 || s.Tasks[0].Host == old.Host || s.Healthy != 1 {
		t.Errorf("wrong service status after the drain: %+v", s)
	}
	var report struct{ History struct{ SuccessCount int } }
	if err := d.GetJSON(t.Context(), "/v1/jobs/report?embed=history", &report); err != nil || report.History.SuccessCount != 1 {
		t.Errorf("the job's run did not succeed: %+v, %v", report, err)
	}
}

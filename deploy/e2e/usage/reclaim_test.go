package usage

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// yieldOnlyToTasks lets revocable tasks start on a busy machine. By default, they yield to all other processes.
const yieldOnlyToTasks = "--cgroups-separate-revocable=false"

// A guarantee that arrives on a full cluster is reported, and is met once its role has work. The evicted task runs
// again afterwards, although its job allows no restarts.
func TestGuaranteeIsReclaimedFromAJob_Long(t *testing.T) {
	t.Parallel()
	leader := e2e.StartClusterWith(t, testbed.Config{
		Resources: "cpus:2;mem:512", Args: []string{"--reclaim", "--reclaim-grace-period", "1s"},
	}).AwaitLeader()
	muster := func(args ...string) string { return string(leader.CLI(append(args, "--api", leader.API())...)) }
	shows := func(want string, count int, args ...string) {
		t.Helper()
		e2e.Await(t, fmt.Sprintf("%v to show %q", args, want), func() bool { return strings.Count(muster(args...), want) == count })
	}
	start := func(role string, count int) {
		file := filepath.Join(t.TempDir(), "job.yaml")
		const job = "id: %s\nrun: {cmd: trap '' TERM; sleep 1000, cpus: 1, mem: 32, role: %[1]s, count: %d}"
		e2e.NoError(t, os.WriteFile(file, fmt.Appendf(nil, job, role, count), 0o644))
		muster("job", "run", file)
		muster("job", "start", role)
		shows("ACTIVE", count, "job", "show", role)
	}
	start("batch", 2)
	muster("role", "quota", "set", "web", "--guarantee", "cpus:1")
	const unmet = "lacks cpus:1 for the guarantee of role web"
	shows(unmet, 1, "role", "list")
	if out, err := e2e.TryCLI("doctor", "--api", leader.API()); !strings.Contains(fmt.Sprintf("%s%v", out, err), unmet) {
		t.Errorf("doctor does not report the guarantee: %s %v", out, err)
	}
	var metrics map[string]float64
	e2e.Await(t, "the metric for the unmet guarantee", func() bool {
		return leader.GetJSON(t.Context(), "/metrics/snapshot", &metrics) == nil &&
			metrics["allocator/mesos/quota/roles/web/resources/cpus/unmet"] == 1
	})

	start("web", 1)
	shows(unmet, 0, "role", "list")
	shows("reclaimed for the guarantee of role web", 1, "job", "show", "batch")
	muster("job", "stop", "web")
	muster("role", "quota", "rm", "web")
	shows("ACTIVE", 2, "job", "show", "batch")
}

// A revocable job and service run on an idle guarantee without oversubscription. A new leader evicts the job's task when
// the guaranteed role starts work. The test is not parallel, because revocable tasks yield to those of other tests.
func TestIdleGuaranteeIsOfferedAsRevocable_Long(t *testing.T) {
	c := e2e.StartClusterWith(t, testbed.Config{Resources: "cpus:2;mem:512", Args: []string{"--reclaim", yieldOnlyToTasks}})
	leader := c.AwaitLeader()
	muster := func(args ...string) string { return string(leader.CLI(append(args, "--api", leader.API())...)) }
	shows := func(job, want string) {
		t.Helper()
		e2e.Await(t, job+" to show "+want, func() bool {
			out, err := e2e.TryCLI("job", "show", job, "--api", leader.API())
			return err == nil && strings.Contains(string(out), want)
		})
	}
	start := func(role string, revocable bool) {
		file := filepath.Join(t.TempDir(), "job.yaml")
		const job = "id: %s\nrun: {cmd: exec sleep 1000, cpus: 1.5, mem: 256, role: %[1]s, revocable: %t}"
		e2e.NoError(t, os.WriteFile(file, fmt.Appendf(nil, job, role, revocable), 0o644))
		muster("job", "run", file)
		muster("job", "start", role)
		shows(role, "ACTIVE")
	}
	muster("role", "quota", "set", "web", "--guarantee", "cpus:2,mem:512")
	leader.CLI("run", "--api", leader.API(), "--detach", "--revocable", "--", "sleep", "1000")
	start("batch", true)

	leader.Kill()
	e2e.NoError(t, leader.WaitForExit(t.Context()))
	leader.MustStart()
	c.AwaitLeader()
	shows("batch", "ACTIVE")
	start("web", false)
	shows("batch", "it ran on an idle guarantee")
	muster("job", "stop", "web")
	shows("batch", "ACTIVE")
}

// A revocable job and service run on a node whose CPUs are all allocated. The test is not parallel, because revocable
// tasks yield to those of other tests.
func TestJobsAndServicesUseRevocableCPUs_Long(t *testing.T) {
	leader := e2e.StartClusterWith(t, testbed.Config{Resources: "cpus:1;mem:512;ports:[31000-31009]", Args: []string{
		"--oversubscription", "on", "--oversubscription-estimator", "fixed", "--oversubscription-fixed", "cpus:0.5",
		"--oversubscription-step", "1s", "--oversubscription-horizon", "10s", "--oversubscription-warm", "2s",
		"--oversubscribed-resources-interval", "1s", "--oversubscription-system-cpus", "0",
		yieldOnlyToTasks,
	}}).AwaitLeader()
	muster := func(args ...string) string { return string(leader.CLI(append(args, "--api", leader.API())...)) }
	apply := func(kind, definition string) {
		file := filepath.Join(t.TempDir(), "definition.yaml")
		e2e.NoError(t, os.WriteFile(file, []byte(definition), 0o644))
		muster(kind, "run", file)
	}
	apply("service", "id: /idle\ncmd: exec sleep 1000\ncpus: 1\nmem: 32")
	apply("service", "id: /extra\ncmd: exec sleep 1000\ncpus: 0.2\nmem: 32\nrevocable: true")
	apply("job", "id: extra\nrun: {cmd: exit 0, cpus: 0.2, mem: 32, count: 2, revocable: true}")
	muster("job", "start", "extra")
	e2e.Await(t, "the run to succeed", func() bool { return strings.Contains(muster("job", "list"), "succeeded") })
}

package services

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/isolate/isolatetest/registry"
	"muster/node/frameworks/services/marathon"
)

// serviceFile writes a small service's definition to a file.
func serviceFile(t *testing.T, id string, fields e2e.Object) string {
	t.Helper()
	fields["id"] = id
	if fields["cpus"] == nil {
		fields["cpus"] = 0.1
	}
	fields["mem"] = 32
	text, err := json.Marshal(fields)
	e2e.NoError(t, err)
	file := filepath.Join(t.TempDir(), "service.json")
	e2e.NoError(t, os.WriteFile(file, text, 0o644))
	return file
}

// awaitApp waits until a service's status satisfies ok, and returns that status.
func awaitApp(d *e2e.Node, id, what string, ok func(*marathon.App) bool) (a *marathon.App) {
	d.T.Helper()
	e2e.AwaitFor(d.T, 2*testbed.Timeout, what, func() bool {
		var response struct{ App *marathon.App }
		err := d.GetJSON(d.T.Context(), "/v2/apps/"+id, &response)
		a = response.App
		return err == nil && ok(a)
	})
	return a
}

// runningOn counts a service's running instances by host, if all of them are running.
func runningOn(a *marathon.App) map[string]int {
	hosts := map[string]int{}
	for _, task := range *a.Tasks {
		if hosts[task.Host]++; task.State != "TASK_RUNNING" {
			return nil
		}
	}
	return hosts
}

// A global service follows the nodes in service, and is updated in place. Another service is rebalanced when a node
// returns.
func TestGlobalServiceAndRebalance_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	d := c.AwaitLeader()
	late := c.OtherNode(d)
	d.CLI("node", "drain", late.Name, "--api", d.API())
	global := func(version string) string {
		return serviceFile(t, "/shipper", e2e.Object{
			"mode": "global", "cmd": "echo " + version + " >>data/log; cat data/log; exec sleep 1000",
			"requirePorts": true, "portDefinitions": []e2e.Object{{"port": 31555}},
			"container": e2e.Object{"volumes": []e2e.Object{{"containerPath": "data", "persistent": e2e.Object{"size": 8}}}},
		})
	}
	d.ServiceCLI("run", global("one"), serviceFile(t, "/web", e2e.Object{"cmd": "exec sleep 1000", "instances": 3}))
	if shown := d.ServiceCLI("show", "shipper"); !strings.Contains(shown, "each of 2 matching nodes; draining: "+late.IP) {
		t.Errorf("the drained node is not explained:\n%s", shown)
	}

	d.CLI("node", "reactivate", late.Name, "--api", d.API())
	onEveryNode := func(a *marathon.App) bool { return len(runningOn(a)) == 3 && len(*a.Tasks) == 3 }
	awaitApp(d, "shipper", "an instance on the returned node", onEveryNode)
	e2e.Await(t, "the first version to write its volumes", func() bool {
		return strings.Count(d.ServiceCLI("logs", "shipper"), "one") == 3
	})
	d.ServiceCLI("run", global("two"))
	e2e.Await(t, "each volume to have seen both versions", func() bool {
		logs := d.ServiceCLI("logs", "shipper")
		return strings.Count(logs, "one") == 3 && strings.Count(logs, "two") == 3
	})
	if _, err := e2e.TryCLI("service", "scale", "shipper", "5", "--api", d.API()); err == nil ||
		!strings.Contains(err.Error(), "cannot be scaled") {
		t.Errorf("scaling a global service: got %v", err)
	}

	e2e.Await(t, "the instances to be even", func() bool { // rebalancing gives up if a busy node is slow to offer
		t.Log(d.ServiceCLI("rebalance", "web"))
		return onEveryNode(awaitApp(d, "web", "the status", func(*marathon.App) bool { return true }))
	})
	t.Log(d.ServiceCLI("show", "shipper"))
}

// A canary survives the leader, new instances get the old version until the promotion, and a rollback abandons it.
func TestCanaryUpdate_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	d := c.OtherNode(leader)
	web := func(cmd string) string {
		return serviceFile(t, "/web", e2e.Object{"cmd": cmd, "instances": 2, "upgradeStrategy": e2e.Object{"canary": 1}})
	}
	expect := func(old, updated int) {
		t.Helper()
		awaitApp(d, "web", fmt.Sprint(old, " old and ", updated, " updated instances"), func(a *marathon.App) bool {
			n := 0
			for _, task := range *a.Tasks {
				if task.Version < a.VersionInfo.LastConfigChange {
					n++
				}
			}
			return runningOn(a) != nil && n == old && len(*a.Tasks) == old+updated
		})
	}
	d.ServiceCLI("run", web("exec sleep 1001"))
	d.ServiceCLI("run", web("exec sleep 1002"))
	expect(2, 1)
	leader.Kill()
	leader.MustStart()
	c.AwaitLeader()
	d.ServiceCLI("scale", "web", "3")
	expect(3, 1)
	t.Log(d.ServiceCLI("show", "web"))
	d.ServiceCLI("promote", "web")
	expect(0, 3)

	broken := serviceFile(t, "/web", e2e.Object{
		"cmd": "exit 7", "instances": 3, "upgradeStrategy": e2e.Object{"canary": 1}, "backoffSeconds": 0.1,
		"healthChecks": []e2e.Object{{"protocol": "COMMAND", "command": e2e.Object{"value": "false"}}},
	})
	if _, err := e2e.TryCLI("service", "run", broken, "--api", d.API()); err == nil ||
		!strings.Contains(err.Error(), "muster service rollback /web") {
		t.Errorf("deploying a broken canary: got %v", err)
	}
	d.ServiceCLI("rollback", "web")
	expect(0, 3)
}

// Init steps run in order with the instance's environment and volume, also with another image or user. A failed step is
// reported and retried. A daemon that restarts during a step repeats the steps.
func TestInitSteps_Long(t *testing.T) {
	t.Parallel()
	archives := t.TempDir()
	tag, err := name.NewTag("tools:1")
	e2e.NoError(t, err)
	image := registry.LookImage(t, v1.Config{Entrypoint: []string{"/look"}, Env: []string{"FROM=tools"}})
	e2e.NoError(t, tarball.WriteToFile(filepath.Join(archives, "tools:1.tar"), tag, image))
	d := e2e.StartClusterWith(t, testbed.Config{Nodes: 1, Args: []string{"--docker-registry", archives}}).AwaitLeader()
	volume := e2e.Object{"volumes": []e2e.Object{{"containerPath": "data", "persistent": e2e.Object{"size": 8}}}}
	awaitLogs := func(id string, want ...string) {
		t.Helper()
		e2e.Await(t, fmt.Sprintf("%s to log %q", id, want), func() bool {
			out, _ := e2e.TryCLI("service", "logs", id, "--api", d.API()) // it fails while no instance has started
			rest := string(out)
			return !slices.ContainsFunc(want, func(text string) (missing bool) {
				_, after, found := strings.Cut(rest, text)
				rest = after
				return !found
			})
		})
	}

	d.ServiceCLI("run", serviceFile(t, "/app", e2e.Object{
		"cmd": "echo main $(id -u) $(cat data/log); exec sleep 1000", "env": e2e.Object{"WORD": "hello"}, "container": volume,
		"initSteps": []e2e.Object{
			{"name": "first", "cmd": "echo $WORD $(id -un) >>data/log", "user": "nobody"},
			{"name": "second", "image": "tools:1", "args": []string{"env", "FROM", "--", "env", "WORD"}},
		},
	}))
	awaitLogs("app", "tools", "hello", "main 0 hello nobody\n")
	d.ServiceCLI("restart", "app")
	awaitLogs("app", "main 0 hello nobody hello nobody\n")

	d.ServiceCLI("run", "--wait=false", serviceFile(t, "/broken", e2e.Object{
		"cmd": "exec sleep 1000", "container": volume, "backoffSeconds": 3600, "maxLaunchDelaySeconds": 3600,
		"initSteps": []e2e.Object{{"name": "migrate", "cmd": "echo no database; exit 3"}},
	}))
	awaitApp(d, "broken", "the step to fail", func(a *marathon.App) bool { return a.LastFailure != nil })
	if shown := d.ServiceCLI("show", "broken"); !strings.Contains(shown, `init step "migrate" failed`) {
		t.Errorf("the failure is not shown:\n%s", shown)
	}
	awaitLogs("broken", "no database")

	inStep := func(a *marathon.App) bool {
		return len(*a.Tasks) == 1 && (*a.Tasks)[0].Progress == `running init step "wait"`
	}
	d.ServiceCLI("run", "--wait=false", serviceFile(t, "/slow", e2e.Object{
		"cmd": "echo main; exec sleep 1000", "initSteps": []e2e.Object{
			{"name": "count", "cmd": "echo >>starts"},
			{"name": "wait", "cmd": "test $(wc -l <starts) -gt 1 || exec sleep 1000"},
		},
	}), serviceFile(t, "/stuck", e2e.Object{
		"cmd": "true", "initSteps": []e2e.Object{{"name": "wait", "cmd": "exec sleep 1000"}},
	}))
	awaitApp(d, "slow", "the second step", inStep)
	awaitApp(d, "stuck", "the step", inStep)
	t.Log(d.ServiceCLI("show", "slow"))
	d.ServiceCLI("rm", "stuck")
	d.Kill()
	d.MustStart()
	awaitLogs("slow", "main")
}

// A service that uses more memory than its target grows, and shrinks when the target is raised.
func TestAutoscaling_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 2)
	d := c.AwaitLeader()
	worker := c.OtherNode(d)
	busy := func(target float64) string {
		return serviceFile(t, "/busy", e2e.Object{
			"cmd":         `exec perl -e '$x = "x" x ` + strconv.Itoa(4<<20) + `; sleep 1000'`,
			"autoscale":   e2e.Object{"max": 2, "mem": target, "scaleDownDelaySeconds": 0},
			"constraints": [][]string{{"hostname", "IS", worker.IP}},
		})
	}
	d.ServiceCLI("run", busy(0.05))
	awaitApp(d, "busy", "a second instance", func(a *marathon.App) bool { return a.Running == 2 })
	d.ServiceCLI("run", busy(0.05))
	var versions struct{ Versions []string }
	e2e.NoError(t, d.GetJSON(t.Context(), "/v2/apps/busy/versions", &versions))
	if n := d.Service("busy").Instances; n != 2 || len(versions.Versions) != 1 {
		t.Errorf("got %d instances and the versions %v, want 2 instances and one version", n, versions.Versions)
	}
	e2e.Await(t, "the usage history", func() bool {
		return strings.Contains(worker.ServiceCLI("show", "busy"), "of usage")
	})
	t.Log(d.ServiceCLI("show", "busy"))
	d.ServiceCLI("run", busy(4))
	awaitApp(d, "busy", "one instance", func(a *marathon.App) bool { return a.Instances == 1 && len(*a.Tasks) == 1 })
}

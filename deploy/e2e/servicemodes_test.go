package e2e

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

	"muster/deploy/e2e/cluster"
	"muster/isolate/isolatetest/registry"
	"muster/node/frameworks/services/marathon"
)

// serviceCLI runs a "muster service" command against the node, and returns its standard output.
func (d *daemon) serviceCLI(args ...string) string {
	d.t.Helper()
	return string(d.muster(slices.Concat([]string{"service"}, args, []string{"--api", d.API()})...))
}

// serviceFile writes a small service's definition to a file.
func serviceFile(t *testing.T, id string, fields object) string {
	t.Helper()
	fields["id"] = id
	if fields["cpus"] == nil {
		fields["cpus"] = 0.1
	}
	fields["mem"] = 32
	text, err := json.Marshal(fields)
	noError(t, err)
	file := filepath.Join(t.TempDir(), "service.json")
	noError(t, os.WriteFile(file, text, 0o644))
	return file
}

// awaitApp waits until a service's status satisfies ok, and returns that status.
func (d *daemon) awaitApp(id, what string, ok func(*marathon.App) bool) (a *marathon.App) {
	d.t.Helper()
	awaitFor(d.t, 2*cluster.Timeout, what, func() bool {
		var response struct{ App *marathon.App }
		err := d.GetJSON(d.t.Context(), "/v2/apps/"+id, &response)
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
	c := newCluster(t, 3)
	d := c.settled()
	late := c.other(d)
	d.muster("drain", late.Name, "--api", d.API())
	global := func(version string) string {
		return serviceFile(t, "/shipper", object{
			"mode": "global", "cmd": "echo " + version + " >>data/log; cat data/log; exec sleep 1000",
			"requirePorts": true, "portDefinitions": []object{{"port": 31555}},
			"container": object{"volumes": []object{{"containerPath": "data", "persistent": object{"size": 8}}}},
		})
	}
	d.serviceCLI("run", global("one"), serviceFile(t, "/web", object{"cmd": "exec sleep 1000", "instances": 3}))
	if shown := d.serviceCLI("show", "shipper"); !strings.Contains(shown, "each of 2 matching nodes; draining: "+late.IP) {
		t.Errorf("the drained node is not explained:\n%s", shown)
	}

	d.muster("reactivate", late.Name, "--api", d.API())
	onEveryNode := func(a *marathon.App) bool { return len(runningOn(a)) == 3 && len(*a.Tasks) == 3 }
	d.awaitApp("shipper", "an instance on the returned node", onEveryNode)
	await(t, "the first version to write its volumes", func() bool {
		return strings.Count(d.serviceCLI("logs", "shipper"), "one") == 3
	})
	d.serviceCLI("run", global("two"))
	await(t, "each volume to have seen both versions", func() bool {
		logs := d.serviceCLI("logs", "shipper")
		return strings.Count(logs, "one") == 3 && strings.Count(logs, "two") == 3
	})
	if _, err := command("service", "scale", "shipper", "5", "--api", d.API()); err == nil ||
		!strings.Contains(err.Error(), "cannot be scaled") {
		t.Errorf("scaling a global service: got %v", err)
	}

	await(t, "the instances to be even", func() bool { // rebalancing gives up if a busy node is slow to offer
		t.Log(d.serviceCLI("rebalance", "web"))
		return onEveryNode(d.awaitApp("web", "the status", func(*marathon.App) bool { return true }))
	})
	t.Log(d.serviceCLI("show", "shipper"))
}

// A canary survives the leader, new instances get the old version until the promotion, and a rollback abandons it.
func TestCanaryUpdate_Long(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	leader := c.settled()
	d := c.other(leader)
	web := func(cmd string) string {
		return serviceFile(t, "/web", object{"cmd": cmd, "instances": 2, "upgradeStrategy": object{"canary": 1}})
	}
	expect := func(old, updated int) {
		t.Helper()
		d.awaitApp("web", fmt.Sprint(old, " old and ", updated, " updated instances"), func(a *marathon.App) bool {
			n := 0
			for _, task := range *a.Tasks {
				if task.Version < a.VersionInfo.LastConfigChange {
					n++
				}
			}
			return runningOn(a) != nil && n == old && len(*a.Tasks) == old+updated
		})
	}
	d.serviceCLI("run", web("exec sleep 1001"))
	d.serviceCLI("run", web("exec sleep 1002"))
	expect(2, 1)
	leader.Kill()
	leader.start()
	c.settled()
	d.serviceCLI("scale", "web", "3")
	expect(3, 1)
	t.Log(d.serviceCLI("show", "web"))
	d.serviceCLI("promote", "web")
	expect(0, 3)

	broken := serviceFile(t, "/web", object{
		"cmd": "exit 7", "instances": 3, "upgradeStrategy": object{"canary": 1}, "backoffSeconds": 0.1,
		"healthChecks": []object{{"protocol": "COMMAND", "command": object{"value": "false"}}},
	})
	if _, err := command("service", "run", broken, "--api", d.API()); err == nil ||
		!strings.Contains(err.Error(), "muster service rollback /web") {
		t.Errorf("deploying a broken canary: got %v", err)
	}
	d.serviceCLI("rollback", "web")
	expect(0, 3)
}

// Init steps run in order with the instance's environment and volume, also with another image or user. A failed step is
// reported and retried. A daemon that restarts during a step repeats the steps.
func TestInitSteps_Long(t *testing.T) {
	t.Parallel()
	archives := t.TempDir()
	tag, err := name.NewTag("tools:1")
	noError(t, err)
	image := registry.LookImage(t, v1.Config{Entrypoint: []string{"/look"}, Env: []string{"FROM=tools"}})
	noError(t, tarball.WriteToFile(filepath.Join(archives, "tools:1.tar"), tag, image))
	d := clusterOf(t, cluster.Config{Nodes: 1, Args: []string{"--docker-registry", archives}}).settled()
	volume := object{"volumes": []object{{"containerPath": "data", "persistent": object{"size": 8}}}}
	awaitLogs := func(id string, want ...string) {
		t.Helper()
		await(t, fmt.Sprintf("%s to log %q", id, want), func() bool {
			out, _ := command("service", "logs", id, "--api", d.API()) // it fails while no instance has started
			rest := string(out)
			return !slices.ContainsFunc(want, func(text string) (missing bool) {
				_, after, found := strings.Cut(rest, text)
				rest = after
				return !found
			})
		})
	}

	d.serviceCLI("run", serviceFile(t, "/app", object{
		"cmd": "echo main $(id -u) $(cat data/log); exec sleep 1000", "env": object{"WORD": "hello"}, "container": volume,
		"initSteps": []object{
			{"name": "first", "cmd": "echo $WORD $(id -un) >>data/log", "user": "nobody"},
			{"name": "second", "image": "tools:1", "args": []string{"env", "FROM", "--", "env", "WORD"}},
		},
	}))
	awaitLogs("app", "tools", "hello", "main 0 hello nobody\n")
	d.serviceCLI("restart", "app")
	awaitLogs("app", "main 0 hello nobody hello nobody\n")

	d.serviceCLI("run", "--detach", serviceFile(t, "/broken", object{
		"cmd": "exec sleep 1000", "container": volume, "backoffSeconds": 3600, "maxLaunchDelaySeconds": 3600,
		"initSteps": []object{{"name": "migrate", "cmd": "echo no database; exit 3"}},
	}))
	d.awaitApp("broken", "the step to fail", func(a *marathon.App) bool { return a.LastFailure != nil })
	if shown := d.serviceCLI("show", "broken"); !strings.Contains(shown, `init step "migrate" failed`) {
		t.Errorf("the failure is not shown:\n%s", shown)
	}
	awaitLogs("broken", "no database")

	inStep := func(a *marathon.App) bool {
		return len(*a.Tasks) == 1 && (*a.Tasks)[0].Progress == `running init step "wait"`
	}
	d.serviceCLI("run", "--detach", serviceFile(t, "/slow", object{
		"cmd": "echo main; exec sleep 1000", "initSteps": []object{
			{"name": "count", "cmd": "echo >>starts"},
			{"name": "wait", "cmd": "test $(wc -l <starts) -gt 1 || exec sleep 1000"},
		},
	}), serviceFile(t, "/stuck", object{
		"cmd": "true", "initSteps": []object{{"name": "wait", "cmd": "exec sleep 1000"}},
	}))
	d.awaitApp("slow", "the second step", inStep)
	d.awaitApp("stuck", "the step", inStep)
	t.Log(d.serviceCLI("show", "slow"))
	d.serviceCLI("stop", "stuck")
	d.Kill()
	d.start()
	awaitLogs("slow", "main")
}

// A service that uses more memory than its target grows, and shrinks when the target is raised.
func TestAutoscaling_Long(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	d := c.settled()
	worker := c.other(d)
	busy := func(target float64) string {
		return serviceFile(t, "/busy", object{
			"cmd":         `exec perl -e '$x = "x" x ` + strconv.Itoa(4<<20) + `; sleep 1000'`,
			"autoscale":   object{"max": 2, "mem": target, "scaleDownDelaySeconds": 0},
			"constraints": [][]string{{"hostname", "IS", worker.IP}},
		})
	}
	d.serviceCLI("run", busy(0.05))
	d.awaitApp("busy", "a second instance", func(a *marathon.App) bool { return a.Running == 2 })
	d.serviceCLI("run", busy(0.05))
	var versions struct{ Versions []string }
	noError(t, d.GetJSON(t.Context(), "/v2/apps/busy/versions", &versions))
	if n := d.service("busy").Instances; n != 2 || len(versions.Versions) != 1 {
		t.Errorf("got %d instances and the versions %v, want 2 instances and one version", n, versions.Versions)
	}
	await(t, "a recommendation", func() bool {
		return strings.Contains(worker.serviceCLI("show", "busy"), "of usage")
	})
	t.Log(d.serviceCLI("show", "busy"))
	d.serviceCLI("run", busy(4))
	d.awaitApp("busy", "one instance", func(a *marathon.App) bool { return a.Instances == 1 && len(*a.Tasks) == 1 })
}

package fleet

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed/hosts"
	"muster/node/apitypes"
)

// An admin promotes two workers from a laptop. They elect a leader without the first node, and no task restarts.
func TestPromotedWorkersKeepTasksAndElectLeader_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	f := &fleet{t: t, dir: t.TempDir()}
	e2e.CreateInternet(t)
	f.laptop = e2e.NewMachine(t, f.dir, "laptop", "198.18.0.99")
	hq := f.powerOn("hq", "198.18.0.1", e2e.InternetGateway, nil)
	created := string(hq.AsRoot("init", "--admin", "admin"))
	find := func(pattern string) string { return regexp.MustCompile(pattern).FindString(created) }
	hq.Start()
	f.awaitOutput("Logged in", "login", "https://"+hq.Address+":5050", "--fingerprint", find(`sha256:\S+`),
		"--token", find(`muster_\S+`))
	f.awaitOutput("hq", "node", "resources")

	office := f.powerOn("office", "198.18.0.2", e2e.InternetGateway, nil)
	office.AsRoot("join", find(`muster2-\S+`), "--role", "worker")
	office.Start()
	router, err := hosts.Router(f.dir, "shop-nat", "198.18.0.3/24", "wan")
	shop := f.powerOn("shop", "192.168.1.10", "192.168.1.1", e2e.AdoptHost(t, router, err))
	shop.AsRoot("join", find(`muster2-\S+`))
	shop.Start()
	f.awaitOutput("office", "node", "resources")
	f.awaitOutput("shop", "node", "resources")

	file := filepath.Join(f.dir, "till.yaml")
	definition := "{id: /till, cmd: exec sleep 1000, cpus: 0.1, mem: 32, constraints: [[hostname, IS, office]]}"
	e2e.NoError(t, os.WriteFile(file, []byte(definition), 0o644))
	f.run("service", "run", file)
	var task []int
	e2e.Await(t, "the task's process", func() bool { task = office.PIDsOf("sleep"); return len(task) == 1 })

	if _, err := office.TryAsRoot("node", "promote", "office"); err == nil {
		t.Error("root on a worker has promoted it")
	}
	_, err = office.TryAsRoot("join", find(`muster2-\S+`), "--role", "any")
	if !strings.Contains(fmt.Sprint(err), "muster node promote office") {
		t.Errorf("joining again with --role any: got the error %v", err)
	}
	for _, step := range []struct{ args, want string }{
		{"office --dry-run", "will hold the cluster's keys and all secrets.\nRoot"},
		{"shop", "shop is a standby"},
		{"shop", "shop is a standby"},
		{"office", "office is a voter.\nIt serves clients at 198.18.0.2:5050"},
	} {
		if out := f.run(append([]string{"node", "promote"}, strings.Fields(step.args)...)...); !strings.Contains(out, step.want) {
			t.Fatalf("node promote %s: got %q, want %q", step.args, out, step.want)
		}
	}

	e2e.Await(t, "a connection between the promoted nodes that does not need hq", func() bool {
		out, _ := shop.TryAsRoot("status", "-o", "json") // a failure has no output
		var view apitypes.NodesView
		isDirect := func(n apitypes.NodeView) bool { return n.Name == "office" && n.Via == "direct" }
		return json.Unmarshal(out, &view) == nil && slices.ContainsFunc(view.Nodes, isDirect)
	})
	hq.Node.Kill()
	f.awaitOutput(`(office|shop) .* leader`, "status")
	if out := f.run("status", "-o", "json"); strings.Contains(out, `"confined"`) {
		t.Errorf("a promoted node is still confined: %s", out)
	}
	f.awaitOutput("till", "task", "exec", "till", "--", "printenv", "MESOS_TASK_ID")
	if now := office.PIDsOf("sleep"); !slices.Equal(now, task) {
		t.Errorf("the task's process has changed from %v to %v", task, now)
	}
}

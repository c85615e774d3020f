package fleet

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"muster/deploy/e2e"
)

// changeSettings changes labels and settings while a task keeps running.
func (f *fleet) changeSettings() {
	expectError := func(want string, args ...string) {
		f.t.Helper()
		if out, err := f.try(args...); err == nil || !strings.Contains(fmt.Sprint(out, err), want) {
			f.t.Fatalf("got %q and the error %v, want a failure with %q", out, err, want)
		}
	}
	file := filepath.Join(f.dir, "settings.yaml")
	e2e.NoError(f.t, os.WriteFile(file, []byte("attributes: rack"), 0o644))
	expectError("name:value", "daemon", "--validate", "--config", file)
	e2e.NoError(f.t, os.WriteFile(file, []byte("attributes: rack:a"), 0o644))
	f.run("daemon", "--validate", "--config", file)

	expectError("no member matches node shop9", "node", "set", "--node", "shop1,shop9", "--label", "stage=early")
	f.awaitOutput(`\(shop1\):\s+\+ label stage`, "node", "set", "shop1", "--label", "stage=early", "--dry-run")
	f.run("node", "set", "--in-pool", "shops", "--with-label", "shop=shop1", "--label", "stage=early")
	e2e.NoError(f.t, os.WriteFile(file, []byte(`{id: /early, cmd: sleep 1000, cpus: 0.1, mem: 32, pools: [shops],
  constraints: [[stage, IS, early]]}`), 0o644))
	f.run("service", "run", file)
	identify := []string{"task", "exec", "early", "--", "printenv", "MESOS_TASK_ID"}
	task := f.run(identify...)

	expectError("unknown setting", "node", "settings", "set", "early", "--all", "atributes=till:v2")
	// The daemon cannot start, because its API has this port.
	expectError("returned to its previous settings", "node", "settings", "set", "early", "--in-pool", "shops", "mesh_port=5050")
	f.awaitOutput(`shop1 +failed(?s:.*)shop2 +pending`, "rollout", "status", "settings")
	f.run("node", "settings", "rm", "early")

	f.run("node", "settings", "set", "early", "--with-label", "stage=early", "attributes=till:second-generation", "resources=scanners:3",
		"privileged_roles=printers")
	f.awaitOutput("printers", "node", "list", "-o", "json")
	f.awaitOutput(`till:second-generation +profile early`, "node", "show", "shop1")
	f.awaitOutput(`(?s)scanners.*second-generation|second-generation.*scanners`, "node", "list", "-o", "json")
	f.awaitOutput(regexp.QuoteMeta(task), identify...)
	f.run("service", "rm", "early")
	f.run("node", "accept", "--resources", "shop1")
	f.run("node", "settings", "set", "early", "gc_delay=2d") // the node registers with the profile's values
	f.run("node", "settings", "rm", "early")
	e2e.Await(f.t, "shop1 to register without the profile's attribute", func() bool {
		out := f.run("node", "list", "-o", "json")
		return strings.Contains(out, "shop1") && !strings.Contains(out, "second-generation")
	})
	f.run("node", "set", "--all", "--remove-label", "stage")
}

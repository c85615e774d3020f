package fleet

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"muster/deploy/e2e"
)

// replaceMachine lets a third shop join by itself, loses its machine, and replaces it.
func (f *fleet) replaceMachine() {
	shared := f.t.TempDir()
	token := func(args ...string) string { return strings.Fields(f.run(args...))[0] }
	logs := func(l *e2e.Site, text string) {
		e2e.Await(f.t, l.Name+" to log "+text, func() bool {
			log, err := os.ReadFile(l.Node.Log)
			return err == nil && strings.Contains(string(log), text)
		})
	}
	old, tokenFile := f.powerOn("shop3", "192.168.1.30", "192.168.1.1", f.shops[0].Router), filepath.Join(f.dir, "token")
	// The API address is valid although the node knows no users yet.
	old.Args = []string{
		"--join-token-file", tokenFile, "--hostname", "till-3", "--host-path-volumes", shared, "--api", "0.0.0.0:5050",
	}
	old.Start(old.Args...)
	logs(old, "failed to join the cluster; retrying")
	text := token("token", "create", "--role", "worker", "--pool", "outlets", "--label", "shop=shop3")
	e2e.NoError(f.t, os.WriteFile(tokenFile, []byte("\ufeff"+text+"\r\n"), 0o600))
	f.awaitOutput("till-3", "node", "resources", "-o", "json")

	var services []string
	for _, s := range [][2]string{{"stock", "replicated"}, {"sales", "global"}, {"cache", "global"}} {
		text := fmt.Sprintf(e2e.BackedUpService, s[0], s[1], "till-3", shared, "wait") + "pools: [outlets]\n"
		if s[0] == "cache" {
			text = strings.Replace(text, "backup:", "#", 1)
		}
		services = append(services, text)
	}
	file := filepath.Join(f.dir, "outlet.yaml")
	e2e.NoError(f.t, os.WriteFile(file, []byte(strings.Join(services, "---")), 0o600))
	f.run("service", "run", file)
	e2e.ExpectStart(f.t, shared, "cache", 1, true)
	for _, name := range []string{"stock", "sales"} {
		e2e.ExpectStart(f.t, shared, name, 1, true)
		f.awaitOutput("RUNNING", "service", "show", name)
		f.run("volume", "backup", name, "--node", "shop3")
	}

	old.StopDaemon()
	f.run("node", "settings", "set", "shop3", "gc_delay=33h", "host_path_volumes="+shared,
		"--node", "shop3", "--wait=false")
	spare := f.powerOn("spare", "192.168.1.31", "192.168.1.1", f.shops[0].Router)
	replacement := token("node", "replace", "shop3", "--force") // skips the grace period
	if _, err := spare.TryAsRoot("join", replacement, "--hostname", "spare"); err == nil {
		f.t.Fatal("the replacement has joined with another hostname")
	}
	spare.Args = []string{"--join-token", replacement} // only the profile lets it read the backups
	spare.Start(spare.Args...)
	f.awaitOutput(`shop3 +worker +up .* outlets +shop=shop3`, "node", "list")
	f.awaitOutput(`gc_delay +33h.*profile shop3`, "node", "show", "shop3")
	f.run("node", "settings", "set", "shop3", "gc_delay=33h") // waits for the restarts, which interrupt the restores
	e2e.ExpectStart(f.t, shared, "stock", 2, true)
	e2e.ExpectStart(f.t, shared, "sales", 2, true)
	f.awaitOutput("volume lost: till-3", "service", "show", "cache")
	e2e.ExpectStart(f.t, shared, "cache", 1, true)

	// The old machine returns. It is rejected, and keeps its data.
	old.StartDaemon(old.Args...)
	logs(old, "this node was removed from the cluster")
	if kept, _ := filepath.Glob(filepath.Join(old.Node.Dir, "agent/volumes/roles/*/*/id")); len(kept) != 3 {
		f.t.Errorf("the old machine has the files %q, want those of three volumes", kept)
	}
	old.StopDaemon()

	f.run("service", "rm", "--wipe", "stock", "sales", "cache")
	// The leader sees the tasks as terminated before the node has removed them.
	_, err := e2e.Retry(f.t, "the node to leave", func() (any, error) {
		_, err := spare.TryAsRoot("node", "leave")
		return nil, err
	})
	e2e.NoError(f.t, err)
	e2e.NoError(f.t, spare.Node.Wait())
	spare.StartDaemon(spare.Args...)
	logs(spare, "this node has left the cluster")
	spare.StopDaemon()
	f.run("node", "settings", "rm", "shop3")
}

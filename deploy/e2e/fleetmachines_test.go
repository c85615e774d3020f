package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// replaceMachine lets a third shop join by itself, loses its machine, and replaces it.
func (f *fleet) replaceMachine() {
	data := &ledger{t: f.t, shared: f.t.TempDir()}
	token := func(args ...string) string { return strings.Fields(f.run(args...))[0] }
	logs := func(l *location, text string) {
		await(f.t, l.name+" to log "+text, func() bool {
			log, err := os.ReadFile(l.log)
			return err == nil && strings.Contains(string(log), text)
		})
	}
	old, tokenFile := f.powerOn("shop3", "192.168.1.30", "192.168.1.1", f.shops[0].router), filepath.Join(f.dir, "token")
	// The API address is valid although the node knows no users yet.
	old.args = []string{
		"--join-token-file", tokenFile, "--hostname", "till-3", "--host-path-volumes", data.shared, "--api", "0.0.0.0:5050",
	}
	old.begin(old.args...)
	logs(old, "failed to join the cluster; retrying")
	text := token("token", "create", "--role", "worker", "--pool", "outlets", "--label", "shop=shop3")
	noError(f.t, os.WriteFile(tokenFile, []byte("\ufeff"+text+"\r\n"), 0o600))
	f.awaitOutput("till-3", "node", "agents")

	var services []string
	for _, s := range [][2]string{{"stock", "replicated"}, {"sales", "global"}, {"cache", "global"}} {
		text := fmt.Sprintf(backedUpService, s[0], s[1], "till-3", data.shared, "wait") + "pools: [outlets]\n"
		if s[0] == "cache" {
			text = strings.Replace(text, "backup:", "#", 1)
		}
		services = append(services, text)
	}
	file := filepath.Join(f.dir, "outlet.yaml")
	noError(f.t, os.WriteFile(file, []byte(strings.Join(services, "---")), 0o600))
	f.run("service", "run", file)
	data.expectStart("cache", 1, true)
	for _, name := range []string{"stock", "sales"} {
		data.expectStart(name, 1, true)
		f.awaitOutput("RUNNING", "service", "show", name)
		f.run("volume", "backup", name, "--node", "shop3")
	}

	old.stopDaemon()
	f.run("node", "settings", "set", "shop3", "gc_delay=33h", "host_path_volumes="+data.shared,
		"--node", "shop3", "--detach")
	spare := f.powerOn("spare", "192.168.1.31", "192.168.1.1", f.shops[0].router)
	replacement := token("node", "replace", "shop3", "--force") // skips the grace period
	if _, err := spare.tryLocal("join", replacement, "--hostname", "spare"); err == nil {
		f.t.Fatal("the replacement has joined with another hostname")
	}
	spare.args = []string{"--join-token", replacement} // only the profile lets it read the backups
	spare.begin(spare.args...)
	f.awaitOutput(`shop3 +worker +up .* outlets +shop=shop3`, "node", "list")
	f.awaitOutput(`gc_delay +33h.*profile shop3`, "node", "show", "shop3")
	f.run("node", "settings", "set", "shop3", "gc_delay=33h") // waits for the restarts, which interrupt the restores
	data.expectStart("stock", 2, true)
	data.expectStart("sales", 2, true)
	f.awaitOutput("volume lost: till-3", "service", "show", "cache")
	data.expectStart("cache", 1, true)

	// The old machine returns. It is rejected, and keeps its data.
	old.startDaemon(old.args...)
	logs(old, "this node was removed from the cluster")
	if kept, _ := filepath.Glob(filepath.Join(old.dir, "agent/volumes/roles/*/*/id")); len(kept) != 3 {
		f.t.Errorf("the old machine has the files %q, want those of three volumes", kept)
	}
	old.stopDaemon()

	f.run("service", "rm", "--wipe", "stock", "sales", "cache")
	// The leader sees the tasks as terminated before the node has removed them.
	_, err := retry(f.t, "the node to leave", func() (response, error) {
		_, err := spare.tryLocal("node", "leave")
		return response{}, err
	})
	noError(f.t, err)
	noError(f.t, spare.cmd.Wait())
	spare.startDaemon(spare.args...)
	logs(spare, "this node has left the cluster")
	spare.stopDaemon()
	f.run("node", "settings", "rm", "shop3")
}

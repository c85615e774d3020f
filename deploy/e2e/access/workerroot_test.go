package access

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/isolate/isolatetest/registry"
	"muster/node/client"
)

// checkCLI runs a command and matches its result, which begins with "ok" or "failed", against a pattern.
func checkCLI(d *e2e.Node, token, command, pattern string) {
	d.T.Helper()
	out, err := d.TryAs(token, strings.Fields(command)...)
	result := "ok\n" + out
	if err != nil {
		result = fmt.Sprintf("failed\n%s%v", out, err)
	}
	if !regexp.MustCompile("(?s)^" + pattern).MatchString(result) {
		d.T.Errorf("muster %s on %s does not match %q: %s", command, d.Name, pattern, result)
	}
}

func TestRootOnWorkerManagesOnlyItsNode_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 3, Workers: 2, Args: []string{"--cluster-network", "off"}})
	office, shop, other := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	const root = ""
	dir := t.TempDir() + "/"
	write := func(name string, data []byte) string {
		if err := os.WriteFile(dir+name, data, 0o600); err != nil {
			t.Fatal(err)
		}
		return dir + name
	}
	for id, d := range map[string]*e2e.Node{"db": office, "till": shop, "scale": other} {
		shop.AsAdmin("service", "run", write(id+".yaml", fmt.Appendf(nil, `
id: /%s
cmd: echo I am %[1]s | tee data/name; exec sleep 9999
cpus: 0.1
mem: 32
constraints: [[hostname, IS, "%s"]]
container: {volumes: [{containerPath: data, mode: RW, persistent: {size: 16}}]}`, id, d.IP)))
	}
	// A small backup is one compressed block, so truncating it would destroy the manifest and prevent the upload.
	shop.AsAdmin("task", "exec", "db", "--", "sh", "-c", "head -c 2097152 /dev/urandom >data/random")
	checkUserThroughWorker(shop, other, dir)

	for _, command := range []string{
		"config show password", "task exec db -- true", "task exec scale -- true", "task logs db", "volume backup db " + dir + "x.tar.zst",
		"node deactivate " + office.Name, "node drain " + other.Name, "role quota rm web", "service run " + dir + "db.yaml",
		"run -- true", "user add eve --role admin", "node rm --force " + other.Name, "image push " + dir + "app.tar",
	} {
		checkCLI(shop, root, command, "failed.*muster login")
	}
	checkCLI(shop, root, "status", "ok.*muster login")
	checkCLI(shop, root, "doctor --dir "+shop.Dir+" --api "+shop.API(), ".*agent +ok.*muster login")
	checkCLI(other, root, "node deactivate "+other.Name, "ok")
	checkCLI(other, root, "node reactivate "+other.Name, "ok")
	checkCLI(other, root, "node drain --deadline 0s "+other.Name, "ok")
	checkCLI(other, root, "node leave --drain --yes", "ok.*has left")

	archive, err := os.ReadFile(filepath.Join(dir, "db.tar.zst"))
	if err != nil {
		t.Fatal(err)
	}
	checkCLI(shop, c.AdminToken, "volume restore db "+write("cut.tar.zst", archive[:len(archive)-20]), "failed")

	checkOwnTasks := func() {
		var wg sync.WaitGroup // without a leader, each command first waits for one
		wg.Go(func() { checkCLI(shop, root, "task logs till", "ok.*I am till") })
		wg.Go(func() { checkCLI(shop, root, "task exec till -- cat data/name", "ok.*I am till") })
		wg.Go(func() { checkCLI(shop, c.AdminToken, "task exec till -- cat data/name", "ok.*I am till") })
		checkCLI(shop, root, "task list --local", "ok.*till.*RUNNING")
		wg.Wait()
	}
	checkOwnTasks()
	checkCLI(office, c.AdminToken, "cluster audit", `ok.*started +POST /v2/moves via=.*failed \(500\) +restore /db`)
	office.Kill()
	shop.Kill()
	shop.MustStart()
	c.TLSClient(shop)
	checkOwnTasks()
	checkCLI(shop, root, "doctor --dir "+shop.Dir+" --api "+shop.API(), "failed.*tasks keep running")
}

// checkUserThroughWorker uses the cluster as its admin. It leaves app.tar and db.tar.zst in dir.
func checkUserThroughWorker(worker, other *e2e.Node, dir string) {
	t := worker.T
	image := registry.LookImage(t, v1.Config{})
	if err := tarball.WriteToFile(dir+"app.tar", name.MustParseReference("registry.invalid/app:1"), image); err != nil {
		t.Fatal(err)
	}
	for _, step := range [][2]string{
		{"config set password -f " + dir + "db.yaml"}, {"config show password", "I am db"},
		{"task exec db -- cat - data/name", "I am db"}, {"task exec scale -- cat - data/name", "I am scale"},
		{"task logs db", "I am db"}, {"service logs scale", "I am scale"},
		{"volume backup db " + dir + "db.tar.zst"}, {"volume list", "scale"},
		{"image push " + dir + "app.tar"}, {"image list", "app:1"}, {"user add val --role viewer"},
		{"role quota set web --limit cpus:1"}, {"status", other.Name},
	} {
		checkCLI(worker, worker.Token, step[0], "ok.*"+step[1])
	}
	api := worker.ClientAt(worker.API(), client.JSON)
	events, err := api.Events(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer events.Close()
	if e, err := events.Next(); len(e.GetSubscribed().GetGetState().GetGetTasks().GetTasks()) != 3 {
		t.Errorf("first event: %v, %v; want three tasks", e, err)
	}
	for _, path := range []string{"/muster/v1/browse/events", "/muster/v1/browse/services"} {
		if body, err := api.Download(t.Context(), path); err != nil || body.Close() != nil {
			t.Errorf("GET %s: %v", path, err)
		}
	}
	for report := range strings.FieldsSeq("usage oversubscription images volumes disks quorum network network/links") {
		var all struct{ Nodes, Unreachable []any }
		if err := api.GetJSON(t.Context(), "/muster/v1/"+report+"?node=*", &all); err != nil || len(all.Nodes) != 3 {
			t.Errorf("%s of all nodes: got %d, %v, %v", report, len(all.Nodes), all.Unreachable, err)
		}
	}
}

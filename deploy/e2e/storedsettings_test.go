//go:build release

package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"muster/deploy/e2e/hosts"
	"muster/isolate/isolatetest"
)

// Three voters and a site behind a proxy change their settings. A wrong proxy then cuts the site off. No task restarts.
func TestStoredSettingsReachVotersAndRevertOnLostContact_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	f := &fleet{t: t, dir: t.TempDir()}
	noError(t, hosts.Bridge("wan", internetGateway+"/24"))
	serveConnectProxy(t, internetGateway+":3128")
	hq := f.powerOn("hq1", "198.18.0.1", internetGateway, nil)
	f.laptop = hq.machine
	var created struct{ Token string }
	parse(t, hq.runLocal("init", "--mesh-port", "443", "-o", "json"), &created)
	hq.begin()
	for _, i := range []string{"2", "3"} {
		voter := f.powerOn("hq"+i, "198.18.0."+i, internetGateway, nil)
		voter.runLocal("join", created.Token)
		voter.begin("--mesh-port", "443")
	}
	h, err := hosts.Router(f.dir, "shop-nat", "198.18.0.4/24", "wan")
	router := keep(t, h, err, f.dir)
	noError(t, router.AllowOnlyTCPPort(3128))
	shop := f.powerOn("shop", "192.168.1.10", "192.168.1.1", router)
	shop.runLocal("join", created.Token, "--role", "worker", "--http-proxy", "http://"+internetGateway+":3128")
	shop.begin()
	f.awaitOutput(`(?s) voter .* voter `, "node", "status")
	f.run("node", "set", "--node", "shop", "--pool", "shops")
	file := filepath.Join(f.dir, "till.yaml")
	noError(t, os.WriteFile(file, []byte("{id: /till, cmd: sleep 1000, cpus: 0.1, mem: 32, pools: [shops]}"), 0o644))
	f.run("service", "run", file)
	identify := []string{"task", "exec", "till", "--", "printenv", "MESOS_TASK_ID"}
	task := f.run(identify...)

	t.Log(f.run("node", "settings", "set", "base", "--all", "gc_delay=2d"))
	f.awaitOutput(`(?s)(current.*){4}complete`, "node", "settings", "status")

	out, err := f.try("node", "settings", "set", "edge", "--node", "shop", "ingress=true", "ingress_listen=192.168.1.77")
	if err == nil || !strings.Contains(out, "its ingress cannot listen") {
		t.Fatalf("got %q, %v", out, err)
	}
	f.run("node", "settings", "rm", "edge")

	out, err = f.try("node", "settings", "set", "proxy", "--node", "shop", "http_proxy=http://"+internetGateway+":3129")
	if err == nil || !strings.Contains(out, "returned to its previous settings") {
		t.Fatalf("got %q, %v", out, err)
	}
	t.Log(out)
	f.awaitOutput(`(?s)3128 +saved flag.*2d +profile base`, "node", "show", "shop")
	f.awaitOutput("shop does not follow its stored settings", "status")
	f.awaitOutput(regexp.QuoteMeta(task), identify...)
}

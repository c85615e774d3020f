//go:build release

package fleet

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed/hosts"
)

// Three voters and a site behind a proxy change their settings. A wrong proxy then cuts the site off. No task restarts.
func TestStoredSettingsReachVotersAndRevertOnLostContact_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	f := &fleet{t: t, dir: t.TempDir()}
	e2e.NoError(t, hosts.Bridge("wan", e2e.InternetGateway+"/24"))
	e2e.ServeConnectProxy(t, e2e.InternetGateway+":3128")
	hq := f.powerOn("hq1", "198.18.0.1", e2e.InternetGateway, nil)
	f.laptop = hq.Machine
	created := hq.InitCluster("--mesh-port", "443")
	hq.Start()
	for _, i := range []string{"2", "3"} {
		voter := f.powerOn("hq"+i, "198.18.0."+i, e2e.InternetGateway, nil)
		voter.Join(hq.Machine)
		voter.Start("--mesh-port", "443")
	}
	h, err := hosts.Router(f.dir, "shop-nat", "198.18.0.4/24", "wan")
	router := e2e.AdoptHost(t, h, err)
	e2e.NoError(t, router.AllowOnlyTCPPort(3128))
	shop := f.powerOn("shop", "192.168.1.10", "192.168.1.1", router)
	shop.AsRoot("join", created.Token, "--role", "worker", "--http-proxy", "http://"+e2e.InternetGateway+":3128")
	shop.Start()
	f.awaitOutput(`(?s) voter .* voter `, "status")
	f.run("node", "set", "--node", "shop", "--pool", "shops")
	file := filepath.Join(f.dir, "till.yaml")
	e2e.NoError(t, os.WriteFile(file, []byte("{id: /till, cmd: sleep 1000, cpus: 0.1, mem: 32, pools: [shops]}"), 0o644))
	f.run("service", "run", file)
	identify := []string{"task", "exec", "till", "--", "printenv", "MESOS_TASK_ID"}
	task := f.run(identify...)

	t.Log(f.run("node", "settings", "set", "base", "--all", "gc_delay=2d"))
	f.awaitOutput(`(?s)(current.*){4}complete`, "rollout", "status", "settings")

	out, err := f.try("node", "settings", "set", "edge", "--node", "shop", "ingress=true", "ingress_listen=192.168.1.77")
	if err == nil || !strings.Contains(out, "its ingress cannot listen") {
		t.Fatalf("got %q, %v", out, err)
	}
	f.run("node", "settings", "rm", "edge")

	out, err = f.try("node", "settings", "set", "proxy", "--node", "shop", "http_proxy=http://"+e2e.InternetGateway+":3129")
	if err == nil || !strings.Contains(out, "returned to its previous settings") {
		t.Fatalf("got %q, %v", out, err)
	}
	t.Log(out)
	f.awaitOutput(`(?s)3128 +saved flag.*2d +profile base`, "node", "show", "shop")
	f.awaitOutput("shop does not follow its stored settings", "status")
	f.awaitOutput(regexp.QuoteMeta(task), identify...)
}

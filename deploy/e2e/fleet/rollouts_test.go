package fleet

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"muster/deploy/e2e"
)

const tillDefinition = `
id: /retail/till
mode: global
pools: [shops]
cmd: %s
cpus: 0.1
mem: 32
locality: site
networks: [{mode: container, name: muster}]
nodeLabels: [shop]
env: {SHOP: "${node.labels.shop}", KEY: {secret: key}, PRICES: {config: prices}}
secrets: {key: {source: "/retail/key-${node.labels.shop}"}}
configs: {prices: {source: "/retail/prices-${node.labels.shop}"}}
healthChecks: [{protocol: COMMAND, command: {value: test -e started}, delaySeconds: 0, intervalSeconds: 1}]
upgradeStrategy: {rollout: {waves: [{labels: {shop: shop2}, manual: true}]}}
`

// rollOutBySite gives each shop its own values, and updates the shops in waves.
func (f *fleet) rollOutBySite() {
	const id = "/retail/till"
	const serve = "echo $SHOP $KEY $PRICES; touch started; exec busybox nc -ll -p 7000 -e echo served by $SHOP "
	file := func(content string) string {
		path := filepath.Join(f.dir, "till.yaml")
		e2e.NoError(f.t, os.WriteFile(path, []byte(content), 0o600))
		return path
	}
	fails := func(want string, args ...string) {
		f.t.Helper()
		if _, err := f.try(args...); err == nil || !strings.Contains(err.Error(), want) {
			f.t.Fatalf("muster %v: got %v, want %q", args, err, want)
		}
	}
	awaitVersion := func(host string, version int) (task string) {
		row := fmt.Sprintf(`(?m)^(\S+) +RUNNING +healthy .* %s\S* +\d+ +%d$`, host, version)
		return f.awaitOutput(row, "service", "show", id)[1]
	}
	for _, shop := range []string{"shop1", "shop2"} {
		f.run("secret", "set", "/retail/key-"+shop, "--from-file", file("key-"+shop))
		f.run("config", "set", "/retail/prices-"+shop, "--from-file", file("low"))
	}
	f.run("service", "run", file(fmt.Sprintf(tillDefinition, serve+"1000")))
	untouched := awaitVersion("shop1", 1)
	awaitVersion("shop2", 1)
	f.awaitOutput("shop1 key-shop1 low", "service", "logs", id)
	fails(" on shop2", "task", "exec", id, "--", "true")
	fails("in use", "secret", "rm", "/retail/key-shop1")
	f.awaitOutput("locality excludes", "network", "check", "hq", id)

	f.run("config", "set", "/retail/prices-shop2", "--from-file", file("high"))
	f.awaitOutput("shop2 key-shop2 high", "service", "logs", id)

	fails("stopped after a failure on shop2", "service", "run", file(fmt.Sprintf(tillDefinition, "exit 1")))
	f.connectFrom("shop1", "till.retail.muster", "served by shop1")
	f.connectFrom("shop2", "till.retail.muster", "Connection refused") // its own instance is down
	f.run("service", "run", file(fmt.Sprintf(tillDefinition, serve+"2000")))
	if awaitVersion("shop2", 3); awaitVersion("shop1", 1) != untouched {
		f.t.Error("the instance of shop1 was restarted before its wave")
	}
	f.connectFrom("shop2", "till.retail.muster", "served by shop2")
	f.run("service", "pause", id)
	fails("paused", "service", "promote", id)
	f.run("service", "resume", id)
	f.run("service", "promote", id)
	awaitVersion("shop1", 3)
	f.run("service", "rm", id)
	f.run("secret", "rm", "/retail/key-shop1", "/retail/key-shop2")
	f.run("config", "rm", "/retail/prices-shop1", "/retail/prices-shop2")
}

// connectFrom connects from a task on a node to port 7000 of a service, until the response or the error matches.
func (f *fleet) connectFrom(node, service, pattern string) {
	f.t.Helper()
	f.awaitOutput(pattern, "run", "--follow", "--node", node, "--network", "muster", "--shell", "--",
		"busybox nc -w 5 "+service+" 7000 2>&1; true")
}

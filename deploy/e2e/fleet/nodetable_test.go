package fleet

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"muster/deploy/e2e"
)

// The kiosk crashes in shop2. In shop1 it writes enough for its output to be rotated.
const kioskDefinition = `
id: /retail/kiosk
mode: global
pools: [shops]
cpus: 0.1
mem: 32
backoffSeconds: 600
maxLaunchDelaySeconds: 600
env: {CONTAINER_LOGGER_MAX_STDOUT_SIZE: 1MB}
cmd: |
  printf '\033[31mopen\033[2J\n'
  if [ "$(uname -n)" = shop2 ]; then echo paper jam >&2; exit 3; fi
  seq 200000; exec sleep 1000
`

// findFailingShop finds a crashed instance in the table of nodes, reads its log, and runs commands in the others.
func (f *fleet) findFailingShop() {
	const id = "/retail/kiosk"
	file := filepath.Join(f.dir, "kiosk.yaml")
	e2e.NoError(f.t, os.WriteFile(file, []byte(kioskDefinition), 0o600))
	f.run("service", "run", "--wait=false", file)
	f.awaitOutput(`SERVICES\nshop2 .* \d+% +shops +shop=shop2 +unhealthy: /retail/kiosk\n$`,
		"node", "list", "--in-pool", "shops", "--health", "unhealthy")
	f.awaitOutput(`stdout\.1`, "service", "exec", id, "--node", "shop1", "--", "ls")
	f.awaitOutput(`^shop1\S*  7\nshop1\S*  200000\n$`, "service", "logs", id, "--grep", "^(7|200000)$")
	f.mustPrint(`(?s)^shop1\S*  hello\n.*shop2: the instance is not running.*1 of 2`,
		"service", "exec", id, "--in-pool", "shops", "--", "echo", "hello")
	f.mustPrint("timed out", "service", "exec", id, "--all", "--timeout", "200ms", "--", "sleep", "1000")
	f.mustPrint("no instance on a node that matches", "service", "exec", id, "--with-label", "shop=x", "--", "true")

	f.t.Setenv("XDG_CONFIG_HOME", filepath.Join(f.dir, "home"))
	terminal := f.laptop.RunInTerminal("service", "logs", id, "--health", "unhealthy", "--follow")
	for _, want := range []string{"failing on shop2", "shop2  \x1b[31mopen\\x1b[2J", "shop2  paper jam"} {
		e2e.Await(f.t, want, func() bool { return strings.Contains(terminal.Screen(), want) })
	}
	e2e.NoError(f.t, os.Unsetenv("XDG_CONFIG_HOME"))

	for group, want := range map[string]string{"retail": "unhealthy: " + id, "bank": "none"} {
		added := f.run("user", "add", group, "--role", "viewer", "--group", "/"+group)
		token := regexp.MustCompile(`muster_\S+`).FindString(added)
		f.env = []string{"MUSTER_TOKEN=" + token}
		f.awaitOutput(want+"\n$", "node", "list", "--node", "shop2")
		f.env = nil
		f.run("user", "rm", group)
	}

	shop := f.shops[0]
	f.awaitOutput(`%`, "node", "list", "--node", "shop1")
	shop.StopDaemon()
	f.awaitOutput(`shop1 .* \d+% .* shop=shop1 +unknown .* \S+ ago .*\n$`, "node", "list", "-o", "wide", "--state", "offline")
	f.mustPrint(`(?s)paper jam.*skipped 1 offline node \(shop1\)`, "service", "logs", id)
	f.mustPrint("shop1.*: the node is offline", "service", "exec", id, "--all", "--", "true")
	shop.StartDaemon(shop.Args...)
	f.awaitOutput("shop1", "node", "list", "--service", id, "--health", "healthy")
	f.run("service", "rm", id)
}

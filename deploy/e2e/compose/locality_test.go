package compose

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// shopsFile runs two servers in every shop. Each is unhealthy while it has the file "jam".
const shopsFile = `
name: %s
x-server: &server
  image: box
  init: true
  command: [httpd, -f, -h, /data]
  healthcheck: {test: "test ! -e /data/jam", interval: 1s, retries: 1}
  deploy: {mode: global, placement: {constraints: [node.hostname != cloud]}}
services:
  till: {<<: *server, ports: ["127.0.0.1:%d:80"], volumes: ["sales:/data"], x-muster: {%s}}
  menu: {<<: *server, ports: ["127.0.0.1:%d:80"]}
volumes: {sales: {}}
`

func TestComposeKeepsClientsInTheirShop_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all := e2e.StartMachines(t, nil, "cloud", "shop1", "shop2")
	e2e.AwaitLeader(t, all)
	cloud, shop1, shop2, file := all[0], all[1], all[2], e2e.NewComposeProject(t).File
	cloud.CLI("image", "push", e2e.ComposeImage(t))
	compose := func(project string, port int, extension, command string) string {
		t.Helper()
		e2e.NoError(t, os.WriteFile(file, fmt.Appendf(nil, shopsFile, project, port, extension, port+1), 0o644))
		return string(cloud.CLI("compose", "-f", file, command))
	}
	exec := func(m *e2e.Machine, service, script string) string {
		t.Helper()
		return string(cloud.CLI("service", "exec", service, "--node", m.Name, "--", "sh", "-c", script))
	}
	get := func(m *e2e.Machine, port int) string {
		body, _ := e2e.GetBody(m.Node.Dial, fmt.Sprintf("http://127.0.0.1:%d/shop", port), "")
		return strings.TrimSpace(body) // empty if the connection is refused
	}
	awaitResponse := func(m *e2e.Machine, port int, want string) {
		t.Helper()
		what := fmt.Sprintf("%s to get %q from port %d", m.Name, want, port)
		e2e.Await(t, what, func() bool { return get(m, port) == want })
	}
	awaitProblem := func(want bool) {
		t.Helper()
		e2e.Await(t, fmt.Sprint("the problem to be listed: ", want), func() bool {
			return strings.Contains(string(cloud.CLI("status")), "add `x-muster: {locality: node}` to the service till") == want
		})
	}

	compose("new", 8080, "", "up")
	compose("open", 9090, "locality: null", "up")
	for _, service := range []string{"/new/till", "/new/menu", "/open/till"} {
		exec(shop1, service, "echo shop1 >/data/shop")
		exec(shop2, service, "echo shop2 >/data/shop")
	}
	if plan := string(cloud.CLI("compose", "-f", file, "up", "--dry-run")); plan != "no changes\n" {
		t.Errorf("got the plan:\n%s", plan)
	}
	awaitProblem(true)

	const callTill = "wget -qO- http://till/shop 2>&1; true"
	if got := exec(shop2, "/new/menu", callTill); got != "shop2\n" {
		t.Errorf("a container in shop2 got %q from the till", got)
	}
	for _, service := range []string{"/new/till", "/new/menu", "/open/till"} {
		exec(shop2, service, ": >/data/jam")
	}
	awaitResponse(shop2, 8080, "")
	awaitResponse(shop2, 8081, "")
	e2e.Await(t, "the till's name to be refused", func() bool {
		return strings.Contains(exec(shop2, "/new/menu", callTill), "refused")
	})
	awaitResponse(shop1, 8080, "shop1")
	awaitResponse(shop1, 8081, "shop1")
	awaitResponse(shop2, 9090, "shop1")

	exec(shop2, "/open/till", "busybox rm /data/jam")
	compose("open", 9090, "locality: cluster", "up")
	awaitProblem(false)
	compose("open", 9090, "locality: node", "up")
	awaitResponse(shop2, 9090, "shop2")
	cloud.CLI("node", "drain", "shop2", "--wait")
	awaitResponse(shop2, 9090, "")
}

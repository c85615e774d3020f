//go:build release

package compose

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

func TestComposeServiceFollowsSharedNetwork(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c, till, _ := e2e.StartShopCompany(t)
	c.Cloud.CLI("image", "push", e2e.ComposeImage(t))
	p := e2e.NewComposeProject(t)
	compose := func(line string) []string { return append([]string{"compose", "-f", p.File}, strings.Fields(line)...) }
	write := func(node string, vpn, app int) {
		p.Write(fmt.Sprintf(`vpn: {<<: *box, environment: [V=%d], `+
			`ports: [{published: 8080, target: 80, x-muster: {nodes: all}}], `+
			`deploy: {placement: {constraints: [node.hostname == %s]}}}, `+
			`app: {<<: *box, network_mode: "service:vpn", restart: "no", init: true, command: httpd -f -h /etc, `+
			`environment: [V=%d]}`, vpn, node, app), "")
	}
	check := func(event string) {
		t.Helper()
		e2e.Await(t, "app to serve on vpn's ports after "+event, func() bool {
			body, err := e2e.GetBody((&net.Dialer{}).DialContext, "http://"+c.Cloud.Address+":8080/hostname", "")
			if err == nil {
				_, err = c.Cloud.TryCLI(compose("exec -T vpn wget -qO- 127.0.0.1/hostname")...)
			}
			return err == nil && strings.HasPrefix(body, "shop-vpn-1")
		})
		t.Log("serving after", event)
	}
	run := func(line string) {
		t.Helper()
		c.Cloud.CLI(compose(line)...)
		check(line)
	}
	write("till", 1, 1)
	run("up --timeout 1m")
	run("run --rm -T app wget -qO- vpn/hostname")
	run("restart app")
	run("restart vpn")
	write("till", 2, 1)
	run("up --timeout 1m")
	write("till", 2, 2)
	run("up --timeout 1m")

	before := string(c.Cloud.CLI(compose("ps -q")...))
	till.Node.Kill()
	c.AwaitLeader()
	check("a killed daemon")
	if after := string(c.Cloud.CLI(compose("ps -q")...)); after != before {
		t.Errorf("the containers changed from %s to %s", before, after)
	}
	c.Cloud.CLI("service", "restart", "/shop/vpn")
	check("a restart by the cluster")
	till.Node.Kill()
	till.Reboot()
	e2e.Await(t, "app to stay exited after a reboot", func() bool {
		return strings.Contains(string(c.Cloud.CLI("service", "show", "/shop/app")), "1 exited")
	})
	run("up --timeout 1m")
	check("a reboot")

	write("store", 2, 2)
	if _, err := c.Cloud.TryCLI(compose("up vpn")...); !strings.Contains(fmt.Sprint(err), "app has to move") {
		t.Errorf("moving only vpn: got %v, want a rejection", err)
	}
	run("up --timeout 1m")
	c.Cloud.CLI(compose("down")...)
}

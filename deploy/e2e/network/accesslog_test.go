package network

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

func TestTeamReadsItsAccessLogFromAllIngressNodes_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all := e2e.StartReachableMachines(t, []string{"--ingress"}, []string{"--ingress"})
	leader := e2e.AwaitLeader(t, all)
	other := e2e.AllBut(all, leader)[0]
	leader.CLI("service", "run", echoService(t, "v1", `expose: [{host: shop.test, port: http}],
		labels: {muster.compose.project: shop, muster.compose.service: web}`))
	viewerOf := func(team string) func(args ...string) (string, error) {
		token := leader.AsRoot("user", "add", team, "--role", "viewer", "--group", "/"+team)
		return func(args ...string) (string, error) {
			cmd := exec.Command(e2e.Binary, args...)
			cmd.Env = append(os.Environ(), "MUSTER_TOKEN="+strings.TrimSpace(string(token)))
			out, err := testbed.Output(t.Context(), leader.Host, cmd)
			return string(out), err
		}
	}
	shop, bank := viewerOf("shop"), viewerOf("bank")
	visit := func(at *e2e.Machine, path string) {
		e2e.AwaitBody(t, e2e.IngressClient(t, at, nil), "http://shop.test/"+path+"?key=secret", "v1")
	}
	served := []string{"service", "logs", "/shop/web", "--access", "--grep", "status=200"}
	awaitLines := func(want string, args ...string) {
		t.Helper()
		e2e.Await(t, "the lines "+want, func() bool {
			out, err := shop(args...)
			return err == nil && regexp.MustCompile(want).MatchString(out)
		})
	}
	line := func(at *e2e.Machine, path string) string {
		return at.Name + `  \S+ \S+ GET http://shop.test/` + path + ` HTTP/1.1 status=200 bytes=2 .* task=shop_web.*\n`
	}

	// A line's time may be later than the client's next request, so wait for each.
	visit(other, "a")
	awaitLines(`^`+line(other, "a")+`$`, served...)
	visit(leader, "b")
	awaitLines(`^`+line(other, "a")+line(leader, "b")+`$`, served...)
	awaitLines(`^web@`+leader.Name+` \| .*/b .*\n$`, "compose", "-p", "shop", "logs", "--access", "--tail", "1")
	if out, err := bank(served...); out != "" || !strings.Contains(fmt.Sprint(err), "limited to group /bank") {
		t.Errorf("another team's user got %q, %v", out, err)
	}

	// The proxy logs without its daemon.
	other.StopDaemon()
	visit(other, "c")
	e2e.Await(t, "the lines of the remaining node", func() bool {
		out, err := shop(served...)
		return err != nil && strings.Contains(err.Error(), "ingress node "+other.Name) && strings.Contains(out, "/b ")
	})
	other.StartDaemon(other.Args...)
	awaitLines(line(other, "c"), served...)

	e2e.AwaitLeader(t, all)
	leader.CLI("service", "rm", "shop/web", "--yes")
	dir := filepath.Join(other.Node.Dir, "cluster-network", "ingress", "access-logs")
	e2e.Await(t, "the deletion of the logs", func() bool {
		entries, err := os.ReadDir(dir)
		return err == nil && len(entries) == 0
	})

	other.StopDaemon()
	other.AsRoot("node", "purge", "--yes", "--grace", "1s")
	if _, err := os.Stat(dir); err != nil {
		t.Errorf("a shutdown has deleted the logs: %v", err)
	}
	other.AsRoot("node", "purge", "--yes")
	if _, err := os.Stat(dir); err == nil {
		t.Error("a purge has kept the logs")
	}
}

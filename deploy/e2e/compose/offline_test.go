package compose

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// siteFile runs one replica of web on each machine of the shop, and a client on the till.
const siteFile = `
name: site
x-web: &web
  image: relay
  restart: always
  stop_grace_period: 1s
  command: sh -c 'echo ok >/tmp/index.html; echo started; exec busybox httpd -f -h /tmp'
services:
  web:
    <<: *web
    deploy: {replicas: 2, placement: {max_replicas_per_node: 1, constraints: [node.hostname != cloud]}}
  client:
    <<: *web
    deploy: {placement: {constraints: [node.hostname == till]}}
`

// A name follows a machine that fails and returns, with a leader and offline. Root can restart an instance offline.
func TestSiteAvoidsUnresponsiveMachine_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c, till, store := e2e.StartShopCompany(t)
	c.Cloud.CLI("image", "push", relayImage(t))
	file := filepath.Join(t.TempDir(), "compose.yaml")
	e2e.NoError(t, os.WriteFile(file, []byte(siteFile), 0o644))
	c.Cloud.CLI("compose", "-f", file, "up", "--detach", "--wait")

	// The client only queries, so the tunnel has no traffic from which it could learn of a failure. It runs as one
	// command, because each `exec` without a leader first waits for one.
	inClient := func(script string) {
		t.Helper()
		const awaitReplicas = `await() {
			until [ $(busybox nslookup -type=a web. | busybox grep -c '^Name:') = $1 ]; do busybox sleep 0.2; done
		}
		`
		till.AsRoot("task", "exec", "site/client", "--", "busybox", "timeout", "120", "sh", "-ec", awaitReplicas+script)
	}
	const fetch = `; for i in $(busybox seq 30); do wget -q -O- http://web; done`
	setStoreLink := func(up bool) {
		var blocked []netip.Addr
		if !up {
			blocked = []netip.Addr{netip.MustParseAddr(till.Address), netip.MustParseAddr(c.Cloud.Address)}
		}
		e2e.NoError(t, store.Partition(blocked, blocked))
	}
	inClient("await 2" + fetch)
	setStoreLink(false)
	inClient("await 1" + fetch)
	setStoreLink(true)
	inClient("await 2" + fetch)

	c.Cloud.Node.Kill()
	store.Node.Kill()
	e2e.NoError(t, store.PowerOff())
	inClient("await 1" + fetch)

	if out := till.AsRoot("task", "stop", "site/web"); !strings.Contains(string(out), " restarted: ") {
		t.Errorf("got %q, want a restart", out)
	}
	c.Cloud.StartDaemon(c.Cloud.Args...)
	c.Cloud.AwaitOutput("service show site/web", e2e.Succeeds, "1 restart", "an operator requested a restart")
	store.PowerOn()
	store.StartDaemon(store.Args...)
}

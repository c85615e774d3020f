package network

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
)

// serveLinkLocal runs a mock of a metadata service on one machine, and returns its address. Another machine gets a
// route to it.
func serveLinkLocal(t *testing.T, at, client *e2e.Site) string {
	const ip = "169.254.7.7"
	e2e.NoError(t, at.Do(func() error { return hosts.SetLinkUp("eth0", ip+"/24") }))
	e2e.NoError(t, client.Do(func() error { return hosts.SetLinkUp("eth0", "169.254.7.8/24") }))
	return serveOutsideCluster(t, at, ip)
}

// commandAs returns a function that runs the CLI on a machine with a user's token.
func commandAs(t *testing.T, at *e2e.Site, token []byte) func(args ...string) error {
	return func(args ...string) error {
		cmd := exec.Command(e2e.Binary, args...)
		cmd.Env = append(os.Environ(), "MUSTER_TOKEN="+strings.TrimSpace(string(token)))
		_, err := testbed.Output(t.Context(), at.Host, cmd)
		return err
	}
}

func TestTeamsAndTheirProjectsAreIsolated_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	office, shop := e2e.StartVoterAndWorker(t)
	metadata := serveLinkLocal(t, office, shop)
	service := func(id string, at *e2e.Site, hostPort int) peer {
		name := strings.ReplaceAll(id[1:], "/", "-")
		return peer{name: name, at: at, container: true, port: 8080, hostPort: hostPort, fields: e2e.Object{"id": id}}
	}
	deploy := func(peers ...peer) {
		var deployments sync.WaitGroup
		for _, p := range peers {
			file := definitionFile(t, p.definition("1"))
			deployments.Go(func() {
				if _, err := office.TryAsRoot("service", "run", file); err != nil {
					t.Error(err)
				}
			})
		}
		deployments.Wait()
	}
	reach := func(from peer, targets ...string) {
		t.Helper()
		for _, target := range targets {
			_, err := from.reach(target)
			e2e.NoError(t, err)
		}
	}

	const redis, front = "redis.production.shop.muster:8080", "front.production.shop.muster:8080"
	db, web := service("/shop/production/redis", office, 31000), service("/shop/production/front", office, 31001)
	web.fields["allowAll"] = true
	staging, other := service("/shop/staging/web", shop, 31000), service("/other/web", shop, 31001)
	deploy(db, staging, other)
	reach(other, redis, metadata)
	reach(staging, metadata)

	add := []string{"user", "add", "ann", "--role", "deployer", "--group", "/shop"}
	office.AwaitOutput(strings.Join(add, " ")+" --dry-run", e2e.Succeeds, "outside of it from /shop/production/redis")
	ann := commandAs(t, office, office.AsRoot(add...))
	other.awaitBlocked(redis)
	deploy(web)
	reach(other, front)
	reach(staging, redis)
	staging.awaitBlocked(metadata)

	office.AwaitOutput("service show /shop/production/redis", e2e.Succeeds, "allow from")
	e2e.NoError(t, ann("group", "set", "production", "--isolated"))
	staging.awaitBlocked(redis)
	staging.awaitBlocked(front)
	reach(web, redis)
	web.fields["publish"] = []e2e.Object{{"port": 8443, "targetPort": 8080}}
	deploy(web)
	reach(other, office.Address+":8443")
	for _, group := range []string{"/shop", "/other/web"} {
		if err := ann("group", "set", group, "--isolated=false"); !strings.Contains(fmt.Sprint(err), "not authorized") {
			t.Errorf("a deployer changed %s: got %v", group, err)
		}
	}

	e2e.NoError(t, ann("group", "set", "/shop/staging", "--cpus", "0.3"))
	office.AsRoot("service", "run", "--wait=false", definitionFile(t, service("/shop/staging/more", shop, 0).definition("1")))
	office.AwaitOutput("service show /shop/staging/more", e2e.AnyExit, "the quota of group /shop/staging is too small")

	e2e.NoError(t, ann("group", "rm", "production"))
	office.AsRoot("group", "set", "/shop", "--isolated=false", "--allow", "host-network")
	reach(other, redis)
	reach(staging, metadata)
}

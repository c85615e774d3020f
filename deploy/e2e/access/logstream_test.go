package access

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/client"
)

// The user, the task and the leader are on three nodes, of which two are confined.
func TestTeamFollowsLogsThroughAWorkerUntilItsTokenIsRevoked_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 3, Voters: 1, Workers: 2})
	leader := c.AwaitLeader()
	contacted, host := c.Nodes[1], c.Nodes[2]
	admin := leader.As(leader.Token)
	for _, id := range []string{"/shop/web", "/bank/db"} {
		_, err := admin.Deploy(fmt.Sprintf(`{"id":%q,"cmd":"echo first of %[1]s; exec sleep 1000","cpus":0.1,"mem":32,
			"constraints":[["hostname","IS",%q]]}`, id, host.IP))
		e2e.NoError(t, err)
	}
	token := admin.Must("user", "add", "val", "--role", "viewer", "--group", "/shop")
	contacted.As(token).AwaitStatus(http.StatusOK)
	host.As(token).AwaitStatus(http.StatusOK)

	follow := func(id string) *e2e.Program {
		return e2e.StartProgram(t, "env", "MUSTER_TOKEN="+token, "MUSTER_API="+contacted.API(),
			e2e.Binary, "service", "logs", id, "--follow")
	}
	p := follow("/shop/web")
	awaitCount := func(text string, want int) {
		t.Helper()
		e2e.Await(t, text, func() bool { return strings.Count(p.Stdout.String(), text) == want })
	}
	awaitCount("first of /shop/web", 1)
	admin.Must("service", "restart", "/shop/web")
	awaitCount("first of /shop/web", 2)

	// The agent itself denies another team's file.
	nodes, err := leader.Client(client.Config{Token: leader.Token})
	e2e.NoError(t, err)
	var bank struct {
		Tasks []struct{ Agent, Sandbox string }
	}
	e2e.Await(t, "the other team's task", func() bool {
		err := nodes.GetJSON(t.Context(), "/muster/v1/browse/log-sources?service=/bank/db", &bank)
		return err == nil && len(bank.Tasks) > 0
	})
	request, err := json.Marshal(e2e.Object{
		"files": []e2e.Object{{"agent": bank.Tasks[0].Agent, "path": bank.Tasks[0].Sandbox + "/stdout"}},
	})
	e2e.NoError(t, err)
	_, _, frames := e2e.Send(t, http.MethodPost, contacted.URL()+"/muster/v1/logs",
		e2e.Headers("Authorization", "Bearer "+token), strings.NewReader(string(request)))
	if strings.Contains(frames, "first of") || !strings.Contains(frames, `"status":403`) {
		t.Errorf("another team's log: got %s", frames)
	}

	admin.Must("service", "rm", "/shop/web")
	if code := p.Wait(); code != 0 {
		t.Errorf("the follower of a deleted service exited with %d: %s", code, p.Stderr.String())
	}
	if out := contacted.As(token).Must("service", "logs", "/shop/web"); strings.Count(out, "first of") != 2 {
		t.Errorf("the logs of a deleted service are %q", out)
	}

	token = admin.Must("user", "add", "eve", "--role", "viewer")
	contacted.As(token).AwaitStatus(http.StatusOK)
	host.As(token).AwaitStatus(http.StatusOK)
	p = follow("/bank/db")
	awaitCount("first of /bank/db", 1)
	admin.Must("user", "token", "rm", token)
	if code := p.Wait(); code == 0 {
		t.Errorf("the follower exited with 0 after the revocation: %s", p.Stderr.String())
	}
}

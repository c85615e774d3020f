package e2e

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e/cluster"
	"muster/node/client"
)

// caller runs the CLI against one node, with a token or else as root.
type caller struct {
	*daemon
	token string
}

// try returns the standard output of a command. The error includes its standard error.
func (u caller) try(args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(u.t.Context(), binary, args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "MUSTER_API="+u.API(), "MUSTER_TOKEN="+u.token), &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

func (u caller) must(args ...string) string {
	u.t.Helper()
	out, err := u.try(args...)
	if err != nil {
		u.t.Fatalf("%s: muster %v: %v", u.Name, args, err)
	}
	return out
}

func (u caller) mustFail(want string, args ...string) {
	u.t.Helper()
	if out, err := u.try(args...); err == nil || !strings.Contains(err.Error(), want) {
		u.t.Errorf("%s: muster %v: got %q, %v, want an error with %q", u.Name, args, out, err, want)
	}
}

// awaitStatus waits until the node responds with a status to the caller's token.
func (u caller) awaitStatus(want int) {
	u.t.Helper()
	await(u.t, fmt.Sprint("status ", want, " from ", u.Name), func() bool {
		r, _ := http.NewRequestWithContext(u.t.Context(), http.MethodGet, "http://"+u.API()+"/muster/v1/whoami", nil)
		r.SetBasicAuth("", u.token)
		response, err := http.DefaultClient.Do(r)
		return err == nil && response.Body.Close() == nil && response.StatusCode == want
	})
}

func (u caller) deploy(definition string) (string, error) {
	file := filepath.Join(u.t.TempDir(), "service.json")
	if err := os.WriteFile(file, []byte(definition), 0o644); err != nil {
		u.t.Fatal(err)
	}
	return u.try("service", "run", file)
}

// Users secure a running cluster, including the nodes that do not have the replicated state.
func TestUsersSecureARunningCluster(t *testing.T) {
	t.Parallel()
	c := clusterOf(t, cluster.Config{Nodes: 2, Voters: 1, Args: []string{"--cluster-network", "off"}})
	leader := c.settled()
	worker := c.other(leader)
	root := caller{daemon: leader}
	service := func(id, user string) string {
		return fmt.Sprintf(`{"id":%q,"user":%q,"cmd":"echo hello; sleep 1000","cpus":0.1,"mem":32,
			"constraints":[["hostname","IS",%q]]}`, id, user, worker.IP)
	}
	if _, err := root.deploy(service("/bank/db", "root")); err != nil {
		t.Fatal(err)
	}

	f := subscribe(t, leader, client.JSON, nil)
	f.offer(leader.IP)
	root.mustFail("would lock out these frameworks", "user", "add", "ann", "--role", "admin")
	root.must("frameworks", "teardown", f.id())
	admin := caller{worker, root.must("user", "add", "ann", "--role", "admin")}
	admin.awaitStatus(http.StatusOK)
	caller{daemon: worker}.awaitStatus(http.StatusUnauthorized)
	shop := caller{leader, admin.must("user", "add", "shop", "--role", "deployer", "--group", "/shop")}
	viewer := caller{worker, admin.must("user", "add", "val", "--role", "viewer")}
	shop.awaitStatus(http.StatusOK)

	if _, err := shop.deploy(service("/shop/web", "root")); err == nil || !strings.Contains(err.Error(), "file system") {
		t.Errorf("a service as root without an image: got %v", err)
	}
	if _, err := shop.deploy(service("/shop/web", "nobody")); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"service", "list"}, {"service", "show", "/shop/web"}, {"tasks"}} {
		if out := shop.must(args...); !strings.Contains(out, "shop") || strings.Contains(out, "bank") {
			t.Errorf("%v as the deployer of /shop:\n%s", args, out)
		}
	}
	taskOf := func(id string) string {
		var list struct{ Tasks []struct{ ID string } }
		nodes, err := worker.Client(client.Config{Token: admin.token})
		if err == nil {
			err = nodes.GetJSON(t.Context(), "/v2/apps"+id+"/tasks", &list)
		}
		if err != nil || len(list.Tasks) != 1 {
			t.Fatalf("tasks of %s: %v, %v", id, list, err)
		}
		return list.Tasks[0].ID
	}
	web, db := taskOf("/shop/web"), taskOf("/bank/db")
	for _, u := range []caller{root, shop, viewer} {
		await(t, "the service's output", func() bool { return strings.Contains(u.must("service", "logs", "/shop/web"), "hello") })
	}
	if got := shop.must("exec", web, "--", "id", "-un") + root.must("exec", db, "--", "id", "-un"); got != "nobodyroot" {
		t.Errorf("exec on another node ran as %q", got)
	}
	shop.mustFail(db, "exec", db, "--", "id")
	shop.mustFail("limited to group /shop", "service", "logs", "/bank/db")
	viewer.mustFail("not authorized", "exec", web, "--", "id")
	viewer.mustFail("not authorized", "service", "scale", "/shop/web", "2")
	viewer.mustFail("not authorized", "drain", worker.Name)
	root.must("reserve", worker.Name, "reports", "cpus:0.1")

	// A framework uses a token as its password. Revocation closes its stream, on another node.
	token := root.must("user", "add", "spark", "--role", "deployer")
	caller{worker, token}.awaitStatus(http.StatusOK)
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	subscribe, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+worker.API()+"/api/v1/scheduler",
		strings.NewReader(`{"type":"SUBSCRIBE","subscribe":{"framework_info":{"name":"spark","user":"nobody"}}}`))
	subscribe.Header.Set("Content-Type", "application/json")
	subscribe.SetBasicAuth("spark", token)
	events, err := http.DefaultClient.Do(subscribe)
	if err != nil {
		t.Fatal(err)
	}
	defer events.Body.Close()
	root.must("user", "token", "revoke", token)
	if text, _ := io.ReadAll(events.Body); ctx.Err() != nil || !bytes.Contains(text, []byte("SUBSCRIBED")) {
		t.Errorf("the stream was not closed after SUBSCRIBED: %v, %s", ctx.Err(), text)
	}
	caller{worker, token}.awaitStatus(http.StatusUnauthorized)

	var records []struct {
		User, From, Node, Action, Target string
		Status                           int
	}
	parse(t, []byte(admin.must("audit", "-o", "json")), &records)
	t.Log("\n" + admin.must("audit"))
	var lines []string
	for _, r := range records {
		lines = append(lines, fmt.Sprint(r.User, " ", r.Node, " ", r.Status, " ", r.Action, " ", r.Target))
	}
	session := worker.Name + " 200 LAUNCH_NESTED_CONTAINER_SESSION via=" + leader.Name + " "
	for _, want := range []string{
		"ann " + worker.Name + " 200 POST /muster/v1/users val", "val " + worker.Name + " 403 DRAIN_AGENT",
		"shop " + session + web, "muster:root " + session + db, "spark " + worker.Name + " 200 SUBSCRIBE",
	} {
		if !slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, want) }) {
			t.Errorf("the audit log lacks %q", want)
		}
	}

	// A node that restarts without a leader still knows the users.
	leader.Kill()
	worker.Kill()
	worker.start()
	viewer.awaitStatus(http.StatusOK)
	caller{worker, token}.awaitStatus(http.StatusUnauthorized)
	leader.start()
	for _, name := range []string{"ann", "shop", "spark", "val"} {
		await(t, "the removal of "+name, func() bool {
			_, err := root.try("user", "rm", "--force", name)
			return err == nil || strings.Contains(err.Error(), "does not exist")
		})
	}
	caller{daemon: worker}.awaitStatus(http.StatusOK)
}

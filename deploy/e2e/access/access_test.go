package access

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/client"
)

// Users secure a running cluster, including the nodes that do not have the replicated state.
func TestUsersSecureARunningCluster(t *testing.T) {
	t.Parallel()
	c := e2e.StartUnsecuredCluster(t, testbed.Config{Nodes: 2, Voters: 1, Args: []string{"--cluster-network", "off"}})
	leader := c.AwaitLeader()
	worker := c.OtherNode(leader)
	root := e2e.Caller{Node: leader}
	service := func(id, user string) string {
		return fmt.Sprintf(`{"id":%q,"user":%q,"cmd":"echo hello; sleep 1000","cpus":0.1,"mem":32,
			"constraints":[["hostname","IS",%q]]}`, id, user, worker.IP)
	}
	if _, err := root.Deploy(service("/bank/db", "root")); err != nil {
		t.Fatal(err)
	}

	f := e2e.Subscribe(t, leader, client.JSON, nil)
	f.TakeOffer(leader.IP)
	root.MustFail("would lock out these frameworks", "user", "add", "ann", "--role", "admin")
	root.Must("framework", "rm", f.ID())
	admin := worker.As(root.Must("user", "add", "ann", "--role", "admin"))
	admin.AwaitStatus(http.StatusOK)
	e2e.Caller{Node: worker}.AwaitStatus(http.StatusUnauthorized)
	shop := leader.As(admin.Must("user", "add", "shop", "--role", "deployer", "--group", "/shop"))
	viewer := worker.As(admin.Must("user", "add", "val", "--role", "viewer"))
	shop.AwaitStatus(http.StatusOK)

	if _, err := shop.Deploy(service("/shop/web", "root")); err == nil || !strings.Contains(err.Error(), "file system") {
		t.Errorf("a service as root without an image: got %v", err)
	}
	if _, err := shop.Deploy(service("/shop/web", "nobody")); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"service", "list"}, {"service", "show", "/shop/web"}, {"task", "list"}} {
		if out := shop.Must(args...); !strings.Contains(out, "shop") || strings.Contains(out, "bank") {
			t.Errorf("%v as the deployer of /shop:\n%s", args, out)
		}
	}
	taskOf := func(id string) string {
		var list struct{ Tasks []struct{ ID string } }
		nodes, err := worker.Client(client.Config{Token: admin.UserToken})
		if err == nil {
			err = nodes.GetJSON(t.Context(), "/v2/apps"+id+"/tasks", &list)
		}
		if err != nil || len(list.Tasks) != 1 {
			t.Fatalf("tasks of %s: %v, %v", id, list, err)
		}
		return list.Tasks[0].ID
	}
	web, db := taskOf("/shop/web"), taskOf("/bank/db")
	for _, u := range []e2e.Caller{root, shop, viewer} {
		e2e.Await(t, "the service's output", func() bool { return strings.Contains(u.Must("service", "logs", "/shop/web"), "hello") })
	}
	if got := shop.Must("task", "exec", web, "--", "id", "-un") + root.Must("task", "exec", db, "--", "id", "-un"); got != "nobodyroot" {
		t.Errorf("exec on another node ran as %q", got)
	}
	shop.MustFail(db, "task", "exec", db, "--", "id")
	shop.MustFail("limited to group /shop", "service", "logs", "/bank/db")
	viewer.MustFail("not authorized", "task", "exec", web, "--", "id")
	viewer.MustFail("not authorized", "service", "scale", "/shop/web", "2")
	viewer.MustFail("not authorized", "node", "drain", worker.Name)
	root.Must("role", "reserve", worker.Name, "reports", "cpus:0.1")

	// A framework uses a token as its password. Revocation closes its stream, on another node.
	token := root.Must("user", "add", "spark", "--role", "deployer")
	worker.As(token).AwaitStatus(http.StatusOK)
	ctx, cancel := context.WithTimeout(t.Context(), e2e.Timeout)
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
	root.Must("user", "token", "rm", token)
	if text, _ := io.ReadAll(events.Body); ctx.Err() != nil || !bytes.Contains(text, []byte("SUBSCRIBED")) {
		t.Errorf("the stream was not closed after SUBSCRIBED: %v, %s", ctx.Err(), text)
	}
	worker.As(token).AwaitStatus(http.StatusUnauthorized)

	var records []struct {
		User, From, Node, Action, Target string
		Status                           int
	}
	e2e.ParseJSON(t, []byte(admin.Must("cluster", "audit", "-o", "json")), &records)
	t.Log("\n" + admin.Must("cluster", "audit"))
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
	worker.MustStart()
	viewer.AwaitStatus(http.StatusOK)
	worker.As(token).AwaitStatus(http.StatusUnauthorized)
	leader.MustStart()
	for _, name := range []string{"ann", "shop", "spark", "val"} {
		e2e.Await(t, "the removal of "+name, func() bool {
			_, err := root.Try("user", "rm", "--force", name)
			return err == nil || strings.Contains(err.Error(), "does not exist")
		})
	}
	e2e.Caller{Node: worker}.AwaitStatus(http.StatusOK)
}

package access

import (
	"net/http"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// member is a deployer in a group, who sends all requests to one node.
type member struct {
	e2e.Caller
	api *client.Client
}

func addMember(admin e2e.Caller, at *e2e.Node, name, group string) member {
	u := at.As(admin.Must("user", "add", name, "--role", "deployer", "--group", group))
	u.AwaitStatus(http.StatusOK)
	api, err := at.Client(client.Config{Token: u.UserToken})
	e2e.NoError(at.T, err)
	at.T.Cleanup(api.Close)
	return member{u, api}
}

// subscribe returns the first event of a framework's stream, which stays open.
func (m member) subscribe(id *mesos.FrameworkID) (*scheduler.Event, error) {
	info := &mesos.FrameworkInfo{Id: id, Name: new("etl"), User: new("nobody"), FailoverTimeout: new(600.0)}
	s, err := m.api.Subscribe(m.T.Context(), &scheduler.Call_Subscribe{FrameworkInfo: info})
	if err != nil {
		return nil, err
	}
	return s.Next()
}

func (m member) await(want string, args ...string) {
	m.T.Helper()
	e2e.Await(m.T, want, func() bool {
		out, err := m.Try(args...)
		return err == nil && strings.Contains(out, want)
	})
}

func (m member) expectNothingOf(text string, args ...string) {
	m.T.Helper()
	if out := m.Must(args...); strings.Contains(out, text) {
		m.T.Errorf("muster %v shows %s: %s", args, text, out)
	}
}

func TestGroupOwnsWhatItsDeployersCreate(t *testing.T) {
	t.Parallel()
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 2, Workers: 1, Args: []string{"--cluster-network", "off"}})
	admin, voter, worker := c.Nodes[0].As(c.AdminToken), c.Nodes[0], c.Nodes[1]
	admin.Must("group", "set", "/shop", "--allow", "no-image,host-network")
	ann, bob := addMember(admin, voter, "ann", "/shop"), addMember(admin, worker, "bob", "/shop")
	_, err := ann.Deploy(`{"id":"/shop/web","user":"nobody","cmd":"sleep 999","cpus":0.1,"mem":32}`)
	e2e.NoError(t, err)
	subscribed, err := ann.subscribe(nil)
	e2e.NoError(t, err)
	id := subscribed.GetSubscribed().GetFrameworkId()
	state := client.Variable{Name: "id", Version: "1", Value: []byte(id.GetValue())}
	e2e.NoError(t, ann.api.StoreVariable(t.Context(), "/etl", state, ""))
	var silence struct{ ID string }
	added := ann.Must("cluster", "silence", "add", "--for", "1h", "--framework", id.GetValue(), "-o", "json")
	e2e.ParseJSON(t, []byte(added), &silence)
	if out := admin.Must("user", "rm", "ann"); !strings.Contains(out, "silence rm "+silence.ID) {
		t.Errorf("the removal does not list the silence: %s", out)
	}
	bob.await("Framework etl is disconnected", "status", "-o", "json")
	bob.await(silence.ID, "status", "-o", "json")
	bob.await("shop_web", "task", "usage")
	bob.await("web.shop.muster", "network", "services", "--node", voter.Name)

	namesake := addMember(admin, voter, "ann", "/bank")
	namesake.expectNothingOf("etl", "status", "-o", "json")
	namesake.expectNothingOf("shop", "task", "usage")
	namesake.expectNothingOf("shop", "network", "services")
	namesake.MustFail("no silence", "cluster", "silence", "rm", silence.ID)
	if event, _ := namesake.subscribe(id); event.GetSubscribed() != nil { // the rejection may be an error or an event
		t.Error("a user of another group has taken over the framework")
	}
	for m, want := range map[member]string{namesake: "", bob: id.GetValue()} {
		if v, err := m.api.Variable(t.Context(), "/etl", "id"); err != nil || string(v.Value) != want {
			t.Errorf("got the variable %q, %v, want %q", v.Value, err, want)
		}
	}
	if event, err := bob.subscribe(id); event.GetSubscribed() == nil {
		t.Errorf("the teammate cannot take over: %v, %v", event, err)
	}
	bob.Must("cluster", "silence", "rm", silence.ID)

	ci := addMember(admin, voter, "ci", "/")
	e2e.NoError(t, ci.api.StoreVariable(t.Context(), "/etl", state, ""))
	mustMatch(admin, "user set ci --group /shop", `variables .* are now inaccessible`)
}

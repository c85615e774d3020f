package marathon

//lint:file-ignore SA1019 the keys of backups and snapshots are X25519 keys, which every release reads

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/placement/placementtest"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/mover"
	"muster/offers/mesos"
	"muster/offers/registry"
)

// apiWithVolumeOn returns an API whose service /db has its volume on the only agent.
func apiWithVolumeOn(t *testing.T, agent *mesos.AgentInfo) *API {
	parsed, err := definition.Parse([]byte(`{"id":"/db","cmd":"x",
		"container":{"volumes":[{"containerPath":"data","persistent":{"size":8}}]}}`))
	if err != nil {
		t.Fatal(err)
	}
	a, err := parsed.New()
	if err != nil {
		t.Fatal(err)
	}
	task := placement.TaskID(placement.InstanceID("/db", "00000000-0000-4000-8000-000000000001"), 1)
	entries := map[string][]byte{}
	for key, value := range map[string]any{
		"service/db": map[string]any{"app": a, "same": true},
		"instance/" + task: &services.Instance{
			Service: "/db", Task: task, Dormant: true, Role: a.Role, Agent: agent.GetId().GetValue(),
			Volumes: []placement.Volume{{Path: "data", ID: "v", Size: 8}},
		},
	} {
		if entries[key], err = json.Marshal(value); err != nil {
			t.Fatal(err)
		}
	}
	agents := []*registry.Agent{{Info: agent}}
	api, _ := startAPIWithPolicy(t, entries, placementtest.Policy(&placementtest.Cluster{Agents: func() []*registry.Agent { return agents }}))
	api.info.Machines = func(context.Context) []placement.Machine { return []placement.Machine{placement.MachineOf(agent)} }
	return api
}

func TestPrivateKeyGoesOnlyToTrustedOrNamedNodesInThePool(t *testing.T) {
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		attribute, value, named, response string
		getsKey                           bool
	}{
		{"muster.pool", "default", "", "unreachable", true},
		{"muster.pool", "other", "", "unreachable", false},
		{"muster.pool", "other", "n", "may not get the key", false},
		{"muster.confined", "true", "", "unreachable", false},
		{"muster.confined", "true", "n", "unreachable", true},
	} {
		api := apiWithVolumeOn(t, &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("n")}, Attributes: []*mesos.Attribute{
			{Name: &c.attribute, Type: mesos.Value_TEXT.Enum(), Text: &mesos.Value_Text{Value: &c.value}},
		}})
		var dialed []string
		api.info.Volumes = mover.New(mover.Config{
			Term: func() uint64 { return 1 }, Peer: func(agent string) string { return "peer-" + agent },
			Secret: func(_, _, _ string) ([]byte, error) { return []byte(key.String()), nil },
			Dial: func(_ context.Context, peer string) (net.Conn, error) {
				dialed = append(dialed, peer)
				return nil, errors.New("unreachable")
			},
		})
		response := send(api, "POST /v2/backups/verify",
			`{"serviceId":"/db","from":"/b/a.tar.zst","keySecret":"key","agentId":"`+c.named+`"}`).Body.String()
		if slices.Contains(dialed, "peer-n") != c.getsKey || !strings.Contains(response, c.response) {
			t.Errorf("%+v: dialed %q, and got the response %q", c, dialed, response)
		}
	}
}

func TestBackupToS3NeedsAKeyOrARefusal(t *testing.T) {
	app := func(backup string) string {
		return `{"id":"/db","cmd":"x","container":{"volumes":[{"containerPath":"data","persistent":{"size":8}}]},
			"backup":{"schedule":"0 3 * * *",` + backup + `}}`
	}
	const bucket = `"to":"s3://backups","secret":"s3"`
	api := newAPI(t)
	for _, c := range []struct {
		call, body string
		rejected   bool
	}{
		{"PUT /v2/apps?dryRun=true&partialUpdate=false", "[" + app(bucket) + "]", true},
		{"POST /v2/apps", app(bucket), true},
		{"POST /v2/apps", app(bucket + `,"unencrypted":true`), false},
		{"PUT /v2/apps/db?force=true", `{"instances":2}`, false},
		{"PUT /v2/apps/db?force=true", app(bucket + `,"keySecret":"key"`), false},
		{"PUT /v2/apps/db?force=true", app(bucket), true},
		{"PUT /v2/groups?force=true", `{"id":"/","apps":[` + app(bucket) + "]}", true},
		{"PUT /v2/apps/db?force=true", app(`"to":"/mnt/backups"`), false},
	} {
		response := send(api, c.call, c.body)
		namesRefusal := strings.Contains(response.Body.String(), "set backup.unencrypted")
		if (response.Code/100 != 2) != c.rejected || namesRefusal != c.rejected {
			t.Errorf("%s %s: got %d %s", c.call, c.body, response.Code, response.Body)
		}
	}
}

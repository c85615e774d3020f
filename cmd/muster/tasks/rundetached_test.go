package tasks

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/cmd/muster/resolve"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/offers/extension/fitness"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// serveNodes responds for nodes whose names describe them. Each image has a VOLUME for each part of its name.
func serveNodes(w http.ResponseWriter, r *http.Request) {
	image, target := r.URL.Query().Get("name"), r.URL.String()
	switch {
	case image == "missing":
		http.Error(w, "no such image", http.StatusUnprocessableEntity)
	case image == "plain":
		fmt.Fprint(w, `{}`)
	case image != "":
		fmt.Fprintf(w, `{"volumes": ["/%s"]}`, strings.ReplaceAll(image, "+", `", "/`))
	case strings.Contains(target, "outside"):
		fmt.Fprint(w, `{"off": "cluster_network is off"}`)
	case strings.Contains(target, "shared"):
		fmt.Fprint(w, `{"off": "it shares a machine", "shared": true}`)
	default:
		fmt.Fprint(w, `{"enabled": true}`)
	}
}

// newTestRun returns a run with the named nodes. deployed holds the JSON fields of a running service, or "".
func newTestRun(t *testing.T, o runOptions, deployed, names string) detachedRun {
	server := httptest.NewServer(http.HandlerFunc(serveNodes))
	t.Cleanup(server.Close)
	nodes, err := client.New(client.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	d := detachedRun{o: o, cmd: &cobra.Command{}, nodes: nodes, id: "/web"}
	d.cmd.SetContext(t.Context())
	d.cmd.SetErr(io.Discard)

	for name := range strings.FieldsSeq(names) {
		var view apitypes.NodeView
		if err := json.Unmarshal(fmt.Appendf(nil, `{"peer": %q}`, name), &view); err != nil {
			t.Fatal(err)
		}
		info := &mesos.AgentInfo{Hostname: &name}
		if name == "faulty" {
			info.Attributes = append(info.Attributes, fitness.Attribute("it has no bridges"))
		}
		agent := &master.Response_GetAgents_Agent{AgentInfo: info}
		d.eligible = append(d.eligible, resolve.ActiveNode{NodeView: view, Agent: agent})
	}
	if deployed != "" {
		d.running = 1
		if err := json.Unmarshal([]byte("{"+deployed+"}"), &d.deployed); err != nil {
			t.Fatal(err)
		}
	}
	return d
}

func TestServiceNetworkOpensHostPortsOnlyIfNeeded(t *testing.T) {
	const onHost, onBridge = `"networks": [{"mode": "host"}]`, `"networks": [{"mode": "container/bridge"}]`
	const onCluster = `"networks": [{"mode": "container", "name": "muster"}]`
	for _, c := range []struct{ image, flag, deployed, nodes, want string }{
		{"x", "", "", "inside", "{muster []}"},
		{"", "", "", "inside", "{host []}"},
		{"x", "host", "", "faulty", "{host []}"},
		{"x", "", "", "inside shared outside", "{muster [outside]}"},
		{"x", "", "", "outside", "{container/bridge []}"},
		{"x", "muster", "", "outside", "{muster []}"},
		{"x", "", "", "faulty inside", "{muster []}"},
		{"x", "", "", "faulty", "pass --network host"},

		{"x", "", onHost, "inside", "{host []}"},
		{"x", "", onBridge, "inside", "{container/bridge []}"},
		{"", "", onCluster, "outside", "{muster []}"},
		{"x", "muster", onHost, "inside", "{muster []}"},
	} {
		o := runOptions{image: c.image, network: c.flag, ports: []string{"http"}}
		if got := fmt.Sprint(newTestRun(t, o, c.deployed, c.nodes).chooseServiceNetwork()); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestImageVolumesAreStoredOrTheRunFails(t *testing.T) {
	running := func(image, volumes string) string {
		return fmt.Sprintf(`"container": {"docker": {"image": %q}, "volumes": [%s]}`, image, volumes)
	}
	const stored = `{"containerPath": "volumes", "persistent": {"size": 1500}},
		{"containerPath": "/a", "hostPath": "volumes/old"}`
	for _, c := range []struct{ image, deployed, want string }{
		{"plain", "", "[]"},
		{"b+a/inner+a+dev/x", "", "[2048 /a=volumes/anonymous.a /b=volumes/anonymous.b]"},
		{"a+b", running("a", stored), "[2048 /a=volumes/old /b=volumes/anonymous.b]"},
		{"plain", running("a", stored), "[1500]"},
		{"a", running("plain", ""), "[1024 /a=volumes/anonymous.a]"},
		{"missing", running("missing", stored), "[1500 /a=volumes/old]"},

		{"missing", "", "nothing was deployed"},
		{"a", running("a", ""), "would delete the files"},
		{"a", running("missing", ""), "would delete the files"},
	} {
		volumes, err := newTestRun(t, runOptions{image: c.image}, c.deployed, "inside").chooseVolumes()
		var texts []string
		for _, v := range volumes {
			if v.Persistent != nil {
				texts = append(texts, fmt.Sprint(v.Persistent.Size))
			} else {
				texts = append(texts, v.ContainerPath+"="+v.HostPath)
			}
		}
		got := fmt.Sprint(texts)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}

	if _, err := newTestRun(t, runOptions{image: "a", revocable: true}, "", "").chooseVolumes(); err == nil {
		t.Error("a revocable service got a persistent volume")
	}
}

func TestPortVariableHoldsThePortToListenOnInTheBridge(t *testing.T) {
	o := runOptions{image: "x", ports: []string{"http=80"}}
	service, err := o.serviceDefinition(serviceNetwork{name: definition.BridgeNetwork}, nil)
	if err != nil || service["env"].(map[string]string)["PORT_HTTP"] != "80" {
		t.Errorf("got %v, %v", service, err)
	}
}

func TestTaskWithAnImageHasItsOwnNetwork(t *testing.T) {
	isCluster := func(n *mesos.NetworkInfo) bool { return n.GetName() == clusterNetwork }
	for _, interactive := range []bool{false, true} {
		for flag, want := range map[string]bool{"": true, bridgeNetwork: true, hostNetwork: false} {
			c := runOptions{image: "x", network: flag, stdin: interactive}.container()
			isExplicit := len(c.GetNetworkInfos()) > 0 || (c.GetDocker() != nil && c.GetDocker().Network != nil)
			if slices.ContainsFunc(c.GetNetworkInfos(), isCluster) != want || !isExplicit {
				t.Errorf("--network %q: got %v", flag, c)
			}
		}
	}
}

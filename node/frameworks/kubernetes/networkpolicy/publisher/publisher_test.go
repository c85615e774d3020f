package publisher

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/frameworks/kubernetes/kubeapi"
	"muster/node/frameworks/kubernetes/kubeapi/kubeapitest"
)

const (
	meta     = `"metadata": {"namespace": "x", "name": "web", "labels": {"app": "web"}}`
	fromPods = `{"from": [{"namespaceSelector": {}, "podSelector": {"matchLabels": {"app": "web"}}}]}`
)

// start runs a publisher for one pod, and one policy with the given ingress rules.
func start(t *testing.T, rules string) (*Publisher, *kubeapitest.Server) {
	api := kubeapitest.New()
	api.Put("namespaces", `{"metadata": {"name": "x"}}`)
	api.Put("pods", `{`+meta+`, "status": {"podIP": "10.0.0.2"}}`)
	api.Put("networkpolicies", `{`+meta+`, "spec": {"policyTypes": ["Ingress"], "ingress": [`+rules+`]}}`)
	p := New(kubeapi.Client{Transport: api})
	go p.Run(t.Context())
	time.Sleep(time.Second)
	return p, api
}

func TestSelectorsIgnorePodsThatMayNotOwnTheirAddress(t *testing.T) {
	for _, change := range []string{
		meta + `, "status": {"podIP": "10.0.0.2", "phase": "Succeeded"}`,
		meta + `, "status": {"podIP": "0.0.0.0"}`,
		meta + `, "spec": {"hostNetwork": true}`,
		strings.Replace(meta, `"labels"`, `"annotations": {"kubernetes.io/config.mirror": ""}, "labels"`, 1),
	} {
		synctest.Test(t, func(t *testing.T) {
			_, api := start(t, fromPods)
			before := api.List("configmaps")
			api.Put("pods", "{"+change+"}")
			time.Sleep(time.Second)
			if after := api.List("configmaps"); !strings.Contains(before, "10.0.0.2") || !strings.Contains(after, `"members":""`) {
				t.Errorf("%s changed %s to %s", change, before, after)
			}
		})
	}
}

func TestNewLeaderKeepsPeersUntilItHasReadThePods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, api := start(t, fromPods)
		before := api.List("configmaps")
		api.SetMode("pods", kubeapitest.Down)
		p := New(kubeapi.Client{Transport: api})
		go p.Run(t.Context())
		time.Sleep(time.Minute)
		if problems, _ := p.Status(); len(problems) != 1 || api.List("configmaps") != before {
			t.Errorf("got %q and %s", problems, api.List("configmaps"))
		}
	})
}

func TestStatusReportsExceptionsAndFailures(t *testing.T) {
	const hostNetwork = `"spec": {"hostNetwork": true}`
	service := func(app, policy string) string {
		return fmt.Sprintf(`"spec": {"selector": {"app": %q}, "externalTrafficPolicy": %q}`, app, policy)
	}
	condition := func(status string) string {
		return `"status": {"conditions": [{"type": "NetworkPolicyUnavailable", "status": "` + status + `", "message": "cause"}]}`
	}
	matches := func(got []string, want string) bool {
		return (len(got) == 0) == (want == "") && strings.Contains(fmt.Sprint(got), want)
	}
	for _, test := range []struct{ rules, kind, object, problem, warning string }{
		{"", "pods", hostNetwork, "", "x/web does not apply to pods with hostNetwork"},
		{fromPods, "pods", hostNetwork, "", "as peers, such as x/web"},
		{`{"from": [{"ipBlock": {"cidr": "010.0.0.0/8"}}]}`, "pods", `"spec": {}`, "", "010.0.0.0/8"},
		{fromPods, "services", service("web", "Cluster"), "", "external clients of Service web"},
		{fromPods, "services", service("web", "Local"), "", ""},
		{fromPods, "services", service("db", "Cluster"), "", ""},
		{"{}", "services", service("web", "Cluster"), "", ""},
		{"", "nodes", condition("False"), "", ""},
		{"", "nodes", condition("True"), "cause", ""},
		{"", "nodes", `"status": {}`, "does not enforce", ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, api := start(t, test.rules)
			api.Put(test.kind, "{"+meta+", "+test.object+"}")
			time.Sleep(time.Minute)
			if problems, warnings := p.Status(); !matches(problems, test.problem) || !matches(warnings, test.warning) {
				t.Errorf("%+v: got %q and %q", test, problems, warnings)
			}
			api.Delete("networkpolicies", "web")
			time.Sleep(time.Second)
			problems, warnings := p.Status()
			if sets := api.List("configmaps"); len(problems)+len(warnings) > 0 || strings.Contains(sets, "members") {
				t.Errorf("without policies: got %q, %q and %s", problems, warnings, sets)
			}
		})
	}
}

// The name is a hash of a Go struct. If it changed, nodes of another release would deny all peers.
func TestPeerSetNameIsStable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const want = "pods-ec56f85ea5749c414ce60535bb447c71"
		if _, api := start(t, fromPods); !strings.Contains(api.List("configmaps"), want) {
			t.Errorf("got %s, want %s", api.List("configmaps"), want)
		}
	})
}

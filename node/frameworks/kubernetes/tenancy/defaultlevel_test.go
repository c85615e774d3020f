package tenancy

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/frameworks/kubernetes/kubeapi"
	"muster/node/frameworks/kubernetes/kubeapi/kubeapitest"
	"muster/node/frameworks/kubernetes/spec"
)

// levelTest runs a controller for a cluster whose API server has no default level.
type levelTest struct {
	*testing.T
	*kubeapitest.Server
	controller *Controller

	mu      sync.Mutex
	cluster spec.Cluster
	env     Environment
}

func runLevelTest(t *testing.T, test func(*levelTest)) {
	synctest.Test(t, func(t *testing.T) {
		l := &levelTest{T: t, Server: kubeapitest.New(), env: Environment{LacksDefaultLevel: true}}
		l.controller = New(Config{
			API: kubeapi.Client{Transport: l.Server},
			Cluster: func() spec.Cluster {
				l.mu.Lock()
				defer l.mu.Unlock()
				return l.cluster
			},
			Environment: func() (Environment, <-chan struct{}) {
				l.mu.Lock()
				defer l.mu.Unlock()
				return l.env, nil
			},
		})
		go l.controller.Run(t.Context())
		test(l)
	})
}

func (l *levelTest) change(edit func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	edit()
}

// putNamespace creates a namespace with a privileged workload of a resource, if that is not empty.
func (l *levelTest) putNamespace(name, labels, resource string) {
	if resource != "" {
		l.Put(resource, fmt.Sprintf(`{"metadata": {"name": %q, "namespace": %[1]q},
			"spec": {"template": {"spec": {"hostPID": true}}}}`, name))
	}
	l.Put("namespaces", fmt.Sprintf(`{"metadata": {"name": %q, "labels": {%s}}}`, name, labels))
}

// expect compares the levels of all namespaces, and whether those without one admit no pods.
func (l *levelTest) expect(want string, guarded bool, problems int) {
	l.Helper()
	time.Sleep(time.Minute) // virtual time
	synctest.Wait()
	var list struct{ Items []existingObject }
	if err := json.Unmarshal([]byte(l.List("namespaces")), &list); err != nil {
		l.Fatal(err)
	}
	var levels []string
	for _, o := range list.Items {
		levels = append(levels, o.Metadata.Name+"="+o.Metadata.Labels[enforceLabel])
	}
	got, hasPolicy := strings.Join(levels, " "), strings.Contains(l.List(admissionBindings.resource), unlabeledPolicy)
	if _, reported := l.controller.Status(); got != want || hasPolicy != guarded || len(reported) != problems {
		l.Errorf("got %q, the policy %t and the problems %q; want %q, %t and %d", got, hasPolicy, reported, want, guarded, problems)
	}
}

func TestLaterBaselineSparesOnlyTheNamespacesThatNeedPrivileges(t *testing.T) {
	runLevelTest(t, func(l *levelTest) {
		l.putNamespace("apps", "", "")
		l.putNamespace("csi", "", "daemonsets")
		l.putNamespace("own", `"`+enforceLabel+`": "privileged"`, "")
		l.putNamespace(systemNamespace, "", "")
		l.expect("apps= csi= kube-system= own=privileged", false, 0)

		l.SetMode("daemonsets", kubeapitest.Down)
		l.change(func() { l.cluster.Baseline = true })
		l.expect("apps= csi= kube-system= own=privileged", false, 1)
		if applied, _ := l.controller.Status(); applied {
			l.Error("the baseline counts as applied before the namespaces have their levels")
		}
		l.SetMode("daemonsets", kubeapitest.Healthy)
		l.expect("apps=baseline csi=privileged kube-system= own=privileged", true, 1)

		l.change(func() { l.env.LacksDefaultLevel = false }) // as under a new leader, before it has read the service
		l.putNamespace("later", "", "deployments")
		l.expect("apps=baseline csi=privileged kube-system= later=baseline own=privileged", true, 1)

		l.putNamespace("csi", `"`+enforceLabel+`": "privileged"`, "") // an admin accepts the level
		l.putNamespace("later", `"`+enforceLabel+`": "restricted", "`+chosenLabel+`": "baseline"`, "")
		l.expect("apps=baseline csi=privileged kube-system= later=restricted own=privileged", true, 0)

		l.change(func() { l.cluster.Baseline = false })
		l.expect("apps= csi=privileged kube-system= later=restricted own=privileged", false, 0)
	})
}

func TestNamespacesGetNoLabelsIfTheAPIServerHasADefault(t *testing.T) {
	runLevelTest(t, func(l *levelTest) {
		l.change(func() { l.cluster.Baseline, l.env.LacksDefaultLevel = true, false })
		l.putNamespace("apps", "", "")
		l.expect("apps=", false, 0)
	})
}

// versionedNamespace is an API server with one namespace. It rejects a patch that names another version of it.
type versionedNamespace struct {
	version string
	patched bool
}

func (s *versionedNamespace) RoundTrip(r *http.Request) (*http.Response, error) {
	var patch existingObject
	if err := json.NewDecoder(r.Body).Decode(&patch); err != nil {
		return nil, err
	}
	response := &http.Response{StatusCode: http.StatusConflict, Body: io.NopCloser(strings.NewReader("{}"))}
	if version := patch.Metadata.ResourceVersion; version == "" || version == s.version {
		s.patched = true
		response.StatusCode = http.StatusOK
	}
	return response, nil
}

func TestLevelDoesNotOverwriteAConcurrentChange(t *testing.T) {
	p := planner{cluster: spec.Cluster{Baseline: true}, existing: map[key]metadata{
		{namespaces, "", "apps"}:                 {ResourceVersion: "1"},
		{admissionBindings, "", unlabeledPolicy}: {},
	}}
	for version, want := range map[string]bool{"1": true, "2": false} {
		s := &versionedNamespace{version: version}
		c := New(Config{Cluster: func() spec.Cluster { return p.cluster }, API: kubeapi.Client{Transport: s}})
		complete, err := c.syncLevels(t.Context(), p)
		if err != nil || complete || s.patched != want {
			t.Errorf("at version %s: got complete = %t, %v and patched = %t", version, complete, err, s.patched)
		}
	}
}

func TestWorkloadsThatExceedTheBaseline(t *testing.T) {
	inContainer := func(fields string) string { return `"spec": {"initContainers": [{` + fields + `}]}` }
	inContext := func(fields string) string { return inContainer(`"securityContext": {` + fields + `}`) }
	for fields, want := range map[string]bool{
		`"spec": {"volumes": [{"emptyDir": {}}], "hostNetwork": false}`:                                 false,
		`"spec": {"volumes": [{"hostPath": {"path": "/"}}]}`:                                            true,
		`"spec": {"jobTemplate": {"spec": {"template": {"spec": {"hostIPC": true}}}}}`:                  true,
		`"spec": {"hostNetwork": true}`:                                                                 true,
		`"spec": {"hostNetwork": true}, "status": {"phase": "Succeeded"}`:                               false,
		`"spec": {"template": {"spec": {"hostPID": true}}}, "status": {"completionTime": "2026-01-01"}`: false,
		`"spec": {"securityContext": {"sysctls": [{"name": "net.ipv4.tcp_syncookies"}]}}`:               false,
		`"spec": {"securityContext": {"sysctls": [{"name": "net.core.somaxconn"}]}}`:                    true,
		`"spec": {"containers": [{"ports": [{"hostPort": 80}]}]}`:                                       true,

		inContainer(`"ports": [{"containerPort": 80}], "livenessProbe": {"httpGet": {"port": 80}}`): false,
		inContainer(`"lifecycle": {"preStop": {"httpGet": {"host": "a"}}}`):                         true,
		inContext(`"privileged": true`):      true,
		inContext(`"procMount": "Unmasked"`): true,
		inContext(`"capabilities": {"add": ["CHOWN"]}, "seccompProfile": {"type": "Localhost"}`): false,
		inContext(`"capabilities": {"add": ["NET_RAW"]}`):                                        true,
		inContext(`"seccompProfile": {"type": "Unconfined"}`):                                    true,
		inContext(`"appArmorProfile": {"type": "Unconfined"}`):                                   true,
		inContext(`"seLinuxOptions": {"type": "spc_t"}`):                                         true,

		`"spec": {"template": {"metadata": {"annotations": {"` + appArmorAnnotation + `a": "unconfined"}}}}`: true,
	} {
		api := kubeapitest.New()
		api.Put("pods", `{"metadata": {"name": "a", "namespace": "apps"}, `+fields+`}`)
		if got, err := findPrivilegedNamespaces(t.Context(), kubeapi.Client{Transport: api}); err != nil || got["apps"] != want {
			t.Errorf("%s: got %v, %v, want %t", fields, got, err, want)
		}
	}
}

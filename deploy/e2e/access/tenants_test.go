package access

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// teamMember uses the development cluster in the test's network namespace with a token.
type teamMember struct {
	t     *testing.T
	token string
}

// cli runs a command and returns its output and error.
func (m teamMember) cli(args ...string) (string, error) {
	m.t.Setenv("MUSTER_TOKEN", m.token)
	out, err := e2e.TryCLI(args...)
	return string(out), err
}

func (m teamMember) must(args ...string) string {
	m.t.Helper()
	out, err := m.cli(args...)
	e2e.NoError(m.t, err)
	return strings.TrimSpace(out)
}

func (m teamMember) mustFail(want string, args ...string) {
	m.t.Helper()
	if out, err := m.cli(args...); err == nil || !strings.Contains(err.Error(), want) {
		m.t.Errorf("muster %v: got %q, %v, want an error with %q", args, out, err, want)
	}
}

func (m teamMember) awaitOutput(want string, args ...string) {
	m.t.Helper()
	e2e.Await(m.t, fmt.Sprintf("%q from muster %v", want, args), func() bool {
		out, err := m.cli(args...)
		return strings.Contains(fmt.Sprint(out, err), want)
	})
}

// request sends a request such as "GET /v2/apps", checks the response, and returns its body.
func (m teamMember) request(call, body string, status int, want string) []byte {
	m.t.Helper()
	method, path, _ := strings.Cut(call, " ")
	r, err := http.NewRequestWithContext(m.t.Context(), method, "http://127.0.0.1:5050"+path, strings.NewReader(body))
	e2e.NoError(m.t, err)
	r.Header = http.Header{"Authorization": {"Bearer " + m.token}, "Content-Type": {"application/json"}}
	response, err := http.DefaultClient.Do(r)
	e2e.NoError(m.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != status || !strings.Contains(string(text), want) {
		m.t.Errorf("%s %s: got %d %s, %v, want %d with %q", call, body, response.StatusCode, text, err, status, want)
	}
	return text
}

// submit runs a command on a file with a definition. It expects an error that contains refusal, unless that is empty.
func (m teamMember) submit(definition, refusal string, args ...string) {
	m.t.Helper()
	file := filepath.Join(m.t.TempDir(), "definition.json")
	e2e.NoError(m.t, os.WriteFile(file, []byte(definition), 0o600))
	if args = append(args, file); refusal == "" {
		m.must(args...)
	} else {
		m.mustFail(refusal, args...)
	}
}

// create submits a small service, whose defaults the fields override.
func (m teamMember) create(id, fields, refusal string) {
	m.t.Helper()
	var merged map[string]any
	e2e.ParseJSON(m.t, []byte(`{"id":"`+id+`","cpus":0.1,"mem":32,"container":{"docker":{"image":"box"}},`+
		`"cmd":"echo hello $KEY >$MESOS_SANDBOX/file; echo ready; trap exit TERM; sleep 999 & wait",`+fields+`}`), &merged)
	text, err := json.Marshal(merged)
	e2e.NoError(m.t, err)
	m.submit(string(text), refusal, "service", "run", "--wait=false")
}

func (m teamMember) createJob(id, fields, refusal string) {
	m.t.Helper()
	const run = `"run":{"cmd":"echo done","cpus":0.1,"mem":32,"disk":0,"docker":{"image":"box"}}`
	m.submit(`{"id":"`+id+`",`+run+fields+`}`, refusal, "job", "run")
}

func (m teamMember) readSandbox(id, file string, status int, want string) {
	m.t.Helper()
	var info struct{ FrameworkID string }
	var list struct{ Tasks []struct{ ID string } }
	e2e.ParseJSON(m.t, m.request("GET /v2/info", "", 200, ""), &info)
	e2e.ParseJSON(m.t, m.request("GET /v2/apps"+id+"/tasks", "", 200, ""), &list)
	m.request(fmt.Sprintf("GET /files/download?path=/frameworks/%s/executors/%s/runs/latest/%s",
		info.FrameworkID, list.Tasks[0].ID, file), "", status, want)
}

func TestGroupsAreSeparateTenants_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	// Only in a cluster that is not secured can a deployer start /shop/old before its group has a policy.
	e2e.StartUnsecuredCluster(t, e2e.ComposeConfig(e2e.Binary))
	e2e.CLI(t, "image", "push", e2e.ComposeImage(t))
	admin := teamMember{t, teamMember{t: t}.must("user", "add", "alice", "--role", "admin")}
	ann := teamMember{t, admin.must("user", "add", "ann", "--role", "deployer", "--group", "/shop")}
	bob := teamMember{t, admin.must("user", "add", "bob", "--role", "deployer", "--group", "/shop2")}
	ann.create("/shop/old", `"instances":1`, "")
	ann.awaitOutput("ready", "service", "logs", "/shop/old")
	ann.mustFail("not authorized", "group", "set", "/shop", "--cpus", "9")
	admin.must("group", "set", "/shop", "--cpus", "1")
	admin.must("group", "set", "/shop2")
	admin.mustFail("only a quota and isolation", "group", "set", "/shop/eu", "--allow", "host-network")
	if list := ann.must("group", "list"); !strings.Contains(list, "0.1 of 1") || strings.Contains(list, "shop2") {
		t.Errorf("the deployer of /shop sees:\n%s", list)
	}
	checkTenantEntry(t, admin, ann)
	checkTenantImages(t, admin, ann, bob)
	checkTenantClaims(ann, bob)
	checkTenantQuota(admin, ann)
	admin.awaitOutput("/shop/old exceeds the policy", "doctor")
}

func checkTenantEntry(t *testing.T, admin, ann teamMember) {
	ann.create("/shop/x", `"networks":[{"mode":"host"}]`, "the host network")
	ann.create("/shop/x", `"container":null,"user":"nobody"`, "set an image")
	ann.create("/shop/x", `"container":{"docker":{"image":"shop2/app"}}`, "another group")
	ann.create("/shop/till", `"instances":0,"pools":["shops"]`, "pools: shops")
	admin.must("group", "set", "/shop", "--pools", "default,shops")
	ann.create("/shop/till", `"instances":0,"pools":["shops"]`, "")
	ann.mustFail("the host network", "task", "exec", "shop/old", "--", "sh", "-c", ":")
	admin.must("group", "set", "/shop", "--allow", "host-network")
	ann.must("task", "exec", "shop/old", "--", "sh", "-c", ":")
	ann.readSandbox("/shop/old", "file", 200, "hello")
	admin.must("group", "set", "/shop", "--allow", "")

	file := filepath.Join(t.TempDir(), "value")
	e2e.NoError(t, os.WriteFile(file, []byte("first"), 0o600))
	admin.must("secret", "set", "/corp-key", "--from-file", file)
	ann.must("config", "set", "/shop/script", "--from-file", file)
	admin.create("/shop/signer", `"secrets":{"k":{"source":"/corp-key"}},"configs":{"c":{"source":"/shop/script"}},`+
		`"env":{"KEY":{"secret":"k"},"SCRIPT":{"config":"c"}}`, "")
	ann.awaitOutput("ready", "service", "logs", "/shop/signer")
	ann.mustFail("/corp-key", "task", "exec", "shop/signer", "--", "sh", "-c", "echo $KEY")
	ann.readSandbox("/shop/signer", "file", 403, "/corp-key")
	e2e.NoError(t, os.WriteFile(file, []byte("second"), 0o600))
	ann.mustFail("ask an admin", "config", "set", "/shop/script", "--from-file", file)

	const limited = `web: {<<: *box, cpus: 0.2, volumes: ["data:/v"]`
	p := e2e.NewComposeProject(t) // it uses ann's token
	p.Reject("web: {<<: *box, cpus: 0.2, network_mode: host}", "the host network")
	p.Up(limited+"}", "data: {}")
	p.Expect("web", "echo inside", "inside")
}

func checkTenantImages(t *testing.T, admin, ann, bob teamMember) {
	archive := e2e.ComposeImage(t)
	ann.must("image", "push", archive, "--name", "shop/agent:1")
	ann.create("/shop/plain", `"instances":0,"container":{"docker":{"image":"shop/agent:2"}}`, "")
	admin.create("/shop/agent", `"instances":0,"container":{"docker":{"image":"docker.io/shop/agent:1"}},`+
		`"secrets":{"k":{"source":"/corp-key"}},"env":{"KEY":{"secret":"k"}}`, "")
	ann.mustFail("push another tag", "image", "push", archive, "--name", "shop/agent:1")
	ann.mustFail("ask an admin", "image", "rm", "shop/agent:1")
	ann.must("image", "push", archive, "--name", "shop/agent:2")
	const list = "GET /muster/v1/images/pushed?repository=index.docker.io/shop/agent&callerGroup=/shop"
	ann.request(list, "", 200, "sha256:")
	if text := string(bob.request(list, "", 200, "shop/agent")); strings.Contains(text, "sha256:") {
		t.Errorf("another group sees the digests: %s", text)
	}
	bob.must("image", "list")
	bob.request("GET /muster/v1/images/volumes?name=shop/agent:1", "", 403, "other than /shop2")
}

func checkTenantClaims(ann, bob teamMember) {
	mapping := func(fields string) string {
		return `"instances":0,"container":{"docker":{"image":"box"},"portMappings":[{"containerPort":80,` + fields + `}]}`
	}
	bob.create("/shop2/pay", mapping(`"hostPort":8600,"labels":{"VIP_0":"/shop2/pay:80"}`), "")
	ann.create("/shop/x", mapping(`"labels":{"VIP_0":"/shop/2pay:80"}`), "is used outside group /shop")
	ann.create("/shop/x", `"publish":[{"port":8600}]`, "is used outside group /shop")
	ann.create("/shop/x", `"publish":[{"port":31600}]`, "nodes offer")
	bob.createJob("shop2.job", "", "")
	ann.createJob("shop.job", `,"dependencies":[{"id":"shop2.job"}]`, "dependencies")
}

func checkTenantQuota(admin, ann teamMember) {
	const reason = "the quota of group /shop is too small"
	admin.must("group", "set", "/shop", "--cpus", "0.4")
	admin.createJob("shop-a", "", "")
	ann.createJob("shop.a", "", "shop-a.metronome.mesos")
	ann.create("/shop/more", `"instances":1`, "")
	ann.submit(`{"id":"/shop/pod","containers":[{"name":"a","resources":{"cpus":0.5,"mem":32},"image":{"id":"box"}}]}`,
		"", "service", "run", "--wait=false")
	ann.createJob("shop.job", "", "")
	ann.must("job", "start", "shop.job")
	ann.awaitOutput(reason, "service", "show", "/shop/more")
	ann.awaitOutput(reason, "service", "show", "/shop/pod")
	ann.awaitOutput(reason, "job", "show", "shop.job")
	admin.must("group", "set", "/shop", "--cpus", "0.6")
	ann.awaitOutput("ready", "service", "logs", "/shop/more")
	ann.awaitOutput("done", "job", "logs", "shop.job")
	ann.awaitOutput("0.5 of 0.6", "group", "show", "/shop")

	ann.submit(`{"id":"shop.huge","run":{"cmd":"true","cpus":5000,"mem":32,"docker":{"image":"box"}}}`, "", "job", "run")
	ann.must("job", "start", "shop.huge")
	ann.awaitOutput("Job shop.huge cannot start", "status")
	ann.must("job", "rm", "shop.huge", "--stop")

	admin.request("POST /v2/groups", `{"id":"/strict","enforceRole":true}`, 201, "")
	eve := teamMember{admin.t, admin.must("user", "add", "eve", "--role", "deployer", "--group", "/strict")}
	eve.request("PUT /v2/groups/strict", `{"enforceRole":false}`, 403, "cannot turn it off")
	admin.must("group", "rm", "/shop2")
	admin.mustFail("has no settings", "group", "show", "/shop2")
}

func TestGroupPolicyAppliesOnEveryNodeOfSecuredCluster(t *testing.T) {
	t.Parallel()
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 3, Workers: 1, Args: []string{"--cluster-network", "off"}})
	admin, worker := c.Nodes[0].As(c.AdminToken), c.Nodes[2]
	ann := worker.As(admin.Must("user", "add", "ann", "--role", "deployer", "--group", "/shop"))
	ann.AwaitStatus(http.StatusOK)
	service := `{"id":"/shop/web","user":"nobody","cmd":"sleep 999","cpus":0.1,"mem":32,` +
		`"constraints":[["muster.node_role","IS","worker"]]}`
	if _, err := ann.Deploy(service); !strings.Contains(fmt.Sprint(err), "set an image") {
		t.Errorf("a service without an image: got %v", err)
	}
	ann.MustFail("not authorized", "group", "set", "/shop", "--allow", "no-image")
	e2e.Caller{Node: worker}.MustFail("login", "group", "set", "/shop", "--allow", "no-image")
	worker.As(admin.UserToken).Must("group", "set", "/shop", "--allow", "no-image,host-network")
	_, err := ann.Deploy(service)
	e2e.NoError(t, err)
	ann.Must("task", "exec", "shop/web", "--", "true")
	e2e.Await(t, "the worker to store the settings for offline use", func() bool {
		stored, err := os.ReadFile(filepath.Join(worker.Dir, "cluster-network", "map.json"))
		return err == nil && strings.Contains(string(stored), "no-image")
	})
	admin.Must("group", "rm", "/shop")

	archive := e2e.ComposeImage(t)
	worker.As(ann.UserToken).Must("image", "push", archive, "--name", "shop/agent:1")
	_, err = admin.Deploy(`{"id":"/infra/agent","instances":0,"networks":[{"mode":"host"}],` +
		`"container":{"docker":{"image":"shop/agent:1"}}}`)
	if !strings.Contains(fmt.Sprint(err), "a pushed image of group /shop") {
		t.Errorf("the group's image with access outside the group: got %v", err)
	}
	_, err = admin.Deploy(`{"id":"/shop/agent","instances":0,"networks":[{"mode":"host"}],` +
		`"container":{"docker":{"image":"shop/agent:1"}}}`)
	e2e.NoError(t, err)
	for _, ann.Node = range c.Nodes {
		ann.AwaitStatus(http.StatusOK)
		ann.MustFail("the host network", "task", "exec", "shop/web", "--", "true")
		ann.MustFail("ask an admin", "image", "push", archive, "--name", "shop/agent:1")
		ann.MustFail("ask an admin", "image", "rm", "shop/agent:1")
	}
}

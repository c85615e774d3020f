package network

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
)

// exposure is a row of the manual's table. Its service is named after its index.
type exposure struct {
	row     string
	project string
	keys    string // PORT stands for a port of its own
}

var exposures = []exposure{
	{"no team", "ops", ""},
	{"no team, and only `internal` networks", "ops", `networks: [back], ports: ["PORT:PORT"]`},
	{"no team, and `ports: [\"127.0.0.1:…\"]`", "ops", `ports: ["127.0.0.1:PORT:PORT"]`},
	{"no team, and `ports` with `nodes: all`", "ops", `ports: [{published: PORT, target: PORT, x-muster: {nodes: all}}]`},
	{"no team, and `network_mode: host`", "ops", `network_mode: host`},
	{"a team", "pay/app", ""},
	{"a team, and only `internal` networks", "pay/app", `networks: [back], ports: ["PORT:PORT"]`},
	{"a team, and an isolated project", "pay/vault", ""},
	{"a team, and the other team in `allowFrom`", "pay/app", `x-muster: {allowFrom: [/pay, /web]}`},
	{"a team, and `allowAll`", "pay/app", `x-muster: {allowAll: true}`},
	{"a team, and `ports: [\"127.0.0.1:…\"]`", "pay/app", `ports: ["127.0.0.1:PORT:PORT"]`},
	{"a team, and `ports`", "pay/app", `ports: ["PORT:PORT"]`},
	{"a team, and `expose`", "pay/app", `x-muster: {expose: [{host: pay.test, port: PORT, certificate: none}]}`},
}

func portOfRow(row int) int { return 8000 + row }

// accessCluster runs the services of all rows on cloud, and a client in each project.
type accessCluster struct {
	t           *testing.T
	cloud, shop *e2e.Site
	tokens      map[string]string // by team
}

func startAccessCluster(t *testing.T) *accessCluster {
	machines := e2e.NewMachines(t, "cloud", "shop")
	c := &accessCluster{t: t, tokens: map[string]string{}}
	c.cloud, c.shop = &e2e.Site{Machine: machines[0]}, &e2e.Site{Machine: machines[1]}
	e2e.NoError(t, hosts.SetLinkUp("wan", e2e.InternetGateway+"/24")) // the test is the outside machine
	c.cloud.InitCluster()
	c.cloud.Start("--ingress")
	e2e.AwaitLeader(t, machines[:1])
	var join struct{ Token string }
	e2e.ParseJSON(t, c.cloud.AsRoot("token", "create", "--pool", "shops", "-o", "json"), &join)
	c.shop.JoinWithToken(c.cloud.Machine, join.Token)
	c.shop.Start()
	c.cloud.AwaitOutput("network check cloud shop", e2e.Succeeds, "packet ok")
	c.cloud.AsRoot("image", "push", e2e.ComposeImage(t))
	for _, team := range []string{"pay", "web"} {
		var user struct{ Token string }
		e2e.ParseJSON(t, c.cloud.AsRoot("user", "add", team, "--role", "deployer", "--group", "/"+team, "-o", "json"), &user)
		c.tokens[team] = user.Token
	}
	return c
}

// asOwner runs a command as the deployer of a project's team, or as an admin.
func (c *accessCluster) asOwner(project string, args ...string) *exec.Cmd {
	token := c.cloud.Node.Token
	if team, _, found := strings.Cut(project, "/"); found {
		token = c.tokens[team]
	}
	cmd := exec.Command(e2e.Binary, args...)
	cmd.Env = append(os.Environ(), "MUSTER_TOKEN="+token)
	return cmd
}

func (c *accessCluster) output(on *hosts.Host, cmd *exec.Cmd) string {
	c.t.Helper()
	out, err := testbed.Output(c.t.Context(), on, cmd)
	e2e.NoError(c.t, err)
	return string(out)
}

func (c *accessCluster) deploy(project string) {
	text := "networks: {back: {internal: true}}\nx-box: &box {image: box, stop_signal: SIGKILL}\nservices:\n" +
		"  client: {<<: *box, command: sleep 1000, networks: [default, back]}\n"
	for i, e := range exposures {
		if e.project == project {
			service := fmt.Sprintf("  s%d: {<<: *box, command: [sh, -c, 'echo s%[1]d >index.html; exec httpd -f -p PORT'], %s}\n",
				i, e.keys)
			text += strings.ReplaceAll(service, "PORT", fmt.Sprint(portOfRow(i)))
		}
	}
	file := filepath.Join(c.t.TempDir(), "compose.yaml")
	e2e.NoError(c.t, os.WriteFile(file, []byte(text), 0o644))
	c.output(c.cloud.Host, c.asOwner(project, "compose", "-p", filepath.Base(project), "-f", file, "up", "--detach"))
}

// probeScript returns a script that tries every way to every service, and prints "ROW WAY" for each that gets its page.
// It also routes the cluster's addresses through cloud, as a machine on that node's network could.
func (c *accessCluster) probeScript() string {
	var script strings.Builder
	try := func(row int, way, url string) {
		fmt.Fprintf(&script, `([ "$(busybox timeout 3 busybox wget -qO- %s)" = s%d ] && echo %[2]d %s) 2>&- &`+"\n", url, row, way)
	}
	for i, e := range exposures {
		group := strings.Split(e.project, "/")
		slices.Reverse(group)
		name := fmt.Sprintf("s%d.%s.muster", i, strings.Join(group, "."))
		for _, host := range []string{name, "0." + name} {
			address, err := c.cloud.Resolve(host)
			e2e.NoError(c.t, err)
			if address.String() != c.cloud.Address {
				c.output(nil, exec.Command("ip", "route", "replace", address.String(), "via", c.cloud.Address))
				try(i, "name", fmt.Sprintf("http://%s:%d", address, portOfRow(i)))
			}
		}
		try(i, "cloud", fmt.Sprintf("http://%s:%d", c.cloud.Address, portOfRow(i)))
		try(i, "shop", fmt.Sprintf("http://%s:%d", c.shop.Address, portOfRow(i)))
		try(i, "shop", fmt.Sprintf("http://127.0.0.1:%d", portOfRow(i)))
		try(i, "ingress", "--header 'Host: pay.test' http://"+c.cloud.Address)
	}
	return script.String() + "wait"
}

// connection is one way in which the client of a column reaches the service of a row.
type connection struct {
	row         int
	client, way string
}

// probe runs the script as each client, and returns the connections that succeeded.
func (c *accessCluster) probe(script string) map[connection]bool {
	clients := map[string]func() (*hosts.Host, *exec.Cmd){
		"outside": func() (*hosts.Host, *exec.Cmd) { return nil, exec.Command("sh", "-c", script) },
		"nobody": func() (*hosts.Host, *exec.Cmd) {
			cmd := exec.Command("sh", "-c", script)
			cmd.Dir, cmd.SysProcAttr = "/", &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
			return c.shop.Host, cmd
		},
	}
	for _, project := range accessProjects {
		clients[project] = func() (*hosts.Host, *exec.Cmd) {
			return c.cloud.Host, c.asOwner(project, "task", "exec", "/"+project+"/client", "--", "sh", "-c", script)
		}
	}
	reached := map[string]chan []string{}
	for name, client := range clients {
		lines := make(chan []string, 1)
		reached[name] = lines
		go func() {
			on, cmd := client()
			out, err := testbed.Output(c.t.Context(), on, cmd)
			if err != nil {
				c.t.Errorf("%s: %v", name, err)
			}
			lines <- strings.Split(string(out), "\n")
		}()
	}

	succeeded := map[connection]bool{}
	for name, result := range reached {
		lines := <-result
		for row := range exposures {
			for _, way := range ways {
				succeeded[connection{row, name, way}] = slices.Contains(lines, fmt.Sprint(row, " ", way))
			}
		}
	}
	return succeeded
}

var ways = []string{"name", "cloud", "shop", "ingress"}

// clientsOf returns the clients that the table's columns stand for in a row.
func clientsOf(e exposure) []string {
	sibling := "pay/other"
	if e.project == "ops" {
		sibling = "blog"
	}
	return []string{e.project, sibling, "web/app", "nobody", "outside"}
}

// parseRow adds to allowed whether a row of the table allows each of its connections.
func (c *accessCluster) parseRow(allowed map[connection]bool, row int, text string) {
	c.t.Helper()
	clients := clientsOf(exposures[row])
	cells := strings.Split(strings.Trim(text, "| "), " | ")
	if cells[0] != exposures[row].row || len(cells) != 1+len(clients) {
		c.t.Fatalf("got the row %s, want one for %q with %d clients", text, exposures[row].row, len(clients))
	}
	for column, client := range clients {
		for _, way := range ways {
			allowed[connection{row, client, way}] = slices.Contains(strings.Split(cells[1+column], ", "), way)
		}
	}
}

// awaitRows probes until each connection that the rows allow has succeeded, and then no other one does. The successes
// may be from different rounds, because some of a round's 600 requests time out on a busy machine.
func (c *accessCluster) awaitRows(what, script string, rows map[int]string) {
	c.t.Helper()
	want := map[connection]bool{}
	for row, text := range rows {
		c.parseRow(want, row, text)
	}

	got := map[connection]bool{}
	defer func() { c.t.Log("(-manual +cluster)\n" + cmp.Diff(want, got)) }()
	e2e.Await(c.t, what, func() bool {
		succeeded := c.probe(script)
		for conn, isAllowed := range want {
			got[conn] = succeeded[conn] || (isAllowed && got[conn])
		}
		return maps.Equal(got, want)
	})
}

var accessProjects = []string{"ops", "blog", "pay/app", "pay/vault", "pay/other", "web/app"}

func TestClientsConnectAsTheManualSays_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	page, err := os.ReadFile(e2e.SourcePath("deploy/docs/networking/access.md"))
	e2e.NoError(t, err)
	want := slices.DeleteFunc(strings.Split(string(page), "\n"), func(line string) bool {
		return !strings.HasPrefix(line, "| no team") && !strings.HasPrefix(line, "| a team")
	})

	c := startAccessCluster(t)
	c.output(c.cloud.Host, c.asOwner("pay/vault", "group", "set", "/pay/vault", "--isolated"))
	for _, project := range accessProjects {
		c.deploy(project)
	}
	script := c.probeScript()
	if len(want) != len(exposures) {
		t.Fatalf("the manual has %d rows, want %d", len(want), len(exposures))
	}
	c.awaitRows("the cluster to behave as the table says", script, maps.Collect(slices.All(want)))

	// A team's services stay closed without its deployer. The map has that change once a later one has arrived.
	c.cloud.AsRoot("user", "rm", "pay")
	c.tokens["pay"] = c.cloud.Node.Token
	c.cloud.AsRoot("group", "set", "/ops", "--isolated")
	c.awaitRows("/ops to be isolated", script, map[int]string{0: "| no team | name | no | no | no | no |"})
	team := slices.IndexFunc(exposures, func(e exposure) bool { return e.row == "a team" })
	c.awaitRows("the team to stay isolated without its deployer", script, map[int]string{team: want[team]})
}

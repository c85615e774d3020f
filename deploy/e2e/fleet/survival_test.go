package fleet

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// The tests in this file change the cluster only with the commands of the README, and with those that muster prints.

// survivalProject has a replicated service, and a till on every node that forwards requests to it by name.
const survivalProject = `name: retail
services:
  web:
    image: busybox
    init: true
    restart: always
    command: sh -c 'echo Welcome >/index.html && exec httpd -f -h /'
    deploy: {replicas: 3, placement: {max_replicas_per_node: 1}}
  till:
    image: busybox
    init: true
    restart: always
    command: >
      sh -c 'mkdir -p /cgi-bin && printf "#!/bin/sh\necho\nexec wget -qO- http://web\n" >/cgi-bin/web &&
      chmod +x /cgi-bin/web && exec httpd -f -h /'
    ports: ["127.0.0.1:8080:80"]
    deploy: {mode: global}
`

func TestClusterOutlivesEachOfItsMachines_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c := startSurvivalCluster(t, newInternet(t), "")
	shops := []*internetHost{c.addShop("shop1", 31), c.addShop("shop2", 32)}
	absent := c.addShop("absent", 33)
	c.laptop.mustRun("cat >compose.yaml <<'END'\n" + survivalProject + "END")
	c.laptop.mustRun(c.readmeCommand("laptop$ muster compose up"))
	framework := c.startFramework()
	checkCluster := func() {
		t.Helper()
		c.awaitNodeStates()
		c.checkService()
		framework.runTask()
	}
	checkCluster()

	c.laptop.runStep(tutorialStep{command: "muster status", output: []string{"…DNS name…"}})
	absent.powerOff()
	for _, h := range slices.Concat(c.voters, shops) {
		h.powerOff()
		checkCluster()
		h.powerOn()
		checkCluster()
	}

	var warnings string
	for i := range c.voters {
		warnings = c.replaceVoter(i)
		checkCluster()
	}
	if !strings.Contains(warnings, absent.Name) {
		t.Errorf("the last original voter left without a warning about the absent shop:\n%s", warnings)
	}
	c.addWorker = "muster join --start " + c.createToken("--role worker") // the first token has only old addresses
	for i, shop := range shops {
		c.addShop(fmt.Sprint("shop", 4+i), 41+i)
		c.retire(shop)
		checkCluster()
	}
	framework.finish()

	// Without a DNS name, the absent shop needs the remedy that it prints.
	absent.powerOn()
	absent.runStep(tutorialStep{command: "muster status || true", output: []string{"…muster join…"}})
	absent.mustRun("systemctl stop muster")
	absent.mustRun("muster join --start " + c.createToken("--role worker"))
	c.awaitNodeStates()
}

func TestDNSNameOutlivesAllVoters_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	n := newInternet(t)
	c := startSurvivalCluster(t, n, clusterName)
	absent := c.addShop("absent", 33)
	unusedLaptop := n.addSite("unused", 98)
	unusedLaptop.mustRun(c.login)
	c.awaitNodeStates()
	absent.powerOff()

	first := c.voters[0]
	for i := range c.voters {
		if warnings := c.replaceVoter(i); strings.Contains(warnings, absent.Name) {
			t.Errorf("a warning names a shop that knows the DNS name:\n%s", warnings)
		}
	}
	c.laptop.runStep(tutorialStep{command: "muster status", output: []string{"…" + clusterName + " does not lead to…"}})
	n.setRecords(first, c.voters[2]) // one record is outdated

	absent.powerOn()
	c.addShop("shop4", 41) // with the token from init
	c.awaitNodeStates()
	unusedLaptop.mustRun("muster node list")
	n.addSite("laptop2", 97).mustRun(c.login)

	c.laptop.mustRun("muster cluster ca export >ca.pem")
	for _, voter := range c.voters {
		address := clusterName + ":5050"
		c.laptop.mustRun(fmt.Sprintf("curl -fsS --cacert ca.pem --resolve %s:%s https://%[1]s/health", address, voter.public))
	}
}

// survivalCluster has three voters behind a 1:1 NAT, and shops and a laptop behind NAT routers.
type survivalCluster struct {
	*internet
	readme  string
	laptop  *internetHost
	voters  []*internetHost
	members []*internetHost // including those that are switched off

	addWorker string // the command that init has printed
	login     string // the same, with the token as its input
}

// startSurvivalCluster creates a cluster with a DNS name, unless name is empty, and logs the laptop in.
func startSurvivalCluster(t *testing.T, n *internet, name string) *survivalCluster {
	t.Helper()
	readme, err := os.ReadFile(e2e.SourcePath("README.md"))
	e2e.NoError(t, err)
	first := n.addCloudMachine("cloud", 10)
	c := &survivalCluster{internet: n, readme: string(readme), laptop: n.addSite("laptop", 99)}

	create := c.readmeCommand("cloud# muster init") + " --advertise-ip " + first.public.String()
	if name != "" {
		n.setRecords(first)
		create += " --advertise-name " + name
	}
	printed := first.mustRun(create)
	c.addWorker = submatch(t, `Add a worker: +(.*)`, printed)
	c.login = "echo " + submatch(t, `Token of alice: +(.*)`, printed) + " | " + submatch(t, `Log in: +(.*)`, printed)
	c.laptop.mustRun(c.login) // before the other voters exist

	c.members = []*internetHost{first}
	c.voters = []*internetHost{first, c.addVoter("cloud2", 11), c.addVoter("cloud3", 12)}
	return c
}

// readmeCommand returns the README's command that begins with a prompt and some words, without its comment.
func (c *survivalCluster) readmeCommand(beginning string) string {
	c.t.Helper()
	prompt, words, _ := strings.Cut(beginning, " ")
	pattern := `(?m)^` + regexp.QuoteMeta(prompt) + ` (` + regexp.QuoteMeta(words) + `[^#\n]*)`
	return strings.TrimSpace(submatch(c.t, pattern, c.readme))
}

func (c *survivalCluster) createToken(flags string) string {
	c.t.Helper()
	return submatch(c.t, `(muster2-[\w-]+)`, c.laptop.mustRun(c.readmeCommand("laptop$ muster token create")+" "+flags))
}

func (c *survivalCluster) addVoter(name string, number int) *internetHost {
	c.t.Helper()
	h := c.addCloudMachine(name, number)
	token := c.createToken("")
	join := strings.Replace(c.readmeCommand("cloud2# muster join"), "muster2-…", token, 1)
	h.mustRun(join + " --advertise-ip " + h.public.String())
	c.members = append(c.members, h)
	return h
}

func (c *survivalCluster) addShop(name string, number int) *internetHost {
	c.t.Helper()
	h := c.addSite(name, number)
	h.mustRun(c.addWorker)
	c.members = append(c.members, h)
	return h
}

// replaceVoter replaces a voter with a machine at a new address. It returns the output of the old one's departure.
func (c *survivalCluster) replaceVoter(i int) string {
	c.t.Helper()
	old := c.voters[i]
	c.voters[i] = c.addVoter(fmt.Sprint("cloud", 4+i), 21+i)
	c.awaitNodeStates()
	out := c.retire(old)
	c.awaitNodeStates()
	return out
}

// retire makes a node leave, and switches it off for good. It returns the command's output.
func (c *survivalCluster) retire(h *internetHost) string {
	c.t.Helper()
	out := h.mustRun(c.readmeCommand("cloud# muster node leave"))
	h.powerOff()
	c.members = slices.DeleteFunc(c.members, func(m *internetHost) bool { return m == h })
	return out
}

// awaitNodeStates waits until the laptop sees a leader, three voters, and exactly the running members as alive.
func (c *survivalCluster) awaitNodeStates() {
	c.t.Helper()
	var want []string
	for _, h := range c.members {
		if !h.off {
			want = append(want, h.Name)
		}
	}
	slices.Sort(want)

	var out string
	err := testbed.Await(c.t.Context(), fmt.Sprint("the nodes ", want), func() bool {
		var err error
		var members testbed.Members
		out, err = c.laptop.shell("muster status -o json")
		if err != nil || json.Unmarshal([]byte(out), &members) != nil {
			return false
		}
		var alive []string
		voters := 0
		for _, n := range members.Nodes {
			if n.Alive {
				alive = append(alive, n.Name)
			}
			if n.Role == "leader" || n.Role == "voter" {
				voters++
			}
		}
		slices.Sort(alive)
		return slices.Equal(alive, want) && voters == 3 && slices.Contains(want, members.LeaderName())
	})
	if err != nil {
		c.t.Fatalf("%v:\n%s", err, out)
	}
}

// checkService waits until ten requests in a row succeed on each running member.
func (c *survivalCluster) checkService() {
	c.t.Helper()
	for _, h := range c.members {
		if h.off {
			continue
		}
		e2e.Await(c.t, "the service to answer on "+h.Name, func() bool {
			out, err := h.shell("curl -s --fail-early --max-time 2 'http://127.0.0.1:8080/cgi-bin/web?[1-10]'")
			return err == nil && strings.Count(out, "Welcome") == 10
		})
	}
}

// queueFramework is a framework that uses only mesos-go. It runs on the laptop, behind `muster framework proxy`.
type queueFramework struct {
	t        *testing.T
	commands io.WriteCloser
	output   e2e.Buffer
	exited   func() error
	tasks    int
}

func (c *survivalCluster) startFramework() *queueFramework {
	t := c.t
	t.Helper()
	f := &queueFramework{t: t}
	proxy := c.laptop.command("exec muster framework proxy")
	proxy.Stdout, proxy.Stderr = &f.output, &f.output
	e2e.NoError(t, c.laptop.Do(proxy.Start))
	t.Cleanup(func() {
		e2e.NoError(t, proxy.Process.Kill())
		_ = proxy.Wait() // the error only reports the signal
		t.Logf("output of the proxy and the framework:\n%s", &f.output)
	})
	f.awaitOutput("Serving the Mesos API")

	queue := c.laptop.command("exec " + filepath.Join(e2e.ClientsDir, "queue"))
	queue.Stdout, queue.Stderr = &f.output, &f.output
	var err error
	f.commands, err = queue.StdinPipe()
	e2e.NoError(t, err)
	e2e.NoError(t, c.laptop.Do(queue.Start))
	f.exited = queue.Wait
	return f
}

func (f *queueFramework) awaitOutput(text string) {
	f.t.Helper()
	e2e.Await(f.t, fmt.Sprintf("the framework's output %q", text), func() bool {
		return strings.Contains(f.output.String(), text)
	})
}

func (f *queueFramework) runTask() {
	f.t.Helper()
	_, err := fmt.Fprintln(f.commands, "true")
	e2e.NoError(f.t, err)
	f.tasks++
	f.awaitOutput(fmt.Sprintln("finished", f.tasks))
}

// finish waits for the framework to exit, and checks that it has kept its ID.
func (f *queueFramework) finish() {
	f.t.Helper()
	e2e.NoError(f.t, f.commands.Close())
	e2e.NoError(f.t, f.exited())
	subscriptions := regexp.MustCompile(`(?m)^subscribed .*`).FindAllString(f.output.String(), -1)
	if len(subscriptions) < 2 || len(slices.Compact(slices.Clone(subscriptions))) != 1 {
		f.t.Errorf("got %q, want several subscriptions with one ID", subscriptions)
	}
}

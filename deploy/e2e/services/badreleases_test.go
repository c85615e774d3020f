package services

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/node/client"
)

// A release is a version of a web server with two instances. The zero value works.
type release struct {
	name    string
	command string
	image   string
	check   string // a health check command
	cpus    float64
	cause   string // a part of the error
}

const serveCommand = "trap exit TERM; echo ok > /dev/shm/index.html; httpd -f -p 8080 -h /dev/shm & wait"

var crashesLater = release{name: "later", command: "sleep 2; exit 4", cause: "status 4"}

// A deployMethod writes the files for a release of the service /shop/NAME/web, and returns the CLI's arguments.
type deployMethod func(t *testing.T, name string, r release) []string

var deployMethods = map[string]deployMethod{
	"run": func(_ *testing.T, name string, r release) []string {
		return []string{
			"run", "-d", "--name", "shop/" + name + "/web", "-n", "2", "--image", r.image, "--cpus", fmt.Sprint(r.cpus),
			"--mem", "32", "--network", "muster", "--port", "http=8080", "--check", r.check, "--shell", "--", r.command,
		}
	},
	"service": func(t *testing.T, name string, r release) []string {
		return []string{"service", "run", writeRelease(t, t.TempDir(), r.serviceFile(name))}
	},
	"apply": func(t *testing.T, name string, r release) []string {
		dir := t.TempDir()
		writeRelease(t, filepath.Join(dir, "services"), r.serviceFile(name))
		return []string{"apply", dir}
	},
	"compose": func(t *testing.T, name string, r release) []string {
		return []string{"compose", "-p", name, "-f", writeRelease(t, t.TempDir(), r.composeFile()), "up"}
	},
	"compose-detached": func(t *testing.T, name string, r release) []string {
		return []string{"compose", "-p", name, "-f", writeRelease(t, t.TempDir(), r.composeFile()), "up", "-d"}
	},
}

func (r release) withDefaults() release {
	r.command = cmp.Or(r.command, serveCommand)
	r.image = cmp.Or(r.image, "box")
	r.cpus = cmp.Or(r.cpus, 0.05)
	return r
}

func (r release) serviceFile(name string) string {
	text := fmt.Sprintf("id: /shop/%s/web\ninstances: 2\ncpus: %g\nmem: 32\ncmd: %q\n"+
		"container: {docker: {image: %s}, portMappings: [{containerPort: 8080}]}\n", name, r.cpus, r.command, r.image)
	if r.check != "" {
		text += fmt.Sprintf("healthChecks: [{protocol: COMMAND, command: {value: %q}, gracePeriodSeconds: 30, "+
			"intervalSeconds: 5, timeoutSeconds: 4}]\n", r.check)
	}
	return text
}

func (r release) composeFile() string {
	text := fmt.Sprintf(`services:
  web:
    image: %s
    command: [sh, -c, %q]
    restart: always
    expose: [8080]
    deploy: {replicas: 2, resources: {reservations: {cpus: "%g"}, limits: {memory: 32M}}}
`, r.image, r.command, r.cpus)
	if r.check != "" {
		text += fmt.Sprintf("    healthcheck: {test: %q, interval: 5s}\n", r.check)
	}
	return text
}

func writeRelease(t *testing.T, dir, text string) (file string) {
	file = filepath.Join(dir, "web.yaml")
	e2e.NoError(t, os.MkdirAll(dir, 0o755))
	e2e.NoError(t, os.WriteFile(file, []byte(text), 0o644))
	return file
}

func TestCrashingReleaseFailsEveryDeployingCommand_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	deployBadReleases(t, crashesLater)
}

// deployBadReleases updates a working service to each release with each method, as a group's deployer.
func deployBadReleases(t *testing.T, releases ...release) {
	t.Setenv(e2e.MinReadyTimeVariable, "")
	node := e2e.StartComposeCluster(t)
	node.As(node.Token).Must("group", "set", "/shop", "--cpus", "500", "--mem", "8192")
	deployer := node.As(node.As(node.Token).Must("user", "add", "ann", "--role", "deployer", "--group", "/shop"))

	var cells sync.WaitGroup
	defer cells.Wait()
	running := make(chan struct{}, 2*len(deployMethods))
	for _, bad := range releases {
		for method, prepare := range deployMethods {
			running <- struct{}{}
			name := method + "-" + bad.name
			cells.Go(func() {
				defer func() { <-running }()
				t.Run(name, func(t *testing.T) { deployBadRelease(t, deployer, name, prepare, bad) })
			})
		}
	}
}

func deployBadRelease(t *testing.T, deployer e2e.Caller, name string, prepare deployMethod, bad release) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	deploy := func(r release) (string, error) {
		cmd := exec.CommandContext(ctx, e2e.Binary, prepare(t, name, r.withDefaults())...)
		cmd.Env = append(os.Environ(), "MUSTER_API="+deployer.API(), "MUSTER_TOKEN="+deployer.UserToken)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	if out, err := deploy(release{}); err != nil {
		t.Fatalf("the working release: %v\n%s", err, out)
	}

	id := "shop/" + name + "/web"
	working := listInstances(t, deployer.Node, id)
	stopTraffic := sendTraffic(t, deployer.Node, id)
	out, err := deploy(bad)
	stopTraffic()

	t.Log(out)
	message := out[max(0, strings.LastIndex(out, "muster: ")):]
	if err == nil || ctx.Err() != nil || !strings.Contains(message, bad.cause) {
		t.Errorf("got %v, want a failure with %q", err, bad.cause)
	}

	wanted := 2
	if strings.HasPrefix(name, "compose") { // as in Docker, a container stops before its replacement starts
		wanted = 1
	}
	isNew := func(i e2e.Instance) bool { return !slices.Contains(working, i) }
	kept := slices.DeleteFunc(listInstances(t, deployer.Node, id), isNew)
	if len(kept) < wanted {
		t.Errorf("%d working instances are left, want %d", len(kept), wanted)
	}

	_, err = deployer.Try("service", "rm", id, "--wait=false") // it would keep crashing, and slow down the other cells
	e2e.NoError(t, err)
}

func listInstances(t *testing.T, node *e2e.Node, id string) []e2e.Instance {
	var list struct{ Tasks []e2e.Instance }
	getJSON(t, node, "/v2/apps/"+id+"/tasks", &list)
	return list.Tasks
}

// getJSON is like node.GetJSON, whose timeout is too short for a node with many crashing tasks.
func getJSON(t *testing.T, node *e2e.Node, path string, into any) {
	c, err := node.Machine.Client(client.Config{})
	e2e.NoError(t, err)
	defer c.Close()
	e2e.NoError(t, c.GetJSON(t.Context(), path, into))
}

// sendTraffic sends requests to a service's virtual IP until stop is called, and reports each one that fails.
func sendTraffic(t *testing.T, node *e2e.Node, id string) (stop func()) {
	var overview struct{ Addresses struct{ VIP string } }
	e2e.Await(t, "both instances to listen", func() bool {
		var tasks struct {
			Tasks []struct{ IPAddresses []struct{ IPAddress string } }
		}
		getJSON(t, node, "/v2/apps/"+id+"/tasks", &tasks)
		getJSON(t, node, "/muster/v1/browse/service?id=/"+id, &overview)
		for _, task := range tasks.Tasks {
			if getPage(task.IPAddresses[0].IPAddress, e2e.AttemptTimeout) != "ok" {
				return false
			}
		}
		return overview.Addresses.VIP != "" && getPage(overview.Addresses.VIP, e2e.AttemptTimeout) == "ok"
	})

	ctx, cancel := context.WithCancel(t.Context())
	var sender sync.WaitGroup
	sender.Go(func() {
		sent := 0
		for tick := time.Tick(250 * time.Millisecond); ctx.Err() == nil; <-tick {
			sent++
			if got := getPage(overview.Addresses.VIP, e2e.Timeout); got != "ok" {
				t.Errorf("request %d: %s", sent, got)
			}
		}
		t.Logf("sent %d requests", sent)
	})
	return func() {
		cancel()
		sender.Wait()
	}
}

func getPage(ip string, timeout time.Duration) string {
	browser := &http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	return strings.TrimSpace(e2e.BodyOrError(browser.Get("http://" + ip + ":8080/")))
}

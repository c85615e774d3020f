package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// `muster dev` starts a whole cluster. The test uses its own network namespace because the addresses may be in use on
// this machine.
func TestDevelopmentCluster(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	dir := t.TempDir()
	var seen string
	for _, user := range []string{"alice", "bob"} { // the second run resumes the cluster, which then has a user
		dev := e2e.StartCLI(t, "dev", "--nodes", "2", "--dir", dir)
		e2e.Await(t, "both nodes to start", func() bool {
			select {
			case <-dev.Done:
				t.Fatalf("muster dev exited early: %s%s", dev.Stdout.String(), dev.Stderr.String())
			default:
			}
			return strings.Contains(dev.Stdout.String(), "127.0.0.2:5050") && strings.Contains(dev.Stdout.String(), "Ctrl-C")
		})
		var view struct {
			Cluster string `json:"cluster_id"`
			Nodes   []struct{ Name string }
		}
		e2e.ParseJSON(t, e2e.CLI(t, "status", "-o", "json"), &view)
		if len(view.Nodes) != 2 || seen != "" && seen != view.Cluster {
			t.Errorf("%+v, was %s", view, seen)
		}
		seen = view.Cluster
		if out := e2e.CLI(t, "run", "--follow", "--api", "127.0.0.2:5050", "--", "echo", "hello"); string(out) != "hello\n" {
			t.Errorf("run: %q", out)
		}
		e2e.CLI(t, "run", "--api", "127.0.0.1:5050", "--", "true")
		if _, err := e2e.TryCLI("dev", "--nodes", "1"); err == nil || !strings.Contains(err.Error(), "127.0.0.1:5050 is in use") {
			t.Errorf("second muster dev: got %v, want an address-in-use error", err)
		}
		left := e2e.StartCLI(t, "run", "--shell", "--", "echo up; sleep 1000")
		e2e.Await(t, "a long-running task", func() bool { return strings.Contains(left.Stderr.String(), "RUNNING") })
		e2e.CLI(t, "user", "add", user, "--role", "admin", "--force")
		if err := dev.Cmd.Process.Signal(unix.SIGINT); err != nil {
			t.Fatal(err)
		}
		if code := dev.Wait(); code != 0 {
			t.Errorf("exit code %d: %s%s", code, dev.Stdout.String(), dev.Stderr.String())
		}
		if found := referencesTo(dir); len(found) > 0 {
			t.Errorf("muster dev did not clean up after exiting: %v", found)
		}
		if err := left.Cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := e2e.TryCLI("dev", "--nodes", "0"); err == nil || !strings.Contains(err.Error(), "must be between") {
		t.Errorf("invalid node count: got %v, want a range error", err)
	}
}

func TestDevClusterIsReadyWithThreeVoters(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	t.Setenv("SUDO_UID", strconv.Itoa(sudoUID))
	dev := e2e.StartCLI(t, "dev", "--nodes", "3", "--dir", t.TempDir())
	e2e.Await(t, "the cluster to be ready", func() bool { return strings.Contains(dev.Stdout.String(), "Ctrl-C") })
	var members testbed.Members
	if e2e.ParseJSON(t, e2e.CLI(t, "status", "-o", "json"), &members); len(members.Voters()) != 3 {
		t.Errorf("muster dev reported ready with voters %v, want 3 voters", members.Voters())
	}
	t.Run("only its user is served", checkDevServesOnlyItsUser)
	if err := dev.Cmd.Process.Signal(unix.SIGINT); err != nil {
		t.Fatal(err)
	}
	if code := dev.Wait(); code != 0 {
		t.Errorf("exit code %d: %s%s", code, dev.Stdout.String(), dev.Stderr.String())
	}
}

// sudoUID is the user who starts a development cluster through sudo.
const sudoUID = 61234

func checkDevServesOnlyItsUser(t *testing.T) {
	curl, err := exec.LookPath("curl")
	e2e.NoError(t, err)
	runAs := func(uid int, program string, args ...string) string {
		line := e2e.AsUser(uid, program, args...)
		out, err := exec.CommandContext(t.Context(), line[0], line[1:]...).CombinedOutput()
		return fmt.Sprintf("%s(%v)", out, err)
	}

	const rejection = "serves only root and"
	task := []string{"run", "--follow", "--user", "root", "--", "id"}
	if out := runAs(sudoUID, e2e.Binary, task...); !strings.Contains(out, "uid=0(") {
		t.Errorf("the user who started the cluster got: %s", out)
	}
	if out := runAs(e2e.Nobody, e2e.Binary, task...); strings.Contains(out, "uid=0(") || !strings.Contains(out, rejection) {
		t.Errorf("another user got: %s", out)
	}

	for _, node := range []string{"127.0.0.1", "127.0.0.2", "127.0.0.3"} {
		for _, path := range []string{":5050/state", ":5051/state", ":5051/api/v1/executor"} {
			for uid, wantRejected := range map[int]bool{sudoUID: false, e2e.Nobody: true} {
				out := runAs(uid, curl, "-sS", node+path)
				if strings.Contains(out, rejection) != wantRejected || !strings.HasSuffix(out, "(<nil>)") {
					t.Errorf("%s as user %d: %.300s", node+path, uid, out)
				}
			}
		}
	}

	// A task in the host's network gains nothing from running as root, and an executor needs no particular user.
	for _, user := range []string{"root", "nobody"} {
		out := e2e.CLI(t, "run", "--follow", "--user", user, "--", curl, "-sS", "127.0.0.2:5050/state")
		if !strings.Contains(string(out), "Tasks may not call this API") {
			t.Errorf("a task of %s got: %.300s", user, out)
		}
	}
}

// referencesTo lists the processes and mounts that refer to a directory.
func referencesTo(dir string) (found []string) {
	processes, _ := filepath.Glob("/proc/[0-9]*/cmdline") // processes may exit concurrently
	for _, p := range processes {
		if text, err := os.ReadFile(p); err == nil && strings.Contains(string(text), dir) {
			found = append(found, strings.ReplaceAll(string(text), "\x00", " "))
		}
	}
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err == nil && strings.Contains(string(mounts), dir) {
		found = append(found, "a mount")
	}
	return found
}

// Only one node of a machine can have the cluster network, so the others use that node's names and virtual IPs.
func TestDevClusterHasNamesOnAllNodesAndNoProblems_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	dev := e2e.StartCLI(t, "dev", "--nodes", "3", "--dir", t.TempDir())
	e2e.Await(t, "the cluster to be ready", func() bool { return strings.Contains(dev.Stdout.String(), "Ctrl-C") })
	defer func() {
		e2e.NoError(t, dev.Cmd.Process.Signal(os.Interrupt))
		dev.Wait()
	}()
	e2e.CLI(t, "image", "push", e2e.ComposeImage(t))
	e2e.NewComposeProject(t).Up("idle: *box", "")
	file := filepath.Join(t.TempDir(), "web.yaml")
	e2e.NoError(t, os.WriteFile(file, []byte(`{id: web, cpus: 0.1, mem: 32, constraints: [[hostname, IS, 127.0.0.2]],
  cmd: "echo hello >index.html; exec busybox httpd -f -p 8080", container: {type: MESOS}, networks: [{mode: container/bridge}]}`), 0o644))
	e2e.CLI(t, "service", "run", file)
	for _, client := range []string{"node1 --network muster", "node3", "node3 --network muster"} {
		e2e.Await(t, "a response on "+client, func() bool {
			out, err := e2e.TryCLI(strings.Fields("run -f --node " + client + " -- timeout 3 busybox wget -qO- http://web:8080/")...)
			return err == nil && string(out) == "hello\n"
		})
	}
	e2e.CLI(t, "run", "--detach", "--name", "readme", "--node", "node2", "--image", "box", "--port", "http", "--check", "/",
		"--shell", "--", "echo hello >index.html && exec httpd -f -p $PORT_HTTP")
	e2e.Await(t, "a response from the README's service", func() bool {
		out, err := e2e.TryCLI(strings.Fields("run -f --node node3 --image box -- busybox timeout 3 wget -qO- readme:31000")...)
		return err == nil && string(out) == "hello\n"
	})
	e2e.Await(t, "a status without problems or notices", func() bool {
		return strings.HasSuffix(string(e2e.CLI(t, "status")), "No problems.\n")
	})
}

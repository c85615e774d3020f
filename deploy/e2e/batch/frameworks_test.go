package batch

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"muster/deploy/e2e"
)

func TestGroupsRunSeparateFrameworks_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	nodes, laptop := startCluster(t, "a", "b", "c")
	shop := addDeployer(laptop, nodes[0], "shop", "--isolated", "--cpus", "1")
	bank := addDeployer(laptop, nodes[0], "bank", "--allow", "no-image")
	inBox := func(node, script string, flags ...string) []string {
		return slices.Concat([]string{"run", "--image", "box", "--node", node, "--follow", "--shell"}, flags, []string{script})
	}
	shop.await(succeeds, "user", "whoami")
	shop.expect("the node's file system", "run", "id")
	shop.start("at 10.", inBox("b", `echo hello >/index.html; echo at $MESOS_CONTAINER_IP; httpd -f -h /`,
		"--name", "server", "--cpus", "0.6")...)
	address := shop.expect(`at (\S+)`, "task", "logs", "server")[1]
	shop.expect("hello", "task", "exec", "server", "--", "cat", "/index.html")
	shop.expect("hello", inBox("c", "until busybox timeout 1 wget -qO- "+address+"; do sleep 0.1; done")...)
	bank.expect("status=[1-9]", inBox("c", "busybox timeout 1 wget -qO- "+address+"; echo status=$?")...)
	for _, noun := range []string{"task list", "framework list"} {
		shop.expect("server", strings.Fields(noun)...)
		if out := bank.expect(".*"+succeeds, strings.Fields(noun)...)[0]; strings.Contains(out, "server") {
			t.Errorf("%s shows another group: %s", noun, out)
		}
	}

	shop.expect(succeeds, "job", "run", writeFile(t, "job.yaml",
		`{id: shop.big, run: {cmd: "true", cpus: 0.6, mem: 32, docker: {image: box}}}`))
	shop.expect(succeeds, "job", "start", "shop.big")
	shop.await("0.6 of 1 in use", "job", "show", "shop.big")
	shop.expect(succeeds, "task", "stop", "server")
	shop.await("SUCCESS", "job", "show", "shop.big")

	bank.start("Serving", "framework", "proxy")
	msh := func() *exec.Cmd {
		return exec.Command(filepath.Join(e2e.ClientsDir, "msh"), "-master", "127.0.0.1:5050", "--", "/bin/true")
	}
	bank.expectOf(succeeds, msh())
	otherUser := exec.Command("curl", "-s", "127.0.0.1:5050/state")
	otherUser.Dir, otherUser.SysProcAttr = "/", &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534}}
	bank.expectOf("only the user who started it", otherUser)
	for _, header := range []string{"Origin: null", "Sec-Fetch-Site: cross-site", "User-Agent: Mozilla/5.0", "Host: a.example"} {
		bank.expectOf("does not serve web pages", exec.Command("curl", "-sH", header, "127.0.0.1:5050/state"))
	}
	bank.expectOf("only the Mesos", exec.Command("curl", "-s", "127.0.0.1:5050/"))

	nodes[0].Node.Kill()
	queue := exec.Command(buildWorkQueue(t), "-image", "box")
	queue.Stdin = strings.NewReader("echo one\nexit 3\necho two\n")
	bank.expectOf("failed commands: 1", queue)
	bank.expectOf(succeeds, msh())
}

// buildWorkQueue builds the example outside the checkout.
func buildWorkQueue(t *testing.T) string {
	dir := t.TempDir()
	e2e.NoError(t, os.CopyFS(dir, os.DirFS(e2e.SourcePath("deploy/examples/workqueue"))))
	build := exec.Command("sh", "-ec", `cp "$0/go.sum" .; go mod edit -replace muster="$0"; go build -trimpath -mod=mod`,
		e2e.SourcePath("."))
	build.Dir = dir
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return filepath.Join(dir, "workqueue")
}

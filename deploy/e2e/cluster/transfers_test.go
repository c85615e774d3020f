package cluster

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/deploy/e2e"
	"muster/isolate/isolatetest/registry"
)

// waitingDocker is a `docker save -o FILE` that creates the file "saving", and then waits for the file "continue".
const waitingDocker = `#!/bin/sh
cd "$(dirname "$0")" && touch saving
until [ -e continue ]; do sleep 0.1; done
cp image.tar "$3"
`

// The node to which two commands are connected drops all packets, as it would without power.
func TestCommandsNoticeThatTheirNodeIsOff_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	machines := e2e.NewMachines(t, "one", "two", "three", "laptop")
	all, laptop := machines[:3], machines[3]
	e2e.FormCluster(t, all, "--api", "0.0.0.0:5050", "--cluster-network", "off")
	e2e.Await(t, "three voters", func() bool { return len(all[0].Members().Voters()) == 3 })
	leader := e2e.AwaitLeader(t, all)
	relay := e2e.AllBut(all, leader)[0]

	dir := t.TempDir()
	write := func(name, content string) string {
		e2e.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o700))
		return filepath.Join(dir, name)
	}
	leader.CLI("service", "run", write("idle.yaml", fmt.Sprintf(
		"{id: /idle, cmd: sleep 1000, cpus: 0.1, mem: 32, constraints: [[hostname, IS, %s]]}", leader.Name)))
	image := registry.Image(t, v1.Config{}, registry.Layer(t, registry.File{Name: "a"}))
	e2e.NoError(t, tarball.WriteToFile(filepath.Join(dir, "image.tar"), name.MustParseReference("web:1"), image))
	write("docker", waitingDocker)
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))

	laptop.Node.Token = leader.Node.Token
	ca := write("ca.pem", string(leader.CLI("cluster", "ca", "export")))
	session := laptop.StartCLI("task", "exec", "--ca", ca, "--api", relay.Address, "idle", "--",
		"sh", "-c", "echo begun; exec sleep 1000")
	push := laptop.StartCLI("image", "push", "--ca", ca, "--api", relay.Address+","+leader.Address, "web:1",
		"--timeout", "1s")
	e2e.Await(t, "both commands to start", func() bool {
		_, err := os.Stat(filepath.Join(dir, "saving"))
		return err == nil && session.Stdout.String() == "begun\n"
	})

	var others []netip.Addr
	for _, m := range e2e.AllBut(machines, relay) {
		others = append(others, netip.MustParseAddr(m.Address))
	}
	relay.PartitionFrom(others...)
	write("continue", "")
	if session.Wait() == 0 || !strings.Contains(session.Stderr.String(), "its machine is off") {
		t.Errorf("task exec did not report the lost node: %s", session.Stderr.String())
	}
	if push.Wait() != 0 {
		t.Errorf("image push did not continue on another node: %s", push.Stderr.String())
	}
}

package network

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/isolate/isolatetest"
	"muster/node/client"
	"muster/offers/mesos"
)

// withPorts gives a task a range of host ports.
func withPorts(begin, end uint64) func(*mesos.TaskInfo) {
	return func(info *mesos.TaskInfo) {
		info.Resources = append(info.Resources, &mesos.Resource{
			Name: new("ports"), Type: mesos.Value_RANGES.Enum(), AllocationInfo: info.Resources[0].AllocationInfo,
			Ranges: &mesos.Value_Ranges{Range: []*mesos.Value_Range{{Begin: &begin, End: &end}}},
		})
	}
}

// serverCommand returns a command that replies to every connection on port with answer and the client's address.
func serverCommand(port int, answer string) string {
	return fmt.Sprintf(`exec perl -MIO::Socket::INET -e '$s = IO::Socket::INET->new(Listen => 5, LocalPort => %d, ReuseAddr => 1) or die "listen: $!";
$| = 1; print "serving\n"; while ($c = $s->accept) { print $c "%s to ".$c->peerhost; close $c }'`, port, answer)
}

// clientCommand returns a command that connects to each address, and prints the reply or the connection error.
func clientCommand(addresses ...string) string {
	return fmt.Sprintf(`exec perl -MIO::Socket::INET -e 'for (@ARGV) { $s = IO::Socket::INET->new(PeerAddr => $_, Timeout => 2);
print "$_: ", $s ? join("", <$s>) : "no: $@", "\n" }' %s`, strings.Join(addresses, " "))
}

func fetchReply(at string) (string, error) {
	c, err := net.DialTimeout("tcp4", at, 2*time.Second)
	if err != nil {
		return "", err
	}
	defer c.Close()
	body, err := io.ReadAll(c)
	return string(body), err
}

// plugin is a fake CNI plugin. Its ADD command blocks until the file "go" exists, and its DEL command fails while the
// file "stuck" exists.
const plugin = `#!/bin/sh
echo "$CNI_COMMAND" >> %[1]s/calls
[ "$CNI_COMMAND" = DEL ] && { [ ! -e %[1]s/stuck ]; exit; }
until [ -e %[1]s/go ]; do sleep 0.02; done
echo '{"cniVersion":"1.0.0","ips":[{"address":"10.66.0.5/24"}],"dns":{"nameservers":["10.66.0.1"]}}'
`

func TestTasksInContainerNetworks_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	other := isolatetest.NewOtherHost(t)
	dir := t.TempDir()
	for name, text := range map[string]string{
		"plugged.conf": `{"name":"plugged","type":"slow","cniVersion":"1.0.0"}`, "slow": fmt.Sprintf(plugin, dir),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	c := e2e.StartClusterWith(t, testbed.Config{Resources: "cpus:8;mem:4096;disk:4096;ports:[31000-31099]", Args: []string{
		"--network-cni-config-dir", dir, "--network-cni-plugins-dir", dir,
		"--enforce-container-ports", "--container-ports-watch-interval", "200ms",
	}})
	d := c.Nodes[0]
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	t.Run("a mapped port is reachable from everywhere", func(t *testing.T) { mappedPort(t, d, f, other) })
	t.Run("a pod has a network, and its tasks may have their own", func(t *testing.T) { podNetworks(t, d, f) })
	t.Run("a daemon crash during a plugin call leaves nothing behind", func(t *testing.T) { f = killedInTheMiddle(t, c, f, dir) })
	t.Run("a task that listens on an unallocated port is killed", func(t *testing.T) { strayListener(t, d, f) })
	t.Run("a network that cannot be removed keeps its ports and is reported", func(t *testing.T) { stuckNetwork(t, d, f, dir) })
	for _, id := range []string{"web", "plugged"} {
		if err := f.Session.Kill(t.Context(), &mesos.TaskID{Value: &id}, nil); err != nil {
			t.Fatal(err)
		}
	}
	f.AwaitTerminal("web", "plugged")
	e2e.Await(t, "all resources to be cleaned up", func() bool {
		left, err := os.ReadDir(filepath.Join(d.Dir, "networks"))
		mounts, _ := os.ReadFile("/proc/self/mounts")
		devices, _ := net.Interfaces()
		// Only the loopback device and the link to the other host may remain.
		return err == nil && len(left) == 0 && !strings.Contains(string(mounts), d.Dir) && len(devices) == 2
	})
}

func mappedPort(t *testing.T, d *e2e.Node, f *e2e.Framework, other isolatetest.OtherHost) {
	f.RunTask("web", serverCommand(80, "web"), withPorts(31000, 31000), e2e.InNetworks(&mesos.NetworkInfo{
		Name:         new("muster"),
		PortMappings: []*mesos.NetworkInfo_PortMapping{{HostPort: proto.Uint32(31000), ContainerPort: proto.Uint32(80)}},
	}))
	d.AwaitSandboxFile(f.ID(), "web", "stdout", "serving")
	infos := f.Status("web").GetContainerStatus().GetNetworkInfos()
	if len(infos) != 1 || infos[0].GetName() != "muster" || len(infos[0].GetIpAddresses()) != 1 {
		t.Fatalf("unexpected networks in the status: %v", infos)
	}
	address := infos[0].GetIpAddresses()[0].GetIpAddress()
	for _, at := range []string{"127.0.0.1:31000", "10.9.0.1:31000", address + ":80"} {
		if got, err := fetchReply(at); err != nil || !strings.HasPrefix(got, "web to ") {
			t.Errorf("%s: %q, %v", at, got, err)
		}
	}
	if out, errs, _ := d.Exec("", "web", "--", "hostname", "-I"); strings.TrimSpace(out) != address {
		t.Errorf("a shell in the container reports the wrong addresses %q: %s", out, errs)
	}
	err := other.Do(func() error {
		got, err := fetchReply("10.9.0.1:31000")
		if err == nil && got != "web to 10.9.0.2" {
			t.Errorf("a request from another host got response %q, want \"web to 10.9.0.2\"", got)
		}
		return err
	})
	if err != nil {
		t.Errorf("request from another host failed: %v", err)
	}
	// Another container can reach the task, but not the host's loopback listeners.
	gateway := strings.TrimSuffix(address, address[strings.LastIndex(address, "."):]) + ".1"
	f.LaunchOne("peer", clientCommand("10.9.0.1:31000", address+":80", d.API(), "127.0.0.1:5050", gateway+":5050", "10.9.0.1:5051")+"; cat /etc/hosts",
		e2e.InNetworks(&mesos.NetworkInfo{Name: new("muster")}))
	f.AwaitState(mesos.TaskState_TASK_FINISHED, "peer")
	out := d.AwaitSandboxFile(f.ID(), "peer", "stdout", "5051: ")
	if strings.Count(out, ": web to ") != 2 || strings.Count(out, ": no: ") != 4 {
		t.Errorf("another container got unexpected responses: %s", out)
	}
	state := map[string]any{}
	if err := d.GetJSON(t.Context(), "/state", &state); err != nil || !strings.Contains(fmt.Sprint(state), "ip_address:"+address) {
		t.Errorf("/state does not report %s: %v", address, err)
	}
	f.LaunchOne("second", "true", withPorts(31001, 31001), e2e.InNetworks(&mesos.NetworkInfo{
		Name:         new("muster"),
		PortMappings: []*mesos.NetworkInfo_PortMapping{{HostPort: proto.Uint32(31000), ContainerPort: proto.Uint32(80)}},
	}))
	f.AwaitState(mesos.TaskState_TASK_FAILED, "second")
	if m := f.Status("second").GetMessage(); !strings.Contains(m, "host port 31000 is not among the task's resources") {
		t.Errorf("unexpected status message %q", m)
	}
}

func podNetworks(t *testing.T, d *e2e.Node, f *e2e.Framework) {
	own := &mesos.NetworkInfo{Name: new("muster")}
	o := f.TakeOffer("")
	first, second, apart := e2e.ShellTask(o, "first", "hostname; hostname -I"), e2e.ShellTask(o, "second", "hostname; hostname -I"), e2e.ShellTask(o, "apart", "hostname; hostname -I")
	e2e.InNetworks(own)(apart)
	apart.Container.Hostname = new("apart")
	op := e2e.LaunchPodOperation(o, "pod", first, second, apart)
	op.GetLaunchGroup().Executor.Container = &mesos.ContainerInfo{
		Type: mesos.ContainerInfo_MESOS.Enum(), NetworkInfos: []*mesos.NetworkInfo{own}, Hostname: new("pod-1"),
	}
	f.ApplyOperations(o, op)
	f.AwaitState(mesos.TaskState_TASK_FINISHED, "first", "second", "apart")
	one, two, other := d.AwaitPodFile(f.ID(), "first", "stdout", "\n"), d.AwaitPodFile(f.ID(), "second", "stdout", "\n"), d.AwaitPodFile(f.ID(), "apart", "stdout", "\n")
	if !strings.HasPrefix(one, "pod-1\n1") || one != two || !strings.HasPrefix(other, "apart\n1") || strings.HasSuffix(one, strings.TrimPrefix(other, "apart")) {
		t.Errorf("wrong addresses: %q and %q in the pod, %q outside it", one, two, other)
	}
}

func killedInTheMiddle(t *testing.T, c *e2e.Cluster, f *e2e.Framework, dir string) *e2e.Framework {
	d := c.Nodes[0]
	calls := func() string { b, _ := os.ReadFile(filepath.Join(dir, "calls")); return string(b) }
	f.LaunchOne("plugged", "cat /etc/resolv.conf; sleep 1000", e2e.InNetworks(&mesos.NetworkInfo{Name: new("plugged")}))
	e2e.Await(t, "the plugin to run", func() bool { return calls() == "ADD\n" })
	d.Kill()
	if err := os.WriteFile(filepath.Join(dir, "go"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	d.MustStart()
	c.AwaitLeader()
	again := e2e.Subscribe(f.T, d, client.Protobuf, func(info *mesos.FrameworkInfo) { info.Id = f.Session.FrameworkID() })
	again.AwaitState(mesos.TaskState_TASK_RUNNING, "plugged")
	e2e.Reconcile(t, again, "web")
	if got := calls(); got != "ADD\nDEL\nADD\n" {
		t.Errorf("the CNI plugin got calls %q, want ADD, DEL, ADD", got)
	}
	for id, want := range map[string]string{"plugged": "10.66.0.5", "web": "172."} {
		infos := again.Status(id).GetContainerStatus().GetNetworkInfos()
		if len(infos) != 1 || !strings.HasPrefix(infos[0].GetIpAddresses()[0].GetIpAddress(), want) {
			t.Errorf("%s: unexpected networks in the status: %v", id, infos)
		}
	}
	d.AwaitSandboxFile(f.ID(), "plugged", "stdout", "nameserver 10.66.0.1\n")
	if got, err := fetchReply("10.9.0.1:31000"); err != nil || !strings.HasPrefix(got, "web to ") {
		t.Errorf("request after the daemon was killed: got %q, %v", got, err)
	}
	return again
}

func stuckNetwork(t *testing.T, d *e2e.Node, f *e2e.Framework, dir string) {
	stuck, id := filepath.Join(dir, "stuck"), "stuck"
	if err := os.WriteFile(stuck, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	f.RunTask(id, "sleep 1000", withPorts(31030, 31031), e2e.InNetworks(&mesos.NetworkInfo{Name: new("plugged")}))
	if err := f.Session.Kill(t.Context(), &mesos.TaskID{Value: &id}, nil); err != nil {
		t.Fatal(err)
	}
	f.AwaitTerminal(id)
	agents := func() string { return string(d.CLI("node", "list", "-o", "wide", "--api", d.API())) }
	e2e.Await(t, "the agent to report withheld resources", func() bool { return strings.Contains(agents(), "is withholding resources: container ") })
	if reported := agents(); !strings.Contains(reported, "31030-31031") || !strings.Contains(reported, "plugged") {
		t.Errorf("unexpected message: %s", reported)
	}
	if err := os.Remove(stuck); err != nil {
		t.Fatal(err)
	}
	e2e.Await(t, "the agent to release the withheld resources", func() bool { return !strings.Contains(agents(), "is withholding resources") })
}

func strayListener(t *testing.T, d *e2e.Node, f *e2e.Framework) {
	f.RunTask("honest", serverCommand(31010, "honest"), withPorts(31010, 31010))
	f.LaunchOne("stray", serverCommand(31020, "stray"), withPorts(31011, 31012))
	f.AwaitState(mesos.TaskState_TASK_FAILED, "stray")
	s := f.Status("stray")
	ranges := s.GetLimitation().GetResources()
	if s.GetReason() != mesos.TaskStatus_REASON_CONTAINER_LIMITATION || !strings.Contains(s.GetMessage(), "31020") ||
		len(ranges) != 1 || ranges[0].GetRanges().GetRange()[0].GetBegin() != 31020 {
		t.Errorf("%v", s)
	}
	if got := f.Status("honest").GetState(); got != mesos.TaskState_TASK_RUNNING {
		t.Errorf("a task that listens on its own port is %v, want TASK_RUNNING", got)
	}
	if got, err := fetchReply("127.0.0.1:31000"); err != nil || !strings.HasPrefix(got, "web to ") {
		t.Errorf("request to a task in a container network: got %q, %v", got, err)
	}
}

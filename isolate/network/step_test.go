package network_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/isolate/network"
	"muster/isolate/network/netns"
	"muster/offers/mesos"
	"muster/offers/resource"
)

func TestMain(m *testing.M) {
	if code, ok := isolatetest.RunInNetworkNamespace(); ok {
		os.Exit(code)
	}
	goleak.VerifyTestMain(m)
}

type bench struct {
	*network.Step
	t    *testing.T
	cfg  network.Config
	log  bytes.Buffer
	seen string // directory in which the plugin records its input
}

func newBench(t *testing.T) *bench {
	t.Helper()
	isolatetest.NeedRoot(t)
	dir := t.TempDir()
	b := &bench{t: t, seen: filepath.Join(dir, "seen"), cfg: network.Config{
		Dir: filepath.Join(dir, "networks"), Configs: filepath.Join(dir, "configs"), Plugins: filepath.Join(dir, "plugins"),
	}}
	for _, d := range []string{b.cfg.Configs, b.cfg.Plugins, b.seen} {
		b.must(os.Mkdir(d, 0o755))
	}
	b.Step = b.open()
	t.Cleanup(b.clean)
	return b
}

func (b *bench) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *bench) open() *network.Step {
	b.t.Helper()
	s, err := network.New(b.cfg, slog.New(slog.NewTextHandler(&b.log, nil)))
	b.must(err)
	return s
}

// clean removes all networks and fails the test if anything is left.
func (b *bench) clean() {
	ids, err := b.List()
	b.must(err)
	for _, id := range ids {
		b.must(b.Cleanup(context.Background(), id))
	}
	b.checkNoLeftovers()
}

func (b *bench) checkNoLeftovers() {
	b.t.Helper()
	mounts, err := os.ReadFile("/proc/self/mounts")
	b.must(err)
	if strings.Contains(string(mounts), b.cfg.Dir) {
		b.t.Errorf("mounts were not cleaned up: %s", mounts)
	}
	links, err := netlink.LinkList()
	b.must(err)
	for _, l := range links {
		if strings.HasPrefix(l.Attrs().Name, "muster") {
			b.t.Errorf("network device %s was not cleaned up", l.Attrs().Name)
		}
	}
	if left, err := os.ReadDir(b.cfg.Dir); err != nil || len(left) > 0 {
		b.t.Errorf("left behind: %v, %v", left, err)
	}
}

func named(names ...string) *mesos.ContainerInfo {
	c := &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum()}
	for _, n := range names {
		c.NetworkInfos = append(c.NetworkInfos, &mesos.NetworkInfo{Name: new(n)})
	}
	return c
}

func docker(mode mesos.ContainerInfo_DockerInfo_Network, parameters ...string) *mesos.ContainerInfo {
	d := &mesos.ContainerInfo_DockerInfo{Image: new("i"), Network: mode.Enum()}
	for i := 0; i+1 < len(parameters); i += 2 {
		d.Parameters = append(d.Parameters, &mesos.Parameter{Key: &parameters[i], Value: &parameters[i+1]})
	}
	return &mesos.ContainerInfo{Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: d}
}

func mapping(host, container uint32, protocol string) *mesos.NetworkInfo_PortMapping {
	return &mesos.NetworkInfo_PortMapping{HostPort: &host, ContainerPort: &container, Protocol: &protocol}
}

func (b *bench) spec(id isolate.ID, c *mesos.ContainerInfo) *isolate.Spec {
	b.t.Helper()
	set, err := resource.Parse("cpus:1;ports:[31000-31009]")
	b.must(err)
	return &isolate.Spec{ID: id, Container: c, Resources: set}
}

func (b *bench) prepare(spec *isolate.Spec) *isolate.Network {
	b.t.Helper()
	b.must(b.Prepare(b.t.Context(), spec))
	if spec.Network == nil {
		b.t.Fatal("spec.Network is nil, want a network")
	}
	return spec.Network
}

func (b *bench) file(n *isolate.Network, name string) string {
	b.t.Helper()
	body, err := os.ReadFile(n.Files[name])
	b.must(err)
	return string(body)
}

func address(n *isolate.Network) string {
	if len(n.Infos) == 0 || len(n.Infos[0].GetIpAddresses()) == 0 {
		return ""
	}
	return n.Infos[0].GetIpAddresses()[0].GetIpAddress()
}

// plugin installs a CNI plugin that records its input and then runs script.
func (b *bench) plugin(name, script string) {
	b.t.Helper()
	b.must(os.WriteFile(filepath.Join(b.cfg.Plugins, name), fmt.Appendf(nil, `#!/bin/sh
cat > %[1]s/$CNI_COMMAND-$CNI_CONTAINERID-$CNI_IFNAME
env >> %[1]s/env-$CNI_COMMAND
%[2]s
`, b.seen, script), 0o755))
}

const answer = `[ $CNI_COMMAND = DEL ] || echo '{"cniVersion":"1.0.0","ips":[{"address":"10.5.0.7/24"},{"address":"fd05::7/64"}],"dns":{"nameservers":["10.5.0.1"],"search":["five"]}}'`

func (b *bench) configure(file, text string) {
	b.t.Helper()
	b.must(os.WriteFile(filepath.Join(b.cfg.Configs, file), []byte(text), 0o644))
}

func TestHostNetworkCreatesNoNamespace(t *testing.T) {
	b := newBench(t)
	for name, c := range map[string]*mesos.ContainerInfo{
		"no container": nil, "no network": named(), "DOCKER HOST": docker(mesos.ContainerInfo_DockerInfo_HOST),
		"no name": {Type: mesos.ContainerInfo_MESOS.Enum(), NetworkInfos: []*mesos.NetworkInfo{{}}},
	} {
		spec := b.spec("c", c)
		b.must(b.Prepare(t.Context(), spec))
		if spec.Network != nil {
			t.Errorf("%s: %+v", name, spec.Network)
		}
	}
	b.checkNoLeftovers()
	// DNS and add-host parameters also apply in the host's network, as in Docker.
	spec := b.spec("c", docker(mesos.ContainerInfo_DockerInfo_HOST, "add-host", "db:10.0.0.9", "dns", "10.0.0.1"))
	b.must(b.Prepare(t.Context(), spec))
	if n := spec.Network; n == nil || n.Namespace != "" || !strings.Contains(b.file(n, "hosts"), "\n10.0.0.9 db\n") || !strings.HasPrefix(b.file(n, "resolv.conf"), "nameserver 10.0.0.1\n") {
		t.Errorf("%+v", n)
	}
	b.must(b.Cleanup(t.Context(), "c"))
	b.checkNoLeftovers()
}

func TestDockerNoneNetworkHasOnlyLoopback(t *testing.T) {
	b := newBench(t)
	n := b.prepare(b.spec("c", docker(mesos.ContainerInfo_DockerInfo_NONE)))
	b.must(netns.Do(n.Namespace, func() error {
		links, err := netlink.LinkList()
		for _, l := range links {
			if l.Attrs().Name == "eth0" || l.Attrs().Name == "lo" && l.Attrs().Flags&1 == 0 {
				t.Errorf("%+v", l.Attrs())
			}
		}
		if all, err := os.ReadFile("/proc/sys/net/ipv4/ping_group_range"); err != nil || strings.Join(strings.Fields(string(all)), " ") != "0 2147483647" {
			t.Errorf("unexpected ping_group_range: %q, %v", all, err)
		}
		return err
	}))
	if len(n.Infos) != 1 || len(n.Infos[0].IpAddresses) != 0 {
		t.Errorf("told: %v", n.Infos)
	}
}

func TestPrepareReusesExistingNetwork(t *testing.T) {
	b := newBench(t)
	c := named(network.Name)
	c.Hostname = new("web")
	spec := b.spec("one", c)
	spec.Hostname = "web"
	n := b.prepare(spec)
	inode := func() string {
		var at string
		b.must(netns.Do(n.Namespace, func() (err error) { at, err = os.Readlink("/proc/thread-self/ns/net"); return err }))
		return at
	}
	before := inode()
	if !strings.Contains(b.file(n, "hosts"), address(n)+" web\n") || b.file(n, "hostname") != "web\n" {
		t.Errorf("files %q, %q", b.file(n, "hosts"), b.file(n, "hostname"))
	}
	b.Step = b.open() // simulate a daemon restart
	again := b.spec("one", c)
	again.Hostname = "web"
	if m := b.prepare(again); address(m) != address(n) || inode() != before || again.Hostname != "web" {
		t.Errorf("a repeated Prepare() changed the network from address %s in namespace %s to %s in %s",
			address(n), before, address(m), inode())
	}
	if other := b.prepare(b.spec("two", named(network.Name))); address(other) == address(n) || !strings.HasSuffix(b.file(other, "hosts"), " two\n") {
		t.Errorf("the second container has unexpected address %s or hosts file %q",
			address(other), b.file(other, "hosts"))
	}
	for range 2 {
		b.must(b.Cleanup(t.Context(), "one"))
	}
	b.must(b.Cleanup(t.Context(), "never heard of"))
	b.must(b.Cleanup(t.Context(), "two"))
	b.checkNoLeftovers()
}

// The next daemon finds and removes whatever a crashed daemon had created.
func TestPartialNetworkIsRemoved(t *testing.T) {
	b := newBench(t)
	spec := func() *isolate.Spec {
		c := named(network.Name, "five")
		c.NetworkInfos[0].PortMappings = []*mesos.NetworkInfo_PortMapping{mapping(31000, 80, "tcp")}
		return b.spec("c", c)
	}
	b.configure("five.conf", `{"name":"five","type":"five","cniVersion":"1.0.0"}`)
	b.plugin("five", answer)
	record := filepath.Join(b.cfg.Dir, "c", "network.json")
	for name, damage := range map[string]func(){
		"only a directory":             func() { b.must(os.Remove(record)) },
		"a record that cannot be read": func() { b.must(os.WriteFile(record, []byte("{"), 0o600)) },
		"no namespace":                 func() { b.must(netns.Release(filepath.Join(b.cfg.Dir, "c", "ns"))) },
		"not done":                     func() { b.edit(record, "Done", false) },
		"from an earlier boot":         func() { b.edit(record, "Boot", "another") },
	} {
		b.prepare(spec())
		damage()
		b.Step = b.open()
		if ids, err := b.List(); err != nil || len(ids) != 1 {
			t.Errorf("%s: listed: %v, %v", name, ids, err)
		}
		if n := b.prepare(spec()); address(n) == "" || !netns.Mounted(n.Namespace) {
			t.Errorf("%s: the network was not recreated", name)
		}
		damage()
		b.Step = b.open()
		b.must(b.Cleanup(t.Context(), "c"))
		b.checkNoLeftovers()
	}
}

func TestRestartAfterRebootKeepsAddress(t *testing.T) {
	b := newBench(t)
	want := address(b.prepare(b.spec("c", named(network.Name))))
	b.prepare(b.spec("later", named(network.Name)))
	b.must(netns.Release(filepath.Join(b.cfg.Dir, "c", "ns")))
	b.edit(filepath.Join(b.cfg.Dir, "c", "network.json"), "Boot", "another")
	b.Step = b.open()
	spec := b.spec("c", named(network.Name))
	spec.Restart = true
	if n := b.prepare(spec); address(n) != want || !netns.Mounted(n.Namespace) {
		t.Errorf("got address %s, want %s in a new namespace", address(n), want)
	}
}

func (b *bench) edit(file, key string, value any) {
	b.t.Helper()
	body, err := os.ReadFile(file)
	b.must(err)
	var m map[string]any
	b.must(json.Unmarshal(body, &m))
	m[key] = value
	body, err = json.Marshal(m)
	b.must(err)
	b.must(os.WriteFile(file, body, 0o600))
}

func TestNestedContainersShareTheirParentsNetwork(t *testing.T) {
	b := newBench(t)
	n := b.prepare(b.spec("p", named(network.Name)))
	nest := func(id, parent isolate.ID, c *mesos.ContainerInfo) *isolate.Spec {
		s := b.spec(id, c)
		s.Parent = parent
		return s
	}
	for _, s := range []*isolate.Spec{nest("p.a", "p", nil), nest("p.a.b", "p.a", named())} {
		if m := b.prepare(s); m.Namespace != n.Namespace || address(m) != address(n) || s.Hostname != "" {
			t.Errorf("%s: %+v, %s", s.ID, m, s.Hostname)
		}
	}
	if m := b.prepare(nest("p.c", "p", named(network.Name))); m.Namespace == n.Namespace || address(m) == address(n) {
		t.Errorf("a nested container did not get its own network: %+v", m)
	}
	b.must(b.Cleanup(t.Context(), "p.a"))
	if !netns.Mounted(n.Namespace) {
		t.Error("removing a nested container also removed its parent's network namespace")
	}
	debug := nest("check", "p", nil)
	debug.Debug = true
	for _, s := range []*isolate.Spec{nest("q.a", "q", nil), debug} { // container q uses the host's network
		b.must(b.Prepare(t.Context(), s))
		if s.Network != nil || s.Hostname != "" {
			t.Errorf("%s: %+v, %s", s.ID, s.Network, s.Hostname)
		}
	}
}

func TestInvalidNetworkRequestsWrapErrStart(t *testing.T) {
	b := newBench(t)
	b.configure("five.conf", `{"name":"five","type":"five"}`)
	b.configure("bad.conf", `{"type":"x"}`)
	mapped := func(m ...*mesos.NetworkInfo_PortMapping) *mesos.ContainerInfo {
		c := named(network.Name)
		c.NetworkInfos[0].PortMappings = m
		return c
	}
	host := docker(mesos.ContainerInfo_DockerInfo_HOST)
	host.Docker.PortMappings = []*mesos.ContainerInfo_DockerInfo_PortMapping{{HostPort: proto.Uint32(31000), ContainerPort: proto.Uint32(80)}}
	for want, c := range map[string]*mesos.ContainerInfo{
		`"nosuch": ` + b.cfg.Configs + ` has ["five"], and cannot be read: bad.conf: name: missing`: named("nosuch"),
		`network "muster" is joined twice`:                        named(network.Name, network.Name),
		"host port 80 is not among the task's resources":          mapped(mapping(80, 80, "tcp")),
		`port_mappings[0]: protocol "sctp"`:                       mapped(mapping(31000, 80, "sctp")),
		"container_port 70000 is not a valid port":                mapped(mapping(31000, 70000, "tcp")),
		"31000/tcp is mapped twice":                               mapped(mapping(31000, 80, "tcp"), mapping(31000, 81, "TCP")),
		"need docker network BRIDGE or USER, not HOST":            host,
		"docker network USER requires exactly one entry":          docker(mesos.ContainerInfo_DockerInfo_USER),
		`docker parameter dns: "nameserver" is not an IP address`: docker(mesos.ContainerInfo_DockerInfo_BRIDGE, "dns", "nameserver"),
		`docker parameter add-host: "x" is not name:address`:      docker(mesos.ContainerInfo_DockerInfo_BRIDGE, "add-host", "x"),
		"network-alias is not supported":                          docker(mesos.ContainerInfo_DockerInfo_BRIDGE, "network-alias", "x"),
	} {
		err := b.Prepare(t.Context(), b.spec("c", c))
		if !errors.Is(err, isolate.ErrStart) || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	b.cfg.PortWait = time.Millisecond
	b.Step = b.open()
	nameless := mapped(mapping(31000, 80, "tcp"))
	nameless.NetworkInfos[0].Name = nil // selects the built-in network
	b.prepare(b.spec("first", nameless))
	if err := b.Prepare(t.Context(), b.spec("second", mapped(mapping(31000, 80, "tcp")))); !errors.Is(err, isolate.ErrStart) || !strings.Contains(err.Error(), "31000/tcp is already mapped to container first") {
		t.Errorf("mapping a port twice: got %v, want an error", err)
	}
	b.must(b.Cleanup(t.Context(), "first"))
	b.checkNoLeftovers()
}

// A port is offered again as soon as its task exits, and a framework may launch the next task immediately.
func TestPrepareWaitsForPortOfExitedContainer(t *testing.T) {
	b := newBench(t)
	c := named(network.Name)
	c.NetworkInfos[0].PortMappings = []*mesos.NetworkInfo_PortMapping{mapping(31000, 80, "tcp")}
	b.prepare(b.spec("old", c))
	removed := make(chan error)
	time.AfterFunc(100*time.Millisecond, func() { removed <- b.Cleanup(context.Background(), "old") })
	err := b.Prepare(t.Context(), b.spec("new", c))
	b.must(<-removed)
	b.must(err)
}

func TestPluginsReceiveMesosMetadata(t *testing.T) {
	b := newBench(t)
	b.configure("a.conf", `{"name":"five","type":"five","cniVersion":"1.0.0","args":{"other":1}}`)
	b.configure("b.conflist", `{"name":"list","cniVersion":"1.0.0","plugins":[{"type":"five"},{"type":"map","capabilities":{"portMappings":true}}]}`)
	b.plugin("five", answer)
	b.plugin("map", answer)
	c := named("five", "list")
	c.NetworkInfos[0].Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new("app"), Value: new("web")}}}
	c.NetworkInfos[1].PortMappings = []*mesos.NetworkInfo_PortMapping{mapping(8080, 80, "tcp")}
	n := b.prepare(b.spec("c", c))
	if len(n.Infos) != 2 || address(n) != "10.5.0.7" || n.Infos[0].GetIpAddresses()[1].GetProtocol() != mesos.NetworkInfo_IPv6 ||
		n.Infos[0].GetLabels().GetLabels()[0].GetValue() != "web" {
		t.Errorf("told: %v", n.Infos)
	}
	if got := b.file(n, "resolv.conf"); got != "nameserver 10.5.0.1\nnameserver 10.5.0.1\nsearch five five\n" {
		t.Errorf("unexpected resolv.conf: %q", got)
	}
	var reported struct {
		Args map[string]json.RawMessage
	}
	body, err := os.ReadFile(filepath.Join(b.seen, "ADD-c-eth0"))
	b.must(err)
	b.must(json.Unmarshal(body, &reported))
	if want := `{"network_info":{"labels":{"labels":[{"key":"app","value":"web"}]},"name":"five"}}`; string(reported.Args["org.apache.mesos"]) != want || string(reported.Args["other"]) != "1" {
		t.Errorf("args %s, want %s", reported.Args, want)
	}
	body, err = os.ReadFile(filepath.Join(b.seen, "ADD-c-eth1"))
	b.must(err)
	if want := `"portMappings":[{"hostPort":8080,"containerPort":80,"protocol":"tcp"}]`; !strings.Contains(string(body), want) {
		t.Errorf("the plugin received %s, want %s", body, want)
	}
	env, err := os.ReadFile(filepath.Join(b.seen, "env-ADD"))
	b.must(err)
	for _, want := range []string{"CNI_NETNS=" + n.Namespace, "CNI_PATH=" + b.cfg.Plugins, "CNI_CONTAINERID=c"} {
		if !strings.Contains(string(env), want) {
			t.Errorf("did not find %s in %s", want, env)
		}
	}
	// The CNI DEL command gets the same configuration as ADD did, even if the configuration file has been removed.
	b.must(os.Remove(filepath.Join(b.cfg.Configs, "a.conf")))
	b.cfg.Configs, b.cfg.Plugins = "", ""
	b.Step = b.open()
	b.must(b.Cleanup(t.Context(), "c"))
	body, err = os.ReadFile(filepath.Join(b.seen, "DEL-c-eth0"))
	b.must(err)
	if !strings.Contains(string(body), `"network_info"`) || !strings.Contains(string(body), `"prevResult"`) {
		t.Errorf("the CNI DEL call received %s, want network_info and prevResult in it", body)
	}
}

func TestPluginErrorsNameTheNetwork(t *testing.T) {
	b := newBench(t)
	b.configure("a.conf", `{"name":"five","type":"five","cniVersion":"1.0.0"}`)
	err := b.Prepare(t.Context(), b.spec("c", named("five")))
	if err == nil || !strings.Contains(err.Error(), `"five"`) {
		t.Errorf("missing plugin: got %v, want an error that names it", err)
	}
	b.plugin("five", `[ $CNI_COMMAND = DEL ] && exit 0; echo '{"cniVersion":"1.0.0","code":100,"msg":"out of addresses"}'; exit 1`)
	if err := b.Cleanup(t.Context(), "c"); err != nil {
		t.Error(err)
	}
	err = b.Prepare(t.Context(), b.spec("c", named("five")))
	if err == nil || !strings.Contains(err.Error(), `CNI network "five": plugin type="five"`) || !strings.Contains(err.Error(), "out of addresses") {
		t.Errorf("failing plugin: got %v, want the plugin's error", err)
	}
	b.checkNoLeftovers()
	b.plugin("five", answer) // fix the plugin without restarting the daemon
	b.prepare(b.spec("c", named("five")))
}

func TestNameServers(t *testing.T) {
	b := newBench(t)
	b.cfg.DNS = `{"mesos":[{"network_mode":"CNI","dns":{"nameservers":["8.8.8.8"],"domain":"d","options":["ndots:2"]}},` +
		`{"network_mode":"CNI","network_name":"other","dns":{"nameservers":["9.9.9.9"]}}],` +
		`"docker":[{"network_mode":"BRIDGE","dns":{"nameservers":["7.7.7.7"],"search":["s"]}}]}`
	b.Step = b.open()
	for name, c := range map[string]struct {
		container *mesos.ContainerInfo
		want      string
	}{
		"any":       {named(network.Name), "nameserver 8.8.8.8\ndomain d\noptions ndots:2\n"},
		"docker":    {docker(mesos.ContainerInfo_DockerInfo_BRIDGE), "nameserver 7.7.7.7\nsearch s\n"},
		"parameter": {docker(mesos.ContainerInfo_DockerInfo_BRIDGE, "dns", "1.1.1.1", "dns-opt", "rotate"), "nameserver 1.1.1.1\nsearch s\noptions rotate\n"},
	} {
		n := b.prepare(b.spec("c", c.container))
		if got := b.file(n, "resolv.conf"); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
		b.must(b.Cleanup(t.Context(), "c"))
	}
}

func TestHostsCanBeAdded(t *testing.T) {
	b := newBench(t)
	n := b.prepare(b.spec("c", docker(mesos.ContainerInfo_DockerInfo_BRIDGE, "add-host", "db:10.1.2.3", "add-host", "six:[fd00::1]")))
	if got := b.file(n, "hosts"); !strings.HasSuffix(got, "10.1.2.3 db\nfd00::1 six\n") {
		t.Errorf("hosts %q", got)
	}
	n = b.prepare(b.spec("d", docker(mesos.ContainerInfo_DockerInfo_BRIDGE, "add-host", "host.docker.internal:host-gateway")))
	gateway := netip.PrefixFrom(netip.MustParseAddr(address(n)), 20).Masked().Addr().Next()
	if got, want := b.file(n, "hosts"), fmt.Sprintf("\n%v host.docker.internal\n", gateway); !strings.HasSuffix(got, want) {
		t.Errorf("hosts %q, want %q", got, want)
	}
	n = b.prepare(b.spec("e", docker(mesos.ContainerInfo_DockerInfo_HOST, "add-host", "host.docker.internal=host-gateway")))
	if got := b.file(n, "hosts"); !strings.HasSuffix(got, "\n127.0.0.1 host.docker.internal\n") {
		t.Errorf("unexpected hosts file in the host network: %q", got)
	}
}

func TestSettingsAreChecked(t *testing.T) {
	dir := t.TempDir()
	for want, c := range map[string]network.Config{
		"container_subnet":         {Subnet: "10.0.0.1/8"},
		"must be set together":     {Configs: dir},
		"network_cni_config_dir":   {Configs: filepath.Join(dir, "none"), Plugins: dir},
		"network_cni_plugins_dir":  {Configs: dir, Plugins: filepath.Join(dir, "none")},
		`network_mode "HOST" must`: {DNS: `{"mesos":[{"network_mode":"HOST"}]}`},
		"unknown field":            {DNS: `{"mesoss":[]}`},
		`nameserver "x"`:           {DNS: `{"mesos":[{"network_mode":"CNI","dns":{"nameservers":["x"]}}]}`},
		"duplicate entry":          {DNS: `{"docker":[{"network_mode":"BRIDGE"},{"network_mode":"BRIDGE"}]}`},
	} {
		c.Dir = dir
		if err := c.Check(); !errors.Is(err, network.ErrConfig) || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", c, err, want)
		}
	}
	if err := (network.Config{Dir: dir, Subnet: "10.0.0.0/16"}).Check(); err != nil {
		t.Error(err)
	}
}

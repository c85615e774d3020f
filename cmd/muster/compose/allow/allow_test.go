package allow

import (
	"strings"
	"testing"

	"muster/node/fleet/profile"
)

func nodeWith(name, source, key, value string) *Node {
	return &Node{Report: profile.Report{Node: name, Settings: []profile.Setting{{Key: key, Value: value, Source: source}}}}
}

func TestSettingsAreExtended(t *testing.T) {
	const fuse = `{"allowed_devices":[{"device":{"path":"/dev/fuse"}}`
	for _, c := range [][4]string{ // setting, value, need, result
		{HostPaths, "", "/a", "/a"},
		{HostPaths, "/", "/a", ""},
		{HostPaths, "/x, /a:ro", "/a/b:ro", ""},
		{HostPaths, "/a:ro", "/a", "/a:ro,/a"},
		{HostPaths, "/a", "/ab", "/a,/ab"},
		{Capabilities, "", "BPF", strings.Join(DefaultCapabilities, ",") + ",BPF"},
		{Capabilities, `{"capabilities":["KILL"]}`, "BPF", "KILL,BPF"},
		{Capabilities, "", "NET_RAW", strings.Join(DefaultCapabilities, ",")},
		{Capabilities, "cap_bpf", "BPF", ""},
		{Capabilities, "all", "BPF", ""},
		{Privileged, "false", "true", "true"},
		{Devices, fuse + "]}", "/dev/fuse", ""},
		{Devices, fuse + "]}", "/dev/a", fuse + `,{"device":{"path":"/dev/a"},"access":{"read":true,"write":true}}]}`},
	} {
		if got := nodeWith("n", "", c[0], c[1]).extended(Need{c[0], c[2]}); got != c[3] {
			t.Errorf("%q: got %q", c, got)
		}
	}
}

func TestInstructionsKeepNodesApartAndTakePrecedence(t *testing.T) {
	nodes := []*Node{
		nodeWith("a", "profile x", Capabilities, "KILL"), nodeWith("b c", "saved flag", Capabilities, "KILL"),
		nodeWith("d", "profile y", Capabilities, "SYS_ADMIN"), nodeWith("e", "file", Capabilities, "none"),
	}
	for _, n := range nodes {
		n.Add([]Need{{Capabilities, "BPF"}})
	}
	const want = "muster node settings set y.compose-001 --create-only --node a --node 'b c' " +
		"bounding_capabilities=KILL,BPF && " +
		"muster node settings set y.compose-002 --create-only --node d bounding_capabilities=SYS_ADMIN,BPF\n" +
		`# on "e", set bounding_capabilities=BPF in the daemon's own configuration, and restart it`
	if got := strings.Join(Instructions(nodes, []profile.Profile{{Name: "y"}, {Name: "x"}}), "\n"); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestDeviceSettingSuitsTheNodesRelease(t *testing.T) {
	needs := []Need{{HostDevices, "/dev/a"}}
	for want, devices := range map[string]map[string]bool{HostDevices: {"/dev/a": false}, Devices: nil} {
		n := &Node{Report: profile.Report{Devices: devices}}
		if n.Add(needs); len(n.changes) != 1 || nodeWith("n", "", want, n.changes[want]).Lacks(needs) {
			t.Errorf("got %v, want a sufficient value for %s", n.changes, want)
		}
	}
}

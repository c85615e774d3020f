package allow

import (
	"strings"
	"testing"

	"muster/node/fleet/profile"
)

func nodeWith(name, source, key, value string) *Node {
	return &Node{Node: name, Settings: []profile.Setting{{Key: key, Value: value, Source: source}}}
}

func TestSettingsAreExtended(t *testing.T) {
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
		{HostDevices, "/dev/fuse", "/dev/a", "/dev/fuse,/dev/a"},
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

func TestMesosSettingAllowsDevicesToo(t *testing.T) {
	n := nodeWith("n", "", Devices, `{"allowed_devices":[{"device":{"path":"/dev/fuse"}}]}`)
	for path, want := range map[string]bool{"/dev/fuse": false, "/dev/a": true} {
		if got := n.Lacks([]Need{{HostDevices, path}}); got != want {
			t.Errorf("%s: got %t, want %t", path, got, want)
		}
	}
}

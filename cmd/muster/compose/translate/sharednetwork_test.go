package translate

import (
	"strings"
	"testing"
)

func TestServiceJoinsNetworkOfAnother(t *testing.T) {
	for keys, want := range map[[2]string][]string{ // of the owner, and of the other service
		{"", ""}:                   {"network-of=my-vpn", "network-shared=true", "colocated 2", "!warning"},
		{"", "profiles: [x]"}:      {"network-shared=true"},
		{"", "ports: [80]"}:        {"error services.app.ports: conflicts"},
		{"network_mode: host", ""}: {"!network-of", "!mode:container", "colocated 2"},

		{"", "x-muster: {allowFrom: [/a]}"}:    {"allowFrom: conflicts"},
		{"deploy: {mode: global}", ""}:         {"must be global"},
		{"deploy: {mode: replicated-job}", ""}: {"long-running"},
	} {
		file := "services: {my_vpn: {image: a, " + keys[0] + `}, app: {image: a, network_mode: "service:my_vpn", ` +
			keys[1] + "}}"
		expect(t, file, describe(t, file, nil), want)
	}
}

func TestGlobalSidecarUsesThePoolsOfItsNetwork(t *testing.T) {
	got := describe(t, `{services: {
		vpn: {image: a, deploy: {mode: global}, x-muster: {pools: [shops]}},
		app: {image: a, deploy: {mode: global}, network_mode: "service:vpn"}}}`, nil)
	if strings.Count(got, "pools:[shops]") != 2 {
		t.Errorf("want both services in the pool:\n%s", got)
	}
}

func TestExternalNetworkIsInTheParentGroup(t *testing.T) {
	loaded, err := load("{services: {a: {image: a, networks: [proxy_default]}}, networks: {proxy_default: {external: true}}}")
	if err != nil {
		t.Fatal(err)
	}
	in := input(loaded)
	in.Parent = "/team"
	p, err := Translate(in)
	expect(t, "networks", describeResult(t, p, err), []string{"networks:team/proxy_default"})
}

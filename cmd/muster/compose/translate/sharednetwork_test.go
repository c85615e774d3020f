package translate

import "testing"

func TestServiceJoinsNetworkOfAnother(t *testing.T) {
	for keys, want := range map[[3]string][]string{ // of the owner, the other service, and the edition
		{"", "", "2"}:                   {"network-of=my-vpn", "network-shared=true", "colocated 2", "!warning"},
		{"", "", "1"}:                   {"needs edition 2"},
		{"", "profiles: [x]", "2"}:      {"network-shared=true"},
		{"", "ports: [80]", "2"}:        {"error services.app.ports: conflicts"},
		{"network_mode: host", "", "2"}: {"!network-of", "!mode:container", "colocated 2"},

		{"", "x-muster: {allowFrom: [/a]}", "2"}:    {"allowFrom: conflicts"},
		{"deploy: {mode: global}", "", "2"}:         {"must be global"},
		{"deploy: {mode: replicated-job}", "", "2"}: {"long-running"},
	} {
		file := "services: {my_vpn: {image: a, " + keys[0] + `}, app: {image: a, network_mode: "service:my_vpn", ` +
			keys[1] + "}}\nx-muster: {edition: " + keys[2] + "}"
		expect(t, file, describe(t, file, nil), want)
	}
}

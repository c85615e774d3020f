package translate

import (
	"fmt"
	"strings"
	"testing"

	"muster/node/netmap"
)

func TestNetworksBecomeLabels(t *testing.T) {
	networks := "\nnetworks: {x: {}, in: {internal: true}, proxy: {external: true}, comma: {name: 'a,b'}, " +
		"long: {name: " + strings.Repeat("n", 3000) + "}}"
	for keys, want := range map[string][]string{
		`networks: [x, proxy]`:                 {"networks:proxy,my_shop_x", "networks:my_shop_default", "!warning"},
		`networks: [in]`:                       {"muster.compose.internal:true", "!warning"},
		`networks: [in, x]`:                    {"!muster.compose.internal"},
		`networks: [in], ports: ["80:80"]`:     {"warning services.a.ports", "!publish:"},
		`networks: [in], ports: ["80"]`:        {"warning services.a.ports", "!hostPort"},
		`networks: [in, x], ports: ["80:80"]`:  {"publish:", "!warning"},
		`networks: [comma]`:                    {"error networks.comma.name"},
		`networks: [long]`:                     {"error services.a.networks"},
		`network_mode: none, ports: ["80:80"]`: {"muster.compose.networks:none", "!publish", "note services.a.ports"},
		`dns: [192.0.2.1, 192.0.2.2]`:          {"muster.compose.dns:192.0.2.1,192.0.2.2", "!key:dns,", "!warning"},
		`network_mode: bridge`:                 {"networks:my_shop_docker0", "networks:my_shop_default", "!warning"},
		`network_mode: default`:                {"networks:my_shop_docker0", "networks:my_shop_default"},
		`dns: [b]`:                             {"error services.a.dns"},
		`dns: [192.0.2.1], network_mode: host`: {"key:dns,value:192.0.2.1", "!warning"},

		`networks: {x: {ipv4_address: 192.0.2.1}}`: {"addresses:my_shop_x=192.0.2.1", "has another address"},
		`networks: {x: {ipv4_address: "::1"}}`:     {"error services.a.networks.x.ipv4_address"},
	} {
		expect(t, keys, describe(t, "services: {b: {image: i}, a: {image: i, "+keys+"}}"+networks, nil), want)
	}
}

func TestNewNetworkDoesNotRestartServiceWithOwnNameServers(t *testing.T) {
	const plain = "services: {a: {image: i, dns: 192.0.2.1}}"
	expect(t, plain, describe(t, plain, nil), []string{"!muster.compose.networks", "!muster.compose.dns", "key:dns,"})
	const shared = plain + "\nnetworks: {default: {name: proxy}}"
	expect(t, shared, describe(t, shared, nil), []string{"muster.compose.dns", "!key:dns,"})
	expect(t, shared, describe(t, shared, map[string]Deployed{"/my-shop/a": {}}), []string{"key:dns,"})
}

func TestNetworksBeyondTheLimitAreRejected(t *testing.T) {
	networks := "networks: {last: {}"
	for i := range netmap.MaxNetworks {
		networks += fmt.Sprintf(", n%d: {}", i)
	}
	file := "services: {a: {image: i, " + networks + "}}}\n" + networks + "}"
	expect(t, "too many", describe(t, file, nil), []string{"error services.a.networks"})
}

func TestExternalNetworkIsInternalIfTheClusterKnowsItAsSuch(t *testing.T) {
	for network, want := range map[string]string{
		"{external: true, name: shared}": "muster.compose.internal:true",
		"{external: true, name: other}":  "!muster.compose.internal",
		"{name: shared}":                 "!muster.compose.internal",
	} {
		loaded, err := load("services: {a: {image: i, networks: [n]}}\nnetworks: {n: " + network + "}")
		if err != nil {
			t.Fatal(err)
		}
		in := input(loaded)
		in.InternalNetworks = map[string]bool{"shared": true}
		p, err := Translate(in)
		expect(t, network, describeResult(t, p, err), []string{want})
	}
}

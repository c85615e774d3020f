package translate

import (
	"testing"

	"muster/node/frameworks/definition"
)

const (
	globalTill  = `image: a, deploy: {mode: global}, ports: ["127.0.0.1:8080:80"], healthcheck: {test: [CMD, a]}`
	salesVolume = `, volumes: ["sales:/data"]`
)

func tillFile(keys string) string {
	return "{volumes: {sales: {}}, services: {till: {" + keys + "}}}"
}

func TestNewGlobalServiceKeepsItsClientsOnTheirNode(t *testing.T) {
	const local, open, ownPort = "locality:node", "failOpen", "nodes:instances"
	const till, pinned = globalTill + salesVolume, "{mode: global, placement: {constraints: [node.hostname == a]}}"
	for _, c := range [][]string{ // the keys, and then the expected texts
		{till, local, "!" + open, "warning services.till: each node has its own data"},
		{globalTill + `, volumes: ["sales:/data:ro"]`, local},
		{globalTill + `, volumes: ["/srv/sales:/data"]`, local},
		{globalTill + `, volumes: ["/srv/prices:/data:ro"]`, "!locality", ownPort},
		{globalTill, "!locality", ownPort, open, "!warning"},
		{globalTill + `, x-muster: {locality: site}`, "locality:site", "!" + ownPort, open},
		{till + `, x-muster: {locality: site}`, "locality:site", "!" + open, "!warning"},
		{till + `, x-muster: {locality: null}`, "!locality", "!" + ownPort, open},
		{till + `, x-muster: {failOpen: true}`, local, open},
		{till + `, x-muster: {locality: cluster}`, "locality:cluster", "!" + ownPort},
		{`image: a, ports: ["127.0.0.1:8080:80"]` + salesVolume, "!locality", "!" + ownPort},
		{`image: a, deploy: {mode: global}, ports: ["8080:80"]`, "!" + ownPort},
		{`image: a, deploy: ` + pinned + salesVolume, "!locality"},
	} {
		expect(t, c[0], describe(t, tillFile(c[0]), nil), append(c[1:], "!error"))
	}
}

func TestSidecarWithAVolumeKeepsTheClientsOfItsNetworkLocal(t *testing.T) {
	file := `{volumes: {sales: {}}, services: {vpn: {` + globalTill + `},
		till: {image: a, deploy: {mode: global}, network_mode: "service:vpn"` + salesVolume + `}}}`
	if vpn := firstService(t, file, nil); vpn.ID != "/my-shop/vpn" || vpn.Locality != "node" {
		t.Errorf("%s has the locality %q, want node", vpn.ID, vpn.Locality)
	}
}

// firstUnit translates a file. deployed may be nil.
func firstUnit(t *testing.T, file string, deployed *definition.App) *Unit {
	t.Helper()
	loaded, err := load(file)
	if err != nil {
		t.Fatal(err)
	}
	in := input(loaded)
	if deployed != nil {
		in.Deployed = map[string]Deployed{deployed.ID: {Labels: deployed.Labels}}
	}
	p, err := Translate(in)
	if err != nil {
		t.Fatal(err)
	}
	return p.Units[0]
}

// firstService returns the result of firstUnit as the cluster would store it.
func firstService(t *testing.T, file string, deployed *definition.App) *definition.App {
	t.Helper()
	a, err := parseService(firstUnit(t, file, deployed).Definition)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func TestDeployedServiceGetsTheLocalityOfANewOne(t *testing.T) {
	const warning = "each node has its own data"
	for local, want := range map[bool]string{false: warning, true: "!" + warning} {
		got := describe(t, tillFile(globalTill+salesVolume), map[string]Deployed{"/my-shop/till": {Local: local}})
		expect(t, want, got, []string{"locality:node", "!failOpen", want})
	}
}

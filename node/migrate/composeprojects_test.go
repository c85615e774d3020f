package migrate

import (
	"encoding/json"
	"fmt"
	"reflect"
	"testing"

	"muster/node/frameworks/definition"
	"muster/offers/registry"
)

const (
	composeOfEdition1 = `{"id": "/shop/dns", "unknown": 9007199254740993, "labels": {"muster.compose.project": "shop"},
		"publish": [{"port": 53, "protocol": "udp"}, {"port": 5353, "targetPort": 53, "unknown": 1}]}`
	composePinned = `{"id": "/shop/dns", "unknown": 9007199254740993,
		"labels": {"muster.compose.project": "shop", "muster.compose.endpoint-mode": "vip"},
		"publish": [{"port": 5353, "targetPort": 53, "unknown": 1}]}`
)

func TestComposeServiceKeepsItsVirtualIPAndItsClosedDNSPort(t *testing.T) {
	for key, record := range map[string]string{
		"service/shop/dns":      `{"app": %[1]s, "active": %[1]s, "delay": 1}`,
		"version/2025/shop/dns": `%s`,
		"deployment/1":          `{"id": "1", "previous": {"/shop/dns": %s, "/shop/new": null}}`,
		"past/2025":             `{"previous": {"/shop/dns": %s}}`,
	} {
		s := stateWith(t, put("services", key, fmt.Appendf(nil, record, composeOfEdition1)))
		changed := pinComposeNetworking(s)
		if len(changed) != 1 {
			t.Fatalf("%s: got the changes %v", key, changed)
		}
		var got, want any
		if err := json.Unmarshal(changed[0].GetValue(), &got); err != nil {
			t.Fatal(err)
		}
		if err := json.Unmarshal(fmt.Appendf(nil, record, composePinned), &want); err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %s", key, changed[0].GetValue())
		}
		if again := pinComposeNetworking(stateWith(t, changed...)); len(again) > 0 {
			t.Errorf("%s: a second migration changes %v", key, again)
		}
	}
}

func TestPinnedComposeServiceKeepsItsContainers(t *testing.T) {
	s := stateWith(t, put("services", "service/shop/dns", []byte(`{"app": `+composeOfEdition1+`, "same": true}`)))
	migrateState(t, s)
	var before definition.App
	var after struct{ App *definition.App }
	if err := json.Unmarshal([]byte(composeOfEdition1), &before); err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(s.Entry("services", "service/shop/dns"), &after); err != nil {
		t.Fatal(err)
	}
	if before.Equal(after.App) {
		t.Fatal("the definition was not migrated")
	}
	if !before.SameRunSpec(after.App) || before.ContainerDigest() != after.App.ContainerDigest() {
		t.Errorf("the definition %+v needs new containers", after.App)
	}
}

func TestOtherServicesGetNoComposeLabel(t *testing.T) {
	var entries []*registry.Entry
	for key, record := range map[string]string{
		"service/plain":   `{"app": {"labels": {}, "publish": [{"port": 53}]}}`,
		"service/damaged": `{"app": {"labels": {"muster.compose.project": "shop"`,
		"service/current": `{"app": {"labels": {"muster.compose.project": "shop", "muster.compose.edition": "2"},
			"publish": [{"port": 53}]}}`,
	} {
		entries = append(entries, put("services", key, []byte(record)))
	}
	if changed := pinComposeNetworking(stateWith(t, entries...)); len(changed) > 0 {
		t.Errorf("got the changes %v", changed)
	}
}

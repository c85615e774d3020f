package config

import (
	"slices"
	"strings"
	"testing"
)

func TestStorableSettingsExistAndAreNotPaths(t *testing.T) {
	for _, key := range slices.Concat(storable, taskPrivileges) {
		if s, err := findSetting(key); err != nil || s.Kind == "file" || s.Kind == "dir" {
			t.Errorf("%s: kind %q, %v", key, s.Kind, err)
		}
	}
}

func TestInvalidStoredValuesAreRejected(t *testing.T) {
	const disk = `[{"name":"disk","type":"SCALAR","scalar":{"value":1},"disk":{"source":{"type":"PATH","path":{"root":"/d"}}}}]`
	for pair, want := range map[string]string{
		"zoen=a": "unknown setting", "gc_delay=soon": `"soon"`, "attributes=rack": "name:value", "voters=2": "odd",
		"dir=/d": "only on the node", "locked_settings=": "only on the node", "no_upgrades=false": "only on the node",
		"dns=off": "only on the node", "dns=127.0.0.2": "only on the node", "dns=lan": "IPv4 address",
		"api=10.0.0.1:5050": "only on the node", "api=0.0.0.0:6000": "only on the node", "api=": "only on the node",
		"release_keys=":      "only on the node",
		"allowed_devices=/f": "cannot refer", "privileged_roles=a//b": "privileged_roles",
		"zone= file:///f": "cannot refer", "rate_limits=f": "cannot refer", "docker_config=/f": "cannot refer",
		"docker_registry=https://m/Cache": "repository name", "docker_registry=https://u:p@m": "not a valid registry",
		"docker_registry=/d": "cannot refer", "resources=" + disk: "cannot refer",
	} {
		key, text, _ := strings.Cut(pair, "=")
		if err := ValidateStored(map[string]string{key: text}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", pair, err, want)
		}
	}
}

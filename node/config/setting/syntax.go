package setting

import (
	"slices"
	"strings"
)

// listKeys and jsonKeys repeat the tags of config.Config for the CLI, because that package builds only on Linux. A test
// in cmd/muster/settings compares them.
var (
	listKeys = map[string][]string{ // by separator
		";": {"attributes", "resources", "split_offers", "oversubscription_fixed"},
		":": {"host_path_volume_force_creation", "network_cni_plugins_dir"},
		",": {
			"locked_settings", "bootstrap", "no_proxy", "roles", "weights", "fair_sharing_excluded_resource_names",
			"host_path_volumes", "effective_capabilities", "bounding_capabilities", "privileged_roles", "host_devices",
			"nvidia_gpu_devices", "cpuset_cpus", "cpuset_mems", "insecure_registries", "ingress_trusted_proxies",
			"release_keys", "api_uids",
		},
	}
	jsonKeys = []string{
		"acls", "rate_limits", "executor_environment_variables", "default_container_info", "allowed_devices",
		"docker_config", "image_gc_config", "default_container_dns",
	}
)

// SyntaxOf returns a daemon's setting that supports only the methods Text and HasStringField.
func SyntaxOf(key string) Setting {
	s := Setting{Key: key}
	if slices.Contains(jsonKeys, key) {
		s.Kind = "json"
	}
	for separator, keys := range listKeys {
		if slices.Contains(keys, key) {
			s.list = separator
		}
	}
	return s
}

// stringFields lists the fields that hold strings inside JSON-valued settings, such as acls.
var stringFields = []string{
	"values", "principal", "name", "key", "value", "path", "host_path", "container_path", "hostname", "groups",
	"network_name", "domain", "search", "options", "driver", "id",
}

// HasStringField reports whether a field inside the setting's value is a string, even if it looks like a number.
func (s Setting) HasStringField(name string) bool {
	return s.Key == "executor_environment_variables" || s.Key == "docker_config" || !strings.HasPrefix(s.Kind, "json") ||
		slices.Contains(stringFields, name)
}

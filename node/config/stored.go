package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/isolate/image/registryconfig"
	"muster/node/agent/machine"
	"muster/node/config/setting"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// storable lists the settings that the cluster may store, in addition to taskPrivileges. The others identify the node,
// name its files, protect it from the cluster, control who may call its APIs, or can break running tasks.
var storable = strings.Fields(`
	region zone site attributes resources
	mesh_port no_mdns bootstrap reachability advertise_ip advertise_name advertise_port http_proxy no_proxy voters
	api snapshot_interval announce tls_names framework_qps framework_capacity rate_limits lost_volumes min_ready_time
	agent_ping_timeout max_agent_ping_timeouts agent_reregister_timeout agent_removal_rate_limit
	max_completed_frameworks max_completed_tasks_per_framework max_unreachable_tasks_per_framework
	offer_timeout allocation_interval min_allocatable_resources reclaim reclaim_grace_period weights split_offers
	offer_gpus_to_all fair_sharing_excluded_resource_names allocator_recovery_timeout allocator_agent_recovery_factor
	offer_constraints_re2_max_mem offer_constraints_re2_max_program_size
	oversubscription oversubscription_estimator oversubscription_fixed oversubscription_target oversubscription_horizon
	oversubscription_step oversubscription_warm oversubscription_margin oversubscription_mem_share
	oversubscribed_resources_interval oversubscription_system_cpus qos qos_correction_interval_min qos_memory_high
	executor_environment_variables executor_registration_timeout executor_shutdown_grace_period
	default_container_shm_size cgroups_limit_swap cgroups_enable_cfs cgroups_separate_revocable
	pids_limit dns default_container_dns no_published_ports port_forwarding container_ipv6 docker_user_rules
	ingress ingress_listen ingress_http_port ingress_https_port ingress_trusted_proxies ingress_proxy_protocol
	ingress_login_url acme_email acme_directory cluster_network_map
	docker_registry insecure_registries docker_config image_gc_config image_download_rate
	fetcher_cache_size fetcher_stall_timeout max_stdout_size max_stderr_size logrotate_stdout_options
	logrotate_stderr_options gc_delay gc_disk_headroom disk_watch_interval container_disk_watch_interval keep_failed_output`)

// taskPrivileges lists the storable settings that give tasks access to the machine. They are as powerful as an upgrade.
var taskPrivileges = strings.Fields(`
	allow_privileged privileged_roles effective_capabilities bounding_capabilities allow_unconfined_seccomp
	disallow_sharing_agent_pid_namespace disallow_sharing_agent_ipc_namespace allowed_devices host_devices
	host_path_volumes host_path_volume_force_creation local_volumes allow_published_ssh_port`)

// IsTaskPrivilege reports whether a setting is storable and gives tasks access to the machine.
func IsTaskPrivilege(key string) bool { return slices.Contains(taskPrivileges, key) }

// IsStorable reports whether the cluster may store a setting.
func IsStorable(key string) bool { return slices.Contains(storable, key) || IsTaskPrivilege(key) }

func findSetting(key string) (setting.Setting, error) {
	for _, s := range Settings() {
		if s.Key == key {
			return s, nil
		}
	}
	return setting.Setting{}, fmt.Errorf("unknown setting %.80q: see `muster daemon --help`, and write _ instead of -", key)
}

// CheckStorable returns an error unless the cluster may give a node this value. It reads no files.
func CheckStorable(key, text string) error {
	s, err := findSetting(key)
	switch text = strings.TrimSpace(text); {
	case err != nil:
		return err
	case !IsStorable(key):
		return fmt.Errorf("%s: this setting can be changed only on the node", key)
	case text != "" && namesPath(s, text):
		return fmt.Errorf("%s: a stored value cannot refer to a file or directory: give the value itself", key)
	case key == "dns" && (text == "off" || strings.HasPrefix(text, "127.")):
		return fmt.Errorf("dns: %.80q can be set only on the node: a stored value must be a LAN address", text)
	case key == "api":
		return checkStoredAPI(text)
	}
	return nil
}

func namesPath(s setting.Setting, text string) bool {
	switch {
	case strings.HasPrefix(text, "file://"):
		return true
	case strings.HasPrefix(s.Kind, "json"):
		return text[0] != '{'
	case s.Kind == "url":
		return !strings.HasPrefix(text, "http://") && !strings.HasPrefix(text, "https://")
	case s.Key == "resources":
		var c Config
		_ = s.Set(&c, text)                   // cannot fail: the value is a string
		set, _ := resource.Parse(c.Resources) // checkResources reports syntax errors
		return slices.ContainsFunc(set.Proto(), func(r *mesos.Resource) bool { return r.GetDisk() != nil })
	}
	return false
}

// ParseStored returns a configuration that has only the given stored values, and no defaults.
func ParseStored(values map[string]string) (c Config, err error) {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if err := CheckStorable(key, values[key]); err != nil {
			return c, err
		}
		s, _ := findSetting(key) // checked above
		if err := s.Set(&c, values[key]); err != nil {
			return c, fmt.Errorf("%s: %.80q: %w", key, values[key], err)
		}
	}
	return c, nil
}

// ValidateStored checks stored values as if they were a node's only settings.
func ValidateStored(values map[string]string) error {
	c, err := ParseStored(values)
	if err != nil {
		return err
	}
	if c.Images.Registry != "" { // a stored value is never a directory
		if _, err := registryconfig.ParseMirror(c.Images.Registry); err != nil {
			return fmt.Errorf("docker_registry: %w", err)
		}
	}
	return errorOf(c.WithDefaults())
}

// IsSecret reports whether the text of a setting may contain a secret.
func IsSecret(key, text string) bool {
	if slices.Contains([]string{"docker_config", "executor_environment_variables", "default_container_info", "acls", "join_token"}, key) {
		return text != ""
	}
	return strings.Contains(text, "://") && strings.Contains(text, "@")
}

// IsLocked reports whether the node ignores the cluster's value for a setting.
func (c Config) IsLocked(key string) bool {
	locked := strings.Split(c.LockedSettings, ",")
	restrictsUpgrades := c.NoUpgrades || c.ReleaseKeys != ""
	return slices.Contains(locked, key) || slices.Contains(locked, "all") || restrictsUpgrades && IsTaskPrivilege(key)
}

func (c Config) checkLocks() error {
	for key := range strings.SplitSeq(c.LockedSettings, ",") {
		if _, err := findSetting(key); err != nil && key != "" && key != "all" {
			return fmt.Errorf("%w: locked_settings: %w", ErrConfig, err)
		}
	}
	return nil
}

func (c Config) checkAttributes() error {
	if _, err := machine.Attributes(c.Attributes); err != nil {
		return fmt.Errorf("%w: attributes: %w", ErrConfig, err)
	}
	return nil
}

// UnreachableAfter returns the shortest time without contact after which this node, as the leader, marks an agent
// unreachable.
func (c Config) UnreachableAfter() time.Duration {
	missed := c.PingTimeout * time.Duration(c.PingTimeouts)
	return min(missed, cmp.Or(c.ReregisterTimeout, missed))
}

package migrate

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"muster/node/config"
	"muster/node/setting"
)

// rule describes how a Mesos flag converts to settings, or why it has no equivalent.
type rule struct {
	set  string                                        // equivalent setting, or "" if there is none
	text func(value string) (string, error)            // converts the value; nil keeps it unchanged
	why  string                                        // explanation, or what to do instead
	all  func(value string) (map[string]string, error) // converts the flag to several settings
}

func opposite(value string) (string, error) {
	on, err := setting.Bool(value)
	return strconv.FormatBool(!on), err
}

func always(value string) func(string) (string, error) {
	return func(string) (string, error) { return value, nil }
}

// voters converts Mesos's --quorum, the size of a majority, to the number of voters.
func voters(quorum string) (string, error) {
	n, err := strconv.Atoi(quorum)
	if err != nil || n < 1 {
		return "", fmt.Errorf("invalid quorum size %q: must be a positive integer", quorum)
	}
	return strconv.Itoa(2*n - 1), nil
}

func domain(text string) (map[string]string, error) {
	var d struct {
		Fault struct {
			Region struct{ Name string }
			Zone   struct{ Name string }
		} `json:"fault_domain"`
	}
	if err := json.Unmarshal([]byte(text), &d); err != nil {
		return nil, err
	}
	return map[string]string{"region": d.Fault.Region.Name, "zone": d.Fault.Zone.Name}, nil
}

const (
	elected   = "nodes discover each other and elect a leader automatically: run `muster init`, then `muster join` on the other nodes"
	noModules = "modules are not supported"
	noDocker  = "images run without the Docker daemon"
	alwaysOn  = "always on"
	noMapper  = "containers can have their own networks: see [networks](networks.md)"
	bySecrets = "when `secrets` is set, every request that changes state requires credentials"
	drf       = "resources are shared by dominant resource fairness, with weights and quotas"
)

// rules covers the flags that have no setting with the same name and meaning.
var rules = map[string]rule{
	"ip": {why: "part of `api` and `agent_api`"}, "port": {why: "part of `api` and `agent_api`"},
	"advertise_ip": {why: "part of `advertise_api` and `advertise_agent_api`; muster's own `advertise_ip` applies to the mesh"}, "advertise_port": {why: "see `advertise_ip`"},
	"hostname_lookup": {why: "set `hostname` instead"}, "ip_discovery_command": {why: "a node that listens on all interfaces advertises the address of the default route"},
	"ip6": {why: "`agent_api` may be an IPv6 address"}, "ip6_discovery_command": {why: "see `ip6`"},
	"work_dir": {why: "muster stores its data in `dir` (/var/lib/muster) and does not read Mesos's data"}, "runtime_dir": {why: "see `work_dir`"},
	"zk": {why: elected + "; `announce` publishes the leader's address in ZooKeeper for clients that need it"}, "master": {why: elected}, "master_contender": {why: elected}, "master_detector": {why: elected}, "zk_session_timeout": {why: elected},
	"registry": {why: "the registry is replicated by the voters"}, "registry_fetch_timeout": {why: "see `registry`"}, "registry_store_timeout": {why: "see `registry`"}, "log_auto_initialize": {why: "see `registry`"},
	"quorum": {set: "voters", text: voters}, "cluster": {why: "`muster init --cluster NAME`"}, "domain": {all: domain, why: "`region` and `zone`"},
	"credentials": {set: "secrets"}, "http_credentials": {set: "secrets"}, "credential": {why: "nodes authenticate with their own keys"},
	"authenticate_http_readwrite": {why: bySecrets}, "authenticate_http_frameworks": {why: bySecrets}, "authenticate_frameworks": {why: bySecrets},
	"authenticate_agents": {why: "always on: only members can connect"}, "authenticate_http_executors": {why: "always on, with tokens that agents issue"},
	"authenticators": {why: noModules}, "http_authenticators": {why: noModules}, "http_framework_authenticators": {why: noModules}, "authenticatee": {why: noModules}, "authorizers": {why: noModules}, "authorizer": {why: noModules},
	"authentication_v0_timeout": {why: "drivers use HTTP"}, "authentication_backoff_factor": {why: "see `credential`"}, "authentication_timeout_min": {why: "see `credential`"}, "authentication_timeout_max": {why: "see `credential`"},
	"modules": {why: noModules}, "modules_dir": {why: noModules}, "hooks": {why: noModules}, "disk_profile_adaptor": {why: noModules}, "resource_provider_config_dir": {why: "CSI volumes are not supported"},
	"container_logger": {why: "output is rotated by `max_stdout_size` and `logrotate_stdout_options`"}, "secret_resolver": {why: "`secret_dir` names a directory of secrets"},
	"firewall_rules": {why: "use `acls` to restrict access"}, "webui_dir": {why: "the web UI is built into the binary"},
	"log_dir": {set: "log_file", text: func(dir string) (string, error) { return filepath.Join(dir, "muster.log"), nil }}, "external_log_file": {why: "`log_file`, or the journal"},
	"logging_level": {why: "`muster daemon --log-level`"}, "quiet": {why: "`log_file` replaces standard error"}, "logbufsecs": {why: "logs are not buffered"}, "initialize_driver_logging": {why: "drivers do their own logging"},
	"allocator": {why: drf}, "role_sorter": {why: drf}, "framework_sorter": {why: drf}, "root_submissions": {set: "no_root_submissions", text: opposite}, "filter_gpu_resources": {set: "offer_gpus_to_all", text: opposite},
	"whitelist": {why: "`muster deactivate NODE`"}, "recovery_agent_removal_limit": {why: "`agent_removal_rate_limit` limits removals"}, "require_agent_domain": {why: "voters are spread across the available zones"},
	"max_operator_event_stream_subscribers": {why: "1,000"}, "publish_per_framework_metrics": {why: alwaysOn}, "max_executors_per_agent": {why: noMapper},
	"default_role": {why: "name the role in `resources`: cpus(web):4"}, "agent_features": {why: "agents have all features of Mesos agents"},
	"isolation": {why: "all isolators are always on: see [isolation](isolation.md)"}, "containerizers": {why: "one containerizer runs both Mesos and Docker containers"}, "launcher": {why: alwaysOn}, "launcher_dir": {why: "muster is a single binary"},
	"image_providers": {why: alwaysOn}, "image_provisioner_backend": {why: "overlay"}, "agent_subsystems": {why: "use the daemon's systemd unit"}, "sandbox_directory": {why: "/mnt/mesos/sandbox"},
	"cgroups_hierarchy": {why: "detected automatically"}, "cgroups_destroy_timeout": {why: "a container is reported as terminated only once it has exited"}, "cgroups_cpu_enable_pids_and_tids_count": {why: alwaysOn},
	"cgroups_net_cls_primary_handle": {why: "packets are not marked"}, "cgroups_net_cls_secondary_handles": {why: "packets are not marked"}, "revocable_cpu_low_priority": {why: alwaysOn}, "switch_user": {why: alwaysOn},
	"http_command_executor": {why: "agents run commands themselves"}, "http_heartbeat_interval": {why: "30 s"},
	"executor_reregistration_retry_interval": {why: "executors use HTTP"}, "max_completed_executors_per_framework": {why: "agents keep completed executors until their sandboxes are deleted"}, "registration_backoff_factor": {why: "agents are told to back off when many register at the same time"},
	"docker": {why: noDocker}, "docker_socket": {why: noDocker}, "docker_remove_delay": {why: noDocker}, "docker_stop_timeout": {why: noDocker}, "docker_store_dir": {why: "images are kept in `dir`"}, "docker_kill_orphans": {why: noDocker},
	"docker_mesos_image": {why: noDocker}, "docker_volume_checkpoint_dir": {why: "named volumes are kept in `dir`, by `local_volumes`"}, "appc_simple_discovery_uri_prefix": {why: "only Docker and OCI images are supported"}, "appc_store_dir": {why: "see `appc_simple_discovery_uri_prefix`"},
	"hadoop_home": {why: "HADOOP_HOME in the daemon's environment"}, "reconfiguration_policy": {why: "a node may always change its resources"}, "recover": {why: "tasks keep running across a daemon restart"}, "strict": {why: "see `recover`"},
	"resource_estimator": {set: "oversubscription", text: always("on"), why: "muster's own estimator"}, "qos_controller": {set: "qos", text: always("on"), why: "muster's own QoS controller"},
	"perf_duration": {why: "usage is measured with eBPF"}, "perf_events": {why: "see `perf_duration`"}, "perf_interval": {why: "see `perf_duration`"}, "systemd_enable_support": {why: "tasks always outlive the daemon"}, "systemd_runtime_directory": {why: "see `systemd_enable_support`"},
	"ephemeral_ports_per_container": {why: noMapper}, "eth0_name": {why: noMapper}, "lo_name": {why: noMapper}, "egress_rate_limit_per_container": {why: noMapper}, "egress_unique_flow_per_container": {why: noMapper}, "egress_flow_classifier_parent": {why: noMapper},
	"network_enable_socket_statistics_summary": {why: noMapper}, "network_enable_socket_statistics_details": {why: noMapper}, "network_enable_snmp_statistics": {why: noMapper}, "network_cni_metrics": {why: alwaysOn},
	"volume_gid_range": {why: "a task's user owns its volumes"}, "docker_volume_chown": {why: "see `volume_gid_range`"}, "docker_ignore_runtime": {why: noDocker}, "memory_profiling": {why: "none"},
	"xfs_project_range": {why: "unused project IDs are found automatically"}, "help": {why: "`muster daemon --help`"}, "version": {why: "`muster version`"},
}

// renamed maps old Mesos flag names to their current names.
var renamed = map[string]string{"authenticate_slaves": "authenticate_agents", "max_executors_per_slave": "max_executors_per_agent", "authenticate": "authenticate_frameworks"}

// canonical returns the current name of a Mesos flag.
func canonical(name string) string {
	name = strings.ReplaceAll(strings.ToLower(name), "-", "_")
	if now, ok := renamed[name]; ok {
		return now
	}
	for _, before := range []string{"", "max_", "recovery_"} {
		if rest, ok := strings.CutPrefix(name, before+"slave_"); ok {
			return before + "agent_" + rest
		}
	}
	return name
}

// settings returns muster's settings by key.
func settings() map[string]setting.Setting {
	out := map[string]setting.Setting{}
	for _, s := range config.Settings() {
		out[s.Key] = s
	}
	return out
}

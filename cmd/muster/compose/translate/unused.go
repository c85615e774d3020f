package translate

import (
	"reflect"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

const (
	windowsOnly = "it applies only to Windows containers"
	useLimits   = "use deploy.resources"
	assigned    = "muster assigns the addresses and devices of containers"
	notBuilt    = "it is not passed to the builder"
	noOptions   = "a request for GPUs has no driver options"
	notStored   = "labels are stored only for services"
	useIngress  = "route requests to a service with `x-muster: {expose: [{host: example.com, port: 80}]}`"
	noIOWeights = "disk I/O has no weights"
	noHooks     = "hooks do not run in jobs, so put it into the command"
)

// harmless explains the unsupported keys that a service can usually run without. They are warnings. Every other unused
// key is an error. A key here also covers the keys below it. Names and indexes are omitted from the paths.
var harmless = map[string]string{
	"services.attach":                       "`muster compose up` prints no logs",
	"services.blkio_config.weight":          noIOWeights,
	"services.blkio_config.weight_device":   noIOWeights,
	"services.build":                        notBuilt,
	"services.cgroup":                       "each container has its own cgroup namespace",
	"services.cgroup_parent":                "the node setting cgroups_root chooses the parent",
	"services.cpu_count":                    windowsOnly,
	"services.cpu_percent":                  windowsOnly,
	"services.cpu_rt_period":                useLimits,
	"services.cpu_rt_runtime":               useLimits,
	"services.cpu_shares":                   useLimits,
	"services.credential_spec":              windowsOnly,
	"services.deploy.endpoint_mode":         "use vip or dnsrr",
	"services.deploy.resources.limits.pids": "the node setting pids_limit applies to all containers",
	"services.deploy.restart_policy":        "the delay between restarts grows with each failure",
	"services.deploy.rollback_config":       "a rollback follows update_config",
	"services.deploy.update_config":         "an update continues as soon as the new instances are healthy",
	"services.develop":                      "there is no watch mode",
	"services.domainname":                   "put the domain into hostname",
	"services.expose":                       "a job has no name that clients could connect to",
	"services.external_links":               "a service of another project is reachable as SERVICE.PROJECT.muster",
	"services.gpus":                         noOptions,
	"services.healthcheck":                  "a job has no health check",
	"services.isolation":                    windowsOnly,
	"services.logging":                      "the output is stored on the node, for `muster compose logs`",
	"services.mac_address":                  assigned,
	"services.mem_swappiness":               "swap is a setting of the node",
	"services.memswap_limit":                "swap is a setting of the node",
	"services.networks":                     assigned + ": connect to services by name",
	"services.oom_kill_disable":             "a container that exceeds its memory limit is killed",
	"services.oom_score_adj":                useLimits,
	"services.pids_limit":                   "the node setting pids_limit applies to all containers",
	"services.pull_policy":                  "a node pulls an image that it lacks, or at every start with always",
	"services.pull_refresh_after":           "a node pulls an image that it lacks, or at every start with always",
	"services.tty":                          "a job has no terminal",
	"services.userns_mode":                  "user namespaces are a setting of the node",
	"services.uts":                          "use hostname",
	"services.volumes.volume.labels":        notStored,

	"services.deploy.resources.reservations.devices": noOptions,

	"configs.labels": notStored,
	"secrets.labels": notStored,
	"volumes.labels": notStored,
	"networks":       "a network is a set of rules in the cluster network, and has no device of its own",
	"networks.ipam":  assigned,

	"networks.enable_ipv6": "containers have IPv6 where their node does, and use IPv4 among themselves",
}

// essential holds the advice for the unsupported keys that a service needs or is restricted by. They are errors.
var essential = map[string]string{
	"services.blkio_config":             "disk I/O cannot be limited, so remove the key",
	"services.device_cgroup_rules":      "list the devices or their directory in devices",
	"services.ipc":                      "remove the key, and set shm_size if the service only needs more shared memory",
	"services.pid":                      "use host, or remove the key",
	"services.post_start":               noHooks,
	"services.pre_stop":                 noHooks,
	"services.runtime":                  "containers run with runc",
	"services.storage_opt":              "set disk in x-muster",
	"services.umask":                    "set it in the command",
	"services.use_api_socket":           "muster has no Docker API",
	"services.volumes.bind.propagation": "a container's mounts cannot propagate to the node: use rslave to see the node's",
	"services.volumes.bind.recursive":   "remove the key, and mount only the directories that the container may use",

	"services.deploy.resources.reservations.generic_resources": "use devices for GPUs, or a placement constraint",
}

// immaterial lists the harmless keys that no application notices, or that have no alternative. They are only notes.
var immaterial = []string{
	"services.attach", "services.cgroup_parent", "services.cpu_count", "services.cpu_percent", "services.credential_spec",
	"services.deploy.restart_policy", "services.deploy.rollback_config", "services.deploy.update_config",
	"services.develop", "services.expose", "services.isolation", "services.mem_swappiness", "services.memswap_limit",
	"services.oom_score_adj", "services.tty", "services.volumes.volume.labels",
	"configs.labels", "secrets.labels", "volumes.labels", "networks.enable_ipv6",
}

// reportUnused reports every value of the project that the translation has not taken.
func (t *translator) reportUnused() {
	p := t.Project
	for _, s := range t.services {
		t.reportValue(s.key, "services", reflect.ValueOf(s.config))
	}
	for name, v := range p.Volumes {
		v.Name, v.Driver, v.DriverOpts, v.External = "", "", nil, false // see addNamedVolume
		v.Extensions = nil                                              // remains only if no active service mounts the volume
		p.Volumes[name] = v
	}
	for name, o := range p.Secrets {
		p.Secrets[name] = types.SecretConfig(usedObject(types.FileObjectConfig(o)))
	}
	for name, o := range p.Configs {
		p.Configs[name] = types.ConfigObjConfig(usedObject(types.FileObjectConfig(o)))
	}
	rest := *p
	rest.Name, rest.Services, rest.Jobs = "", nil, nil
	t.reportValue("", "", reflect.ValueOf(rest))
}

// reportValue reports the non-zero values in v. The argument key is the path of v in the Compose file, and pattern is
// the same path without names and indexes.
func (t *translator) reportValue(key, pattern string, v reflect.Value) {
	if !v.IsValid() || v.IsZero() {
		return
	}
	switch kind := v.Kind(); {
	case v.Type() == reflect.TypeFor[types.Extensions]():
		if v.MapIndex(reflect.ValueOf(extensionKey)).IsValid() { // other extensions are meant for other tools
			t.fail(join(key, extensionKey), "is allowed only in a service, a job, a volume, a port or at the top level")
		}
	case kind == reflect.Pointer && v.Elem().Kind() == reflect.Struct:
		t.reportValue(key, pattern, v.Elem())
	case kind == reflect.Struct:
		for field, value := range v.Fields() {
			if name, ok := keyOf(field); ok {
				t.reportValue(join(key, name), join(pattern, name), value)
			}
		}
	case kind == reflect.Slice && holdsObjects(v.Type()):
		for i := range v.Len() {
			t.reportValue(key, pattern, v.Index(i))
		}
	case kind == reflect.Map && holdsObjects(v.Type()):
		names := v.MapKeys()
		slices.SortFunc(names, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
		for _, name := range names {
			if pattern == "services.models" && v.MapIndex(name).IsNil() {
				t.reportKey(key, pattern)
			}
			t.reportValue(join(key, name.String()), pattern, v.MapIndex(name))
		}
	case (kind == reflect.Slice || kind == reflect.Map) && v.Len() == 0:
	default:
		t.reportKey(key, pattern)
	}
}

// keyOf returns the Compose key of a struct field, which is empty for an inlined field.
func keyOf(field reflect.StructField) (name string, ok bool) {
	tag := field.Tag.Get("yaml")
	name, _, _ = strings.Cut(tag, ",")
	if strings.Contains(tag, ",inline") {
		return "", true
	}
	if name == "" {
		name = strings.ToLower(field.Name)
	}
	return name, name != "-" && field.IsExported()
}

func holdsObjects(t reflect.Type) bool {
	element := t.Elem()
	return element.Kind() == reflect.Struct || element.Kind() == reflect.Pointer && element.Elem().Kind() == reflect.Struct
}

func join(parent, name string) string { return strings.Trim(parent+"."+name, ".") }

func (t *translator) reportKey(key, pattern string) {
	for ; pattern != ""; pattern = pattern[:max(strings.LastIndexByte(pattern, '.'), 0)] {
		switch reason := harmless[pattern]; {
		case essential[pattern] != "":
			t.fail(key, "is not supported: %s", essential[pattern])
		case slices.Contains(immaterial, pattern):
			t.note(key, "is ignored: %s", reason)
		case reason != "":
			t.warn(key, "is ignored: %s", reason)
		default:
			continue
		}
		return
	}
	t.fail(key, "is not supported")
}

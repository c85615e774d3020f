package migrate

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

var update = flag.Bool("update", false, "regenerate deploy/docs/mesos/from-mesos.md")

func printed(t *testing.T, all []mesosFlag) (settings map[string]string, text string) {
	t.Helper()
	var b strings.Builder
	if err := convert(all).write(&b); err != nil {
		t.Fatal(err)
	}
	if err := yaml.Unmarshal([]byte(b.String()), &settings); err != nil {
		t.Fatalf("%v:\n%s", err, b.String())
	}
	return settings, b.String()
}

func TestFlagsBecomeSettings(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"mesos/zk": "zk://10.0.0.1:2181/mesos\n", "mesos-master/quorum": "\ufeff2", "mesos-master/?no-root_submissions": "", "mesos-master/weights": "web=2\r\n",
		"mesos-slave/attributes/rack": "a", "mesos-slave/attributes/zone": "west", "mesos-slave/gc_delay": "2weeks", "mesos-slave/slave_subsystems": "memory",
		"default/mesos-slave":       "\ufeffMESOS_GC_DISK_HEADROOM=0.2\n# comment\nexport MESOS_IP=\"10.0.0.7\"\nMESOS_resources='cpus:4;mem:1024'\n",
		"unit/mesos-master.service": "[Service]\nExecStart=/usr/sbin/mesos-master --ip=10.0.0.7 \\\n  --offer_timeout=5mins --allocator=HierarchicalDRF --unheard=1\n",
	} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	var all []mesosFlag
	for _, name := range []string{"mesos", "mesos-master", "mesos-slave", "default/mesos-slave", "unit/mesos-master.service"} {
		flags, err := read(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, flags...)
	}
	got, text := printed(t, all)
	want := map[string]string{
		"voters": "3", "no_root_submissions": "true", "weights": "web=2", "attributes": "rack:a;zone:west", "gc_delay": "2weeks", "gc_disk_headroom": "0.2", "offer_timeout": "5mins",
		"api": "10.0.0.7:5050", "agent_api": "10.0.0.7:5051", "resources": "cpus:4;mem:1024",
	}
	if !maps.Equal(got, want) {
		t.Errorf("settings %v, want %v", got, want)
	}
	for _, note := range []string{"zk=zk://10.0.0.1:2181/mesos", "agent_subsystems=memory", "unheard=1", "Mesos has no such flag", "requires `secrets`"} {
		if !strings.Contains(text, note) {
			t.Errorf("output does not mention %s:\n%s", note, text)
		}
	}
}

func TestUnconvertibleFlagsAreReported(t *testing.T) {
	got, text := printed(t, commandLine("", []string{"mesos-master", "--offer_timeout=soon", "--domain={\"fault_domain\":{\"region\":{\"name\":\"eu\"},\"zone\":{\"name\":\"a\"}}}", "--quorum=x"}))
	if !maps.Equal(got, map[string]string{"region": "eu", "zone": "a"}) || strings.Count(text, "NOT CONVERTED") != 2 {
		t.Errorf("%v:\n%s", got, text)
	}
}

// same lists the documented Mesos flags that have a setting with the same name.
const same = `acls agent_ping_timeout agent_removal_rate_limit agent_reregister_timeout allocation_interval min_allocatable_resources fair_sharing_excluded_resource_names
	max_agent_ping_timeouts max_completed_frameworks max_completed_tasks_per_framework max_unreachable_tasks_per_framework offer_timeout offer_constraints_re2_max_mem
	offer_constraints_re2_max_program_size rate_limits registry_gc_interval registry_max_agent_age registry_max_agent_count roles weights jwt_secret_key authenticate_http_readonly hostname
	effective_capabilities bounding_capabilities attributes cgroups_limit_swap allowed_devices cgroups_root check_agent_port_range_only container_disk_watch_interval
	container_ports_watch_interval container_ports_isolated_range default_container_dns default_container_shm_size disk_watch_interval docker_config docker_registry
	enforce_container_disk_quota enforce_container_ports executor_registration_timeout executor_reregistration_timeout executor_shutdown_grace_period fetcher_cache_dir
	fetcher_cache_size fetcher_stall_timeout frameworks_home gc_delay gc_disk_headroom host_path_volume_force_creation image_gc_config nvidia_gpu_devices network_cni_plugins_dir
	network_cni_config_dir oversubscribed_resources_interval qos_correction_interval_min recovery_timeout resources seccomp_config_dir seccomp_profile_name
	disallow_sharing_agent_pid_namespace disallow_sharing_agent_ipc_namespace xfs_kill_containers`

func TestFlagsOfTheSameNameAreSettings(t *testing.T) {
	known := settings()
	for name := range strings.FieldsSeq(same) {
		if _, special := rules[name]; special || known[name].Key == "" {
			t.Errorf("%s is not a setting, or has a different meaning in muster", name)
		}
	}
}

// The manual page is generated from the rules and must be up to date.
func TestManualListsAllFlags(t *testing.T) {
	const page = "../../../deploy/docs/mesos/from-mesos.md"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	const mark = "## Flag reference\n"
	before, _, ok := strings.Cut(string(text), mark)
	if !ok {
		t.Fatalf("%s has no %q", page, mark)
	}
	var b strings.Builder
	b.WriteString(before + mark + "\nIf a flag of mesos-master or mesos-agent is not listed here, muster has a setting with the same name.\n\n| Mesos flag | in muster |\n|---|---|\n")
	var answers []string
	flags := map[string][]string{} // flag names, grouped by the description of their conversion
	for _, name := range slices.Sorted(maps.Keys(rules)) {
		says := answer(t, name)
		if flags[says] == nil {
			answers = append(answers, says)
		}
		flags[says] = append(flags[says], "`"+name+"`")
	}
	for _, says := range answers {
		fmt.Fprintf(&b, "| %s | %s |\n", strings.Join(flags[says], ", "), says)
	}
	if *update {
		if err := os.WriteFile(page, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if b.String() != string(text) {
		t.Errorf("%s is out of date: run go test ./cmd/muster/migrate -run Manual -update", page)
	}
}

// answer returns the text in which the manual explains how a Mesos flag is converted.
func answer(t *testing.T, name string) string {
	r := rules[name]
	if r.set == "" {
		return r.why
	}
	if settings()[r.set].Key == "" {
		t.Errorf("the migration rule for flag %s refers to unknown setting %s", name, r.set)
	}
	return strings.TrimSpace("Converted to the `" + r.set + "` setting. " + r.why)
}

func FuzzFiles(f *testing.F) {
	f.Add("export MESOS_IP='10.0.0.1'\n--quorum=2 --x \"y z\"\n")
	f.Fuzz(func(t *testing.T, text string) {
		for _, g := range parseLines("mesos-slave", text) {
			if g.name == "" && g.value == "" {
				t.Errorf("parsing %q produced a flag with neither a name nor a value", text)
			}
		}
	})
}

func TestUnitsAreReadAsSystemdReadsThem(t *testing.T) {
	const unit = "Description=Bob's agent\nExecStart=/usr/sbin/mesos-agent --resources=cpus(web):2;mem:1024 \\\n" +
		"  --attributes='rack:a b'\n"
	want := []mesosFlag{
		{name: "resources", value: "cpus(web):2;mem:1024", agent: true, from: "mesos.service"},
		{name: "attributes", value: "rack:a b", agent: true, from: "mesos.service"},
	}
	for _, text := range []string{unit, strings.ReplaceAll(unit, "\n", "\r\n")} {
		if got := parseLines("mesos.service", text); !slices.Equal(got, want) {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}

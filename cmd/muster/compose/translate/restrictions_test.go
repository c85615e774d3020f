package translate

import (
	"os"
	"slices"
	"strings"
	"testing"

	"muster/node/secrets/catalog"
)

func TestRestrictionsAreHonoredOrRejected(t *testing.T) {
	for keys, want := range map[string][]string{
		`blkio_config: {weight: 10}`:           {"warning services.web.blkio_config.weight", "!error"},
		`storage_opt: {size: 1G}`:              {"error services.web.storage_opt"},
		`cap_drop: [NET_RAWW]`:                 {"error services.web.cap_drop"},
		`cap_add: [NET_RAWW]`:                  {"warning services.web.cap_add", "!error"},
		`tmpfs: ["/t:noswap"]`:                 {"error services.web.tmpfs"},
		`tmpfs: ["/t:noatime"]`:                {"warning services.web.tmpfs", "!error"},
		`pull_policy: never`:                   {"!warning", "!error"},
		`volumes: ["/dev/null:/proc/cmdline"]`: {"error services.web.volumes"},
		`volumes: ["./data:/dev/data"]`:        {"error services.web.volumes"},
		`volumes: ["/sys:/sys:ro"]`:            {"/sys is not mounted", "!error"},

		`volumes: ["/dev/urandom:/dev/random:ro"]`:                       {"/dev/random is not mounted", "!error"},
		`security_opt: [apparmor=docker-default, "seccomp:default"]`:     {"!warning", "!error"},
		`blkio_config: {weight_device: [{path: /dev/sda, weight: 10}]}`:  {"warning services.web.blkio_config", "!error"},
		`blkio_config: {device_read_bps: [{path: /dev/sda, rate: 1mb}]}`: {"error services.web.blkio_config"},

		`deploy: {placement: {constraints: [node.role == worker]}}`:  {"[muster.node_role,IS,worker]"},
		`deploy: {placement: {constraints: [node.role != manager]}}`: {"[muster.node_role,IS,worker]"},
		`deploy: {placement: {constraints: [node.role != Worker]}}`:  {"[muster.node_role,UNLIKE,worker]"},
		`deploy: {placement: {constraints: [node.role == leader]}}`:  {"error services.web.deploy.placement"},

		`privileged: true, security_opt: [no-new-privileges]`: {"error services.web.security_opt"},
		`volumes: [{type: bind, source: /srv, target: /srv, bind: {recursive: disabled}}]`: {
			"error services.web.volumes.bind.recursive"},
	} {
		expect(t, keys, describe(t, "services: {web: {image: app, "+keys+"}}", nil), want)
	}

	p, _ := translateWeb(t, "pull_policy: never", nil)
	if !p.Units[0].NeverPulls {
		t.Error("pull_policy never was dropped")
	}
}

func TestSeccompProfileInFileNamedDefaultIsRejected(t *testing.T) {
	localFiles["/project/default"] = catalog.Value([]byte("{}"))
	defer delete(localFiles, "/project/default")
	_, got := translateWeb(t, "security_opt: [seccomp=default]", nil)
	expect(t, "seccomp=default", got, []string{"error services.web.security_opt"})
}

func TestRestrictiveDriverOptionsAreRejected(t *testing.T) {
	for option, want := range map[string]string{
		`enable_icc: "false"`:           "error",
		`enable_ip_masquerade: "false"`: "error",
		`host_binding_ipv4: 127.0.0.1`:  "error",
		`gateway_mode_ipv4: isolated`:   "error",
		`enable_icc: "true"`:            "!error",
		`host_binding_ipv4: 0.0.0.0`:    "!error",
		`name: br0`:                     "!error",
	} {
		file := "services: {web: {image: app}}\nnetworks: {default: {driver_opts: {com.docker.network.bridge." + option + "}}}"
		expect(t, option, describe(t, file, nil), []string{want + " networks.default.driver_opts"})
	}
}

func TestPrivateFilesOfSeveralOwnersAreRejected(t *testing.T) {
	loaded, err := load(`services: {web: {image: app, volumes: ["./keys:/keys:ro"]}}`)
	if err != nil {
		t.Fatal(err)
	}
	in := input(loaded)
	in.Read = func(string) (catalog.Content, error) { return catalog.Content{{Path: "a"}, {Path: "b"}}, nil }
	in.Stat = func(file string) (Permissions, error) {
		return Permissions{Mode: 0o600, UID: slices.Index([]string{"/project/keys/a", "/project/keys/b"}, file)}, nil
	}
	p, err := Translate(in)
	expect(t, "two owners", describeResult(t, p, err), []string{"error volumes: /project/keys/b has another owner"})
}

func TestWorkRunsAsOftenAsTheFileSays(t *testing.T) {
	const job, scheduled = "deploy: {mode: replicated-job}, ", `x-muster: {schedule: "@daily"}`
	for keys, want := range map[string][]string{
		job + `restart: "on-failure:2"`:      {"attempts:3", "!warning"},
		job + `restart: on-failure`:          {"ON_FAILURE", "!attempts"},
		job + `post_start: [{command: [a]}]`: {"error services.web.post_start"},
		job + `pre_stop: [{command: [a]}]`:   {"error services.web.pre_stop"},

		`scale: 2, pre_start: [{command: [a]}]`:                    {"error services.web.pre_start[0].per_replica"},
		`scale: 2, pre_start: [{command: [a], per_replica: true}]`: {"initSteps", "!warning"},

		`depends_on: {cron: {condition: service_completed_successfully}}`: {"error services.web.depends_on.cron"},
		`depends_on: [cron]`: {"warning services.web.depends_on.cron", "!error"},
	} {
		file := "services: {cron: {image: app, " + scheduled + "}, web: {image: app, " + keys + "}}"
		expect(t, keys, describe(t, file, nil), want)
	}

	const queued = `jobs: {report: {image: app, triggers: {schedule: [{cron: "0 4 * * *", concurrency: queue}]}}}`
	expect(t, queued, describe(t, queued, nil), []string{"error jobs.report.triggers.schedule.concurrency"})
}

func TestMountOfLocalFilesMustNotHideVolume(t *testing.T) {
	const db, hidden = `db: {volumes: ["./html/db:/v"]}`, "but not the data of the bind mount"
	for backup, want := range map[string]string{
		`{volumes: ["./html:/b"]}`:                            hidden,
		`{volumes: ["./html:/b:ro"], deploy: {mode: global}}`: hidden,
		`{volumes: ["./html:/b", "./html/db:/b/db"]}`:         "!error",
	} {
		c := newFakeCluster()
		expect(t, db, c.up(t, db), []string{"!error"})
		expect(t, backup, c.up(t, db+", backup: "+backup), []string{want})
	}
}

func TestManualListsEveryIgnoredKey(t *testing.T) {
	page, err := os.ReadFile("../../../../deploy/docs/reference/warnings.md")
	if err != nil {
		t.Fatal(err)
	}
	for key := range harmless {
		name := "`" + strings.TrimPrefix(key, "services.") + "`"
		if !slices.Contains(immaterial, key) && !strings.Contains(string(page), name) {
			t.Errorf("%s causes a warning: reject it, or say in warnings.md why ignoring it is safe", key)
		}
	}
}

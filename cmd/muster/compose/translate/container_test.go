package translate

import (
	"fmt"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/isolate/image/format"
)

const webID = "/my-shop/web"

// translateWeb translates the service web, and a service that waits for it. All local files are private.
func translateWeb(t *testing.T, keys string, image *format.Defaults) (*Project, string) {
	t.Helper()
	loaded, err := load("services: {web: {image: app, " + keys + "}, " +
		"client: {image: app, security_opt: [no-new-privileges], depends_on: {web: {condition: service_healthy}}}}")
	if err != nil {
		t.Fatal(err)
	}
	in := input(loaded)
	in.Images = map[string]Image{webID: {Defaults: image}}
	in.Stat = func(string) (Permissions, error) { return Permissions{Mode: 0o600, UID: 1000, GID: 100}, nil }
	p, err := Translate(in)
	p.Units = p.Units[:1]
	return p, describeResult(t, p, err)
}

func TestContainersHaveDockerDefaults(t *testing.T) {
	image := &format.Defaults{HealthCheck: &v1.HealthConfig{
		Test: []string{"CMD-SHELL", "probe"}, Interval: 5 * time.Second, StartPeriod: time.Minute, Retries: 4,
	}}
	const setuid, stopFirst = "no-new-privileges=false", "{maximumOverCapacity:0,minimumHealthCapacity:0}"
	for keys, want := range map[string][]string{
		``: {"value:probe", "intervalSeconds:5,", "gracePeriodSeconds:80", "Failures:2147483647", "!warning",
			"value:my-shop-web-{{.Task.Slot}}", setuid, stopFirst, "muster.compose.retries:4"},
		`healthcheck: {interval: 1s, retries: 0}`:  {"value:probe", "intervalSeconds:1,", "gracePeriodSeconds:64"},
		`healthcheck: {test: own}`:                 {"value:own", "intervalSeconds:5,", "Failures:2147483647"},
		`healthcheck: {disable: true}`:             {"!healthChecks", "waits only until web is running"},
		`labels: [autoheal=true]`:                  {"Failures:4,", "gracePeriodSeconds:300"},
		`environment: [UNSET]`:                     {"{key:env,value:UNSET},{key:env,value:USER}"},
		`hostname: own`:                            {"!Slot"},
		`network_mode: host`:                       {"!Slot"},
		`security_opt: ["no-new-privileges:true"]`: {"!" + setuid, "!warning"},
		`security_opt: [no-new-privileges=1]`:      {"!" + setuid, "!warning"},
		`security_opt: [no-new-privileges=maybe]`:  {"error services.web.security_opt"},
		`security_opt: [apparmor=custom]`:          {"error services.web.security_opt", "muster's AppArmor profile"},
		`security_opt: [seccomp=a.json]`:           {"error services.web.security_opt", "the node's seccomp profile"},
		`security_opt: [seccomp=builtin]`:          {"!error", "!warning"},
		`security_opt: ["label:type:x_t"]`:         {"error services.web.security_opt"},
		`security_opt: [systempaths=unconfined]`:   {"warning services.web.security_opt"},
		`x-muster: {schedule: "0 0 4 * * *"}`:      {"error services.web.x-muster.schedule", "seconds"},
		`logging: {driver: none}`:                  {"error services.web.logging.driver"},
		`security_opt: [seccomp=unconfined]`:       {"allow_unconfined_seccomp", "!key:seccomp"},
		`cpuset: "0-1", pull_policy: daily`:        {"{key:cpuset-cpus,value:0-1}", "!warning"},
		`pull_policy: always`:                      {"!forcePullImage:true", "!warning"},
		`cpuset: "1-0"`:                            {"error services.web.cpuset"},
		`volumes: ["./data:/a:ro", /a/b]`:          {"/a is not mounted"},
		`volumes: ["/s:/a:ro", "./data:/a/b:ro"]`:  {"/a/b is not mounted"},
		`privileged: true`:                         {"!" + setuid},
		`restart: "on-failure:3"`:                  {"maxRestarts:3", "!warning"},
		`restart: "on-failure:x"`:                  {"error services.web.restart"},
		`cpu_shares: 512`:                          {"cpus:0.025,", "!warning"},
		`pids_limit: 9, stdin_open: true`:          {"{key:pids-limit,value:9}", "key:interactive", "!warning"},
		`scale: 2`:                                 {"{maximumOverCapacity:0,minimumHealthCapacity:0.5}"},
		`x-muster: {upgradeStrategy: {canary: 1}}`: {"upgradeStrategy:{canary:1}"},
	} {
		_, got := translateWeb(t, keys, image)
		expect(t, keys, got, want)
	}
	_, got := translateWeb(t, "healthcheck: {retries: 1}", &format.Defaults{})
	expect(t, "no HEALTHCHECK", got, []string{"healthcheck: has no effect", "waits only until web is running"})
}

func TestSecretsAndConfigsHaveDockerModes(t *testing.T) {
	for _, c := range []struct {
		keys  string
		local uint32
		want  string
	}{
		{"configs: [file]", 0o775, "mode:0755"},
		{"secrets: [file]", 0o644, "mode:0644"},
		{"secrets: [file]", 0o600, "!mode:0"},
		{"configs: [inline]", 0, "mode:RW"},
		{"configs: [inline], read_only: true", 0, "!mode:RW"},
	} {
		loaded, err := load("{services: {web: {image: app, " + c.keys + "}}, " +
			"configs: {file: {file: app.conf}, inline: {content: text}}, secrets: {file: {file: app.conf}}}")
		if err != nil {
			t.Fatal(err)
		}
		in := input(loaded)
		in.Stat = func(string) (Permissions, error) { return Permissions{Mode: c.local}, nil }
		p, err := Translate(in)
		expect(t, c.keys, describeResult(t, p, err), []string{c.want, "!error"})
	}
}

func TestPrivateFileStaysReadableForItsUser(t *testing.T) {
	for _, c := range []struct {
		keys, imageUser string
		mode            uint32
		owner           string
	}{
		{mode: 0o600, owner: "uid:1000"},
		{keys: `user: "0:0"`, imageUser: "app", mode: 0o600, owner: "uid:1000"},
		{keys: `user: "70"`, mode: 0o600, owner: "!uid"},
		{imageUser: "app", mode: 0o600, owner: "!uid"},
	} {
		p, got := translateWeb(t, `volumes: ["./app.conf:/a:ro"], `+c.keys, &format.Defaults{User: c.imageUser})
		expect(t, c.keys, got, []string{c.owner})
		if mode := p.Items[0].Content[0].Mode; mode != c.mode {
			t.Errorf("%+v: got the mode %o", c, mode)
		}
	}
}

func TestSuggestedReplacementsTranslate(t *testing.T) {
	for format, rejected := range map[string]string{
		"services: {web: {image: app, ports: [%q]}}":                               "5050:53/udp",
		"services: {web: {image: app, volumes: [media:/m]}}\nvolumes: {media: %s}": "{driver_opts: {type: nfs}}",
	} {
		messages := func(value string) string {
			loaded, err := load(fmt.Sprintf(format, value))
			if err != nil {
				t.Fatal(err)
			}
			in := input(loaded)
			in.ChecksSettings = true
			p, err := Translate(in)
			if err != nil {
				return err.Error()
			}
			return strings.Join(p.Warnings, "\n")
		}
		parts := strings.Split(messages(rejected), "`")
		if len(parts) != 3 {
			t.Fatalf("%s: no suggestion in %q", rejected, parts)
		}
		if got := messages(parts[1]); got != "" {
			t.Errorf("%s: %s", parts[1], got)
		}
	}
}

// translateWith translates a file after edit has changed the input.
func translateWith(t *testing.T, file string, edit func(*Input)) string {
	t.Helper()
	loaded, err := load(file)
	if err != nil {
		t.Fatal(err)
	}
	in := input(loaded)
	edit(&in)
	p, err := Translate(in)
	return describeResult(t, p, err)
}

func TestEmptyBindNeedsNoMountPointInReadOnlyDirectory(t *testing.T) {
	for _, keys := range []string{
		`volumes: ["./data:/run/secrets:ro"], secrets: [s]`,
		`volumes: ["./data:/run/secrets:ro"], secrets: [{source: s}]`,
		`volumes: ["./data:/a:ro"], configs: [{source: c, target: /a/c}]`,
		`volumes: ["./data:/a:ro"], tmpfs: ["/a/b:size=1m"]`,
		`volumes: ["./data:/a:ro", {type: tmpfs, target: /a/b}]`,
		`volumes: ["./html:/a:ro", "./data:/a/b:ro"]`,
	} {
		got := translateWith(t, "services: {web: {image: app, "+keys+"}}\n"+
			"secrets: {s: {external: true}}\nconfigs: {c: {content: x}}", func(*Input) {})
		expect(t, keys, got, []string{"is not mounted", "!hostPath"})
	}
}

func TestSeccompStaysDisabledWhileTheFileRequestsIt(t *testing.T) {
	for option, want := range map[string]string{"seccomp=unconfined": "key:seccomp", "label=disable": "!unconfined"} {
		got := translateWith(t, "services: {web: {image: app, security_opt: ["+option+"]}}", func(in *Input) {
			in.Deployed = map[string]Deployed{webID: {Labels: map[string]string{unconfinedLabel: "true"}}}
		})
		expect(t, option, got, []string{want})
	}
}

func TestTmpfsOfTheVolumeDriverAllowsPrograms(t *testing.T) {
	for options, want := range map[string]string{"": "exec", "size=1m": "size=1m,exec", "noexec": "noexec"} {
		file := `services: {web: {image: a, volumes: ["mem:/v"]}}
volumes: {mem: {driver_opts: {type: tmpfs, device: tmpfs, o: "` + options + `"}}}`
		expect(t, file, describe(t, file, nil), []string{"{key:tmpfs,value:/v:" + want + "}"})
	}
}

package definition

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

// define parses an app or a pod, as the API does.
func define(text string) (*App, error) {
	a, err := parse(text)
	if err != nil {
		return nil, err
	}
	return a.Resolve(ResolveContext{})
}

// parse is like define, but does not call Resolve.
func parse(text string) (*App, error) {
	if raw, err := Decode([]byte(text)); err == nil && IsPod(raw) {
		return PodOf(raw)
	}
	f, err := Parse([]byte(text))
	if err != nil {
		return nil, err
	}
	return f.New()
}

func mustParse(t *testing.T, text string) *App {
	t.Helper()
	a, err := parse(text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return a
}

// appWith returns a valid app with additional fields.
func appWith(fields string) string { return `{"id":"a","cmd":"x",` + fields + `}` }

// containerWith returns a valid pod whose container has additional fields.
func containerWith(fields string) string {
	return `{"id":"p","containers":[{"name":"c","exec":{"command":{"shell":"x"}},"resources":{"cpus":1,"mem":32},` +
		fields + `}]}`
}

// wantRejected checks that each definition is rejected with an error for the given field.
func wantRejected(t *testing.T, pathByDefinition map[string]string) {
	t.Helper()
	for text, path := range pathByDefinition {
		_, err := define(text)
		errs, _ := errors.AsType[Errors](err)
		if !slices.ContainsFunc(errs, func(e FieldError) bool { return e.Path == path }) {
			t.Errorf("%.300s\ngot %v, want an error for %s", text, err, path)
		}
	}
}

func TestMistypedChecksAreRejected(t *testing.T) {
	const health, endpoints = "/containers(0)/healthCheck", `"endpoints":[{"name":"web"}],`
	wantRejected(t, map[string]string{
		containerWith(endpoints + `"healthCheck":{"http":{"path":"/"}}`):   health + "/http/endpoint",
		containerWith(endpoints + `"healthCheck":{"tcp":{}}`):              health + "/tcp/endpoint",
		containerWith(`"healthCheck":{"tcp":{"endpoint":"web"}}`):          health + "/tcp/endpoint",
		containerWith(`"healthCheck":{"exec":{"command":{"value":"x"}}}`):  health + "/exec/command",
		containerWith(`"healthCheck":{"exec":{"command":{"argv":[]}}}`):    health + "/exec/command",
		containerWith(`"healthCheck":{"exec":{}}`):                         health + "/exec/command",
		appWith(`"check":{"exec":{"command":{"value":"x"}}}`):              "/check/exec/command",
		appWith(`"check":{"exec":{"command":{"shell":"x","argv":["x"]}}}`): "/check/exec/command",
	})
}

// podWith returns a valid pod with additional fields.
func podWith(fields string) string { return "{" + fields + "," + containerWith(`"tty":false`)[1:] }

func TestInvalidRolesAreRejected(t *testing.T) {
	for _, role := range []string{`"my team"`, `"a//b"`, `"/a"`, `"-a"`, `".."`, `"a/*"`, `"a\n"`} {
		accepted := `"acceptedResourceRoles":["*",` + role + `]`
		wantRejected(t, map[string]string{
			appWith(`"role":` + role):                                "/role",
			podWith(`"role":` + role):                                "/role",
			appWith(`"role":"a",` + accepted):                        "/acceptedResourceRoles(1)",
			podWith(`"scheduling":{"placement":{` + accepted + `}}`): "/scheduling/placement/acceptedResourceRoles(1)",
		})
	}
}

func volumes(list string) string { return `"container":{"volumes":[` + list + `]}` }

const dataVolume = `{"containerPath":"data","persistent":{"size":5}}`

func TestInvalidAppsAreRejected(t *testing.T) {
	const (
		volume      = "/container/volumes(0)"
		absolute    = `"volumes":[{"containerPath":"/data","persistent":{"size":5}}]`
		twoNetworks = `"networks":[{"name":"a"},{"name":"b"}],`
		bridge      = `"networks":[{"mode":"container/bridge"}],`
	)
	for _, c := range [][2]string{
		{volumes(`{"containerPath":"data","host_path":"/srv/data"}`), volume},
		{volumes(`{"containerPath":"data","hostPath":"/srv","persistent":{"size":5}}`), volume},
		{volumes(`{"containerPath":"../d","persistent":{"size":5}}`), volume + "/containerPath"},
		{volumes(`{"containerPath":"d\n","persistent":{"size":5}}`), volume + "/containerPath"},
		{volumes(`{"containerPath":"d","mode":"RO","persistent":{"size":5}}`), volume + "/mode"},
		{volumes(`{"containerPath":"d","persistent":{"size":1e30}}`), volume + "/persistent/size"},
		{volumes(`{"containerPath":"d","external":{"provider":"rexray"}}`), volume + "/external/provider"},
		{volumes(dataVolume + "," + dataVolume), "/container/volumes(1)/containerPath"},
		{`"container":{` + absolute + `}`, volume + "/containerPath"},
		{volumes(dataVolume) + `,"unreachableStrategy":{"expungeAfterSeconds":9}`, "/unreachableStrategy"},
		{volumes(dataVolume) + `,"upgradeStrategy":{"maximumOverCapacity":0.1}`, "/upgradeStrategy/maximumOverCapacity"},
		{`"secrets":{"s":{"source":"s"}},"container":{"docker":{"image":"i","pullConfig":{"secret":"s"}}}`,
			"/container/docker/pullConfig"},
		{`"container":{"type":"MESOS","docker":{"image":"i","pullConfig":{"secret":"s"}}}`,
			"/container/docker/pullConfig/secret"},
		{`"container":{"type":"MESOS","docker":{"image":"i","parameters":[{"key":"rm"}]}}`, "/container/docker/parameters"},
		{`"container":{"linuxInfo":{"seccomp":{"profileName":"p","unconfined":true}}}`, "/container/linuxInfo/seccomp"},
		{`"container":{"linuxInfo":{"ipcInfo":{"mode":"SHARE_PARENT","shmSize":1}}}`,
			"/container/linuxInfo/ipcInfo/shmSize"},
		{twoNetworks + `"container":{"docker":{"image":"i"}}`, "/networks"},
		{twoNetworks + `"container":{"portMappings":[{"hostPort":0}]}`, "/container/portMappings(0)/networkNames"},
		{`"networks":[{"name":"a"},{"name":"a"}]`, "/networks(1)/name"},
		{`"networks":[{"mode":"container"}]`, "/networks(0)/name"},
		{`"networks":[{"mode":"host","name":"a"}]`, "/networks(0)/name"},
		{bridge + `"container":{"portMappings":[{"servicePort":70000}]}`, "/container/portMappings(0)/servicePort"},
		{bridge + `"container":{"portMappings":[{"hostPort":80},{"hostPort":80}]}`, "/container/portMappings(1)/hostPort"},
		{`"ports":[` + strings.Repeat("0,", maxPorts) + `0]`, "/portDefinitions"},
		{`"ports":["80"]`, "/ports(0)"},
		{`"healthChecks":[{"port":70000}]`, "/healthChecks(0)/port"},
		{`"healthChecks":[{"command":{"value":"x"}}]`, "/healthChecks(0)/command"},
		{`"healthChecks":[{"path":"/%zz"}]`, "/healthChecks(0)/path"},
		{`"healthChecks":[{},{"intervalSeconds":"10s"}]`, "/healthChecks(1)/intervalSeconds"},
		{`"check":{"tcp":{"port":70000}}`, "/check/tcp/port"},
		{`"env":{"A=B":"x"}`, `/env/"A=B"`},
		{`"env":{"A":"\u0000"}`, "/env/A"},
		{`"env":{"A":{"value":"x"}}`, "/env/A"},
		{`"env":{"A":"` + strings.Repeat("x", maxArgument) + `"}`, "/env/A"},
		{`"labels":{"A":"\u0000"}`, "/labels/A"},
		{`"secrets":{"s":{}}`, "/secrets/s/source"},
		{`"fetch":[{"uri":"http://h/f","destPath":"/etc/f"}]`, "/fetch(0)/destPath"},
		{`"dependencies":["Not An ID"]`, "/dependencies(0)"},
		{`"role":"a","acceptedResourceRoles":["b"]`, "/acceptedResourceRoles"},
		{`"instances":2000000`, "/instances"},
		{`"instances":1e300`, "/instances"},
		{`"instances":1.5`, "/instances"},
		{`"mem":1e300`, "/mem"},
		{`"mem":0,"resourceLimits":{"mem":"unlimited"}`, "/resourceLimits/mem"},
		{`"pod":{"containers":[]}`, "/pod"},
	} {
		wantRejected(t, map[string]string{appWith(c[0]): c[1]})
	}
}

func TestInvalidPortRangesAreRejected(t *testing.T) {
	const valid = `"port":2000,"endPort":3000,"nodes":"instances"`
	for entries, field := range map[string]string{
		`"port":1023,"endPort":3000,"nodes":"instances"`:   "(0)/port",
		`"port":2000,"endPort":1999,"nodes":"instances"`:   "(0)/endPort",
		`"port":2000,"endPort":18384,"nodes":"instances"`:  "(0)/endPort",
		`"port":65000,"endPort":65536,"nodes":"instances"`: "(0)/endPort",
		`"port":2000,"endPort":3000`:                       "(0)/nodes",
		valid + `,"targetPort":2001`:                       "(0)/targetPort",
		valid + `,"clientAddress":"hide"`:                  "(0)/clientAddress",
		valid + `,"address":"::1"`:                         "(0)/address",
		valid + `},{"port":3000`:                           "(1)",
	} {
		fields := `"networks":[{"mode":"container/bridge"}],"publish":[{` + entries + `}]`
		wantRejected(t, map[string]string{appWith(fields): "/publish" + field})
	}
}

func TestInvalidPodsAreRejected(t *testing.T) {
	const container = "/containers(0)"
	sharing := `{"legacySharedCgroups":true,` + containerWith(`"resourceLimits":{"mem":64}`)[1:]
	unpublished := `{"networks":[{"name":"n"}],` + containerWith(`"endpoints":[{"name":"e"}]`)[1:]
	for _, c := range [][2]string{
		{sharing, container + "/resourceLimits"},
		{unpublished, container + "/endpoints(0)/containerPort"},
		{containerWith(`"check":{"http":{}}`), container + "/check/http/endpoint"},
		{containerWith(`"artifacts":[{}]`), container + "/artifacts(0)/uri"},
		{containerWith(`"image":{"id":"i","pullConfig":{"secret":"s"}}`), container + "/image/pullConfig/secret"},
		{podWith(`"environment":{"A":{"secret":"s"}}`), "/environment/A"},
		{podWith(`"executorResources":{"disk":0}`), "/executorResources/disk"},
		{podWith(`"linuxInfo":{"seccomp":{"unconfined":true}}`), "/linuxInfo/seccomp"},
		{podWith(`"scaling":{"kind":"auto"}`), "/scaling/kind"},
		{podWith(`"scaling":{"instances":-1}`), "/scaling/instances"},
	} {
		wantRejected(t, map[string]string{c[0]: c[1]})
	}
}

// TestEveryNumberOfSecondsIsLimited checks that every duration field has an upper limit. It takes the fields from the
// schema, so new fields are covered automatically.
func TestEveryNumberOfSecondsIsLimited(t *testing.T) {
	var visit func(s *schema, path, before, after string)
	checked := 0
	visit = func(s *schema, path, before, after string) {
		if s.types == jsonArray {
			visit(s.elem, item(path, 0), before+"[", "]"+after)
		}
		for _, name := range s.visibleFields() {
			field, prefix := s.fields[name], before+`{"`+name+`":`
			visit(field, path+"/"+name, prefix, "}"+after)
			if field.types != jsonNumber || !strings.HasSuffix(name, "Seconds") && !strings.Contains(path, "backoff") {
				continue
			}
			checked++
			for _, value := range []string{"-1", "9999999999"} {
				text := prefix + value + "}" + after
				if strings.HasPrefix(path, "/scheduling") {
					text = `{"containers":[],` + text[1:]
				}
				wantRejected(t, map[string]string{text: path + "/" + name})
			}
		}
	}
	visit(appSchema, "", "", "")
	visit(podSchema, "", "", "")
	if checked < 25 {
		t.Errorf("checked %d duration fields, want at least 25", checked)
	}
	if Duration(1e300) != MaxSeconds*time.Second || Duration(-1e300) != 0 || Duration(0.5) != time.Second/2 {
		t.Error("expected Duration to convert seconds and clamp them to the range 0 to MaxSeconds")
	}
}

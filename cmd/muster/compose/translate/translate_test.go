package translate

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/schema"
	"github.com/compose-spec/compose-go/v2/types"

	"muster/isolate/image/format"
	"muster/node/secrets/catalog"
)

// localFiles is the content of the project's directory in all tests.
var localFiles = map[string]catalog.Content{
	"/project/app.conf": catalog.Value([]byte("a")),
	"/project/empty":    catalog.Value(nil),
	"/project/html":     {{Path: "index.html", Data: []byte("a")}},
	"/project/storage":  {{Path: "cache/.gitignore"}},
	"/project/data":     {{Path: ".gitkeep"}},
}

func load(text string) (*types.Project, error) {
	return loader.LoadWithContext(context.Background(), types.ConfigDetails{
		WorkingDir: "/project", ConfigFiles: []types.ConfigFile{{Filename: "compose.yaml", Content: []byte(text)}},
		Environment: types.Mapping{"TOKEN": "t"},
	}, func(o *loader.Options) {
		o.SetProjectName("my_shop", true)
		o.SkipInclude, o.SkipExtends, o.SkipResolveEnvironment, o.SkipResolveLabels = true, true, true, true
	})
}

func input(p *types.Project) Input {
	return Input{Project: p, Read: func(path string) (catalog.Content, error) {
		if content, ok := localFiles[path]; ok {
			return slices.Clone(content), nil
		}
		return nil, fs.ErrNotExist
	}}
}

// describe translates a file, and returns all results as text.
func describe(t *testing.T, text string, deployed map[string]Deployed) string {
	t.Helper()
	loaded, err := load(text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	in := input(loaded)
	in.Deployed = deployed
	p, err := Translate(in)
	return describeResult(t, p, err)
}

func describeResult(t *testing.T, p *Project, err error) string {
	t.Helper()
	var lines []string
	for _, text := range p.Warnings {
		lines = append(lines, "warning "+text)
	}
	for _, text := range p.Notes {
		lines = append(lines, "note "+text)
	}
	if err != nil {
		return strings.Join(append(lines, "error "+err.Error()), "\n")
	}
	for _, u := range p.Units {
		definition, err := json.Marshal(u.Definition)
		if err != nil {
			t.Fatal(err)
		}
		lines = append(lines, fmt.Sprintf("%s %s %s", u.Kind, u.ID, strings.ReplaceAll(string(definition), `"`, "")))
	}
	for _, item := range p.Items {
		lines = append(lines, fmt.Sprint(item.Kind, " ", item.Name))
	}
	for _, b := range p.Builds {
		lines = append(lines, fmt.Sprint("build ", b.Image, " ", b.Context, " ", b.Flags))
	}
	for _, set := range p.Colocated {
		lines = append(lines, fmt.Sprint("colocated ", len(set)))
	}
	return strings.Join(lines, "\n")
}

// expect checks that got has each of the texts, except for those that start with "!".
func expect(t *testing.T, file, got string, texts []string) {
	t.Helper()
	for _, text := range texts {
		if absent, negated := strings.CutPrefix(text, "!"); strings.Contains(got, absent) == negated {
			t.Errorf("%s\nwant %s\ngot  %s", file, text, got)
		}
	}
}

func TestServiceKeys(t *testing.T) {
	for keys, want := range map[string][]string{
		``: {"service /my-shop/web", "mem:64", "resourceLimits:{cpus:unlimited,mem:unlimited}", "omitHostVariables:true",
			"{key:add-host,value:web=container-address}", "!warning"},
		`command: a "b c"`:                     {"args:[a,b c]", "!entrypoint"},
		`entrypoint: [sh, -c], command: [a]`:   {"args:[-c,a]", "{key:entrypoint,value:sh}"},
		`entrypoint: [], command: [a]`:         {"args:[a]", "{key:entrypoint,value:}"},
		`entrypoint: []`:                       {"error services.web.entrypoint: an empty entrypoint needs a command"},
		`environment: [A=1, B, TOKEN]`:         {"env:{A:1,TOKEN:t}"},
		`user: "1000:1000", working_dir: /app`: {"user:1000:1000", "{key:workdir,value:/app}"},

		`ports: ["80:8080", "127.0.0.1:53:53/udp", "[::]:80:8080"]`: {
			"publish:[{port:80,protocol:tcp,targetPort:8080},{address:127.0.0.1,port:53,protocol:udp,targetPort:53}]",
			"!warning"},
		`ports: [{target: 80, published: 81, x-muster: {nodes: all}}]`:             {"nodes:all"},
		`ports: [{target: 80, published: 81, x-muster: {nodes: all}, mode: host}]`: {"error services.web.ports", "remove one"},
		`ports: [{target: 80, x-muster: {nodes: all}}]`:                            {"error services.web.ports.x-muster"},

		`ports: ["80"]`:            {"{containerPort:80,hostPort:0,protocol:tcp}", "!publish"},
		`ports: ["127.0.0.1::80"]`: {"port 80 is not published", "!hostPort"},
		`ports: [{target: 80, published: 81, mode: host}]`:  {"nodes:instances"},
		`ports: ["80:80/sctp"]`:                             {"error services.web.ports", "protocol: is not supported"},
		`network_mode: host, ports: ["80:80"]`:              {"no effect in the host network", "portDefinitions:[]"},
		`network_mode: "container:x"`:                       {"error services.web.network_mode"},
		`container_name: My_Web, hostname: www.example.org`: {"aliases:[my_web,www.example.org]", "!dns-option"},

		`x-muster: {cpuClass: batch}`:                        {"service /my-shop/web", "cpuClass:batch"},
		`x-muster: {cpuClass: batch, schedule: "0 3 * * *"}`: {"job my-shop.web", "cpuClass:batch"},
		`x-muster: {schedule: "0 4 * * *"}`:                  {ServiceLabel + ":web", "!cpuClass"}, // the label keeps it out of batch

		`mem_limit: 1g, cpus: 0.5`: {"mem:64", "resourceLimits:{cpus:0.5,mem:1024}"},
		`mem_limit: 40m`:           {"mem:40", "resourceLimits:{cpus:unlimited,mem:40}"},
		`deploy: {resources: {reservations: {memory: 1g, cpus: "0.3"}}}`: {"cpus:0.3,", "mem:1024"},
		`deploy: {mode: global}`:                                                     {"mode:global", "!instances"},
		`deploy: {mode: replicated-job, replicas: 2}`:                                {"one-time job my-shop.web", "count:2"},
		`deploy: {mode: global-job}`:                                                 {"error services.web.deploy.mode"},
		`deploy: {replicas: 3, update_config: {parallelism: 1}}`:                     {"OverCapacity:0,minimumHealthCapacity:0.666"},
		`deploy: {replicas: 4, update_config: {parallelism: 2, order: start-first}}`: {"Capacity:0.5,minimumHealthCapacity:1"},
		`deploy: {update_config: {delay: 5s}}`:                                       {"update_config.delay: is ignored"},
		`deploy: {placement: {constraints: [node.labels.disk==ssd, "node.hostname != a.b"]}}`: {
			`constraints:[[disk,IS,ssd],[hostname,UNLIKE,a\\.b]]`},
		`deploy: {placement: {constraints: [node.platform.arch==X86_64, node.platform.arch!=aarch64, node.platform.os==Linux]}}`: {
			`constraints:[[muster.arch,IS,amd64],[muster.arch,UNLIKE,arm64]]`},
		`deploy: {placement: {constraints: [node.platform.os==windows]}}`: {"error services.web.deploy.placement.constraints"},
		`deploy: {placement: {constraints: [node.id==x]}}`:                {"error services.web.deploy.placement.constraints"},

		`healthcheck: {test: [CMD, check, a b], interval: 1m}`: {"argv:[check,a b]", "startIntervalSeconds:2", "failOpen"},
		`healthcheck: {test: check || exit 1, retries: 20}`:    {"value:check || exit 1", "gracePeriodSeconds:600"},
		`healthcheck: {test: [NONE], interval: 1s}`:            {"!healthChecks", "!warning"},
		`cap_add: [chown], cap_drop: [ALL]`:                    {"{key:cap-drop,value:ALL},{key:cap-add,value:CHOWN}", "!warning"},
		`cap_add: [KILL], user: app`:                           {"docker-restrictions:true", "docker-restrictions=true"},
		`cap_add: [KILL], user: "0:7"`:                         {"docker-restrictions:true", "!docker-restrictions=true"},
		`cap_drop: [KILL], user: app`:                          {"!docker-restrictions"},
		`tmpfs: [/run], user: app`:                             {"docker-restrictions:true", "!docker-restrictions=true"},
		`cap_add: [NET_ADMIN]`:                                 {"bounding_capabilities allows NET_ADMIN"},
		`tmpfs: ["/run:size=1m,suid"]`:                         {"{key:tmpfs,value:/run:size=1m}", `"suid"`},
		`ulimits: {memlock: {soft: -1, hard: -1}, nofile: 9}`:  {"value:memlock=-1", "value:nofile=9"},
		`pre_start: [{command: [migrate]}], user: app`:         {"initSteps:[{args:[migrate]", "!error"},
		`pre_start: [{command: [a], working_dir: /a}]`:         {"error services.web.pre_start.working_dir"},
		`uts: host`: {"warning services.web.uts: is ignored"},

		`volumes: ["./app.conf:/a.conf:ro", "./html:/srv"]`: {"{config:bind.app.conf,containerPath:/a.conf,mode:RO}",
			"groupVolume:compose/bind.html,", "html becomes a volume on one node"},
		`volumes: ["./data:/data", "./data/db:/db", "./logs:/logs"]`: {"persistent:{size:2048}",
			"{containerPath:/db,hostPath:volumes/bind.data/db,initialize:empty", "minimumHealthCapacity:0"},
		`volumes: ["./storage:/s"]`:                                  {"/s lacks the empty directories"},
		`volumes: ["./missing.conf:/a.conf"]`:                        {"error services.web.volumes", "missing.conf does not exist"},
		`deploy: {placement: {constraints: [node.role == manager]}}`: {"[muster.node_role,UNLIKE,worker]", "!warning"},
		`volumes: ["./data:/a:ro"]`:                                  {"hostPath:empty.a,", "mode:RO", "!persistent", "!warning"},
		`volumes: ["./html:/app:ro", /app/node_modules]`:             {"hostPath:anonymous.app_node-modules", "!persistent"},
		`volumes: [/var/lib/db]`:                                     {"hostPath:volumes/anonymous.var_lib_db,initialize:image"},
		`volumes: ["v:/a"]`:                                          {"error services.web.volumes", "one letter"},
		`volumes: ["/srv/a:/a"]`:                                     {"hostPath:/srv/a", "host_path_volumes"},
		`volumes: ["/var/run/docker.sock:/run/docker.sock"]`:         {"no Docker API", "!hostPath"},

		`x-muster: {schedule: "@daily", maxRunTimeSeconds: 9}`: {"job my-shop.web", "cron:@daily", "maxRunTimeSeconds:9"},
		`x-muster: {schedule: "61 * * * *"}`:                   {"error services.web.x-muster.schedule"},
		`x-muster: {autoscale: {max: 3, cpu: 0.5}}, cpus: 0.5`: {"cpus:0.5,", "!instances"},
		`x-muster: {expose: [{host: a.org, port: 80}]}`:        {"portMappings:[{containerPort:80"},
		`x-muster: {replicas: 3}`:                              {`error services.web.x-muster.replicas: unknown field; did you mean "instances"`},
		`x-muster: {mem: -1}`:                                  {"error services.web.x-muster: /mem"},
		`deploy: {x-muster: {mem: 1}}`:                         {"error services.web.deploy.x-muster"},
	} {
		file := "services: {web: {image: app, " + keys + "}}"
		expect(t, file, describe(t, file, nil), want)
	}
}

func TestProjects(t *testing.T) {
	const a, b, v = `a: {image: i, volumes: ["vol:/v"]`, `b: {image: i, volumes: ["vol:/v"]`, "\nvolumes: {vol: {}}"
	const copied = "\nvolumes: {vol: {x-muster: {standby: true}}}"
	owned := map[string]Deployed{"/my-shop/a": {Labels: map[string]string{VolumesLabel: "vol=instance"}, VolumeSize: 4096}}
	for _, c := range []struct {
		file     string
		deployed map[string]Deployed
		want     []string
	}{
		{"{" + a + "}}" + copied, nil, []string{"standby:{}"}},
		{"{" + a + ", deploy: {mode: global}}}" + copied, nil, []string{"standby:{}", "size:1024"}},
		{"{" + a + "}, " + b + "}}" + copied, nil, []string{"standby:{}", "!error"}},
		{"{" + a + ", x-muster: {schedule: '* * * * *'}}}" + copied, nil, []string{"standby:{}", "!error"}},
		{`{a: {image: i, volumes: ["vol:/v:ro"]}}` + "\nvolumes: {vol: {x-muster: {backup: {}}}}", nil,
			[]string{"no service or job writes to it"}},
		{"{" + a + ", x-muster: {standby: {intervalSeconds: 9}}}}" + copied, nil, []string{"settings differ"}},
		{"{" + a + ", x-muster: {standby: often}}}" + v, nil, []string{"often"}},
		{"{" + a + "}}" + v, nil, []string{"hostPath:volumes/vol,initialize:image", "size:1024", "!colocated"}},
		{"{" + a + "}}\nvolumes: {vol: {x-muster: {size: 2g}}}", nil, []string{"size:2048"}},
		{"{" + a + "}}" + v, owned, []string{"size:4096"}},
		{"{a: {image: i}}", owned, []string{"size:4096"}},
		{"{" + a + "}, " + b + "}}" + v, nil, []string{"groupVolume:compose/vol", "colocated 2", "!persistent"}},
		{"{" + a + "}, " + b + ", profiles: [x]}}" + v, nil, []string{"groupVolume:compose/vol", "colocated 1"}},
		{"{" + a + "}, " + b + ", deploy: {mode: global}}}" + v, nil, []string{"vol=node", "!colocated"}},
		{"{" + a + "}}\nvolumes: {vol: {external: true}}", nil, []string{"groupVolume:vol,"}},
		{"{" + a + "}}\nvolumes: {vol: {driver_opts: {type: nfs}}}", nil, []string{"error volumes.vol.driver_opts"}},
		{"{a: {image: i, volumes: [/v]}, b: {image: i, volumes_from: [a]}}", nil, []string{"colocated 2"}},

		{`{a: {image: i, volumes: ["/srv/a:/v"]}, b: {image: i, volumes: ["/srv/:/v:ro"]}}`, nil,
			[]string{"colocated 2", "host-paths:_srv_a", "note services.b.volumes: the service stays on one node"}},
		{`{a: {image: i, volumes: ["/srv/a:/v"]}, b: {image: i, volumes: ["/srv/ab:/v"]}}`, nil,
			[]string{"colocated 1\ncolocated 1"}},
		{`{a: {image: i, volumes: ["/srv/a:/v:ro"]}}`, nil, []string{"hostPath:/srv/a", "!colocated"}},
		{`{a: {image: i, volumes: ["/srv/a:/v"], deploy: {mode: global}}}`, nil, []string{"hostPath:/srv/a", "!colocated"}},
		{"{" + a + "}, " + b + "}}\nvolumes: {vol: {driver_opts: {o: bind, device: /nfs}, x-muster: {scope: node}}}", nil,
			[]string{"hostPath:/nfs", "!colocated"}},

		{"{My_DB: {image: i}, tasks: {image: i, links: [My_DB:pg]}}", nil,
			[]string{"/my-shop/my-db {aliases:[my_db,pg]", "/my-shop/tasks-service {aliases:[tasks]", "warning services.tasks.links"}},
		{"{a_b: {image: i}, a-b: {image: i}}", nil, []string{"error services.a_b: has the same ID as services.a-b"}},
		{`{a: {image: i, ports: ["80:1"]}, b: {image: i, ports: ["127.0.0.1:80:2"]}}`, nil,
			[]string{"error services.b.ports: 127.0.0.1:80/tcp is also published by a"}},
		{"{a: {image: i, depends_on: {b: {condition: service_completed_successfully}}}, b: {image: i}}", nil,
			[]string{"one-time job my-shop.b", "}\nservice /my-shop/a"}},
		{"{a: {build: {context: ., target: t}, image: own}, b: {image: own}}", nil,
			[]string{"build my-shop/a /project [--target=t --tag=own]", "!image:own"}},
		{"{a: {image: i}}\njobs: {j: {image: i, triggers: {schedule: ['@hourly']}}}", nil, []string{"job my-shop.j", "@hourly"}},

		{"{a: {image: i, secrets: [{source: s, uid: '7', mode: 0o400}]}}\nsecrets: {s: {environment: TOKEN}}", nil,
			[]string{"{containerPath:/run/secrets/s,secret:s}", "{mode:0400,source:/my-shop/s,uid:7}", "secret /my-shop/s"}},
		{"{a: {image: i, secrets: [s]}}\nsecrets: {s: {file: ./empty}}", nil, []string{"error secrets.s.file: the value is empty"}},
		{"{a: {image: i, secrets: [s]}}\nsecrets: {s: {file: ./none}}", nil, []string{"error secrets.s.file"}},
		{"{a: {image: i, configs: [c]}}\nconfigs: {c: {content: x}}", nil, []string{"containerPath:/c", "config /my-shop/c"}},
		{"{a: {image: i, configs: [c]}}\nconfigs: {c: {content: x, template_driver: golang}}", nil,
			[]string{"error configs.c.template_driver: is not supported"}},
	} {
		expect(t, c.file, describe(t, "services: "+c.file, c.deployed), c.want)
	}
}

// fieldAt returns the type of the field that holds a key, in the form of schema.AttributePaths.
func fieldAt(t reflect.Type, path []string) (reflect.Type, bool) {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch {
	case len(path) == 0:
		return t, true
	case t.Kind() == reflect.Map || t.Kind() == reflect.Slice:
		return fieldAt(t.Elem(), path[1:])
	case t.Kind() != reflect.Struct:
		return t, true // the loader has converted the value to a simpler form
	}
	for field := range t.Fields() {
		if name, ok := keyOf(field); ok && name == path[0] {
			return fieldAt(field.Type, path[1:])
		} else if ok && name == "" && field.Type.Kind() == reflect.Struct {
			if found, ok := fieldAt(field.Type, path); ok {
				return found, true
			}
		}
	}
	return nil, false
}

// reportUnused can only report a key that the loader stores in the project.
func TestEveryKeyOfTheSchemaIsVisibleToTheTranslation(t *testing.T) {
	appliedByLoader := regexp.MustCompile(`^(include|version|jobs\.\*\.extends)\b`)
	for _, p := range schema.AttributePaths() {
		path := strings.Split(string(p), ".")
		if _, ok := fieldAt(reflect.TypeFor[types.Project](), path); !ok && !appliedByLoader.MatchString(string(p)) {
			t.Errorf("no field holds the key %s", p)
		}
	}
}

// fill sets a key of the loaded model to an arbitrary value, and creates its parents.
func fill(v reflect.Value, path []string) {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		fill(v.Elem(), path)
	case reflect.Slice:
		v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
		fill(v.Index(v.Len()-1), path[min(1, len(path)):])
	case reflect.Map:
		if v.IsNil() {
			v.Set(reflect.MakeMap(v.Type()))
		}
		key, element := reflect.ValueOf("a"), reflect.New(v.Type().Elem()).Elem()
		if before := v.MapIndex(key); before.IsValid() {
			element.Set(before)
		}
		fill(element, path[min(1, len(path)):])
		v.SetMapIndex(key, element)
	case reflect.Struct:
		for field, value := range v.Fields() {
			name, ok := keyOf(field)
			if len(path) == 0 || !ok {
				continue
			} else if name == path[0] {
				fill(value, path[1:])
			} else if name == "" && value.Kind() == reflect.Struct {
				fill(value, path)
			}
		}
	case reflect.String:
		v.SetString("7")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Interface:
	default:
		v.Set(reflect.ValueOf(77).Convert(v.Type()))
	}
}

// Setting any key must change the translation, or cause a warning or an error.
func TestNoKeyOfTheSchemaIsIgnored(t *testing.T) {
	noEffect := []string{
		"services.*.profiles", "services.*.env_file", "services.*.label_file", // the loader has applied them
		"services.*.cpu_period",                                                  // only together with cpu_quota
		"networks.*.external", "networks.*.attachable", "networks.*.enable_ipv4", // they describe muster's behavior
		"services.*.depends_on.*.condition", "services.*.depends_on.*.required", // TestProjects covers them
		"services.*.ports.[].app_protocol", "services.*.volumes.[].consistency", // hints
		// These need particular values or a different baseline. The other tests cover them.
		"services.*.healthcheck.disable", "services.*.depends_on.*.restart",
		"configs.*.content", "configs.*.environment", "secrets.*.environment", "services.*.links",
		"services.*.deploy.update_config.order", "services.*.deploy.update_config.parallelism",
	}
	const file = `
services: {a: {image: i, volumes: [{type: volume, source: a, target: /a}], secrets: [a], configs: [a], networks: [a]}}
volumes: {a: {}}
networks: {a: {}}
secrets: {a: {file: ./app.conf}}
configs: {a: {file: ./app.conf}}`
	loaded, err := load(file)
	if err != nil {
		t.Fatal(err)
	}
	result := func(path []string) string {
		p, err := loaded.WithProfiles(nil) // copies the project
		if err != nil {
			t.Fatal(err)
		}
		fill(reflect.ValueOf(p), path)
		in := input(p)
		in.Images = map[string]Image{"/my-shop/a": {Defaults: &format.Defaults{}}}
		out, err := Translate(in)
		text, jsonErr := json.Marshal(out)
		return fmt.Sprint(string(text), err, jsonErr)
	}
	baseline, all := result(nil), schema.AttributePaths()
	for i, p := range all {
		key := string(p)
		hasChildren := i+1 < len(all) && strings.HasPrefix(string(all[i+1]), key+".")
		kind, stored := fieldAt(reflect.TypeFor[types.Project](), strings.Split(key, "."))
		exempt := slices.ContainsFunc(noEffect, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
		// Jobs have the same keys as services, and share their translation.
		if hasChildren || !stored || kind.Kind() == reflect.Struct || exempt || strings.HasPrefix(key, "jobs.") {
			continue
		}
		if result(strings.Split(key, ".")) == baseline {
			t.Errorf("%s is ignored", key)
		}
	}
}

func FuzzTranslate(f *testing.F) {
	f.Add(`services: {a: {image: i, ports: ["80:80"], volumes: ["./data:/d", "/a"], x-muster: {labels: {a: 1}}}}`)
	f.Add(`services: {_: {build: ., x-muster: {schedule: 1, labels: ~, docker: 2}}, b: {image: i, links: ["_:"]}}`)
	f.Add(`services: {a: {image: i, x-muster: {container: 1, labels: [], expose: [1], constraints: [[a]]}}}`)
	f.Fuzz(func(t *testing.T, text string) {
		loaded, err := load(text)
		if err != nil {
			return
		}
		if p, err := Translate(input(loaded)); err == nil && len(p.Units) != len(loaded.Services)+len(loaded.Jobs) {
			t.Errorf("got %d units for %d services", len(p.Units), len(loaded.Services))
		}
	})
}

func TestPreStartInheritsServiceKeys(t *testing.T) {
	const rest = "}}\nsecrets: {a: {environment: TOKEN}, b: {environment: TOKEN}}\nconfigs: {c: {content: x}}"
	for _, keys := range []string{
		`secrets: [a]`,
		`secrets: [{source: a}, {source: b, target: other, mode: 0400}]`,
		`configs: [c]`,
		`environment: {A: b}, labels: {a: b}, extra_hosts: ["a:10.0.0.1"], sysctls: {net.core.somaxconn: 9}`,
		`ulimits: {nofile: 9}, logging: {driver: local, options: {max-size: 1m}}`,
		`networks: {default: {aliases: [www]}}, volumes: [/data], tmpfs: [/run]`,
	} {
		file := "services: {web: {image: a, pre_start: [{image: b, command: [migrate]}], " + keys + rest
		expect(t, file, describe(t, file, nil), []string{"initSteps:[{args:[migrate],image:b", "!error", "!pre_start"})
	}
	file := "services: {web: {image: a, secrets: [a], pre_start: [{command: [migrate], secrets: [b]}]" + rest
	expect(t, file, describe(t, file, nil), []string{"error services.web.pre_start.secrets"})
}

func TestStandbyCoversAllVolumesThatMustShareNode(t *testing.T) {
	const file = `services: {a: {image: i, volumes: ["ab:/v"], x-muster: {standby: true}},
  b: {image: i, volumes: ["ab:/v", "own:/o"]},
  reader: {image: i, volumes: ["ab:/v:ro"]}, alone: {image: i, volumes: ["other:/v"]}}
volumes: {ab: {}, own: {}, other: {}}`
	if got := describe(t, file, nil); strings.Count(got, "standby:{}") != 2 {
		t.Errorf("want standby copies for a and b only, got:\n%s", got)
	}
}

func TestExternalSecretOfAHiddenParentIsLeftToTheCluster(t *testing.T) {
	for _, hidden := range []bool{false, true} {
		loaded, err := load("{services: {web: {image: x, secrets: [key]}}, secrets: {key: {external: true}}}")
		if err != nil {
			t.Fatal(err)
		}
		in := input(loaded)
		in.Parent, in.ParentIsHidden = "/team", hidden
		in.Stored = func(catalog.Kind, string) bool { return false }
		p, err := Translate(in)
		if (err == nil) != hidden || (hidden && !strings.Contains(describeResult(t, p, err), "/team/key")) {
			t.Errorf("hidden = %t: got %s", hidden, describeResult(t, p, err))
		}
	}
}

func TestFieldInsideARouteIsSentToTheTopLevel(t *testing.T) {
	got := describe(t, "services: {web: {image: x, x-muster: {expose: [{host: a.test, allowFrom: [/a]}]}}}", nil)
	if !strings.Contains(got, "x-muster.allowFrom") {
		t.Errorf("got %s", got)
	}
}

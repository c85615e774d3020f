package tenant

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
)

var shopRules = Rules{Group: "/shop", Restricted: true, Tenants: []string{"/bank", "/shop"}}

func parseText[M proto.Message](t *testing.T, m M, text string) M {
	t.Helper()
	if err := (prototext.UnmarshalOptions{AllowPartial: true}).Unmarshal([]byte(text), m); err != nil {
		t.Fatal(err)
	}
	return m
}

// checkLaunch judges a task with an image, into which more is merged.
func checkLaunch(t *testing.T, rules Rules, base, more string) error {
	task := parseText(t, &mesos.TaskInfo{}, `command{value:"true"} `+base)
	proto.Merge(task, parseText(t, &mesos.TaskInfo{}, more))
	op := &mesos.Offer_Operation{
		Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: []*mesos.TaskInfo{task}},
	}
	return rules.CheckLaunch(rules.WithDefaults(op, "default").Launched()[0], nil)
}

const (
	inImage = `container{type:MESOS mesos{image{type:DOCKER docker{name:"debian"}}}}`
	allowed = "<nil>"
)

func expectVerdict(t *testing.T, input string, err error, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("%s: got %v, want %q", input, err, want)
	}
}

func TestLaunchInAnImage(t *testing.T) {
	secret := func(s string) string { return `command{environment{variables{secret{` + s + `}}}}` }
	for more, want := range map[string]string{
		``:                        allowed,
		secret(`value{data:"x"}`): allowed,
		secret(`reference{name:"secret:/shop/a"}`):             allowed,
		`labels{labels{key:"muster.stateful" value:"false"}}`:  allowed,
		`labels{labels{key:"muster.cpu_class" value:"batch"}}`: allowed,

		secret(`reference{name:"secret:/bank/a"}`):                    "outside the group",
		secret(`reference{name:"bank/a:/shop/a"}`):                    "outside the group",
		secret(`reference{name:"secret:/shop/a" key:"../../bank/a"}`): "outside the group",
		`health_check{` + secret(`reference{name:"bank/a"}`) + `}`:    "outside the group",
		`check{command{` + secret(`reference{name:"bank/a"}`) + `}}`:  "outside the group",

		`health_check{further{}}`:                               "healthCheck.further",
		`init_steps{}`:                                          "initSteps",
		`executor{command{}}`:                                   "custom executor",
		`resources{disk{persistence{id:"db"}}}`:                 "resources.disk",
		`discovery{ports{ports{labels{}}}}`:                     "discovery.ports.ports.labels",
		`task_id{value:"bank_db.instance-1"}`:                   "taskId",
		`command{uris{value:"/etc/shadow"}}`:                    "fetch",
		`labels{labels{key:"muster.compose.project"}}`:          "reserved",
		`labels{labels{key:"MUSTER_INSTANCE"}}`:                 "reserved",
		`labels{labels{key:"muster.stateful" value:"true"}}`:    "reserved",
		`labels{labels{key:"muster.pools" value:"all"}}`:        "pools",
		`task_id{value:"bank.a_20260101000000abcde.1"}`:         "taskId",
		`container{network_infos{}}`:                            "host network",
		`container{mesos{image{type:APPC}}}`:                    "APPC",
		`container{mesos{image{docker{name:"bank/db"}}}}`:       "another group",
		`container{volumes{host_path:"/"}}`:                     "hostPath",
		`container{volumes{source{sandbox_path{path:"../x"}}}}`: "path",
		`container{linux_info{effective_capabilities{}}}`:       "effectiveCapabilities",
	} {
		expectVerdict(t, more, checkLaunch(t, shopRules, inImage, more), want)
	}
}

func TestOnlyAWholeComponentIsATraversal(t *testing.T) {
	for name, isTraversal := range map[string]bool{
		"volumes/bind..._data": false, "..data": false, "a/..b": false, "a../b": false, "...": false,
		"..": true, "../a": true, "a/..": true, "a/../b": true, "a/../../b": true, "a//../": true, "./..": true,
	} {
		for _, template := range []string{
			`container{volumes{host_path:"PATH"}}`,
			`container{volumes{source{sandbox_path{path:"PATH"}}}}`,
			`command{environment{variables{secret{reference{name:"secret:/shop/PATH"}}}}}`,
			`command{environment{variables{secret{reference{name:"shop" key:"PATH"}}}}}`,
		} {
			more := strings.Replace(template, "PATH", name, 1)
			if err := checkLaunch(t, shopRules, inImage, more); (err != nil) != isTraversal {
				t.Errorf("%s: got %v, want a denial: %v", more, err, isTraversal)
			}
		}
	}
}

func TestLaunchCannotPretendToBeContained(t *testing.T) {
	for task, want := range map[string]string{
		``: "the node's file system",
		`container{type:DOCKER docker{image:"a"}}`:                              allowed,
		`container{type:MESOS docker{image:"a" network:BRIDGE}}`:                "type: MESOS",
		`container{type:DOCKER docker{image:"a"} network_infos{name:"muster"}}`: "HOST",
	} {
		expectVerdict(t, task, checkLaunch(t, shopRules, task, ""), want)
	}
}

func TestLaunchWithoutAnImageRunsAsNobody(t *testing.T) {
	rules := shopRules
	rules.Allow = []Allowance{NoImage}
	for more, want := range map[string]string{
		``: allowed, `command{user:"root"}`: "user", `command{user:""}`: "user",
		`health_check{command{user:"root"}}`: "check.user",
	} {
		expectVerdict(t, more, checkLaunch(t, rules, "", more), want)
	}
}

func TestLaunchUnderAQuotaNeedsLimits(t *testing.T) {
	const mem = `resources{name:"mem" scalar{value:32}}`
	rules := shopRules
	rules.Quota = Quota{"mem": 64}
	for more, want := range map[string]string{
		mem: allowed, ``: "no limit for mem", mem + `limits{key:"mem" value{value:inf}}`: "no limit for mem",
	} {
		expectVerdict(t, more, checkLaunch(t, rules, inImage, more), want)
	}
}

func TestTaskGroupsAreJudgedWithTheirExecutor(t *testing.T) {
	const bridge = `container{type:MESOS network_infos{name:"muster"}}`
	for _, c := range []struct{ task, executor, want string }{
		{"", "", allowed}, {"", inImage, "an image"}, {"", "command{}", "executor.command"},
		{`container{network_infos{name:"lan"}}`, "", "in a task group"},
	} {
		task, executor := parseText(t, &mesos.TaskInfo{}, inImage), parseText(t, &mesos.ExecutorInfo{}, "type:DEFAULT "+bridge)
		proto.Merge(task, parseText(t, &mesos.TaskInfo{}, c.task))
		proto.Merge(executor, parseText(t, &mesos.ExecutorInfo{}, c.executor))
		expectVerdict(t, c.task+c.executor, shopRules.CheckLaunch(task, executor), c.want)
	}
}

func TestFieldsOfLaterReleasesAreDenied(t *testing.T) {
	task := parseText(t, &mesos.TaskInfo{}, inImage)
	task.Container.ProtoReflect().SetUnknown([]byte{0xf8, 0x07, 1})
	expectVerdict(t, "field 127", shopRules.CheckLaunch(task, nil), "does not know")
}

func TestFrameworksOfAGroup(t *testing.T) {
	for info, want := range map[string]string{
		``: allowed, `role:"shop"`: allowed, `labels{labels{key:"muster.pools" value:"all"}}`: allowed,
		`role:"services"`: "role", `name:"marathon"`: "built-in", `labels{labels{key:"muster.pools" value:"bank"}}`: "pools",
		`name:"` + strings.Repeat("x", maxFrameworkSize) + `"`: "bytes",
	} {
		f, err := shopRules.ConfineFramework(parseText(t, &mesos.FrameworkInfo{}, `id{value:"f"} `+info))
		expectVerdict(t, info, err, want)
		if got := PathOfTask(f, "t") + " " + DNSName(f) + " " + BackendID(f, "t"); got != "/shop/_frameworks f f.t" {
			t.Errorf("%s: got the names %s", info, got)
		}
	}
}

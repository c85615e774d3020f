package dns

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
	"google.golang.org/protobuf/encoding/prototext"

	"muster/node/gateway/guard"
	"muster/node/netmap/dnsname"
	"muster/node/network/dns/record"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/view"
)

const (
	longName = "api-gateway.checkout-service.eu-west-1.payments.production"
	checked  = `health_check { type: TCP } `
)

func framework(id, name, more string) string {
	return fmt.Sprintf(`framework { framework_info { id { value: %q } name: %q user: "root" %s } }`, id, name, more)
}

// task returns a view event that adds a task. The task belongs to the framework "f" and runs on the agent "x-S1" or
// "x-S2".
func task(id, name string, agent int, state, more string) string {
	return fmt.Sprintf(`task { task { framework_id { value: "f" } task_id { value: %q } name: %q
		agent_id { value: "x-S%d" } state: TASK_%s %s } }`, id, name, agent, state, more)
}

func discovered(name string) string {
	return fmt.Sprintf(`discovery { name: %q ports { ports { number: 80 name: "http" protocol: "tcp" } } } `, name)
}

func indexed(index string) string {
	return fmt.Sprintf(`labels { labels { key: "MUSTER_INSTANCE" value: %q } } `, index)
}

func status(text string) string { return `statuses { state: TASK_RUNNING timestamp: 1 ` + text + ` } ` }

func attached(network, ip, more string) string {
	return status(fmt.Sprintf(`container_status { network_infos { name: %q ip_addresses { ip_address: %q } %s } }`,
		network, ip, more))
}

func viewOf(t testing.TB, events ...string) *view.View {
	t.Helper()
	v := view.New()
	for _, text := range events {
		e := &protocol.ViewEvent{}
		if err := (prototext.UnmarshalOptions{AllowPartial: true}).Unmarshal([]byte(text), e); err != nil {
			t.Fatal(err)
		}
		v.Apply(e)
	}
	return v
}

func apiAt(ip string) netip.AddrPort { return netip.MustParseAddrPort(ip + ":5050") }

func clusterOf(t testing.TB, events ...string) Cluster {
	t.Helper()
	return Cluster{
		View: viewOf(t, events...), NameServer: netip.MustParseAddr("127.0.0.153"),
		Machines: []Machine{
			{Node: "n1", Agent: "x-S1", Address: netip.MustParseAddr("10.0.0.1"), API: apiAt("10.0.0.1"), IsLeader: true, Local: true},
			{Node: "n2", Agent: "x-S2", Address: netip.MustParseAddr("10.0.0.2"), API: apiAt("10.0.0.2")},
		},
	}
}

func example(t testing.TB) Cluster {
	t.Helper()
	c := clusterOf(t,
		`agent { agent_info { id { value: "x-S1" } hostname: "a" port: 5051 } active: true }`,
		`agent { agent_info { id { value: "x-S2" } hostname: "b" port: 5051 } active: true }`,
		framework("f", "marathon", ""),
		framework("g", "Spark", `hostname: "driver" webui_url: "http://driver:4040/"`),
		framework("h", "leader", `hostname: "driver"`),
		task("web.1", "Web", 1, "RUNNING",
			`resources { name: "ports" type: RANGES ranges { range { begin: 7 end: 8 } } }`),
		task("web.2", "Web", 2, "STAGING", ""),
		task("api.1", "api.shop", 2, "RUNNING", discovered("api.shop")+attached("flat", "192.168.7.7", "")),
		task("mapped", "mapped", 1, "RUNNING", attached("muster", "172.30.0.2", "port_mappings { host_port: 9 }")),
		task("near", "near", 1, "RUNNING", attached("muster", "172.30.0.3", "")),
		task("far", "far", 2, "RUNNING", attached("muster", "172.30.0.3", "")),
		task("sick.1", "sick", 2, "RUNNING", checked+status("healthy: false")),
		task("long", longName, 1, "RUNNING", discovered(longName)),
		task("greek", "λ", 1, "RUNNING", discovered("λ")),
		task("db.0", "db.shop", 1, "RUNNING", discovered("db.shop")+indexed("0")+checked+status("healthy: true")),
		task("db.0.next", "db.shop", 2, "RUNNING", discovered("db.shop")+indexed("0")+checked+status("")),
		task("db.1", "db.shop", 2, "RUNNING", discovered("db.shop")+indexed("1")+checked+status("healthy: false")),
		task("db.2", "db.shop", 2, "STARTING", discovered("db.shop")+indexed("2")),
		task("db.3", "db.shop", 2, "STARTING", discovered("db.shop")+indexed("3")+
			`container { network_infos { name: "x" } }`),
		task("db.4", "db.shop", 2, "RUNNING", discovered("db.shop")+indexed("4")+checked+status("")),
		task("db.5", "db.shop", 2, "KILLING", discovered("db.shop")+indexed("5")+status("")),
	)
	c.Hostnames = map[string][]netip.Addr{"driver": {netip.MustParseAddr("10.0.0.9")}}
	c.AwaitedTasks = viewOf(t, framework("f", "marathon", ""), task("awaited", "awaited", 2, "RUNNING", "")).Tasks()
	return c
}

func question(name string, kind uint16) *dns.Msg { return new(dns.Msg).SetQuestion(name, kind) }

// summary formats a DNS reply for comparison. It returns the error code, or else the sorted data of the answer records.
func summary(m *dns.Msg) string {
	if m.Rcode != dns.RcodeSuccess {
		return dns.RcodeToString[m.Rcode]
	}
	var answers []string
	for _, rr := range m.Answer {
		answers = append(answers, strings.TrimPrefix(rr.String(), rr.Header().String()))
	}
	slices.Sort(answers)
	return strings.Join(answers, ", ")
}

// expectAnswers also checks the answers of a confined member, which has a redacted view.
func expectAnswers(t *testing.T, c Cluster, want map[string]string) {
	t.Helper()
	redacted := c
	redacted.View = view.New()
	for _, e := range c.View.Events() {
		redacted.View.Apply(guard.Redact(e, func(*mesos.AgentID) bool { return false }))
	}
	expectAnswersFrom(t, c, want)
	expectAnswersFrom(t, redacted, want)
}

func expectAnswersFrom(t *testing.T, c Cluster, want map[string]string) {
	t.Helper()
	zone := newIndex(c, nil)
	for query, answer := range want {
		kind, name, _ := strings.Cut(query, " ")
		e := zone.entry(record.Canonical(name), zone.base.local)
		m := e.Answer(question(name+".", dns.StringToType[kind]), record.Zone)
		if _, err := m.Pack(); err != nil || summary(m) != answer {
			t.Errorf("%s: got %q, %v; want %q", query, summary(m), err, answer)
		}
	}
}

func TestNamesMatchMesosDNS(t *testing.T) {
	web := "web-" + record.Hash("web.1") + "-s1.marathon.slave.mesos."
	expectAnswers(t, example(t), map[string]string{
		"A WEB.marathon.Mesos":                    "10.0.0.1", // the second "web" task is not running
		"AAAA web.marathon.mesos":                 "",
		"A web.*.marathon.mesos":                  "10.0.0.1",
		"A api-shop.marathon.mesos":               "192.168.7.7",
		"A api.shop.marathon.mesos":               "192.168.7.7",
		"A api-shop.marathon.slave.mesos":         "10.0.0.2",
		"A mapped.marathon.mesos":                 "10.0.0.1",
		"A near.marathon.mesos":                   "172.30.0.3",
		"A far.marathon.mesos":                    "10.0.0.2", // the task's bridge address is not valid on this node
		"A db-shop.marathon.mesos":                "10.0.0.1", // the other instances are unhealthy
		"A sick.marathon.mesos":                   "10.0.0.2", // no instance is healthy, so all are returned
		"A awaited.marathon.mesos":                "10.0.0.2",
		"SRV _web._tcp.marathon.mesos":            "0 1 7 " + web + ", 0 1 8 " + web,
		"SRV _http._api-shop._tcp.marathon.mesos": "0 1 80 api-shop-" + record.Hash("api.1") + "-s2.marathon.mesos.",
		"SRV _api.shop._tcp.marathon.mesos":       "0 1 80 api.shop-" + record.Hash("api.1") + "-s2.marathon.mesos.",
		"A leader.mesos":                          "10.0.0.1", // the leader, not the framework named leader
		"A master.mesos":                          "10.0.0.1, 10.0.0.2",
		"A marathon.mesos":                        "10.0.0.1, 10.0.0.2",
		"A metronome.mesos":                       "10.0.0.1, 10.0.0.2",
		"SRV _framework._tcp.marathon.mesos":      "0 1 5050 marathon.mesos.",
		"A spark.mesos":                           "10.0.0.9",
		"SRV _framework._tcp.spark.mesos":         "0 1 4040 spark.mesos.",
		"NS mesos":                                "ns1.mesos.",
		"A ns1.mesos":                             "127.0.0.153",
		"A _tcp.marathon.mesos":                   "", // the name has no records but exists as a parent domain
		"A shop.marathon.mesos":                   "",
		"A nobody.marathon.mesos":                 "NXDOMAIN",
	})
	// The task ID and the expected hash come from an example in the Mesos-DNS documentation.
	if got := record.Hash("nginx.48dccce7-90bc-11e6-ae70-70b3d5800001"); got != "jhy6r" {
		t.Errorf("hash() = %s, want jhy6r", got)
	}
}

func TestInstancesHaveTheirOwnNames(t *testing.T) {
	expectAnswers(t, example(t), map[string]string{
		"A " + InstanceName("/shop/db", 0): "10.0.0.1", // the replacement task is not healthy yet
		"A 0.db.shop.marathon.mesos":       "10.0.0.1",
		"A 1.db-shop.marathon.mesos":       "10.0.0.2", // unhealthy
		"A 2.db-shop.marathon.mesos":       "10.0.0.2", // starting
		"A 3.db-shop.marathon.mesos":       "NXDOMAIN", // the task is starting and has no address yet
		"A 4.db-shop.marathon.mesos":       "10.0.0.2", // not checked yet
		"A 5.db-shop.marathon.mesos":       "10.0.0.2", // stopping
		"A 6.db-shop.marathon.mesos":       "NXDOMAIN",
	})
}

func TestTasksKeepTheirNamesWhileTheirDaemonIsDown(t *testing.T) {
	c := example(t)
	before := newIndex(c, nil)
	before.entry("db-shop.marathon.mesos.", Client{})
	c.Machines, c.Down = c.Machines[1:], c.Machines[:1]
	expectAnswers(t, c, map[string]string{
		"A web.marathon.mesos":     "10.0.0.1", // the only running instance
		"A db-shop.marathon.mesos": "10.0.0.2", // instances on responsive nodes take precedence
		"A master.mesos":           "10.0.0.2",
		"A slave.mesos":            "10.0.0.2",
	})
	got := newIndex(c, before).entry("db-shop.marathon.mesos.", Client{}).Addresses
	if fmt.Sprint(got) != "[10.0.0.2]" || sameRecords(before.cluster, c) {
		t.Errorf("after a refresh db-shop resolves to %v, want [10.0.0.2]", got)
	}
}

func TestLongTaskNamesAreShortened(t *testing.T) {
	target := dnsname.SanitizeLabel(longName)[:54] + "-" + record.Hash("long") + "-s1.marathon.mesos"
	expectAnswers(t, example(t), map[string]string{
		"SRV _" + dnsname.SanitizeLabel(longName) + "._tcp.marathon.mesos": "0 1 80 " + target + ".",
		"A " + target: "10.0.0.1",
	})
}

func TestServiceNameResolves(t *testing.T) {
	long := strings.Repeat("x", 40)
	for id, want := range map[string]string{
		"/web": "web", "/shop/web": "web-shop", "/shop/v1.2": "v1-2-shop", "/" + long + "/" + long: long + "." + long,
	} {
		if got := ServiceName(id); got != want+".marathon.mesos" {
			t.Errorf("%s: got %s, want %s", id, got, want)
		}
	}
}

func FuzzRecordsCanBeEncoded(f *testing.F) {
	for _, text := range []string{"web", "-a.B_c-", "Käse", "λ", "",
		strings.Repeat("x-", 60), strings.Repeat("ab.", 80)} {
		f.Add(text, "marathon")
		f.Add("web", text)
	}
	f.Fuzz(func(t *testing.T, name, domain string) {
		name, domain = strings.ToValidUTF8(name, "?"), strings.ToValidUTF8(domain, "?")
		r := Build(clusterOf(t, framework("f", domain, ""),
			task("t", name, 1, "RUNNING", discovered(name)+indexed("0"))))
		for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(r.hosts)), maps.Keys(r.services)) {
			packed, err := recordSets{r}.entry(name, r.local).Answer(question(name, dns.TypeANY), record.Zone).Pack()
			if err == nil {
				err = new(dns.Msg).Unpack(packed)
			}
			if err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}

// largeService returns a cluster with one service whose instances all have their own address.
func largeService(t testing.TB, instances int) Cluster {
	t.Helper()
	events := []string{framework("f", "marathon", "")}
	for i := range instances {
		ip := fmt.Sprintf("10.%d.%d.%d", 1+i>>16, i>>8&255, i&255)
		events = append(events, task(fmt.Sprint("web.", i), "web.shop", 1+i%2, "RUNNING",
			discovered("web.shop")+indexed(fmt.Sprint(i))+attached("flat", ip, "")))
	}
	return clusterOf(t, events...)
}

func TestRecordsAreNotDuplicated(t *testing.T) {
	c := largeService(t, 20)
	c.AwaitedTasks = c.View.Tasks()
	if got := Build(c).hosts["web-shop.marathon.mesos."]; len(got) != 20 {
		t.Errorf("the service has addresses %v, want 20 without duplicates", got)
	}
}

// A service with ten times as many instances should take at most fifteen times as much CPU time.
func BenchmarkBuild(b *testing.B) {
	for _, instances := range []int{1000, 10_000, 100_000} {
		b.Run(fmt.Sprint("instances=", instances), func(b *testing.B) {
			c := largeService(b, instances)
			b.ReportAllocs()
			before := cpuTime(b)
			for b.Loop() {
				Build(c)
			}
			b.ReportMetric(float64(cpuTime(b)-before)/float64(b.N), "cpu-ns/op")
		})
	}
}

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func TestBuiltInSchedulersListTheLeaderFirst(t *testing.T) {
	c := clusterOf(t)
	c.Machines[0].IsLeader, c.Machines[1].IsLeader = false, true
	got := fmt.Sprint(recordSets{Build(c)}.addresses("marathon."+record.Zone, Client{}))
	if got != "[10.0.0.2 10.0.0.1]" {
		t.Errorf("the scheduler's name resolves to %s, want the leader 10.0.0.2 first and then 10.0.0.1", got)
	}
}

func TestWorkersAreNotMasters(t *testing.T) {
	c := clusterOf(t)
	c.Machines[0].IsLeader, c.Machines[0].NeverVotes, c.Machines[1].IsLeader = false, true, true
	expectAnswers(t, c, map[string]string{
		"A master.mesos": "10.0.0.2", "A master0.mesos": "10.0.0.2", "A master1.mesos": "NXDOMAIN",
	})
}

func TestConfinedNodeCannotRedirectNames(t *testing.T) {
	c := clusterOf(t, framework("f", "marathon", ""),
		task("web", "web", 1, "RUNNING", ""), task("api", "api", 2, "RUNNING", attached("flat", "192.168.7.7", "")))
	c.Machines[1].Confined = true
	c.Machines = append(c.Machines,
		Machine{Node: "n3", Agent: "x-S1", Address: netip.MustParseAddr("10.0.0.3"), API: apiAt("10.0.0.3"), Confined: true})
	expectAnswers(t, c, map[string]string{
		"A web.marathon.mesos": "10.0.0.1", "A api.marathon.mesos": "10.0.0.2", "A marathon.mesos": "10.0.0.1",
	})
}

package offers

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"muster/offers/core/cluster"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
	"muster/offers/registry"
)

var update = flag.Bool("update", false, "rewrite the outcomes in testdata")

// TestScenarios runs testdata/*.txt. A line that starts with ">" is a command, and the lines below it are the Master's
// expected effects.
func TestScenarios(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no scenario files: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got := runScenario(t, string(text))
			if *update {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			} else if got != string(text) {
				t.Errorf("%s: want\n%s\ngot\n%s", file, text, got)
			}
		})
	}
}

func runScenario(t *testing.T, text string) string {
	s := &scenario{t: t, silent: map[cluster.Link]bool{}, slow: map[cluster.Link]bool{}}
	s.begin(cluster.Config{})
	var out strings.Builder
	for line := range strings.Lines(text) {
		switch {
		case strings.HasPrefix(line, ">"):
			s.w.log = nil
			out.WriteString(line)
			out.WriteString(s.run(strings.TrimSpace(line[1:])))
			out.WriteString(s.w.takeLog())
		case strings.HasPrefix(line, "#"), strings.TrimSpace(line) == "":
			out.WriteString(line)
		}
	}
	return out.String()
}

// scenario holds the state of a test cluster while the commands of one testdata file are executed against it.
type scenario struct {
	t     testing.TB
	w     *world
	call  uint64
	tasks int

	silent map[cluster.Link]bool
	slow   map[cluster.Link]bool
}

// args holds a command's arguments: positional words and named key=value pairs.
type args struct {
	words []string
	named map[string]string
	rest  string // the text after " :: "
}

func parse(line string) args {
	a := args{named: map[string]string{}}
	line, a.rest, _ = strings.Cut(line, " :: ")
	for w := range strings.FieldsSeq(line) {
		if k, v, ok := strings.Cut(w, "="); ok {
			a.named[k] = v
		} else {
			a.words = append(a.words, w)
		}
	}
	return a
}

func (a args) word(i int) string {
	if i < len(a.words) {
		return a.words[i]
	}
	return ""
}

func (a args) list(name string) []string {
	if a.named[name] == "" {
		return nil
	}
	return strings.Split(a.named[name], ",")
}

func (a args) link() cluster.Link {
	n, _ := strconv.Atoi(a.word(1))
	return cluster.Link(n)
}

func (s *scenario) run(line string) string {
	a := parse(line)
	w := s.w
	switch a.word(0) {
	case "config": // config [NAME=VALUE …] [:: ACLs]: must be the first command
		s.config(a)
	case "agent": // agent LINK [peer=]
		w.do(AgentConnected{Link: a.link(), Peer: a.named["peer"]})
	case "gateway": // gateway LINK
		w.do(GatewayConnected{Link: a.link(), Peer: "g" + a.word(1)})
	case "lost": // lost LINK: the link closes
		if l := w.core.Links[a.link()]; l != nil && l.Gateway {
			w.do(GatewayDisconnected{Link: a.link()})
		} else {
			w.do(AgentDisconnected{Link: a.link()})
		}
	case "removed": // removed PEER [told=no]: the node is removed from the cluster; with told=no the leader is not notified
		w.registry.MarkRemoved([]string{a.word(1)})
		if a.named["told"] == "no" {
			break
		}
		w.do(Committed{Op: &registry.Op{Op: &registry.Op_RemoveMember{RemoveMember: &registry.RemoveMember{PeerId: new(a.word(1))}}}})
	case "member":
		s.member(a)
	case "secure": // secure: the cluster becomes secured
		w.secure()
	case "stored_agents":
		return s.storedAgents()
	case "register":
		s.register(a)
	case "subscribe":
		s.subscribe(a)
	case "closed": // closed LINK SESSION
		w.do(FromGateway{a.link(), &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Closed{
			Closed: &protocol.Closed{SessionId: new(a.word(2))}}}})
	case "call": // call LINK SESSION FRAMEWORK [principal=] :: scheduler.Call
		call := &scheduler.Call{}
		s.text(a.rest, call)
		s.send(a, call)
	case "operate": // operate LINK [principal=] :: master.Call
		call := &master.Call{}
		s.text(a.rest, call)
		s.call++
		w.do(FromGateway{a.link(), &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Operate{
			Operate: &protocol.Operate{CallId: new(s.call), Call: call, Principal: new(a.named["principal"])}}}})
	case "launch":
		s.launch(a)
	case "accept":
		s.accept(a)
	case "convert":
		s.convert(a)
	case "ended":
		s.ended(a)
	case "ackop": // ackop LINK SESSION FRAMEWORK AGENT OPERATION UUID
		s.send(a, &scheduler.Call{Type: scheduler.Call_ACKNOWLEDGE_OPERATION_STATUS.Enum(), AcknowledgeOperationStatus: &scheduler.Call_AcknowledgeOperationStatus{
			AgentId: cluster.AgentID(a.word(4)), OperationId: &mesos.OperationID{Value: new(a.word(5))}, Uuid: uuid(a.word(6))}})
	case "update":
		s.update(a)
	case "ack": // ack LINK SESSION FRAMEWORK AGENT TASK UUID
		s.send(a, &scheduler.Call{Type: scheduler.Call_ACKNOWLEDGE.Enum(), Acknowledge: &scheduler.Call_Acknowledge{
			AgentId: cluster.AgentID(a.word(4)), TaskId: cluster.TaskID(a.word(5)), Uuid: uuid(a.word(6))}})
	case "up": // up LINK :: AgentToMaster, or GatewayToMaster
		if l := w.core.Links[a.link()]; l != nil && l.Gateway {
			m := &protocol.GatewayToMaster{}
			s.text(a.rest, m)
			w.do(FromGateway{a.link(), m})
		} else {
			m := &protocol.AgentToMaster{}
			s.text(a.rest, m)
			w.do(FromAgent{a.link(), m})
		}
	case "pass": // pass DURATION; agents send heartbeats
		d, err := time.ParseDuration(a.word(1))
		if err != nil {
			s.t.Fatalf("%s: %v", line, err)
		}
		for ; d > 10*time.Second; d -= 10 * time.Second {
			w.advance(10 * time.Second)
			s.heartbeats()
		}
		w.advance(d)
	case "stall": // stall DURATION: time passes without any input, not even a Tick
		w.now = w.now.Add(s.duration(a.word(1)))
		w.settle()
	case "silence": // silence LINK: the agent stops sending heartbeats
		s.silent[a.link()] = true
	case "slow": // slow LINK: the agent stops confirming that it has written operations
		s.slow[a.link()] = true
	case "hold": // hold all further proposals
		w.hold = true
	case "commit": // commit [fail|unheard]: the oldest proposal is committed, fails, or is committed just before the leader fails
		switch a.word(1) {
		case "fail":
			w.commit(fmt.Errorf("not the leader"))
		case "unheard":
			if err := w.registry.Apply(w.held[0]); err != nil {
				s.t.Fatal(err)
			}
			w.hold = false
			w.failover()
		default:
			w.commit(nil)
		}
		w.settle()
	case "free": // free: stop holding proposals and commit them immediately
		w.hold = false
		w.settle()
	case "failover": // failover [after=DURATION] [region=REGION/ZONE] [missed=PEER silent=DURATION]: a new leader starts from the committed state; PEER has been silent for DURATION
		if gap := a.named["after"]; gap != "" { // time without a leader
			w.now = w.now.Add(s.duration(gap))
		}
		w.cfg.LastHeard = nil
		if peer := a.named["missed"]; peer != "" {
			w.cfg.LastHeard = map[string]time.Time{peer: w.now.Add(-s.duration(a.named["silent"]))}
		}
		if region := a.named["region"]; region != "" {
			w.cfg.Info = masterIn(region)
		}
		w.failover()
	case "view":
		return s.view()
	case "roles":
		return s.roles()
	case "registry":
		return s.registry()
	case "inverse":
		s.inverse(a)
	case "maintenance":
		return s.maintenance()
	default:
		if !s.operator(a) {
			s.t.Fatalf("unknown command: %s", line)
		}
	}
	return ""
}

// begin creates a test cluster whose agents immediately confirm that they have written each operation.
func (s *scenario) begin(cfg cluster.Config) {
	s.w = newWorld(s.t, cfg)
	s.w.onLog = func(string) {} // log effects even though onEffect is set
	s.w.onEffect = func(e cluster.Effect) {
		if to, ok := e.(cluster.ToAgent); ok && to.Message.GetApplyOperation() != nil && !s.slow[to.Link] {
			s.w.later = append(s.w.later, FromAgent{to.Link, &protocol.AgentToMaster{Message: &protocol.AgentToMaster_UpdateOperation{
				UpdateOperation: &protocol.UpdateOperation{OperationUuid: to.Message.GetApplyOperation().GetOperationUuid()}}}})
		}
	}
}

func (s *scenario) text(text string, m proto.Message) {
	if err := (prototext.UnmarshalOptions{AllowPartial: true}).Unmarshal([]byte(text), m); err != nil {
		s.t.Fatalf("%s: %v", text, err)
	}
}

func (s *scenario) config(a args) {
	cfg := cluster.Config{}
	if region := a.named["region"]; region != "" {
		cfg.Info = masterIn(region)
		delete(a.named, "region")
	}
	cfg.HomeRegion, cfg.Roles, cfg.NoRootSubmissions = a.named["home"], a.list("roles"), a.named["root"] == "no"
	founded := a.named["founded"]
	if a.rest != "" {
		var err error
		if cfg.ACLs, err = ParseACLs([]byte(a.rest)); err != nil {
			s.t.Fatal(err)
		}
	}
	for _, name := range []string{"home", "founded", "roles", "root"} {
		delete(a.named, name)
	}
	for name, text := range a.named {
		if name, ok := strings.CutPrefix(name, "rate:"); ok { // "framework", "others" or a principal
			s.rate(&cfg, name, text)
			continue
		}
		if count := map[string]*int{"program_size": &cfg.ConstraintPatterns.ProgramSize, "agent_count": &cfg.AgentCount, "max_outbox": &cfg.MaxOutbox, "framework_memory": &cfg.FrameworkMemory,
			"completed_frameworks": &cfg.MaxCompletedFrameworks, "completed_tasks": &cfg.MaxCompletedTasks, "unreachable_tasks": &cfg.MaxUnreachableTasks}[name]; count != nil {
			n, err := strconv.Atoi(text)
			if err != nil {
				s.t.Fatal(err)
			}
			*count = n
			continue
		}
		d, err := time.ParseDuration(text)
		if err != nil {
			s.t.Fatal(err)
		}
		switch name {
		case "offer_timeout":
			cfg.OfferTimeout = d
		case "reclaim_grace":
			cfg.Reclaim, cfg.ReclaimGrace = true, d
		case "agent_timeout":
			cfg.AgentTimeout = d
		case "reregister_timeout":
			cfg.ReregisterTimeout = d
		case "agent_removal_interval":
			cfg.AgentRemovalInterval = d
		default:
			s.t.Fatalf("unknown setting %s", name)
		}
	}
	s.begin(cfg)
	if founded != "" { // the region in which the cluster was founded
		op := &registry.Op{Op: &registry.Op_InitCluster{InitCluster: &registry.InitCluster{ClusterId: new("c"), HomeRegion: new(founded)}}}
		if err := s.w.registry.Apply(op); err != nil {
			s.t.Fatal(err)
		}
		s.w.startLeader()
	}
}

func masterIn(region string) *mesos.MasterInfo {
	return &mesos.MasterInfo{Id: new("m1"), Ip: proto.Uint32(0), Port: proto.Uint32(5050), Domain: domain(region)}
}

// rate parses a limit such as "2/5", which is two calls per second with a burst of five.
func (s *scenario) rate(cfg *cluster.Config, of, text string) {
	var r Rate
	if _, err := fmt.Sscanf(text, "%g/%d", &r.QPS, &r.Capacity); err != nil {
		s.t.Fatalf("rate:%s=%s: %v", of, text, err)
	}
	switch of {
	case "framework":
		cfg.FrameworkRate = r
	case "others":
		cfg.OthersRate = r
	default:
		if cfg.PrincipalRates == nil {
			cfg.PrincipalRates = map[string]Rate{}
		}
		cfg.PrincipalRates[of] = r
	}
}

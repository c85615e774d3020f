package registry

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/quota"
)

var update = flag.Bool("update", false, "write missing golden files")

func agentInfo(id, host string) *mesos.AgentInfo {
	return &mesos.AgentInfo{Id: &mesos.AgentID{Value: new(id)}, Hostname: new(host)}
}

func frameworkInfo(id, name string) *mesos.FrameworkInfo {
	return &mesos.FrameworkInfo{Id: &mesos.FrameworkID{Value: new(id)}, User: new("u"), Name: new(name)}
}

func id(s string) *mesos.AgentID      { return &mesos.AgentID{Value: new(s)} }
func fid(s string) *mesos.FrameworkID { return &mesos.FrameworkID{Value: new(s)} }

func initCluster(c string) *Op {
	return &Op{Op: &Op_InitCluster{&InitCluster{ClusterId: new(c), Name: new("n"),
		CaCertificate: []byte{1}, CaKey: []byte{2}, JoinSecretHash: []byte{3}}}}
}
func admitMember(p, name string) *Op {
	return &Op{Op: &Op_AdmitMember{&AdmitMember{PeerId: new(p), Name: new(name), Addresses: []string{"a"}, Joined: proto.Int64(5)}}}
}
func removeMember(p string) *Op {
	return &Op{Op: &Op_RemoveMember{&RemoveMember{PeerId: new(p)}}}
}
func admitAgent(a string) *Op {
	return &Op{Op: &Op_AdmitAgent{&AdmitAgent{Agent: agentInfo(a, "h"), PeerId: new("p"), Incarnation: new("i")}}}
}
func unreachable(a string, t int64) *Op {
	return &Op{Op: &Op_MarkAgentUnreachable{&MarkAgentUnreachable{AgentId: id(a), Time: new(t)}}}
}
func reachable(a string) *Op {
	return &Op{Op: &Op_MarkAgentReachable{&MarkAgentReachable{Agent: agentInfo(a, "back"), PeerId: new("q")}}}
}
func gone(a string) *Op {
	return &Op{Op: &Op_MarkAgentGone{&MarkAgentGone{AgentId: id(a), Time: proto.Int64(9)}}}
}
func removeAgent(a string) *Op { return &Op{Op: &Op_RemoveAgent{&RemoveAgent{AgentId: id(a)}}} }
func updateAgent(a string) *Op {
	return &Op{Op: &Op_UpdateAgent{&UpdateAgent{Agent: agentInfo(a, "new")}}}
}
func admitFramework(f string) *Op {
	return &Op{Op: &Op_AdmitFramework{&AdmitFramework{Framework: frameworkInfo(f, "f"), Principal: new("p"), SessionId: new("s")}}}
}
func updateFramework(f string) *Op {
	return &Op{Op: &Op_UpdateFramework{&UpdateFramework{Framework: frameworkInfo(f, "new")}}}
}
func disconnected(f string) *Op {
	return &Op{Op: &Op_FrameworkDisconnected{&FrameworkDisconnected{FrameworkId: fid(f), Deadline: proto.Int64(77)}}}
}
func connected(f string) *Op {
	return &Op{Op: &Op_FrameworkConnected{&FrameworkConnected{FrameworkId: fid(f), SessionId: new("s2")}}}
}
func removeFramework(f string) *Op {
	return &Op{Op: &Op_RemoveFramework{&RemoveFramework{FrameworkId: fid(f)}}}
}

func scalar(v float64) map[string]*mesos.Value_Scalar {
	return map[string]*mesos.Value_Scalar{"cpus": {Value: new(v)}}
}
func guaranteeOf(role string, cpus float64) *quota.QuotaConfig {
	return &quota.QuotaConfig{Role: new(role), Guarantees: scalar(cpus)}
}
func quotaOf(role string, guarantee, limit float64) *quota.QuotaConfig {
	return &quota.QuotaConfig{Role: new(role), Guarantees: scalar(guarantee), Limits: scalar(limit)}
}
func updateQuota(cs ...*quota.QuotaConfig) *Op {
	return &Op{Op: &Op_UpdateQuota{&UpdateQuota{Configs: cs}}}
}
func weight(role string, w float64) *mesos.WeightInfo {
	return &mesos.WeightInfo{Role: new(role), Weight: new(w)}
}
func updateWeights(ws ...*mesos.WeightInfo) *Op {
	return &Op{Op: &Op_UpdateWeights{&UpdateWeights{Weights: ws}}}
}

func updateEntries(list ...*Entry) *Op {
	return &Op{Op: &Op_UpdateEntries{&UpdateEntries{Entries: list}}}
}
func entry(store, key, value string) *Entry {
	return &Entry{Store: &store, Key: &key, Value: []byte(value)}
}
func noEntry(store, key string) *Entry { return &Entry{Store: &store, Key: &key} }

func stage(part uint32, last bool, list ...*Entry) *Op {
	return &Op{Op: &Op_StageEntries{&StageEntries{Store: new("s"), Entries: list, Part: &part, Last: &last}}}
}

// A multi-part update must take effect only when its last part is applied. An update that a leader abandoned must be
// discarded.
func TestStagedUpdateIsAtomic(t *testing.T) {
	abandoned := []*Op{stage(0, false, entry("s", "a", "never")), stage(1, false, entry("s", "b", "never"))}
	for name, test := range map[string]struct {
		ops  []*Op
		want string
	}{
		"under way":          {abandoned, "map[]"},
		"whole":              {append(abandoned, stage(0, false, entry("s", "a", "1")), stage(1, true, entry("s", "c", "2"))), "map[a:1 c:2]"},
		"another in between": {append(abandoned, updateEntries(entry("s", "x", "3")), stage(0, true, entry("s", "a", "1"))), "map[a:1 x:3]"},
	} {
		s := NewState()
		for _, op := range test.ops {
			again, err := Decode(encode(t, s.Clone())) // staged parts survive a snapshot
			if err != nil {
				t.Fatal(err)
			}
			if s = again; s.Apply(op) != nil {
				t.Fatalf("%s: failed to apply %v", name, op)
			}
		}
		got := map[string]string{}
		for key, value := range s.Entries("s") {
			got[key] = string(value)
		}
		if text := fmt.Sprint(got); text != test.want {
			t.Errorf("%s: %s, want %s", name, text, test.want)
		}
	}
	if err := NewState().Apply(stage(1, true, entry("s", "a", "1"))); !errors.Is(err, ErrInvalid) {
		t.Errorf("applying a staged part without the earlier parts returned %v, want ErrInvalid", err)
	}
}

func variable(principal, name, value, version string) *Variable {
	return &Variable{Principal: &principal, Space: new("/s"), Name: &name, Value: []byte(value), Version: []byte(version)}
}
func store(v *Variable, replaces string) *Op {
	return &Op{Op: &Op_StoreVariable{&StoreVariable{Variable: v, Replaces: []byte(replaces)}}}
}
func expunge(v *Variable) *Op {
	return &Op{Op: &Op_ExpungeVariable{&ExpungeVariable{Variable: v}}}
}

func TestApplyAcceptsValidAndRejectsInvalidOps(t *testing.T) {
	testApply(t, []applyTest{
		{"a cluster is initialized", nil, initCluster("c"), nil},
		{"a cluster cannot be initialized twice", []*Op{initCluster("c")}, initCluster("c"), ErrExists},
		{"a cluster needs an ID", nil, initCluster(""), ErrInvalid},
		{"a member joins", nil, admitMember("p", "n"), nil},
		{"a member is renewed", []*Op{admitMember("p", "n")}, admitMember("p", "m"), nil},
		{"a member needs an ID", nil, admitMember("", "n"), ErrInvalid},
		{"a removed member stays out", []*Op{admitMember("p", "n"), removeMember("p")}, admitMember("p", "n"), ErrRemoved},
		{"an unknown member cannot leave", nil, removeMember("p"), ErrUnknown},
		{"an agent is admitted", nil, admitAgent("a"), nil},
		{"an agent is admitted once", []*Op{admitAgent("a")}, admitAgent("a"), ErrExists},
		{"an agent needs an ID", nil, admitAgent(""), ErrInvalid},
		{"an agent is marked unreachable", []*Op{admitAgent("a")}, unreachable("a", 1), nil},
		{"an unknown agent cannot be marked unreachable", nil, unreachable("a", 1), ErrUnknown},
		{"an agent cannot be marked unreachable twice",
			[]*Op{admitAgent("a"), unreachable("a", 1)}, unreachable("a", 2), ErrExists},
		{"an unreachable agent returns", []*Op{admitAgent("a"), unreachable("a", 1)}, reachable("a"), nil},
		{"a pruned agent returns", nil, reachable("a"), nil},
		{"a returning agent needs an ID", nil, reachable(""), ErrInvalid},
		{"a gone agent does not return", []*Op{admitAgent("a"), gone("a")}, reachable("a"), ErrRemoved},
		{"a gone agent is not admitted again", []*Op{admitAgent("a"), gone("a")}, admitAgent("a"), ErrExists},
		{"an unreachable agent can be marked gone", []*Op{admitAgent("a"), unreachable("a", 1)}, gone("a"), nil},
		{"an agent cannot be marked gone twice", []*Op{admitAgent("a"), gone("a")}, gone("a"), ErrRemoved},
		{"an unknown agent cannot be marked gone", nil, gone("a"), ErrUnknown},
		{"a gone agent cannot be marked unreachable",
			[]*Op{admitAgent("a"), gone("a")}, unreachable("a", 1), ErrRemoved},
		{"an agent is removed", []*Op{admitAgent("a"), gone("a")}, removeAgent("a"), nil},
		{"an unknown agent cannot be removed", nil, removeAgent("a"), ErrUnknown},
		{"an agent changes", []*Op{admitAgent("a")}, updateAgent("a"), nil},
		{"an unknown agent does not change", nil, updateAgent("a"), ErrUnknown},
		{"a framework is admitted", nil, admitFramework("f"), nil},
		{"a framework is admitted once", []*Op{admitFramework("f")}, admitFramework("f"), ErrExists},
		{"a framework needs an ID", nil, admitFramework(""), ErrInvalid},
		{"a removed framework does not return", []*Op{admitFramework("f"), removeFramework("f")}, admitFramework("f"), ErrRemoved},
		{"a framework changes", []*Op{admitFramework("f")}, updateFramework("f"), nil},
		{"an unknown framework does not change", nil, updateFramework("f"), ErrUnknown},
		{"a framework leaves", []*Op{admitFramework("f")}, disconnected("f"), nil},
		{"an unknown framework does not leave", nil, disconnected("f"), ErrUnknown},
		{"a framework comes back", []*Op{admitFramework("f"), disconnected("f")}, connected("f"), nil},
		{"an unknown framework does not come back", nil, connected("f"), ErrUnknown},
		{"an unknown framework is not removed", nil, removeFramework("f"), ErrUnknown},
		{"roles get quota", nil, updateQuota(quotaOf("r", 1, 2), quotaOf("s", 0, 0)), nil},
		{"a role loses its quota", []*Op{updateQuota(quotaOf("r", 1, 2))}, updateQuota(&quota.QuotaConfig{Role: new("r")}), nil},
		{"an empty guarantee removes the quota", []*Op{updateQuota(quotaOf("r", 1, 2))}, updateQuota(guaranteeOf("r", 0)), nil},
		{"one quota without a role fails the whole update", nil, updateQuota(quotaOf("r", 1, 2), quotaOf("", 1, 2)), ErrInvalid},
		{"an update without quotas is invalid", nil, updateQuota(), ErrInvalid},
		{"roles get weights", nil, updateWeights(weight("r", 2), weight("s", 0.5)), nil},
		{"a weight is positive", nil, updateWeights(weight("r", 2), weight("s", 0)), ErrInvalid},
		{"a weight is a number", nil, updateWeights(weight("r", math.NaN())), ErrInvalid},
		{"a weight is finite", nil, updateWeights(weight("r", math.Inf(1))), ErrInvalid},
		{"a weight needs a role", nil, updateWeights(weight("", 1)), ErrInvalid},
		{"an update without weights is invalid", nil, updateWeights(), ErrInvalid},
		{"an empty operation is invalid", nil, &Op{}, ErrInvalid},
		{"a nil operation is invalid", nil, nil, ErrInvalid},
	})
}

type applyTest struct {
	name  string
	given []*Op
	op    *Op
	want  error
}

func testApply(t *testing.T, tests []applyTest) {
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := state(t, test.given...)
			before := encode(t, s)
			err := s.Apply(test.op)
			if !errors.Is(err, test.want) || (err == nil) != (test.want == nil) {
				t.Fatalf("got %v, want %v", err, test.want)
			}
			if same := bytes.Equal(before, encode(t, s)); same != (test.want != nil) {
				t.Errorf("state unchanged = %t with error %v, want the state to change only on success", same, err)
			}
		})
	}
}

func state(t testing.TB, ops ...*Op) *State {
	s := NewState()
	for _, op := range ops {
		if err := s.Apply(op); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func encode(t testing.TB, s *State) []byte {
	b, err := s.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestStateReflectsAppliedOps(t *testing.T) {
	s := state(t, admitAgent("a"), admitFramework("f"))
	if a := s.Agent("a"); a.GetPeerId() != "p" || a.GetIncarnation() != "i" || a.GetStatus() != Agent_ADMITTED {
		t.Errorf("agent: %v", a)
	}
	apply(t, s, unreachable("a", 4))
	if a := s.Agent("a"); a.GetStatus() != Agent_UNREACHABLE || a.GetSince() != 4 || a.GetIncarnation() != "i" {
		t.Errorf("wrong state of the unreachable agent: %v", a)
	}
	apply(t, s, reachable("a"))
	if a := s.Agent("a"); a.GetStatus() != Agent_ADMITTED || a.Since != nil || a.GetPeerId() != "q" || a.GetInfo().GetHostname() != "back" {
		t.Errorf("wrong state of the returned agent: %v", a)
	}
	apply(t, s, disconnected("f"))
	apply(t, s, updateFramework("f"))
	if f := s.Framework("f"); f.GetDeadline() != 77 || f.GetSessionId() != "s" || f.GetInfo().GetName() != "new" || f.GetPrincipal() != "p" {
		t.Errorf("wrong state of the disconnected framework: %v", f)
	}
	apply(t, s, connected("f"))
	if f := s.Framework("f"); f.Deadline != nil || f.GetSessionId() != "s2" {
		t.Errorf("wrong state of the connected framework: %v", f)
	}
	apply(t, s, removeFramework("f"))
	if s.Framework("f") != nil || !s.FrameworkRemoved("f") {
		t.Error("the framework was not removed")
	}
}

func apply(t testing.TB, s *State, op *Op) {
	t.Helper()
	if err := s.Apply(op); err != nil {
		t.Fatal(err)
	}
}

func TestClonesAreIndependent(t *testing.T) {
	s := state(t, admitAgent("a"), admitFramework("f"), admitMember("p", "n"))
	c := s.Clone()
	before := encode(t, c)
	for _, op := range []*Op{
		unreachable("a", 1), admitAgent("b"), removeFramework("f"), removeMember("p"), initCluster("c"),
		updateQuota(quotaOf("r", 1, 2)), updateWeights(weight("r", 2)),
	} {
		apply(t, s, op)
	}
	if !bytes.Equal(before, encode(t, c)) {
		t.Error("modifying the original state also modified its clone")
	}
	apply(t, c, removeAgent("a"))
	if s.Agent("a") == nil {
		t.Error("modifying the clone also modified the original state")
	}
}

func TestHistoryIsBounded(t *testing.T) {
	h := newHistory(3)
	for i := range 5 {
		h.add(fmt.Sprint(i))
		h.add(fmt.Sprint(i))
	}
	for i := range 5 {
		if h.has(fmt.Sprint(i)) != (i >= 2) {
			t.Errorf("history.has(%d) = %t, want only the two oldest entries evicted", i, h.has(fmt.Sprint(i)))
		}
	}
}

func TestOldestDepartedAgentsArePruned(t *testing.T) {
	s := NewState()
	for i := range MaxDepartedAgents + 2 {
		name := fmt.Sprint(i)
		s.setAgent(name, &Agent{Info: agentInfo(name, "h"), Status: Agent_UNREACHABLE.Enum(), Since: new(int64(i + 10))})
	}
	apply(t, s, admitAgent("a"))
	apply(t, s, unreachable("a", 11))
	for name, want := range map[string]bool{"0": false, "1": false, "2": true, "a": false} {
		if got := s.Agent(name) != nil; got != want {
			t.Errorf("agent %s is known = %t, want %t", name, got, want)
		}
	}
	if s.departed != MaxDepartedAgents || len(s.agents.items) != MaxDepartedAgents {
		t.Errorf("got %d departed and %d total agents, want MaxDepartedAgents", s.departed, len(s.agents.items))
	}
}

// golden lists the operations from which each pair of golden files was made. Add entries for new versions, but never
// change the existing ones.
var golden = map[string][]*Op{
	"1": {
		initCluster("c"), admitMember("p1", "n1"), admitMember("p2", "n2"), removeMember("p2"),
		admitAgent("a"), admitAgent("b"), admitAgent("c"), admitAgent("d"), unreachable("b", 4), gone("c"), removeAgent("d"),
		unreachable("a", 5), reachable("a"), updateAgent("a"),
		admitFramework("f"), admitFramework("g"), admitFramework("h"), updateFramework("f"), disconnected("f"), disconnected("g"),
		connected("g"), removeFramework("h"),
	},
	"agents": {
		admitAgent("v"), admitAgent("w"), admitAgent("x"), admitAgent("y"), admitAgent("z"), unreachable("w", 4),
		drain("v", true), drain("w", false), drain("x", false), drained("x"), deactivate("y"), deactivate("z"), reactivate("z"),
		schedule("h1 h2/10.0.0.2", "/10.0.0.3"), down("h1 /10.0.0.3"), up("/10.0.0.3"),
	},
	"ended": {
		admitFramework("p"), admitFramework("q"), removeFramework("p"), {Op: &Op_RemoveFramework{&RemoveFramework{FrameworkId: fid("q"), Time: proto.Int64(7)}}},
	},
	"roles": {
		updateQuota(quotaOf("a", 1, 2), quotaOf("a/b", 1, 1), guaranteeOf("c", 3)), updateQuota(&quota.QuotaConfig{Role: new("c")}),
		updateWeights(weight("a", 2), weight("b", 3)), updateWeights(weight("b", 0.5)),
	},
	"variables": {
		store(variable("p", "a", "1", "v1"), ""), store(variable("p", "a", "2", "v2"), "v1"), store(variable("", "a", "3", "v3"), ""),
		store(variable("p", "b", "", "v4"), "any"), store(variable("p", "c", "5", "v5"), ""), expunge(variable("p", "c", "", "v5")),
	},
	"entries": {
		updateEntries(entry("services", "a", "1"), entry("services", "b", ""), entry("jobs", "a", "3")),
		updateEntries(entry("services", "a", "2"), noEntry("jobs", "a"), noEntry("jobs", "b")),
	},
	"staged": {
		stage(0, false, entry("s", "a", "1")), stage(1, true, entry("s", "b", "2"), noEntry("s", "a")), stage(0, false, entry("s", "c", "3")),
	},
}

func everyGoldenOp() (all []*Op) {
	for _, name := range slices.Sorted(maps.Keys(golden)) {
		all = append(all, golden[name]...)
	}
	return all
}

func TestDecodeReadsOlderVersions(t *testing.T) {
	for name, ops := range golden {
		t.Run(name, func(t *testing.T) {
			if *update {
				writeGolden(t, name, ops)
			}
			want := state(t, ops...)
			b := readGolden(t, "state-"+name)
			got, err := Decode(b)
			if err != nil {
				t.Fatal(err)
			}
			if name == "1" {
				got.endedFrameworks = want.endedFrameworks // version 1 did not store ended frameworks
			}
			if !bytes.Equal(encode(t, got), encode(t, want)) {
				t.Errorf("the stored state decodes to an unexpected value: %v", got)
			}
			if got.departed != want.departed {
				t.Errorf("%d departed agents, want %d", got.departed, want.departed)
			}
			replayed := NewState()
			for b := readGolden(t, "ops-"+name); len(b) > 0; {
				n := int(b[0])
				op, err := DecodeOp(b[1 : 1+n])
				if err != nil {
					t.Fatal(err)
				}
				apply(t, replayed, op)
				b = b[1+n:]
			}
			if !bytes.Equal(encode(t, replayed), encode(t, want)) {
				t.Error("replaying the stored operations produces a different state")
			}
		})
	}
}

func goldenFile(name string) string { return "testdata/" + name + ".bin" }

func readGolden(t *testing.T, name string) []byte {
	b, err := os.ReadFile(goldenFile(name))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// writeGolden writes the golden files that do not exist yet.
func writeGolden(t *testing.T, name string, list []*Op) {
	var ops bytes.Buffer
	for _, op := range list {
		b, err := AppendOp(nil, op)
		if err != nil {
			t.Fatal(err)
		}
		ops.WriteByte(byte(len(b)))
		ops.Write(b)
	}
	for file, b := range map[string][]byte{"state-" + name: encode(t, state(t, list...)), "ops-" + name: ops.Bytes()} {
		f, err := os.OpenFile(goldenFile(file), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
		if errors.Is(err, fs.ErrExist) {
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.Write(b); err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func FuzzApply(f *testing.F) {
	for _, op := range everyGoldenOp() {
		b, err := AppendOp(nil, op)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		op, err := DecodeOp(b)
		if err != nil {
			return
		}
		s := state(t, everyGoldenOp()...)
		before := encode(t, s)
		if err := s.Apply(op); err != nil && !bytes.Equal(before, encode(t, s)) {
			t.Errorf("operation %v changed the state although it was rejected: %v", op, err)
		}
		after := encode(t, s)
		again, err := Decode(after)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(after, encode(t, again)) {
			t.Error("the state changed in an encode and decode round trip")
		}
	})
}

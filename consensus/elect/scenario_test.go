package elect

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

var update = flag.Bool("update", false, "rewrite testdata")

// TestScenarios runs the scripts in testdata/*.txt. Each command is followed by the changes that it causes, on lines
// that start with "> ". The commands are:
//
//	policy VOTERS STANDBYS   set the targets; must come first
//	start NODE [ZONE]        start a node; the first one bootstraps the quorum and leads
//	kill NODE                the node stops responding
//	relay NODE               some nodes can reach it only through a relay
//	far NODE DURATION        set its round-trip time from the leader
//	bar NODE                 the node becomes ineligible
//	lose NODE                the node restarts without its log
//	hold NODE                the node has recovered its log
//	lead NODE                the node is elected
//	drain NODE               the node starts draining
//	reach NODE N             the node can reach N members
//	want N NODE…             the nodes are configured for N voters
//	calm                     the membership is stable, until the next change
//	terms N EVERY            N terms start although no leader has died
//	pass DURATION            time passes without a change of leader
func TestScenarios(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("found no scenario files", err)
	}
	for _, f := range files {
		t.Run(filepath.Base(f), func(t *testing.T) {
			want, err := os.ReadFile(f)
			if err != nil {
				t.Fatal(err)
			}
			got := play(t, string(want))
			if *update {
				if err := os.WriteFile(f, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			} else if got != string(want) {
				t.Errorf("got:\n%s", got)
			}
		})
	}
}

func play(t *testing.T, script string) string {
	var out strings.Builder
	v, tempo := View{}, &tempos{now: time.Unix(0, 0)}
	for line := range strings.Lines(script) {
		if strings.HasPrefix(line, ">") {
			continue
		}
		out.WriteString(line)
		f := strings.Fields(line)
		if len(f) == 0 || f[0] == "#" {
			continue
		}
		if tempo.command(t, &out, f) {
			continue
		}
		v = command(t, v, f)
		for c := NextChange(v); c.Action != None; c = NextChange(v) {
			fmt.Fprintf(&out, "> %s %s: %s\n", c.Action, c.Node, c.Reason)
			v = step(v, c)
			v.Stable = false
		}
	}
	return out.String()
}

func command(t *testing.T, v View, f []string) View {
	nodes := append([]Node(nil), v.Nodes...)
	node := func() *Node {
		for i := range nodes {
			if nodes[i].ID == f[1] {
				return &nodes[i]
			}
		}
		nodes = append(nodes, Node{ID: f[1]})
		return &nodes[len(nodes)-1]
	}
	answers := func(yes bool) {
		for i := range v.Members {
			if v.Members[i].ID == f[1] {
				v.Members[i].Alive, v.Members[i].CaughtUp = yes, yes
			}
		}
	}
	switch f[0] {
	case "policy":
		if _, err := fmt.Sscan(f[1], &v.Voters); err != nil {
			t.Fatal(err)
		}
		if _, err := fmt.Sscan(f[2], &v.Standbys); err != nil {
			t.Fatal(err)
		}
	case "start":
		n := node()
		n.Alive, n.Eligible, n.Since = true, true, time.Unix(int64(len(nodes)), 0)
		if len(f) > 2 {
			n.Zone = f[2]
		}
		answers(true)
		if v.Self == "" {
			v.Self = f[1]
			v.Members = []Member{{ID: f[1], Voter: true, Alive: true, CaughtUp: true}}
		}
	case "kill":
		node().Alive = false
		answers(false)
	case "relay":
		node().Relayed = true
	case "far":
		var err error
		if node().RoundTrip, err = time.ParseDuration(f[2]); err != nil {
			t.Fatal(err)
		}
	case "bar":
		node().Eligible = false
	case "lose":
		node().Lost = true
		answers(true)
	case "hold":
		node().Lost = false
	case "lead":
		v.Self = f[1]
	case "drain":
		node().Draining = true
	case "reach":
		if _, err := fmt.Sscan(f[2], &node().Reaches); err != nil {
			t.Fatal(err)
		}
	case "want":
		n, err := strconv.Atoi(f[1])
		if err != nil {
			t.Fatal(err)
		}
		for i := range nodes {
			if slices.Contains(f[2:], nodes[i].ID) {
				nodes[i].Voters = n
			}
		}
	case "calm":
		v.Stable = true
	default:
		t.Fatalf("unknown command %q", f[0])
	}
	v.Nodes = nodes
	return v
}

// tempos runs the scenario commands that affect the timeout backoff.
type tempos struct {
	TimeoutBackoff
	now time.Time
}

func (p *tempos) command(t *testing.T, out *strings.Builder, f []string) bool {
	var times int
	every, err := time.ParseDuration(f[len(f)-1])
	before := p.Doublings
	switch f[0] {
	case "terms":
		times, _ = strconv.Atoi(f[1])
		if times == 0 || err != nil {
			t.Fatalf("invalid arguments %q: want a count and a duration", f)
		}
		for range times {
			p.now = p.now.Add(every)
			p.RecordElection(p.now)
		}
	case "pass":
		if err != nil {
			t.Fatal(err)
		}
		for end := p.now.Add(every); p.now.Before(end); {
			p.now = p.now.Add(time.Second)
			p.Decay(p.now)
		}
	default:
		return false
	}
	if p.Doublings != before {
		fmt.Fprintf(out, "> timeouts × %d\n", 1<<p.Doublings)
	}
	return true
}

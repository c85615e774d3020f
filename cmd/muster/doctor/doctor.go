package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/ask"
	"muster/cmd/muster/cluster"
	"muster/cmd/muster/lock"
	"muster/cmd/muster/machine"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/settings"
	"muster/node"
	"muster/node/client"
	"muster/node/config"
	"muster/node/peers"
	"muster/p2p/identity"
)

// Command is muster doctor.
func Command() *cobra.Command {
	var write string
	c := &cobra.Command{
		Use: "doctor", Short: "Say what is wrong with this node, and what to do", GroupID: "ask", Args: cobra.NoArgs,
		Long: `Looks at this node's membership and machine, at its daemon, and at what that knows of the cluster.
It starts two containers, as tasks have them, and leaves nothing of them. It exits with 1 where something does not work, and with 0 after mere warnings.`,
		RunE: func(c *cobra.Command, _ []string) error {
			if write != "" {
				writeTo(write)
				return nil
			}
			cfg, err := settings.Read(c)
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(c.Context(), doctorPatience)
			defer cancel()
			c.SetContext(ctx)
			found := examine(c, cfg)
			troubles := 0
			for _, f := range found {
				if f.Verdict == trouble {
					troubles++
				}
			}
			if err := output.Show(c, found, func(out *output.Printer) { tellFindings(out, found) }); err != nil {
				return err
			}
			switch troubles {
			case 0:
				return nil
			case 1:
				return errors.New("one thing does not work")
			}
			return fmt.Errorf("%d things do not work", troubles)
		},
	}
	settings.AddFlags(c, "dir", "api", "agent_api")
	ask.AddCredentialFlags(c)
	c.Flags().StringVar(&write, writeFlag, "", "")
	if err := c.Flags().MarkHidden(writeFlag); err != nil {
		panic(err) // there is no such flag
	}
	output.AddFlag(c)
	return c
}

func examine(c *cobra.Command, cfg config.Config) []finding {
	disk := tryDisk(cfg.Dir)
	if errors.Is(disk, errHangs) { // so would whoever reads there
		return append([]finding{judgeDisk(cfg, disk)}, askDaemon(c, cfg, 0)...)
	}
	if !c.Flags().Changed("dir") {
		cfg.Dir = dirOf(c, cfg)
	}
	found := examineMachine(cfg)
	i := slices.IndexFunc(found, func(f finding) bool { return f.Check == "disk" })
	if disk != nil && found[i].Verdict != trouble {
		found[i] = judgeDisk(cfg, disk)
	}
	if found[i].Verdict != trouble {
		found = append(found, examineContainers(c.Context(), cfg)) // else they fail for that
	}
	return append(found, examineDaemon(c, cfg)...)
}

// dirOf is the directory of the node that is meant: without one in the usual place that of
// the daemon that answers, such as one of `muster dev`.
func dirOf(c *cobra.Command, cfg config.Config) string {
	if _, err := node.Membership(cfg); !errors.Is(err, identity.ErrNoIdentity) {
		return cfg.Dir
	}
	nodes, err := connect(c, cfg)
	var told struct{ Flags map[string]string }
	if err == nil {
		ctx, cancel := context.WithTimeout(c.Context(), daemonAnswers)
		defer cancel()
		err = nodes.GetJSON(ctx, "/flags", &told)
	}
	if dir := told.Flags["work_dir"]; err == nil && dir != "" {
		return filepath.Dir(dir)
	}
	return cfg.Dir
}

func examineContainers(ctx context.Context, cfg config.Config) finding {
	what, do, err := machine.Try(ctx, cfg)
	f := finding{Check: "containers", Verdict: fine, What: what, Do: do}
	if err != nil {
		f.Verdict = trouble
	}
	return f
}

func tellFindings(out *output.Printer, found []finding) {
	var rows [][]string
	for _, f := range found {
		rows = append(rows, []string{f.Check, string(f.Verdict), f.What})
		if f.Do != "" {
			rows = append(rows, []string{"", "→", f.Do})
		}
	}
	out.Table([]string{"CHECK", "VERDICT", "FOUND"}, rows)
}

// A daemon that is well answers within daemonAnswers; what it has to ask others for may take as long as doctorPatience.
const (
	daemonAnswers  = 5 * time.Second
	doctorPatience = 30 * time.Second
)

// examineDaemon asks this node's daemon what it knows.
func examineDaemon(c *cobra.Command, cfg config.Config) []finding {
	err := lock.Held(cfg.Dir)
	var busy lock.BusyError
	switch {
	case err == nil:
		return []finding{{Check: "daemon", Verdict: trouble, What: "it does not run", Do: "start it: muster daemon, or systemctl start muster; its log says why it ended"}}
	case !errors.As(err, &busy):
		return []finding{{Check: "daemon", Verdict: trouble, What: err.Error()}}
	}
	return askDaemon(c, cfg, busy.PID)
}

// askDaemon asks the daemon that runs as process pid, or 0 if that is not known.
func askDaemon(c *cobra.Command, cfg config.Config, pid int) []finding {
	var found []finding
	if pid != 0 {
		found = append(found, finding{Check: "daemon", Verdict: fine, What: fmt.Sprintf("it runs as process %d", pid)})
	}
	nodes, err := connect(c, cfg)
	if err != nil {
		return append(found, finding{Check: "api", Verdict: trouble, What: err.Error()})
	}
	var view peers.NodesView
	atOnce, cancel := context.WithTimeout(c.Context(), daemonAnswers)
	err = nodes.GetJSON(atOnce, "/muster/v1/nodes", &view)
	cancel()
	if errors.Is(err, context.DeadlineExceeded) && pid == 0 {
		return []finding{{Check: "daemon", Verdict: trouble, What: fmt.Sprintf("it does not answer within %v either", daemonAnswers), Do: "start it again when the disk answers: the tasks run on"}}
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return []finding{{
			Check: "daemon", Verdict: trouble, What: fmt.Sprintf("it runs as process %d, and does not answer within %v", pid, daemonAnswers),
			Do: fmt.Sprintf("see what keeps it: `ps -o stat,wchan,cmd %[1]d` (T is stopped: kill -CONT %[1]d), a full machine, a dead disk; else start it again, the tasks run on", pid),
		}}
	}
	if err != nil {
		return append(found, checkAPIError(c, nodes, err))
	}
	quorum := examineQuorum(c, nodes, view)
	found = append(found, examineMembers(view), examineClocks(c, nodes, view), quorum, examineAgent(c, nodes, view, quorum.Verdict != trouble))
	if quorum.Verdict != trouble {
		found = append(found, examineSchedulers(c, nodes)...)
	}
	found = append(found, examineVolumes(c, nodes)...)
	found = append(found, examineSnapshots(c, nodes, cfg)...)
	found = append(found, checkDuplicateNames(view.Nodes)...)
	found = append(found, examineDNS(c, nodes)...)
	found = append(found, judgeVersions(view.Nodes)...)
	if view.Leader != "" {
		var announced node.AnnouncedView
		if err := nodes.GetJSON(c.Context(), ask.OfNode("/muster/v1/announced", string(view.Leader), nil), &announced); err == nil && announced.Place != "" { // older leaders tell of none
			found = append(found, judgeAnnounced(announced))
		}
	}
	return found
}

// judgeAnnounced says whether clients find the leader in ZooKeeper. The cluster itself does without.
func judgeAnnounced(a node.AnnouncedView) finding {
	f := finding{Check: "announce", Verdict: fine, What: fmt.Sprintf("%s is the leader at %s", a.Node, a.Place)}
	if !a.Kept {
		f.Verdict, f.What = warning, strings.TrimSuffix(fmt.Sprintf("%s leads, and is not announced at %s: %s", a.Node, a.Place, a.Error), ": ")
		f.Do = "start ZooKeeper, or mend the way to it: clients that know zk:// alone find nobody; all others are not concerned"
	}
	return f
}

// examineClocks compares the clocks of all nodes that answer.
func examineClocks(c *cobra.Command, nodes *client.Client, view peers.NodesView) finding {
	var all peers.Everyone[node.ClockView]
	if err := nodes.GetJSON(c.Context(), ask.OfNode("/muster/v1/clock", "*", nil), &all); err != nil {
		return finding{Check: "clocks", Verdict: warning, What: "not compared: " + err.Error()}
	}
	for _, n := range view.Nodes {
		if n.Self {
			return judgeClocks(n.Peer, all.Nodes)
		}
	}
	return judgeClocks("", all.Nodes)
}

// clocksApart is how far a clock may be from most others: the answers are not of one moment.
const clocksApart = 10 * time.Second

// judgeClocks names the clocks that are far from most others.
func judgeClocks(self identity.PeerID, clocks []node.ClockView) finding {
	f := finding{Check: "clocks", Verdict: fine, What: "those of all nodes that answer agree"}
	if len(clocks) < 2 {
		f.What = "there is no other to compare this one with"
		return f
	}
	clocks = slices.Clone(clocks)
	slices.SortFunc(clocks, func(a, b node.ClockView) int { return a.Time.Compare(b.Time) })
	usual := clocks[len(clocks)/2].Time
	if len(clocks) == 2 { // neither is the usual one: it is told how far the other is from this
		usual = clocks[0].Time
		if clocks[0].Peer != self {
			usual = clocks[1].Time
		}
	}
	var off []string
	for _, c := range clocks {
		ahead, where := c.Time.Sub(usual).Round(time.Second), "ahead of"
		if ahead < 0 {
			ahead, where = -ahead, "behind"
		}
		if ahead <= clocksApart {
			continue
		}
		name := c.Node
		if c.Peer == self {
			name = "this node"
		}
		off = append(off, fmt.Sprintf("that of %s is %s %s the others", name, ahead, where))
	}
	if len(off) > 0 {
		f.Verdict, f.What = warning, strings.Join(off, "; ")
		f.Do = "run an NTP client there: tokens, certificates, offers and maintenance go by the clock"
	}
	return f
}

func examineMembers(view peers.NodesView) finding {
	var silent, refusing []string
	reason, met := "", false
	for _, n := range view.Nodes {
		name := cmp.Or(n.Name, output.ShortID(string(n.Peer)))
		switch {
		case n.Refuses != "":
			refusing, reason = append(refusing, name), n.Refuses
		case !n.Alive && n.LastSeen.IsZero():
			silent = append(silent, name)
		case !n.Alive:
			silent = append(silent, name+" (for "+output.Since(n.LastSeen)+")")
		}
		met = met || !n.Self && !n.LastSeen.IsZero()
	}
	if len(refusing) > 0 && view.Leader != "" { // one member's word, while the cluster goes on with this node
		return finding{
			Check: "members", Verdict: warning, What: fmt.Sprintf("%s of %d others turn this node away, %s", strings.Join(refusing, ", "), len(view.Nodes)-1, reason),
			Do: "the others do not: run `muster doctor` there, and look at its clock first",
		}
	}
	if len(refusing) > 0 {
		return finding{
			Check: "members", Verdict: trouble, What: fmt.Sprintf("%s of %d others turn this node away, %s", strings.Join(refusing, ", "), len(view.Nodes)-1, reason),
			Do: "stop its daemon and join again with a new token, in an empty directory if it is a copy of another",
		}
	}
	if !met && view.Leader == "" { // a lone member leads itself
		return finding{
			Check: "members", Verdict: trouble, What: "no other is where this node met it last" + inBrackets(silent),
			Do: "start their daemons, or see that TCP and UDP port 5055 gets through; if all have other addresses now, name one of them with the setting bootstrap",
		}
	}
	f := finding{Check: "members", Verdict: fine, What: fmt.Sprintf("%d are known, and all answer", len(view.Nodes))}
	if len(silent) > 0 {
		f.Verdict = warning
		f.What = fmt.Sprintf("%d of %d are silent: %s", len(silent), len(view.Nodes), strings.Join(silent, ", "))
		f.Do = "start their daemons, or see that TCP and UDP port 5055 gets through; for those that are gone for good: muster node remove"
	}
	return f
}

// judgeVersions names the nodes that run another version than most; nothing where all run one.
func judgeVersions(nodes []peers.NodeView) []finding {
	by := map[string][]string{}
	usual := ""
	for _, n := range nodes {
		if !n.Alive || n.Version == "" {
			continue
		}
		if by[n.Version] = append(by[n.Version], n.Name); len(by[n.Version]) > len(by[usual]) {
			usual = n.Version
		}
	}
	var others []string
	for _, version := range slices.Sorted(maps.Keys(by)) {
		if version != usual {
			others = append(others, fmt.Sprintf("%s runs %s", strings.Join(by[version], ", "), version))
		}
	}
	if len(others) == 0 {
		return nil
	}
	return []finding{{
		Check: "versions", Verdict: warning, What: strings.Join(others, "; ") + "; most run " + usual,
		Do: "finish the upgrade: what only the new version knows is refused until all have it",
	}}
}

func inBrackets(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return " (" + strings.Join(names, ", ") + ")"
}

// leaderless says what to do where this node knows no leader. That the cluster has none is not said: where the
// others go on out of this node's reach, a recovery here would undo what they decide.
func leaderless(view peers.NodesView) finding {
	f := finding{Check: "quorum", Verdict: trouble}
	switch others := slices.ContainsFunc(view.Nodes, func(n peers.NodeView) bool { return n.Alive && !n.Self }); {
	case view.TurnedAway():
		f.What = "no leader is known: others may have one, and turn this node away"
	case others || len(view.Nodes) < 2:
		f.What = "no leader is known: the nodes that answer decide nothing, but tasks run on"
		f.Do = "start the voters that are silent, or mend the way to them: they may have a leader. Only if somebody has seen that most of them are lost for good: muster recover"
	default:
		f.What = "no other member answers: this node is cut off, or all others are down; its tasks run on"
		f.Do = "ask at another member, `muster quorum`. If there is a leader, mend the way to it, and nothing is lost; if not, start the others"
	}
	return f
}

func examineQuorum(c *cobra.Command, nodes *client.Client, view peers.NodesView) finding {
	leader := ask.LeaderName(view)
	if leader == "" {
		return leaderless(view)
	}
	f := finding{Check: "quorum", Verdict: trouble}
	q, err := cluster.LeaderQuorum(c, nodes)
	if err != nil {
		f.What = err.Error()
		return f
	}
	answering := 1
	for _, v := range q.Voters {
		if v.Peer != q.Leader && q.Since(v.LastContact) < 10*time.Second {
			answering++
		}
	}
	spare := answering - (len(q.Voters)/2 + 1)
	if spare < 0 {
		f.What = fmt.Sprintf("%d of %d voters answer: the cluster decides nothing, but tasks run on", answering, len(q.Voters))
		f.Do = "start the voters that are silent, or mend the way to them"
		return f
	}
	f.Verdict = fine
	f.What = fmt.Sprintf("%s leads in term %d; %d of %d voters answer, and %d more may fail", leader, q.Term, answering, len(q.Voters), spare)
	switch {
	case spare == 0 && len(q.Voters) > 1:
		f.Verdict, f.Do = warning, "bring the silent voters back, or add nodes: one more failure stops the cluster"
	case len(q.Voters) == 1 && len(view.Nodes) > 2 && alive(view) <= 2:
		f.Verdict, f.Do = warning, "bring the silent nodes back, or add others: with three that run the cluster survives the loss of one"
	case len(q.Voters) == 1 && len(view.Nodes) > 2:
		f.Verdict, f.Do = warning, "wait some seconds: two of the other nodes are about to get a vote; `muster quorum` says why not"
	case len(q.Voters) == 1:
		f.Verdict, f.Do = warning, "with three nodes the cluster survives the loss of one"
	}
	return f
}

func alive(view peers.NodesView) (n int) {
	for _, node := range view.Nodes {
		if node.Alive {
			n++
		}
	}
	return n
}

// examineAgent asks the leader of this node's agent, if there is one.
func examineAgent(c *cobra.Command, nodes *client.Client, view peers.NodesView, led bool) finding {
	f := finding{Check: "agent", Verdict: fine}
	var self peers.NodeView
	for _, n := range view.Nodes {
		if n.Self {
			self = n
		}
	}
	if self.Role == "gateway" {
		f.What = "none: this node is a gateway"
		return f
	}
	if self.NoTasks {
		f.What = "none: this node is for votes alone"
		return f
	}
	if !led {
		f.Verdict, f.What = trouble, "not registered: there is no leader"
		return f
	}
	states, err := resolve.AgentStates(c, nodes, view)
	switch {
	case err != nil:
		f.Verdict, f.What = trouble, err.Error()
	default:
		f.What = "registered"
		if s := states(self); s != "" {
			f.Verdict, f.What = warning, s
			f.Do = "`muster agents` tells more; one that was drained or deactivated is back with `muster reactivate`"
		}
	}
	return f
}

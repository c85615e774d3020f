package simulation

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A scenario describes one simulation: a cluster configuration and a sequence of steps.
type scenario struct {
	seed     uint64   // seeds the IDs, ports and offer order
	settings []string // see DESIGN.md; without any, the cluster is secured and has the default settings
	steps    []step
}

// A step is one line of a scenario: an operation, its arguments, and an optional JSON body.
type step struct {
	op   string
	args []string
	body string
}

func (s step) String() string {
	return strings.TrimSpace(s.op + " " + strings.TrimSpace(strings.Join(s.args, " ")+" "+s.body))
}

func (s scenario) String() string {
	var b strings.Builder
	fmt.Fprintln(&b, step{op: "cluster", args: append([]string{strconv.FormatUint(s.seed, 10)}, s.settings...)})
	for _, st := range s.steps {
		fmt.Fprintln(&b, st)
	}
	return b.String()
}

func parseStep(line string) step {
	var s step
	if at := strings.IndexAny(line, "{["); at >= 0 {
		line, s.body = line[:at], line[at:]
	}
	if words := strings.Fields(line); len(words) > 0 {
		s.op, s.args = words[0], words[1:]
	}
	return s
}

// parseScenario reads the format that scenario.String writes. It skips empty lines and lines that start with "#".
func parseScenario(text string) (scenario, error) {
	var sc scenario
	for n, line := range strings.Split(text, "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		s := parseStep(line)
		op, known := operations[s.op]
		switch {
		case s.op == "cluster" && len(s.args) > 0:
			seed, err := strconv.ParseUint(s.args[0], 10, 64)
			if err != nil {
				return sc, fmt.Errorf("line %d: seed: %w", n+1, err)
			}
			sc.seed, sc.settings = seed, s.args[1:]
		case !known:
			return sc, fmt.Errorf("line %d: unknown operation %q", n+1, s.op)
		case len(s.args) != len(strings.Fields(op.args)):
			return sc, fmt.Errorf("line %d: usage: %s %s", n+1, s.op, op.args)
		default:
			sc.steps = append(sc.steps, s)
		}
	}
	return sc, nil
}

func (s scenario) has(setting string) bool { return slices.Contains(s.settings, setting) }

func (s step) number(arg int) int { return must(strconv.Atoi(s.args[arg])) }

func (s step) duration(arg int) time.Duration { return must(time.ParseDuration(s.args[arg])) }

// must panics if there is an error. Use it for errors that only a bug in the simulation or in a scenario file can
// cause.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// An operation is a kind of step. An operation whose target does not exist has no effect, so every subsequence of a
// scenario is a valid scenario.
type operation struct {
	args string // names of the arguments
	do   func(*world, step)
}

var operations = map[string]operation{
	"wait":      {"DURATION", func(w *world, s step) { w.advance(s.duration(0)) }},
	"guarantee": {"ROLE CPUS", (*world).guarantee},
	"limit":     {"ROLE CPUS MEM", (*world).limit},

	// Requests to the services scheduler.
	"run":        {"", (*world).runServices},
	"try":        {"", (*world).tryServices},
	"run-undo":   {"DURATION", (*world).runServicesWithUndo},
	"group":      {"GROUP", (*world).runGroup},
	"update":     {"SERVICE", (*world).updateService},
	"scale":      {"SERVICE COUNT", (*world).scaleService},
	"restart":    {"SERVICE", (*world).restartService},
	"rollback":   {"SERVICE", (*world).rollBackDeployment},
	"cancel":     {"SERVICE", (*world).cancelDeployment},
	"revert":     {"GROUP VERSIONS", (*world).revertGroup},
	"delete":     {"SERVICE-OR-GROUP", (*world).deleteServices},
	"kill":       {"SERVICE N", (*world).killInstance},
	"kill-scale": {"SERVICE N", (*world).killInstance},
	"wipe":       {"SERVICE N", (*world).killInstance},
	"attach":     {"SERVICE N INDEX", (*world).attachVolumes},
	"undelay":    {"SERVICE", (*world).resetBackoff},
	"promote":    {"SERVICE", (*world).promote},
	"pause":      {"SERVICE", (*world).pauseRollout},
	"resume":     {"SERVICE", (*world).resumeRollout},
	"rebalance":  {"SERVICE", (*world).rebalance},
	"load":       {"SERVICE FRACTION", (*world).reportLoad},

	// Moves. The node "any" lets the scheduler choose.
	"move":         {"SERVICE INDEX NODE", (*world).startMove},
	"restore":      {"SERVICE INDEX", (*world).restoreLatest},
	"confirm-move": {"SERVICE", (*world).changeMoves},
	"cancel-move":  {"SERVICE", (*world).changeMoves},
	"revert-move":  {"SERVICE", (*world).changeMoves},

	// These operations need the setting "data". KIND is that of a difference in the recovery report.
	"backup":   {"SERVICE INDEX", (*world).backUpManually},
	"snapshot": {"", (*world).saveSnapshot},
	"rewind":   {"", (*world).restoreImage},
	"recover":  {"SNAPSHOT", (*world).restoreSnapshot},
	"confirm":  {"KIND", (*world).resolveDifferences},
	"discard":  {"KIND", (*world).resolveDifferences},
	"fill":     {"NODE", onNode(func(n *node, _ step) { n.full = true; n.disconnect() })},

	// Copies also need the setting "data". N counts the volumes of the service that no instance uses.
	"recover-volume": {"SERVICE INDEX", (*world).recoverVolume},
	"force-volume":   {"SERVICE INDEX", (*world).recoverVolume},
	"damage-copy":    {"N", (*world).damageCopy},
	"attach-copy":    {"SERVICE N INDEX", (*world).changeCopy},
	"wipe-copy":      {"SERVICE N", (*world).changeCopy},

	// Requests for a writer of several volumes. The suffix "single" stands for --single-volume.
	"attach-single":  {"SERVICE N INDEX", (*world).changeCopy},
	"backup-single":  {"SERVICE INDEX", (*world).backUpManually},
	"restore-backup": {"SERVICE N", (*world).restoreBackup},
	"restore-single": {"SERVICE N", (*world).restoreBackup},
	"follow-remedy":  {"N", (*world).followRemedy},

	// These also need the setting "project".
	"recover-project": {"SERVICE", (*world).recoverVolume},
	"force-project":   {"SERVICE", (*world).recoverVolume},

	// Requests to the jobs scheduler.
	"job":        {"", (*world).defineJob},
	"start-job":  {"JOB", (*world).startJob},
	"stop-job":   {"JOB", (*world).stopJob},
	"delete-job": {"JOB", (*world).deleteJob},

	// Requests to the project. RELEASE is 0 for the previous one. COMMAND is stop, start, restart or down.
	"compose-up":             {"", (*world).composeUp},
	"compose-rollback":       {"RELEASE", (*world).composeRollback},
	"compose-force-rollback": {"RELEASE", (*world).composeRollback},
	"compose-cancel":         {"", (*world).composeCancel},
	"compose":                {"COMMAND SERVICE-OR-all", (*world).composeCommand},
	"elect-in-project":       {"POINTS DELAY", (*world).electInProject},

	// These operations inject definitions as an earlier release would have stored them.
	"stored-service": {"", (*world).injectService},
	"stored-job":     {"", (*world).injectJob},

	// Task faults.
	"crash":     {"SERVICE-OR-JOB N", (*world).crashProcess},
	"sicken":    {"SERVICE N", (*world).sickenProcess},
	"fail-next": {"PHASE", func(w *world, s step) { w.failNext = s.args[0] }},
	"slow":      {"DURATION", func(w *world, s step) { w.startDelay = s.duration(0) }},

	// Node faults.
	"break":     {"NODE", onNode(func(n *node, _ step) { n.broken = true })},
	"reject":    {"NODE", onNode(func(n *node, _ step) { n.rejecting = true })},
	"unmount":   {"NODE", onNode(func(n *node, _ step) { n.unmounted = true })},
	"lag":       {"NODE DURATION", onNode(func(n *node, s step) { n.lag = s.duration(1) })},
	"partition": {"NODE", onNode(func(n *node, _ step) { n.partition() })},
	"reboot":    {"NODE", onNode(func(n *node, _ step) { n.reboot() })},
	"replace":   {"NODE", onNode(func(n *node, _ step) { n.replace() })},
	"erase":     {"NODE", onNode((*node).eraseGroupVolumes)},
	"expire":    {"NODE", onNode((*node).expireRecord)},
	"heal":      {"NODE", onNode(func(n *node, _ step) { n.heal() })},

	// Operator requests.
	"drain":       {"NODE", onNode((*node).drain)},
	"label":       {"NODE SHOP", onNode(func(n *node, s step) { n.assignShop(s.args[1]) })},
	"pool":        {"NODE POOL", onNode(func(n *node, s step) { n.assignPool(s.args[1]) })},
	"drain-gone":  {"NODE", onNode((*node).drain)},
	"reactivate":  {"NODE", onNode(func(n *node, _ step) { n.reactivate() })},
	"gone":        {"NODE", onNode(func(n *node, _ step) { n.markGone() })},
	"maintenance": {"NODE START", onNode((*node).scheduleMaintenance)},
	"down":        {"NODE", onNode(func(n *node, _ step) { n.startMaintenance() })},
	"up":          {"", func(w *world, _ step) { w.endMaintenance() }},
	"teardown":    {"SCHEDULER", onFramework(func(f *framework, _ step) { f.tearDown() })},

	"interrupt-reactivate": {"NODE", onNode((*node).interruptReactivation)},

	// Upgrades and replacements. An upgrade restarts the daemon, whose tasks keep running.
	"upgrade":             {"NODE", onNode(func(n *node, _ step) { n.disconnect() })},
	"finish-upgrade":      {"", func(w *world, _ step) { w.finishUpgrade() }},
	"declare-replacement": {"NODE", onNode((*node).declareReplacement)},

	// Other inputs of the schedulers. A quota needs the setting "tenant".
	"shut-down":    {"NODE", onNode((*node).shutDown)},
	"stop-plugin":  {"NODE", onNode(func(n *node, _ step) { n.w.pluginsDown[n.peer()] = true })},
	"push":         {"IMAGE", func(w *world, s step) { w.pushed[s.args[0]] = true }},
	"expire-image": {"IMAGE", (*world).expireImage},
	"secret":       {"NAME", (*world).setSecret},
	"quota":        {"MEM", (*world).setQuota},
	"pause-map":    {"DURATION", func(w *world, s step) { w.mapPaused = w.now.Add(s.duration(0)) }},
	"hold-drains":  {"DURATION", func(w *world, s step) { w.drainsHeld = w.now.Add(s.duration(0)) }},

	// Assertions.
	"expect":       {"SERVICE-OR-JOB WHAT COUNT", (*world).expect},
	"expect-yield": {"SERVICE-OR-JOB COUNT", (*world).expectYield},

	// Control plane faults.
	"elect":         {"", func(w *world, _ step) { w.elect() }},
	"elect-at":      {"SCHEDULER POINT", onFramework(func(f *framework, s step) { f.electAt = s.args[1] })},
	"stall":         {"SCHEDULER DURATION", onFramework(func(f *framework, s step) { f.stall = s.duration(1) })},
	"break-session": {"SCHEDULER CALLS", onFramework(func(f *framework, s step) { f.breakAt = s.number(1) + 1 })},
	"lose-call":     {"SCHEDULER CALLS", onFramework(func(f *framework, s step) { f.loseAt = s.number(1) + 1 })},
	"clock":         {"STEP", func(w *world, s step) { w.stepClock(s.duration(0)) }},
}

func onNode(do func(*node, step)) func(*world, step) {
	return func(w *world, s step) { do(w.node(s.args[0]), s) }
}

// node returns the node with the given name. The name may also be the ID of a service or job. In that case the result
// is the node that was running the oldest process of that service or job when the scenario first used the ID.
func (w *world) node(name string) *node {
	if at := slices.Index(nodeNames, name); at >= 0 {
		return w.nodes[at]
	}
	if w.hosts[name] == nil {
		w.hosts[name] = w.nodes[0]
		if list := w.processesOf(name); len(list) > 0 {
			w.hosts[name] = list[0].node
		}
	}
	return w.hosts[name]
}

func onFramework(do func(*framework, step)) func(*world, step) {
	return func(w *world, s step) {
		do(w.frameworks[slices.IndexFunc(w.frameworks, func(f *framework) bool { return f.store == s.args[0] })], s)
	}
}

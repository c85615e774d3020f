package simulation

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
)

// This file imitates the group volumes of the nodes. Its oracle follows the acknowledged writes of services and jobs
// that share volumes.

// groupDisk holds a node's group volumes. Their keys are the paths that tasks mount.
type groupDisk struct {
	installed map[string]*volume // by key; nil if the volume has left
	shelved   map[string]*volume // by ID
	left      map[string]string  // by key; the ID of the copy that was installed last, if the volume has left
}

// groupLine follows the data of one group volume.
type groupLine struct {
	head     uint64 // the last acknowledged write
	machine  string // the peer ID of the node that has made it
	waived   uint64 // the processes launched before this have been given up
	free     bool   // the next process may find any data
	forked   bool   // the data has two branches, between which only a user can choose
	hidden   bool   // the recovered leader does not wait for the machine, which has not registered yet
	bypassed bool   // a process has started without the hidden data, and a later recovery may find either branch

	splitSince time.Time // see checkSplits
	splitTerm  uint64
}

func newGroupDisk() groupDisk {
	return groupDisk{installed: map[string]*volume{}, shelved: map[string]*volume{}, left: map[string]string{}}
}

func keyOf(copyID string) string { return copyID[:strings.LastIndex(copyID, "#")] }

func (d groupDisk) find(id string) *volume {
	if c := d.installed[keyOf(id)]; c != nil && c.id == id {
		return c
	}
	return d.shelved[id]
}

func (p *process) groupMounts() (keys []string) {
	for _, v := range p.tasks[0].info.GetContainer().GetVolumes() {
		if d := v.GetSource().GetDockerVolume(); d.GetDriver() == mesos.GroupVolumeDriver &&
			p.node.w.oracle != nil {
			keys = append(keys, d.GetName())
		}
	}
	return keys
}

func (n *node) usesGroupVolume(key string) bool {
	return slices.ContainsFunc(n.processes, func(p *process) bool {
		return p.alive() &&
			slices.Contains(p.groupMounts(), key)
	})
}

// eraseGroupVolumes loses the directories and the node's records of them, as a reboot without their disk does. The node
// keeps its agent ID.
func (n *node) eraseGroupVolumes(step) {
	for _, p := range slices.Clone(n.processes) {
		if p.alive() && len(p.groupMounts()) > 0 {
			p.exit(mesos.TaskState_TASK_FAILED)
		}
	}
	n.groups = newGroupDisk()
}

// mountGroupVolumes reports whether the node lets a process start, and then checks the data that it finds.
func (w *world) mountGroupVolumes(p *process) bool {
	disk := p.node.groups
	for _, key := range p.groupMounts() {
		c, recorded := disk.installed[key]
		info, name := p.tasks[0].info, key[strings.Index(key, "/")+1:]
		expected := generation.ExpectsGroupVolume(info, name) || generation.ExpectsCopy(info, name)
		if c == nil && (recorded || expected) || c != nil && c.generation%2 == 0 {
			return false
		}
	}
	for _, key := range p.groupMounts() {
		if disk.installed[key] == nil {
			disk.installed[key] = &volume{generation: generation.First, lineage: w.newLineage()}
		}
		l, content := w.groupLine(key, p.node.name), disk.installed[key].content
		if l.hidden && p.node.peer() != l.machine {
			l.hidden = false
			l.bypassed = true
			l.free = true
		}
		if p.serial < l.waived || l.forked {
			continue
		}
		if !l.free && l.head != 0 && !slices.Contains(content, l.head) {
			w.fail("group-stale", "%s starts on %s without write %d of %s", p.id, p.node.name, l.head, key)
		}
		for _, n := range w.nodes {
			elsewhere := func(o *process) bool {
				return n != p.node && w.groupLine(key, n.name) == l && o.alive() && o.started && o.serial > l.waived &&
					slices.Contains(o.groupMounts(), key)
			}
			if !l.free && slices.ContainsFunc(n.processes, elsewhere) {
				w.fail("group-twice", "%s starts on %s while %s is in use on %s", p.id, p.node.name, key, n.name)
			}
		}
		if l.free {
			l.free, l.waived = false, p.serial-1
		}
	}
	w.writeGroupVolumes(p)
	return true
}

func (w *world) writeGroupVolumes(p *process) {
	for _, key := range p.groupMounts() {
		c := p.node.groups.installed[key]
		if c == nil || c.generation%2 == 0 {
			w.fail("group-fence", "%s writes to %s on %s, which is fenced", p.id, key, p.node.name)
		}
		c.content = append(slices.Clip(c.content), w.nextSerial())
		if l := w.groupLine(key, p.node.name); p.serial > l.waived {
			l.head = w.serial
			l.machine = p.node.peer()
		}
	}
}

// waiveGroupVolume records that a user has allowed a volume to continue with other data.
func (w *world) waiveGroupVolume(key, host string) {
	l := w.groupLine(key, host)
	l.free, l.waived = true, w.nextSerial()
}

// groupCopyAt returns a copy, and its node if that is reachable.
func (w *world) groupCopyAt(r placement.Reservation) (*node, *volume) {
	n := w.reachableNode(r.Agent)
	if n == nil {
		return nil, nil
	}
	return n, n.groups.find(r.Volumes[0].ID)
}

// checkGroupErasure checks that a deleted copy does not have the last write alone.
func (w *world) checkGroupErasure(key, host string, deleted *volume) {
	l := w.groupLine(key, host)
	if l.free || !slices.Contains(deleted.content, l.head) || deleted.generation%2 == 0 {
		return // a fenced copy is deleted only by a user, and a passive one has no writes of its own
	}
	if !slices.ContainsFunc(w.nodes, func(n *node) bool {
		return n.groups.installed[key] != nil && slices.Contains(n.groups.installed[key].content, l.head)
	}) {
		w.fail("data-lost", "the copy %s is deleted with the last write", deleted.id)
	}
}

// pendingProject describes what keeps the project's volumes from being in order.
func (w *world) pendingProject() string {
	installed := map[string]bool{}
	for _, v := range w.scheduler().Storage().Volumes(nil) {
		// A snapshot from before a volume's first use cannot tell which of two used copies is current.
		isReported := func(s storage.SplitVolume) bool { return s.Volume == v.GroupVolume && w.oracle.restored }
		if v.GroupVolume == "" || v.Index < 0 || slices.ContainsFunc(w.scheduler().Storage().SplitVolumes(), isReported) {
			continue
		}
		n, c := w.groupCopyAt(v.Reservation)
		if v.State != storage.InUse || c == nil || n.groups.installed[keyOf(c.id)] != c {
			return fmt.Sprintf("%s on %s is %s", v.GroupVolume, v.Host, v.State)
		}
		installed[n.name] = true
	}
	if w.scheduler().App("/shop/db") == nil {
		return "" // its creation was lost in an election, and no other definition ties the volumes to one node
	}
	for _, n := range w.nodes {
		for _, p := range n.processes {
			if p.alive() && len(p.groupMounts()) > 0 && len(installed) > 0 && !installed[n.name] {
				return fmt.Sprintf("%s still runs on %s", p.id, n.name)
			}
		}
	}
	if len(installed) > 1 {
		return fmt.Sprintf("the volumes are on %v", installed)
	}
	return ""
}

var projectMoves = []move{
	template(6, "move /shop/web 0 any; wait $short"),
	template(4, "move /shop/db 0 $node; wait $short; start-job shop.report"),
	template(4, "start-job shop.report; wait $short; move /shop/web 0 any; wait $long"),
	template(3, "move /shop/web 0 any; wait $short; elect; start-job shop.report"),
	template(4, "move /shop/web 0 any; wait $short; partition $any; wait $long; heal $any"),
	template(3, "move /shop/web 0 any; wait 3s; elect-at services after-store; wait $short"),
	template(3, "move /shop/web 0 any; wait $short; cancel-move /shop/@compose@uploads"),
	template(3, "move /shop/web 0 any; wait 15s; revert-move /shop/@compose@uploads; wait $short"),
	template(2, "confirm-move /shop/@compose@uploads; confirm-move /shop/db"),
	template(6, "partition $any; wait $short; recover-project /shop/web; wait $long; heal $any"),
	template(4, "start-job shop.report; wait 1s; partition $any; recover-project /shop/db; wait $short; elect; heal $any"),
	template(3, "damage-copy $n; partition $any; recover-project /shop/web; wait $short; elect; wait 3s; "+
		"recover-project /shop/web; wait $short; force-project /shop/web; wait $long; heal $any"),
	template(2, "damage-copy $n"),
	template(3, "snapshot"),
	template(2, "move /shop/web 0 any; wait $short; snapshot"),
	template(5, "recover $calls; wait $long"),
	template(2, "recover $calls; wait $short; elect; restart /shop/web"),
	template(2, "reboot n0; reboot n1; reboot n2; recover $calls"),
	template(3, "partition $any; recover $calls; wait $long; restart /shop/web; wait $short; heal $any"),
	template(4, "partition $any; recover-project /shop/web; wait 15s; recover $calls; wait $short; reboot $any; "+
		"heal $any; restart /shop/web; wait $long"),
	template(3, "partition $any; recover-project /shop/web; wait 15s; recover $calls; heal $any; wait $long"),
	template(1, "confirm conflict"),
	template(2, "reboot $any"),
	template(3, "restart /shop/web"),
	template(2, "scale /shop/web $count"),
	template(2, "crash /shop/web $n"),
	template(2, "elect"),
	template(1, "lag $any $short"),
	template(1, "stall $scheduler $short"),
	template(1, "lose-call $scheduler $calls"),
	template(1, "drain $any; wait $short; reactivate $any"),
}

// projectUnit returns the labels and the volumes with which `muster compose` would deploy a user of shared volumes on
// n1.
func projectUnit(names ...string) (labels, volumes string) {
	var scopes, mounts []string
	for _, name := range names {
		scopes = append(scopes, name+"=shared")
		mounts = append(mounts, fmt.Sprintf(`{"containerPath":%q,"groupVolume":%q}`, name, path.Join("compose", name)))
	}
	return fmt.Sprintf(`"labels":{`+projectLabel+`,"muster.compose.node":"n1","muster.compose.volumes":%q}`,
		strings.Join(scopes, ",")), strings.Join(mounts, ",")
}

// generateProject returns a history in which two services and a job share volumes. In a third of the histories they
// are not from Compose, and have no constraints.
func generateProject(seed uint64) scenario {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 5)), services: []string{"/shop/db", "/shop/web"}}
	pin := `"constraints":[["hostname","IS","n1"]]`
	jobPin := `{"attribute":"hostname","operator":"IS","value":"n1"}`
	isPlain := seed%3 == 0
	if isPlain {
		pin, jobPin = `"constraints":[]`, ""
	}
	standby := pick(g, `,"standby":{"intervalSeconds":5}`, `,"standby":{"intervalSeconds":5}`, ``)
	define := func(op, format string, names ...string) {
		labels, volumes := projectUnit(names...)
		if isPlain {
			labels = `"labels":{}`
		}
		g.steps = append(g.steps, step{op: op, body: fmt.Sprintf(format, labels, volumes)})
	}
	define("run", `{"id":"/shop/db","cmd":"serve",%s,`+pin+standby+
		`,"container":{"volumes":[{"containerPath":"data","persistent":{"size":16}},%s]}}`, "uploads", "my_init")
	define("run", `{"id":"/shop/web","cmd":"serve","instances":2,%s,`+pin+`,"container":{"volumes":[%s]}}`, "uploads")
	define("job", `{"id":"shop.report",%s,"run":{"cmd":"work","cpus":0.1,"mem":32,"env":{"DOES":"succeed:5s"},"placement":`+
		`{"constraints":[`+jobPin+`]}`+standby+`,"volumes":[%s]}}`,
		"my_init", "reports")
	g.expand("wait 15s; snapshot")
	total := 0
	for _, m := range projectMoves {
		total += m.weight
	}
	for range 3 + g.IntN(*length) {
		n := g.IntN(total)
		projectMoves[slices.IndexFunc(projectMoves, func(m move) bool { n -= m.weight; return n < 0 })].do(g)
		g.expand("wait $short")
	}
	return scenario{seed: seed, settings: []string{"data", "project"}, steps: g.steps}
}

package simulation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"muster/node/agent/precheck"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/netmap/exposed"
	"muster/node/netmap/route"
	"muster/node/secrets/catalog"
	"muster/offers/acl"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/resource"
	"muster/offers/tenant"
)

// The world implements placement.Cluster. Each input follows from a setting of the scenario or from its steps. The
// inputs for upgrades and members are in upgrades_test.go and members_test.go.

// inputs holds the parts of the cluster that only the schedulers read.
type inputs struct {
	reboots     map[string]time.Time // deadlines by peer ID
	pushed      map[string]bool      // by image; false once the tag has expired
	secrets     catalog.Lookup
	quota       tenant.Quota // of tenantGroup
	ledger      *tenant.Ledger
	mapPaused   time.Time       // until when
	drainsHeld  time.Time       // until when
	pluginsDown map[string]bool // the peer IDs of the nodes whose CSI plugin does not run
}

// tenantGroup has a deployer if the scenario has the setting "tenant".
const tenantGroup = "/shop"

// temporaryPool has a join token for temporary nodes if the scenario has the setting "temporary-pool".
const temporaryPool = "cloud"

// nodePorts are open in Kubernetes if the scenario has the setting "node-ports". They are half of the host ports.
var nodePorts = must(resource.Parse("ports:[31050-31099]"))

func newInputs() inputs {
	in := inputs{reboots: map[string]time.Time{}, pushed: map[string]bool{}, pluginsDown: map[string]bool{}}
	in.secrets = in.secrets.With(in.secrets.NextVersion(catalog.Config, "/conf"))
	return in
}

// policy derives the schedulers' policy from the settings, as package builtin does.
func (w *world) policy() placement.Policy {
	cfg := w.settings()
	return placement.Policy{
		Cluster: w, Ledger: w.ledger, GroupVolumes: &w.groupVolumes, MinReadyTime: 10 * time.Second,
		Roles: cfg.Roles, NoRoot: cfg.NoRootSubmissions, NamedUsers: cfg.ACLs.Restricts(acl.RunTasks),
		ReplaceLostVolumes: !w.waitsForLostVolumes(), ObserveRecord: w.checkRecord,
	}
}

func (w *world) waitsForLostVolumes() bool { return !w.scenario.has("empty-start") }

// resetSharedState gives a new leader's schedulers the state that they share.
func (w *world) resetSharedState() {
	w.groupVolumes = placement.GroupVolumes{}
	w.ledger = tenant.NewLedger(&sync.Mutex{}, services.Store, jobs.Store)
}

func (w *world) Agents() []*registry.Agent { return w.registry.Agents() }

func (w *world) Inventories() []placement.Inventory { return w.inventories }

// Unresponsive omits the nodes that had failed before the election, because a new leader does not know about them.
func (w *world) Unresponsive() map[string]bool {
	out := map[string]bool{}
	for _, n := range w.nodes {
		for _, id := range n.ids {
			if n.partitioned && n.lostInTerm == w.term {
				out[id] = true
			}
		}
	}
	return out
}

func (w *world) Unoffered() (out []placement.Machine) {
	for _, a := range w.master.Agents {
		m := placement.MachineOf(a.Info, a.Total.Proto()...)
		out = append(out, m.WithUsage(a.Allocated.Add(a.Offered).Proto(), !w.master.Offerable(a)))
	}
	return out
}

func (w *world) Sites() map[string]string {
	sites := map[string]string{}
	for _, n := range w.nodes {
		if n.registered && w.scenario.has("sites") {
			sites[n.id] = fmt.Sprint("site", n.index%2)
		}
	}
	return sites
}

func (w *world) RebootDeadline(agent string) time.Time { return w.reboots[w.peers[agent]] }

// shutDown stops a machine cleanly, until the step "heal".
func (n *node) shutDown(step) {
	n.w.reboots[n.peer()] = n.w.wallClock().Add(2 * time.Minute)
	n.partition()
	n.reboot()
}

func (w *world) OversubscriptionOff(agent string) bool {
	return w.reported[w.peers[agent]] != nil && w.scenario.has("no-oversubscription")
}

func (w *world) IsTemporaryPool(name string) bool {
	return name == temporaryPool && w.scenario.has("temporary-pool")
}

// LookupPushed knows no digests. Only the API acts on them, by requesting a restart.
func (w *world) LookupPushed(string) placement.PushedImage { return placement.PushedImage{} }

func (w *world) IsPushed(image string) bool { return w.pushed[image] }

func (w *world) MayHaveExpired(image string) bool {
	present, wasPushed := w.pushed[image]
	return wasPushed && !present
}

// architecture is arm64 on every second node if the scenario has the setting "mixed".
func (n *node) architecture() string {
	if n.w.scenario.has("mixed") && n.index%2 == 1 {
		return "arm64"
	}
	return "amd64"
}

// ImagePlatforms knows the images only in a mixed cluster, as the daemon does. All are for amd64.
func (w *world) ImagePlatforms(*definition.App, tasklabel.ImagePin) placement.ImagePlatforms {
	if !w.scenario.has("mixed") {
		return placement.ImagePlatforms{}
	}
	return placement.ImagePlatforms{Platforms: []string{"linux/amd64"}, RunsOn: []string{"amd64"}}
}

// checkArchitecture checks that a process's node can run its images.
func (w *world) checkArchitecture(p *process) {
	for _, t := range p.tasks {
		c := t.info.GetContainer()
		hasImage := c.GetDocker() != nil || c.GetMesos().GetImage() != nil
		if hasImage && p.node.architecture() != "amd64" {
			w.fail("architecture", "%s has an image for amd64, but was launched on %s", p.id, p.node.name)
		}
	}
}

func (w *world) expireImage(st step) {
	if w.pushed[st.args[0]] {
		w.pushed[st.args[0]] = false
	}
}

func (w *world) Directory() tenant.Directory {
	d := tenant.Directory{Secured: w.registry.Secured()}
	if w.scenario.has("tenant") {
		d.Tenants = []string{tenantGroup}
		d.Settings = tenant.Groups{tenantGroup: {ID: tenantGroup, Quota: w.quota}}
	}
	return d
}

func (w *world) setQuota(st step) { w.quota = tenant.Quota{"mem": float64(st.number(0))} }

func (w *world) LookupSecret(kind catalog.Kind, name string) (catalog.Item, bool) {
	if item := w.project.config.Item; item.Kind == kind && item.Name == name {
		return item, true
	}
	return w.secrets(kind, name)
}

func (*world) CheckRouteValue(string, int, catalog.RouteUse) error { return nil }

func (w *world) HasSecretDir() bool { return !w.scenario.has("no-secret-dir") }

// setSecret stores a new version of a secret, and restarts the services that use it.
func (w *world) setSecret(st step) {
	w.secrets = w.secrets.With(w.secrets.NextVersion(catalog.Secret, st.args[0]))
	w.request(func(s *services.Scheduler, now time.Time) error {
		for _, warning := range s.RollSecrets(now) {
			w.logf("warning: %s", warning)
		}
		return nil
	})
}

func (w *world) CheckTask(task *mesos.TaskInfo) error { return precheck.Task(task) }

func (w *world) CheckVolume(agent string, v *definition.CSIVolume) string {
	if w.pluginsDown[w.peers[agent]] {
		return "the plugin " + v.PluginName + " does not run"
	}
	return ""
}

func (w *world) MapIsPaused() bool { return w.now.Before(w.mapPaused) }

func (w *world) DelaysDrain(service, _ string) bool {
	return service == "/web" && w.now.Before(w.drainsHeld)
}

func (w *world) KubernetesClaims() exposed.Claims {
	claims := exposed.Claims{}
	if w.scenario.has("node-ports") {
		for port := uint16(31050); port <= 31099; port++ {
			claims.Add("the Kubernetes cluster dev", []route.Published{{Port: port}}, nil)
		}
	}
	return claims
}

// checkNodePorts checks that a tenant's process cannot receive the traffic of a Kubernetes Service.
func (w *world) checkNodePorts(p *process) {
	if !w.scenario.has("node-ports") || w.Directory().Owner(p.owner) == "" {
		return
	}
	if !p.ports.Sub(nodePorts).Equal(p.ports) {
		w.fail("host-port", "%s of a tenant has an open node port: %v", p.id, p.ports)
	}
}

// liftRestrictions ends the inputs that keep tasks from starting.
func (w *world) liftRestrictions() {
	if !w.scenario.has("waits") {
		w.quota = nil
	}
	clear(w.pluginsDown)
}

// inputSettings are the settings that generateInputs combines.
var inputSettings = []string{
	"tenant", "tenant", "node-ports", "sites", "temporary-pool", "no-secret-dir", "workers", "mixed",
}

// inputFields are parts of definitions whose effect depends on an input.
var inputFields = option{
	`"container":{"type":"MESOS","docker":{"image":"nginx"}}`,
	`"container":{"type":"DOCKER","docker":{"image":"nginx","parameters":[{"key":"unsupported","value":"1"}]}}`,
	`"secrets":{"s":{"source":"key"}},"env":{"KEY":{"secret":"s"}}`,
	`"container":{"volumes":[{"containerPath":"/disk","mode":"RW","external":{"name":"disk","provider":"csi",` +
		`"options":{"pluginName":"disks","capability":{"accessType":"mount","accessMode":"MULTI_NODE_MULTI_WRITER",` +
		`"fsType":"ext4"}}}}]}`,
	`"container":{"volumes":[{"containerPath":"/srv","groupVolume":"files","mode":"RW"}]}`,
	`"expose":[{"listen":5432}]`,
	`"mode":"global","pools":["` + temporaryPool + `"]`,
	`"revocable":true`,
	`"backup":{"schedule":"* * * * *","to":"/backups"},` + appVolumes[0],
}

var inputMoves = []move{
	{6, (*generator).defineWithInputs},
	template(3, "restart $service"),
	template(3, "scale $service $count"),
	template(2, "crash $service $n"),
	template(2, "revert / $n"),
	template(2, "shut-down $node; wait $long; heal $node"),
	template(2, "push nginx"),
	template(1, "push nginx; wait $short; expire-image nginx"),
	template(3, "secret /key"),
	template(3, "quota $quota"),
	template(2, "stop-plugin $node"),
	template(1, "pause-map $long; restart $service"),
	template(2, "hold-drains $long; drain $node"),
}

func (g *generator) defineWithInputs() {
	id := pick(g, "/web", "/shop/api")
	b := body{"id": raw("%q", id), "cmd": raw(`"serve"`), "cpus": raw("0.1"), "mem": raw("32")}
	b.merge(pick(g, inputFields...))
	if b["mode"] == nil {
		b["instances"] = raw("%d", 1+g.IntN(3))
	}
	if !slices.Contains(g.services, id) {
		g.services = append(g.services, id)
	}
	g.add("run", b)
}

func TestInputHistories(t *testing.T) { playHistories(t, *histories/10, generateInputs) }

// generateInputs returns a history that varies the inputs which no other kind of history does.
func generateInputs(seed uint64) scenario {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 10))}
	sc := scenario{seed: seed}
	for _, setting := range inputSettings {
		if g.oneIn(2) && !sc.has(setting) {
			sc.settings = append(sc.settings, setting)
		}
	}

	g.defineWithInputs()
	g.defineWithInputs()
	g.addMoves(slices.Clone(inputMoves))
	sc.steps = g.steps
	return sc
}

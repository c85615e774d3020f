package simulation

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"muster/node/frameworks/projects"
	"muster/node/secrets/catalog"
	"muster/offers/extension/composelabel"
)

// This file describes the releases of one project, and generates their histories.

const (
	projectName = "shop"
	configName  = "/shop/conf"

	databaseUnit  = "db"
	migrationUnit = "migrate"
)

// unitNames lists the possible units. Each follows those that it needs.
var unitNames = []string{databaseUnit, migrationUnit, "api", "worker", "web", "edge"}

var unitNeeds = map[string][]string{
	migrationUnit: {databaseUnit},
	"api":         {databaseUnit, migrationUnit},
	"worker":      {migrationUnit},
	"web":         {"api"},
	"edge":        {"api"},
}

// A manifest is the body of the step compose-up. It stands for a Compose file. Every field is optional, for shrinking.
type manifest struct {
	Config int                 `json:"config,omitempty"` // the content of the config, which all but the database use
	Port   string              `json:"port,omitempty"`   // the unit that publishes port 80
	Units  map[string]unitSpec `json:"units"`
}

type unitSpec struct {
	Code      int                    `json:"code,omitempty"` // the tag of its image
	Does      string                 `json:"does,omitempty"` // see process
	Instances int                    `json:"instances,omitempty"`
	Oversized bool                   `json:"oversized,omitempty"` // it fits on no node
	Unchecked bool                   `json:"unchecked,omitempty"` // it has no health check
	Strategy  string                 `json:"strategy,omitempty"`  // a key of unitStrategies
	OnFailure projects.FailureAction `json:"onFailure,omitempty"`
}

var unitStrategies = map[string]string{
	"canary":        `"upgradeStrategy":{"canary":1}`,
	"global":        `"mode":"global"`,
	"global-canary": `"mode":"global","upgradeStrategy":{"canary":1}`,
	"waves":         `"mode":"global","upgradeStrategy":{"rollout":` + rolloutStrategies[0] + `}`,
	"manual-waves":  `"mode":"global","upgradeStrategy":{"rollout":` + rolloutStrategies[1] + `}`,
}

func unitID(name string) string {
	if name == migrationUnit {
		return projectName + "." + name
	}
	return "/" + projectName + "/" + name
}

func (m *manifest) has(name string) bool {
	_, found := m.Units[name]
	return found
}

func (m *manifest) needs(name string) []string {
	return slices.DeleteFunc(slices.Clone(unitNeeds[name]), func(other string) bool { return !m.has(other) })
}

// submission translates a manifest as `compose up --remove-orphans` does.
func (m *manifest) submission(configVersion int) projects.Submission {
	sub := projects.Submission{Items: []projects.Item{{Kind: catalog.Config, Name: configName, Version: configVersion}}}
	for _, name := range unitNames {
		if m.has(name) {
			sub.Units = append(sub.Units, m.unit(name))
		} else {
			sub.Remove = append(sub.Remove, unitID(name))
		}
	}
	return sub
}

func (m *manifest) unit(name string) projects.Unit {
	u := projects.Unit{Kind: projects.ServiceKind, OnFailure: m.Units[name].OnFailure}
	var services []string
	for _, other := range m.needs(name) {
		need := projects.Need{Name: other, Condition: projects.ServiceCompleted}
		if other != migrationUnit {
			need.Condition = projects.ServiceHealthy
			services = append(services, unitID(other))
		}
		u.Needs = append(u.Needs, need)
	}

	labels := map[string]string{
		composelabel.Project: projectName,
		composelabel.Service: name,
		composelabel.Edition: composelabel.CurrentEdition,
	}
	if len(services) > 0 {
		labels[composelabel.DependsOn] = strings.Join(services, ",")
	}
	if name != databaseUnit {
		labels[composelabel.Items] = "config:" + configName
	}

	b := m.container(name)
	if name == migrationUnit {
		u.Kind = projects.OneTime
		b = body{"run": must(json.Marshal(b))}
	} else {
		m.addServiceFields(name, b)
	}
	b["id"] = raw("%q", unitID(name))
	b["labels"] = must(json.Marshal(labels))
	u.Definition = must(json.Marshal(b))
	return u
}

// container returns the fields that services and jobs share.
func (m *manifest) container(name string) body {
	spec := m.Units[name]
	if name == migrationUnit {
		spec.Does = cmp.Or(spec.Does, "succeed:2s")
	}
	b := body{"env": raw(`{"CODE":"%d","DOES":%q}`, spec.Code, spec.Does)}
	b.merge(`"cmd":"serve","cpus":0.1,"mem":32`)
	if spec.Oversized {
		b.merge(`"cpus":100`)
	}
	if name != databaseUnit {
		b.merge(`"configs":{"c":{"source":"` + configName + `"}},"env":{"CONF":{"config":"c"}}`)
	}
	return b
}

func (m *manifest) addServiceFields(name string, b body) {
	spec := m.Units[name]
	b.merge(`"networks":[{"mode":"container","name":"muster"}]`)
	b.merge(fmt.Sprintf(`"container":{"type":"MESOS","docker":{"image":"%s:%d"}}`, name, spec.Code))
	b.merge(unitStrategies[spec.Strategy])
	if b["mode"] == nil {
		b["instances"] = raw("%d", max(spec.Instances, 1))
	}
	if !spec.Unchecked {
		b.merge(appHealthChecks[0])
	}
	if name == databaseUnit {
		b.merge(appVolumes[0])
	}
	if name == m.Port {
		b.merge(`"publish":[{"port":80,"targetPort":8080}]`)
	}
}

func TestReleaseHistories(t *testing.T) { playHistories(t, *histories/20, generateReleases) }

// A releaseGenerator derives each release from the previous one, without its defect.
type releaseGenerator struct {
	*generator
	good, last manifest
	number     int
}

var releaseMoves = []move{
	template(4, "compose-rollback 0"),
	template(2, "compose-rollback $count"),
	template(1, "compose-force-rollback $count"),
	template(2, "compose-cancel"),
	template(1, "compose stop all; wait $short; compose start all"),
	template(1, "compose stop $service"),
	template(1, "compose start all"),
	template(1, "compose restart all"),
	template(1, "compose restart $service"),
	template(1, "compose down all"),
	template(4, "elect-in-project $point $short"),
	template(2, "scale $service $count"),
	template(2, "restart $service"),
	template(2, "crash $service $n"),
	template(1, "crash $job 0"),
	template(1, "sicken $service $n"),
	template(2, "promote /shop/edge; promote /shop/web"),
	template(4, "wait $long"),
}

var releaseSnapshotMoves = []move{
	template(6, "snapshot"),
	template(4, "recover $calls; wait $long"),
	template(2, "recover $calls"),
}

// generateReleases returns a history of a project's releases. A quarter of them have restored snapshots.
func generateReleases(seed uint64) scenario {
	g := &releaseGenerator{generator: &generator{Rand: rand.New(rand.NewPCG(seed, 20))}}
	g.jobs = []string{unitID(migrationUnit)}
	g.services = []string{unitID("api"), unitID("web"), unitID(databaseUnit)}
	g.Shuffle(len(g.services), func(i, j int) { g.services[i], g.services[j] = g.services[j], g.services[i] })

	g.submitFirst()
	g.expand(pick(g.generator, "wait 30s", "wait 30s", "wait 30s", "wait $short"))

	sc := scenario{seed: seed}
	moves := slices.Concat(releaseMoves, []move{
		{8, func(*generator) { g.submitNext() }},
		{6, func(*generator) { g.submitNext(); g.expand("wait $long") }},
		{6, func(*generator) { g.expand("elect-in-project $point $short"); g.submitNext(); g.expand("wait $long") }},
		{4, func(*generator) { g.submitNext(); g.expand("wait $short; compose-cancel") }},
		{2, func(*generator) { g.add("compose-up", g.last) }},
	})
	if g.oneIn(4) {
		sc.settings = []string{"data"}
		moves = append(moves, releaseSnapshotMoves...)
		g.expand("snapshot")
	}
	if g.oneIn(2) {
		g.expand("elect-in-project $point $short")
	}
	g.submitNext()
	g.addMoves(moves)
	sc.steps = g.steps
	return sc
}

func (g *releaseGenerator) submitFirst() {
	g.number = 1
	onFailure := pick[projects.FailureAction](g.generator, "", "", "", "", projects.RollBack)
	units := map[string]unitSpec{
		databaseUnit:  {Code: 1, OnFailure: onFailure},
		migrationUnit: {Code: 1},
		"api":         {Code: 1, Instances: 1 + g.IntN(2)},
		"web":         {Code: 1, Instances: 1 + g.IntN(2), Strategy: pick(g.generator, "", "", "", "canary")},
	}
	if g.oneIn(2) {
		units["worker"] = unitSpec{Code: 1, Unchecked: true}
	}
	if g.oneIn(3) {
		strategy := pick(g.generator, "global", "global-canary", "waves", "manual-waves")
		units["edge"] = unitSpec{Code: 1, Strategy: strategy}
	}
	g.good = manifest{Config: 1, Port: "web", Units: units}
	g.submit(g.oneIn(10))
}

func (g *releaseGenerator) submitNext() {
	g.number++
	g.good.Units = maps.Clone(g.good.Units)
	isNewCode := !g.oneIn(4)
	for _, name := range unitNames {
		spec, exists := g.good.Units[name]
		isChanged := isNewCode && !g.oneIn(5)
		if name == databaseUnit {
			isChanged = g.oneIn(4)
		}
		if exists && isChanged {
			spec.Code = g.number
			g.good.Units[name] = spec
		}
	}

	if !isNewCode || g.oneIn(2) {
		g.good.Config = g.number
	}
	if g.oneIn(4) {
		g.good.Port = pick(g.generator, "web", "api", "worker")
	}
	if g.oneIn(5) {
		if g.good.has("worker") {
			delete(g.good.Units, "worker")
		} else {
			g.good.Units["worker"] = unitSpec{Code: g.number, Unchecked: true}
		}
	}
	g.submit(g.oneIn(2))
}

// submit appends the step for the latest manifest, in which one unit may be broken.
func (g *releaseGenerator) submit(isBroken bool) {
	g.last = g.good
	if isBroken {
		name := pick(g.generator, slices.Sorted(maps.Keys(g.good.Units))...)
		spec := g.good.Units[name]
		spec.Code = g.number
		spec.Does = pick(g.generator, "fail:500ms", "fail:4s", "unhealthy", "")
		spec.Oversized = spec.Does == "" && name != databaseUnit
		if name == migrationUnit && spec.Does == "unhealthy" {
			spec.Does = "fail:2s"
		}
		if g.oneIn(8) {
			spec.OnFailure = projects.Pause
		}
		g.last.Units = maps.Clone(g.good.Units)
		g.last.Units[name] = spec
	}
	g.add("compose-up", g.last)
}

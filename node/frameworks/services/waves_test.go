package services

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/secrets/catalog"
	"muster/offers/mesos"
)

// shops runs the global service /retail/till on the nodes a to d, which have their names in the label "shop".
type shops struct {
	*world
	labels       map[string]string // the shop of each agent
	unresponsive map[string]bool
	stuck        string // the host on which no task starts
	secrets      catalog.Lookup
}

const tillID = "/retail/till"

func newShops(t *testing.T, fields string) *shops {
	w := &shops{world: newWorld(t), labels: map[string]string{}}
	for _, host := range []string{"a", "b", "c", "d"} {
		w.labels["agent-"+host] = host
		w.secrets = w.secrets.With(w.nextSecret(host))
	}
	w.cluster.TrustedLabels = func(agent string) map[string]string { return map[string]string{"shop": w.labels[agent]} }
	w.cluster.Unresponsive = func() map[string]bool { return w.unresponsive }
	w.cluster.Secrets = func(kind catalog.Kind, name string) (catalog.Item, bool) { return w.secrets(kind, name) }
	w.lead()
	w.expect("1111", "nodes a b c d", `run :: {"id":"/retail/till","cmd":"1","mode":"global",`+fields+`}`)
	return w
}

func (w *shops) nextSecret(shop string) catalog.Item {
	return w.secrets.NextVersion(catalog.Secret, "/retail/key-"+shop)
}

func (w *shops) store(item catalog.Item) {
	w.secrets = w.secrets.With(item)
	w.s.RollSecrets(w.now)
}

// task returns the short name of the task on a host, or "".
func (w *shops) task(host string) string {
	for _, i := range w.s.tasks {
		if i.Host == host && !i.Dormant {
			return w.names[i.Task]
		}
	}
	return ""
}

func (w *shops) command(host string) *mesos.CommandInfo {
	info, _ := w.infos[w.task(host)].(*mesos.TaskInfo)
	return info.GetCommand()
}

func (w *shops) crash(host string) string {
	return "is " + w.task(host) + " FAILED :: crashed\n> wait 5s"
}

func deploy(version string) string { return `change /retail/till force :: {"cmd":"` + version + `"}` }

// expect runs scenario commands, lets all tasks start and stop, and checks the command on each node.
func (w *shops) expect(want string, commands ...string) {
	w.t.Helper()
	log := w.play("> " + strings.Join(commands, "\n> ") + "\n")
	for range 12 {
		w.play("> offer a,b,c,d cpus:4;mem:4096;ports:[31000-32000] shop=forged\n")
		for _, i := range w.s.services[tillID].sortedInstances() {
			if !i.Killed.IsZero() {
				w.play("> is " + w.names[i.Task] + " KILLED\n")
			} else if i.State == "TASK_STAGING" && i.Host != w.stuck {
				w.play("> is " + w.names[i.Task] + " RUNNING healthy\n")
			}
		}
		w.awaitProof()
	}
	got := ""
	for _, host := range "abcd" {
		got += cmp.Or(w.command(string(host)).GetValue(), "-")
	}
	if got != want {
		w.t.Fatalf("the nodes run %s, want %s, after\n%s%s", got, want, log, w.play("> modes "+tillID+"\n"))
	}
}

func (w *shops) expectStatus(want string) {
	w.t.Helper()
	if got := w.play("> modes " + tillID + "\n"); !strings.Contains(got, want) {
		w.t.Fatalf("the status lacks %q:\n%s", want, got)
	}
}

func withRollout(t *testing.T, rollout string) *shops {
	return newShops(t, `"healthChecks":[{"protocol":"TCP"}],"upgradeStrategy":{"rollout":`+rollout+`}`)
}

func TestWavesFollowLabelsAndPercentagesAcrossFailovers(t *testing.T) {
	w := withRollout(t, `{"waves":[{"labels":{"shop":"c"}},{"percent":50,"manual":true}]}`)
	w.expect("1121", deploy("2"))
	w.expect("1121", w.crash("a"), "wait 50s", "lead")
	w.expect("2121", "wait 6s")
	w.expect("2121", "lead", "wait 5m")
	w.expectStatus("wave 2 of 3: 2 of 2 ready, waiting for promotion")
	w.expect("2222", "promote "+tillID)
	w.expectStatus("deploying: false")
}

func TestWavesCanBeRemovedDuringARollout(t *testing.T) {
	w := withRollout(t, `{"waves":[{"percent":25},{"percent":50,"manual":true}],"pauseSeconds":0}`)
	w.expect("2211", deploy("2"))
	w.expect("2211", deploy("2"))
	w.expect("2222", `change /retail/till force :: {"upgradeStrategy":{"rollout":{"waves":[]}}}`)
}

func TestNodeThatReturnsBeforeItsWaveKeepsItsVersion(t *testing.T) {
	w := withRollout(t, `{"waves":[{"percent":25}]}`)
	w.expect("1211", "nodes a=unreachable b c d", deploy("2"))
	w.expect("1211", "nodes a b c d", w.crash("a"))
}

func TestRolloutStopsAfterTooManyFailedNodes(t *testing.T) {
	w := withRollout(t, `{"waves":[{"percent":75}],"maxFailures":1}`)
	w.expect("2221", deploy("2"))
	w.expect("2221", "is "+w.task("c")+" GONE", w.crash("d"), w.crash("a"))
	w.stuck = "a"
	w.expect("2221", w.crash("a"))
	w.expectStatus("the next wave starts")
	w.expect("2221", "is "+w.task("b")+" RUNNING failing")
	w.expect("2221", "lead", "wait 5m", "promote "+tillID+" force")
	w.expectStatus("cannot continue its update: wave 1 of 2: 1 of 3 ready, stopped after a failure on a, b")
	w.expect("2222", "is "+w.task("b")+" RUNNING healthy", "resume "+tillID)
	w.expectStatus("deploying: false")
}

func TestStoppedRolloutUpdatesNoFurtherNodeOfItsWave(t *testing.T) {
	w := withRollout(t, `{"waves":[{"percent":75}]}`)
	w.stuck = "a"
	w.expect("2111", deploy("2"))
	w.expect("2111", w.crash("a"))
}

func TestWaveOmitsNodesThatTheUpdateExcludes(t *testing.T) {
	w := withRollout(t, `{"waves":[{"percent":25}]}`)
	w.expect("1211", `change /retail/till force :: {"cmd":"2","constraints":[["hostname","UNLIKE","a"]]}`)
}

func TestSecretOfAHeldVersionCountsAsUsed(t *testing.T) {
	w := withRollout(t, `{"waves":[{"percent":25}]}`)
	w.expect("2111", `change /retail/till force :: {"cmd":"2","env":{"KEY":{"secret":"key"}},`+
		`"secrets":{"key":{"source":"/retail/key-a"}}}`)
	w.expect("2111", "pause "+tillID, `change /retail/till force :: {"cmd":"3","env":{},"secrets":{}}`)
	if uses := w.s.SecretUses(nil, nil); len(uses) != 1 {
		t.Errorf("got %+v, want the secret of the version on a", uses)
	}
}

func TestChangedNodeValuesRespectHealthCapacityDuringARollout(t *testing.T) {
	w := newShops(t, perShop+`,"upgradeStrategy":{"rollout":{"waves":[{"percent":25}]}}`)
	w.expect("2111", deploy("2"))
	w.stuck = "b"
	w.store(w.nextSecret("b"))
	w.store(w.nextSecret("c"))
	w.expect("2111", "wait 1s")
	w.expectVariable("c", "KEY", "secret:/retail/key-c?version=1", 6)
}

func TestPauseHoldsEveryNodeOnItsOwnVersionUntilRollback(t *testing.T) {
	w := withRollout(t, `{"waves":[{"percent":25},{"percent":50}]}`)
	w.expect("2111", deploy("2"))
	w.expect("2211", "wait 1m")
	w.expect("2211", "pause "+tillID, "lead", "wait 5m", deploy("3"), w.crash("b"))
	w.expect("3211", "resume "+tillID)
	w.expect("1111", "pause "+tillID, "abandon "+tillID)
	w.expect("4111", deploy("4"))
}

func TestWindowAppliesToLateNodesButNotToRollbacks(t *testing.T) {
	w := withRollout(t, `{"window":{"start":"13:10","end":"13:20","timeZone":"Europe/Oslo"}}`)
	first := w.s.App(tillID)
	w.expect("1111", "nodes a b c d=unreachable", deploy("2"), w.crash("a"), "wait 9m")
	w.expect("2221", "wait 1m")
	w.expectStatus("deploying: false")
	w.expect("2221", "wait 10m", "lead", "nodes a b c d", w.crash("d"))
	w.expectStatus("outdated nodes are waiting for the window 13:10-13:20 Europe/Oslo")
	w.expect("2222", "wait 23h55m")
	w.expect("2222", "wait 10m")
	w.apply(Change{tillID: first}, true, nil)
	w.expect("1111", "wait 1s")
}

func TestUntestedWaveMustBeForced(t *testing.T) {
	w := withRollout(t, `{"waves":[{"labels":{"shop":"typo"}},{"percent":75}]}`)
	w.expect("1111", deploy("2"), "wait 5m", "promote "+tillID)
	w.expectStatus("no node matches the wave")
	w.expect("2111", "nodes a b=unreachable c=unreachable d=unreachable", "promote "+tillID+" force")
	w.stuck = "b"
	w.expect("2211", "wait 5m", "nodes a b c d", "wait 5m")
	w.expectStatus("wave 2 of 3")
	w.expect("2222", "promote "+tillID+" force")
}

func TestUpdatesSkipUnresponsiveNodes(t *testing.T) {
	for strategy, want := range map[string]string{
		`{}`: "1222", `{"canary":1}`: "1211", `{"rollout":{"waves":[{"percent":25}]}}`: "1211",
	} {
		w := newShops(t, `"upgradeStrategy":`+strategy)
		w.unresponsive = map[string]bool{"agent-a": true}
		w.expect(want, deploy("2"))
		w.expectStatus("not responding: a")
		w.expect("1222", "promote "+tillID)
		w.unresponsive = nil
		w.expect("2222", "wait 2s")
	}
}

const perShop = `"nodeLabels":["shop"],"env":{"SHOP":"shop-${node.labels.shop}","KEY":{"secret":"key"}},` +
	`"secrets":{"key":{"source":"/retail/key-${node.labels.shop}"}}`

// expectVariable checks a variable on a host, and the number of tasks that were ever launched.
func (w *shops) expectVariable(host, name, want string, launches int) {
	w.t.Helper()
	all := w.command(host).GetEnvironment().GetVariables()
	v := all[slices.IndexFunc(all, func(v *mesos.Environment_Variable) bool { return v.GetName() == name })]
	if got := v.GetValue() + v.GetSecret().GetReference().GetName(); got != want || w.launches != launches {
		w.t.Fatalf("%s is %q on %s after %d launches, want %q after %d", name, got, host, w.launches, want, launches)
	}
}

func TestLabelReferenceIsTextWithoutNodeLabels(t *testing.T) {
	newShops(t, `"env":{"SHOP":"${node.labels.shop}"}`).expectVariable("a", "SHOP", "${node.labels.shop}", 4)
}

func TestChangedNodeValueRestartsOnlyItsNode(t *testing.T) {
	w := newShops(t, perShop)
	w.expectVariable("b", "SHOP", "shop-b", 4)
	w.store(w.nextSecret("b"))
	w.expect("1111", "wait 1s")
	w.expectVariable("b", "KEY", "secret:/retail/key-b?version=2", 5)
	w.labels["agent-c"] = "a"
	w.expect("1111", "lead")
	w.expectVariable("c", "SHOP", "shop-a", 6)

	deferred := w.nextSecret("d")
	deferred.Deferred = true
	w.store(deferred)
	w.expect("1111", w.crash("d"))
	w.expectVariable("d", "KEY", "secret:/retail/key-d?version=1", 7)
	w.expect("2222", deploy("2"))
	w.expectVariable("d", "KEY", "secret:/retail/key-d?version=2", 11)
}

func TestNodeWithoutValueKeepsItsTaskAndBlocksNoOther(t *testing.T) {
	w := newShops(t, perShop)
	w.labels["agent-a"] = "" // its offers still have the attribute
	w.expect("1222", deploy("2"))
	w.expectStatus("degraded: /retail/till lacks a value on a: the node has no label shop")
	w.labels["agent-a"] = "new"
	w.expect("-222", w.crash("a"))
	w.expectStatus("secret /retail/key-new does not exist")
	item := w.nextSecret("new")
	item.Scope.Group = "/bank"
	w.store(item)
	w.expect("-222", "wait 1s")
	item.Scope.Group = "/retail"
	w.store(item)
	w.expect("2222", "wait 1s")
}

func TestPerNodeSecretsCountAsUsed(t *testing.T) {
	w := newShops(t, perShop)
	for shop, running := range map[string]bool{"a": true, "future": false} {
		item := w.nextSecret(shop)
		item.Scope.Group = "/bank"
		uses := slices.DeleteFunc(w.s.SecretUses(&item, &item), func(u catalog.Use) bool { return u.Name != item.Name })
		if len(uses) != 1 || uses[0].Changes != running || (uses[0].Broken != "") != running ||
			slices.Contains(uses[0].Versions, 1) != running {
			t.Fatalf("%v: got %+v", item, uses)
		}
		if uses[0].Confined("/retail") {
			t.Errorf("a tenant may set %v, although the service runs as root on the node", item)
		}
	}
}

func TestLabelCannotChooseAnotherTenantsSecret(t *testing.T) {
	for source, allowed := range map[string]bool{
		"/retail/${node.labels.shop}/key": true, "/${node.labels.shop}/key": false, "/retail${node.labels.shop}/key": false,
	} {
		a, err := defined(`{"id":"/retail/till","mode":"global","networks":[{"mode":"container/bridge"}],` +
			`"container":{"docker":{"image":"till"}},` +
			strings.Replace(perShop, "/retail/key-${node.labels.shop}", source, 1) + `}`)
		if err != nil {
			t.Fatal(err)
		}
		if err := newWorld(t).policy.CheckConfined("/retail", a.ID, a, ""); (err == nil) != allowed {
			t.Errorf("%s: got %v", source, err)
		}
	}
}

func TestStoppedServiceWithNodeLabelsIsValidButCannotBeScaled(t *testing.T) {
	stopped := newShops(t, perShop).s.App(tillID).Stopped()
	if err := stopped.Validate(); err != nil {
		t.Error(err)
	}
	if stopped.CheckScalable() == nil {
		t.Error("instances could start without the values of their nodes")
	}
}

func TestUpdateThatWouldSkipTheWavesIsRejected(t *testing.T) {
	w := newShops(t, `"upgradeStrategy":{"rollout":{"waves":[{"percent":25}]}}`)
	log := w.play(`> change /retail/till :: {"cmd":"2","upgradeStrategy":{"minimumHealthCapacity":0.5,"maximumOverCapacity":0,` +
		`"rollout":{"waves":[{"percent":25}]}},` +
		`"container":{"type":"MESOS","volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":10}}]}}` + "\n")
	if !strings.Contains(log, "cannot proceed in waves") {
		t.Errorf("the update was not rejected:\n%s", log)
	}
	w.expect("1111", "wait 5s")
}

func TestChangeOfModeIsRolledBackToAVersionWithWaves(t *testing.T) {
	w := withRollout(t, `{"waves":[{"percent":25}]}`)
	log := w.play(`> change /retail/till undo=1m :: {"cmd":"2","mode":"replicated","instances":1}` + "\n")
	if w.s.App(tillID).IsGlobal() {
		t.Fatalf("the mode has not changed:\n%s", log)
	}
	w.expect("1111", "wait 61s")
	w.expectStatus("deploying: false")
}

func TestAutomaticRollbackSkipsAnUnpromotedVersion(t *testing.T) {
	for name, fields := range map[string]string{"with waves": "", "without waves": `,"upgradeStrategy":{"rollout":null}`} {
		t.Run(name, func(t *testing.T) {
			w := withRollout(t, `{"waves":[{"percent":25,"manual":true}]}`)
			w.expect("2111", deploy("2"))
			w.expect("2111", w.crash("a"))
			w.expectStatus("stopped after a failure")
			w.stuck = "a"
			w.expect("3111", `change /retail/till force undo=1m :: {"cmd":"3"`+fields+`}`)
			w.stuck = ""
			w.expect("1111", "lead", "wait 61s")
			w.expectStatus("deploying: false")
		})
	}
}

func TestAutomaticRollbackSkipsAVersionThatWaitedForADependency(t *testing.T) {
	w := withRollout(t, `{"waves":[{"percent":25,"manual":true}]}`)
	w.expect("1111", `run :: {"id":"/db","cmd":"db","instances":0}`, `change /retail/till :: {"dependencies":["/db"]}`)
	for _, cmd := range []string{"2", "3"} {
		till := *w.s.App(tillID)
		till.Cmd = cmd
		d, err := w.s.Apply(w.now, Change{"/db": w.s.App("/db").WithCount(1), tillID: &till}, true)
		if err != nil {
			t.Fatal(err)
		}
		w.s.ScheduleRollback(w.now, d, time.Minute)
	}
	w.play("> offer e cpus:4;mem:4096;ports:[31000-32000]\n")
	w.expect("3111", "is "+w.task("e")+" RUNNING", "wait 20s")
	w.expect("1111", "wait 61s")
	w.expectStatus("deploying: false")
}

func TestRollbackUsesWavesOnlyForAnUnpromotedSecret(t *testing.T) {
	w := newShops(t, `"env":{"KEY":{"secret":"key"}},"secrets":{"key":{"source":"/retail/key-a"}},`+
		`"upgradeStrategy":{"rollout":{"waves":[{"percent":25,"manual":true},{"percent":50,"manual":true}]}}`)
	const update = `change /retail/till force undo=1m :: {"cmd":"2"}`
	w.expect("2111", update)
	w.expect("1111", "wait 61s")
	w.expectStatus("deploying: false")

	untouched := w.task("d")
	w.store(w.nextSecret("a"))
	w.expect("2111", update)
	w.expect("2111", w.crash("a"))
	w.expect("1111", "lead", "wait 61s")
	if w.task("d") != untouched {
		t.Fatal("the rollback restarted a node of the final wave")
	}
	w.expectStatus("wave 1 of 3")

	w.expect("1111", "promote "+tillID)
	w.expect("1111", "promote "+tillID)
	w.expectStatus("deploying: false")

	good, _ := w.secrets(catalog.Secret, "/retail/key-a")
	w.store(w.nextSecret("a"))
	w.expect("2111", update)
	w.store(good) // the secret is rolled back first
	w.expect("1111", "wait 61s")
	w.expectStatus("deploying: false")
}

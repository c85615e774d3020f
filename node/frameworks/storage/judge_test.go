package storage

import (
	"testing"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
	"muster/node/frameworks/storage/protection"
	"muster/offers/extension/pool"
	"muster/offers/mesos"
)

// newRecoveredService returns the volume of /db after a recovery for which all nodes have reported.
func newRecoveredService() *Volume {
	r := recovery.New()
	r.Discovered = true
	r.Sightings["/db"] = map[string]*recovery.Sighting{}
	cat := newCatalog()
	cat.SetRecovery(r)
	return addService(cat, "/db")
}

// addLiveSighting adds a live reservation with its node's report.
func addLiveSighting(vol *Volume, index int, f recovery.Sighting) {
	addSighting(vol, addCopy(vol, index, "a", position{stateLive, trustOfSighting(&f)}), f)
}

// addClaim adds a reservation for index 0 that only its node has.
func addClaim(vol *Volume, f recovery.Sighting) *Copy {
	f.Verdict = recovery.Undecided
	c := addCopy(vol, 0, "b", unclaimedDisputed)
	addSighting(vol, c, f)
	return c
}

func addSighting(vol *Volume, c *Copy, f recovery.Sighting) {
	c.generation = f.Generation
	c.user.Dormant = !f.InUse
	f.Instance = c.user
	vol.recovery.Sightings[vol.id][c.id] = &f
}

func TestWorkersGenerationAloneDoesNotDisplaceAVolume(t *testing.T) {
	for _, c := range []struct {
		peer  string
		inUse bool
		want  ruling
	}{{"voter", false, adopt}, {"worker", true, adopt}, {"worker", false, askUser}} {
		vol := newRecoveredService()
		addLiveSighting(vol, 0, recovery.Sighting{Generation: 3, History: "h", Verdict: recovery.Decided})
		claim := addClaim(vol, recovery.Sighting{Generation: 99, History: "h", Peer: c.peer, InUse: c.inUse})
		if got, _ := vol.judge(claim); got != c.want {
			t.Errorf("%+v: got the ruling %d", c, got)
		}
	}
}

func TestVolumeInUseIsNotSuperseded(t *testing.T) {
	for inUse, want := range map[bool]ruling{false: adopt, true: askUser} {
		vol := newRecoveredService()
		addLiveSighting(vol, 0, recovery.Sighting{Verdict: recovery.Decided, InUse: inUse})
		if got, _ := vol.judge(addClaim(vol, recovery.Sighting{InUse: true})); got != want {
			t.Errorf("in use: %v: got the ruling %d, want %d", inUse, got, want)
		}
	}
}

func TestUnusedCopyIsDismissedOnceAllItsRelativesAreDecided(t *testing.T) {
	for ofSpare, want := range map[recovery.Verdict]ruling{
		recovery.Decided: dismiss, recovery.Undecided: askUser, recovery.Unreported: askUser,
	} {
		vol := newRecoveredService()
		addLiveSighting(vol, 0, recovery.Sighting{History: "1", Verdict: recovery.Decided})
		addLiveSighting(vol, 1, recovery.Sighting{History: "1", Verdict: ofSpare})
		if got, _ := vol.judge(addClaim(vol, recovery.Sighting{History: "1", Unused: true})); got != want {
			t.Errorf("with a spare that is %s, got the ruling %d, want %d", ofSpare, got, want)
		}
	}
}

// directoryDispute is what the nodes have listed of a group volume after a recovery.
type directoryDispute struct {
	live, found protection.ShelvedCopy
	third       *protection.ShelvedCopy

	accepted   bool // tasks may have used live since the recovery
	awaited    bool // the node of live may still list it
	incomplete bool // any node may still list a copy
	confined   bool // the node of found is
	noUsers    bool // the cluster knows of no task on that node
}

func (d directoryDispute) judge() ruling {
	cat := newCatalog()
	cat.SetRecovery(recovery.New())
	cat.recovery.Discovered = !d.incomplete
	if d.awaited {
		cat.recovery.Awaited["peer"] = &recovery.Node{Agent: "agent-a"}
	}
	vol := cat.addTrackedVolume(volumeRecord{Group: "/shop", Name: "data"})
	job := placement.JobVolumes{Running: []string{"agent-b"}}
	if d.noUsers {
		job.Running = nil
	}
	setKey(&cat.volumeIndex.users, vol.id, []volumeUser{{app: &definition.App{}, job: job}})

	add := func(host string, p position, listed protection.ShelvedCopy, confined bool) *Copy {
		c := addCopy(vol, 0, host, p)
		c.generation = listed.Generation
		info := &mesos.AgentInfo{Id: &mesos.AgentID{Value: &c.Agent}, Hostname: &host}
		if confined {
			info.Attributes = []*mesos.Attribute{{
				Name: new(pool.ConfinedAttribute), Type: mesos.Value_TEXT.Enum(), Text: &mesos.Value_Text{Value: new("true")},
			}}
		}
		cat.agents.ByID[c.Agent] = agents.Member{Node: placement.NodeOf(info), State: agents.Active}
		setKey(&cat.volumeIndex.searched, c.Agent, true)
		setKey(&vol.group.listed, c.id, listed)
		return c
	}
	if d.accepted {
		add("a", liveConfirmed, d.live, false)
	} else {
		add("a", liveReported, d.live, false)
	}
	if d.third != nil {
		add("c", unclaimedDisputed, *d.third, false)
	}
	r, _ := vol.judge(add("b", unclaimedDisputed, d.found, d.confined))
	return r
}

func TestOnlyAProvablyCurrentGroupCopyIsAdopted(t *testing.T) {
	type facts = directoryDispute
	for name, c := range map[string]struct {
		inUse  bool
		change func(*facts)
		want   ruling
	}{
		"idle":                      {false, func(*facts) {}, adopt},
		"idle, a node is missing":   {false, func(f *facts) { f.incomplete = true }, askUser},
		"in use, a node is missing": {true, func(f *facts) { f.incomplete = true }, adopt},
		"idle on a worker":          {false, func(f *facts) { f.confined = true }, askUser},
		"in use on a worker":        {true, func(f *facts) { f.confined = true }, adopt},
		"no task on that worker":    {true, func(f *facts) { f.confined, f.noUsers = true, true }, askUser},
		"no task on a voter":        {true, func(f *facts) { f.noUsers = true }, adopt},
		"both in use":               {true, func(f *facts) { f.live.InUse = true }, askUser},
		"live copy was accepted":    {true, func(f *facts) { f.accepted = true }, askUser},
		"live copy is awaited":      {true, func(f *facts) { f.awaited = true }, askUser},
		"other data":                {true, func(f *facts) { f.found.Lineage = "b" }, askUser},
		"fenced":                    {false, func(f *facts) { f.found.Generation = 6 }, askUser},
		"shelved":                   {false, func(f *facts) { f.found.Installed = false }, askUser},
		"same generation":           {false, func(f *facts) { f.found.Generation = 3 }, askUser},
		"older":                     {false, func(f *facts) { f.found.Generation = 1 }, dismiss},
		"older, but in use":         {true, func(f *facts) { f.found.Generation = 1 }, askUser},
		"a third is newer":          {true, func(f *facts) { f.third = &protection.ShelvedCopy{Generation: 7} }, askUser},
		"a third is in use":         {true, func(f *facts) { f.third = &protection.ShelvedCopy{InUse: true} }, askUser},
	} {
		f := facts{
			live:  protection.ShelvedCopy{Generation: 3, Lineage: "a"},
			found: protection.ShelvedCopy{Generation: 5, Lineage: "a", Installed: true, InUse: c.inUse},
		}
		c.change(&f)
		if got := f.judge(); got != c.want {
			t.Errorf("%s: got the ruling %d, want %d", name, got, c.want)
		}
	}
}

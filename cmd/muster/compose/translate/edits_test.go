package translate

import (
	"cmp"
	"errors"
	"path"
	"slices"
	"strings"
	"testing"

	"muster/cmd/muster/compose/storage"
)

// fakeCluster has one node, on which each deployed service creates its directories.
type fakeCluster struct {
	storage.Cluster
	record []byte
	Input
}

func newFakeCluster() *fakeCluster {
	return &fakeCluster{
		Cluster: storage.Cluster{Users: map[string]storage.User{}, Disks: []storage.Disk{{Node: "n1"}}},
		Input:   Input{Deployed: map[string]Deployed{}},
	}
}

func (c *fakeCluster) disk(service string) *storage.Disk {
	at := slices.IndexFunc(c.Disks, func(d storage.Disk) bool { return d.Service == service })
	if at < 0 {
		at, c.Disks = len(c.Disks), append(c.Disks, storage.Disk{Service: service, ID: service, Node: "n1"})
	}
	return &c.Disks[at]
}

// up deploys a file, which is given as "SERVICES" or "SERVICES; VOLUMES". It returns the results as text.
func (c *fakeCluster) up(t *testing.T, file string) string {
	t.Helper()
	services, volumes, _ := strings.Cut(strings.ReplaceAll(file, "{volumes", "{image: i, volumes"), "; ")
	loaded, err := load("services: {" + services + "}\nvolumes: {" + cmp.Or(volumes, "vol: {}") + "}")
	record, decodeErr := storage.Decode(c.record)
	if err := errors.Join(err, decodeErr); err != nil {
		t.Fatal(err)
	}
	in, s := c.Input, storage.Reconcile(record, c.Cluster)
	in.Project, in.Read, in.Storage = loaded, input(loaded).Read, s
	p, err := Translate(in)
	text := describeResult(t, p, err)
	if err != nil {
		return text
	}
	for _, m := range take(&s.Moves) {
		text += "\nmove " + path.Join(m.From.Service, m.From.Path) + " to " + m.To.Path
		d := c.disk(m.From.Service)
		d.Paths = slices.DeleteFunc(d.Paths, func(p string) bool { return p == m.From.Path })
	}
	for _, u := range slices.Concat(p.Colocated...) {
		u.PinToNode("n1", "n1")
	}
	for _, v := range s.Volumes {
		d := c.disk(v.Service)
		d.Paths = appendNew(d.Paths, v.Path)
	}
	for _, u := range p.Units {
		if a, err := parseService(u.Definition); u.Kind == Service && err == nil {
			user := UserOf(a.ID, a.Labels, a.Container.Volumes)
			user.Several, user.Global = a.Instances > 1, a.IsGlobal()
			c.Users[a.ID], c.Deployed[a.ID] = user, Deployed{Labels: a.Labels}
		}
	}
	if c.record, err = s.Encode(); err != nil {
		t.Fatal(err)
	}
	return text
}

const (
	userA, userB = `a: {volumes: ["vol:/v"]}`, `b: {volumes: ["vol:/v"]}`
	replicatedA  = `a: {volumes: ["vol:/v"], scale: 2}`
	unmountedA   = `a: {volumes: []}`
	refusal      = "would not get the data"
)

func TestEditsKeepStorageOrAreRefused(t *testing.T) {
	const (
		both, external = userA + ", " + userB, "; vol: {external: true, name: my_shop_vol}"
		inner, outer   = `a: {volumes: ["./data/db:/v"]}`, `, b: {volumes: ["./data:/v:ro"]}`
		global         = `a: {volumes: ["vol:/v"], deploy: {mode: global}}`
		moved          = "move /my-shop/a/vol to compose/vol"
	)
	type list = []string
	for name, c := range map[string]struct{ files, want list }{
		"rename a service":   {list{userA, userB}, list{moved, "groupVolume:compose/vol,"}},
		"add a user":         {list{userA, both}, list{moved, "colocated 2", "!hostPath"}},
		"add a replica":      {list{userA, replicatedA}, list{moved}},
		"become a job":       {list{userA, `a: {volumes: ["vol:/v"], deploy: {mode: replicated-job}}`}, list{moved}},
		"become external":    {list{both, both + external}, list{"groupVolume:compose/vol,"}},
		"become internal":    {list{both + external, both}, list{"groupVolume:vol,"}},
		"remove and restore": {list{replicatedA, userA, unmountedA, userA}, list{"groupVolume:compose/vol,"}},
		"rename the key":     {list{userA, `a: {volumes: ["new:/v"]}; new: {name: my_shop_vol}`}, list{"volumes/vol,"}},
		"another volume":     {list{userA, `a: {volumes: ["new:/v"]}; new: {}`}, list{"volumes/new,", "data is kept"}},
		"become anonymous":   {list{userA, `a: {volumes: [/v]}`}, list{"volumes/vol,"}},
		"stop being global":  {list{global, userA}, list{"groupVolume:compose/vol,", "colocated 1"}},
		"remove outer bind":  {list{inner + outer, inner}, list{"groupVolume:compose/bind.data/db,", "!warning"}},
		"add outer bind":     {list{inner, inner + outer}, list{"move /my-shop/a/bind.data_db to compose/bind.data/db"}},
		"read-only bind":     {list{inner, `a: {volumes: ["./data/db:/v:ro"]}`}, list{"volumes/bind.data_db,"}},
		"add volumes_from": {list{`a: {volumes: [/v]}`, `a: {volumes: [/v]}, b: {image: i, volumes_from: [a]}`},
			list{"move /my-shop/a/anonymous.v to", "colocated 2"}},
		"directories that look like files": {list{`a: {volumes: ["./seafile:/seafile", "./a.com:/www/a.com"]}`},
			list{"volumes/bind.seafile,", "volumes/bind.a.com,"}},

		"scope instance": {list{both, userA + "; vol: {x-muster: {scope: instance}}"}, list{refusal}},
		"scope node":     {list{both, both + "; vol: {x-muster: {scope: node}}"}, list{refusal}},
	} {
		for _, recorded := range []bool{true, false} {
			cluster, got := newFakeCluster(), ""
			for _, file := range c.files {
				if got = cluster.up(t, file); !recorded {
					cluster.record = nil
				}
			}
			expect(t, name, got, c.want)
		}
	}
}

func TestVolumeMovesOnlyIfItHasOneKnownCopy(t *testing.T) {
	for want, second := range map[string]storage.Disk{
		"2 separate copies": {Service: "/my-shop/a", Node: "n2", Paths: []string{"vol"}},
		"n2: offline":       {Service: "/my-shop/a", Node: "n2", Err: errors.New("offline")},
	} {
		c := newFakeCluster()
		c.up(t, userA)
		c.Disks = append(c.Disks, second)
		expect(t, want, c.up(t, userB), []string{refusal, want})
		expect(t, want, c.up(t, replicatedA), []string{"has its own copy", "hostPath:volumes/vol,"})
	}
}

func TestOutdatedRecordFollowsMovedVolume(t *testing.T) {
	c := newFakeCluster()
	c.up(t, userA)
	snapshot := c.record
	c.up(t, userB)
	c.record = snapshot
	delete(c.Users, "/my-shop/b")
	expect(t, userA, c.up(t, userA), []string{"groupVolume:compose/vol,", "!move"})
}

func TestProtectionSurvivesRenameAndSecondUser(t *testing.T) {
	const protected = `; vol: {x-muster: {standby: true, backup: {schedule: "0 3 * * *", to: /backups}}}`
	for _, next := range []string{userB, userA + `, b: {volumes: ["vol:/v:ro"]}`} {
		c := newFakeCluster()
		c.up(t, userA+protected)
		expect(t, next, c.up(t, next+protected),
			[]string{"move /my-shop/a/vol to compose/vol", "standby:{}", "to:/backups", "!error"})
	}
}

func TestProtectedVolumeOfGlobalServiceGetsAnotherUserOnEachNode(t *testing.T) {
	const (
		protected = "; vol: {x-muster: {standby: true}}"
		till      = `a: {volumes: ["vol:/v"], deploy: {mode: global}}`
		reader    = `, b: {volumes: ["vol:/v:ro"], deploy: {mode: global}}`
		moved     = "\nmove /my-shop/a/vol to compose/vol"
	)
	for _, c := range []struct {
		second storage.Disk
		want   []string
	}{
		{storage.Disk{Node: "n2", Paths: []string{"vol"}}, []string{moved + moved, "standby:{}", "!colocated", "!error"}},
		{storage.Disk{Node: "n2", Err: errors.New("offline")}, []string{refusal, "n2: offline"}},
		{storage.Disk{Node: "n2"}, []string{refusal, "has not created it yet"}},
		{storage.Disk{Node: "n1", Paths: []string{"vol"}}, []string{refusal, "delete the spare one"}},
	} {
		cluster := newFakeCluster()
		cluster.up(t, till+protected)
		c.second.Service = "/my-shop/a"
		cluster.Disks = append(cluster.Disks, c.second)
		expect(t, c.want[1], cluster.up(t, till+reader+protected), c.want)
	}
}

func TestBackupFromBeforeMoveReplacesDeletedGroupVolume(t *testing.T) {
	const both = userA + ", " + userB
	c := newFakeCluster()
	c.up(t, userA)
	c.up(t, both)
	c.disk("/my-shop/a").Paths = []string{"vol"}
	expect(t, "restored", c.up(t, both), []string{"groupVolume:compose/vol,", "!move"})
	c.disk("").Paths = nil
	expect(t, "deleted", c.up(t, both), []string{"groupVolume:compose/vol,", "move /my-shop/a/vol to compose/vol"})
}

func TestRecordThatContradictsMountPointIsRefused(t *testing.T) {
	c := newFakeCluster()
	c.up(t, replicatedA)
	// Another client has changed the definition, but not the record.
	c.Users["/my-shop/a"].Mounts["/v"] = storage.Location{Service: "/my-shop/a", Path: "vol"}
	expect(t, userA, c.up(t, userA), []string{"error services.a.volumes: /v would change from the directory vol"})
}

func TestBindStaysVolumeWhenLocalFilesAppear(t *testing.T) {
	c := newFakeCluster()
	c.disk("").Paths = []string{"compose/bind.html"}
	expect(t, "html", c.up(t, `a: {volumes: ["./html:/v"]}`), []string{"groupVolume:compose/bind.html,", "!config"})
}

const withOwnVolume = `a: {image: i, x-muster: {container: {"volumes": [` +
	`{containerPath: own, mode: RW, persistent: {size: 9}}]}}}`

func TestUpdateAddsImageVolumeUnlessThatDisruptsService(t *testing.T) {
	const startFirst = `a: {image: i, deploy: {update_config: {order: start-first}}}`
	for _, c := range []struct {
		file       string
		volumeSize float64
		want       []string
	}{
		{startFirst, 0, []string{"!anonymous", "/v are lost"}},
		{startFirst, 1, []string{"volumes/anonymous.v,", "!stay on"}},
		{withOwnVolume, 0, []string{"!anonymous", "/v are lost"}},
		{`a: {image: i, x-muster: {upgradeStrategy: {maximumOverCapacity: 0}}}`, 0, []string{"volumes/anonymous.v,"}},
		{`a: {image: i, scale: 2}`, 0, []string{"volumes/anonymous.v,", "stay on"}},
	} {
		cluster := newFakeCluster()
		cluster.Deployed["/my-shop/a"] = Deployed{VolumeSize: c.volumeSize}
		cluster.ImageVolumes = map[string][]string{"/my-shop/a": {"/v"}}
		expect(t, c.file, cluster.up(t, c.file), append(c.want, "!error"))
	}
}

func TestImageVolumes(t *testing.T) {
	deploy := func(file string, undisturbed bool) (*fakeCluster, string) {
		c := newFakeCluster()
		c.ImageVolumes = map[string][]string{"/my-shop/a": {"/v/db/"}}
		c.Undisturbed = map[string]bool{"/my-shop/a": undisturbed}
		return c, c.up(t, file)
	}
	kept := []string{"{containerPath:/v/db,hostPath:volumes/anonymous.v_db,", "!warning", "!error"}
	for file, want := range map[string][]string{
		unmountedA:                      kept,
		userA:                           {"!anonymous", "!warning"},
		`a: {image: i, tmpfs: [/v/db]}`: {"!anonymous", "!warning"},
		`a: {image: i, scale: 2}`:       {kept[0], "!error"},

		`a: {image: i, deploy: {mode: global}}`:                            {kept[0], "locality:node", "!error"},
		`a: {image: i, x-muster: {autoscale: {min: 1, max: 2, cpu: 0.5}}}`: {kept[0], "!error"},
		`a: {image: i, deploy: {update_config: {order: start-first}}}`:     {kept[0], "start-first is not possible"},

		`a: {image: i, x-muster: {upgradeStrategy: {canary: 1}}}`:              kept,
		`a: {image: i, x-muster: {upgradeStrategy: {maximumOverCapacity: 1}}}`: {"!anonymous", "/v/db are lost"},

		withOwnVolume: kept,
	} {
		c, got := deploy(file, false)
		expect(t, file, got, want)
		c.ImageVolumes = nil // the image registry is unavailable
		expect(t, file, c.up(t, file), want)
	}
	_, got := deploy(unmountedA, true)
	expect(t, "running", got, []string{"!persistent", "!image-volumes", "no volume at /v/db"})
}

func TestPinningByImageVolumeIsReportedWithRemedy(t *testing.T) {
	const unmounted, remedy = `a: {image: i, tmpfs: [/i]}`, "service rm --wipe /my-shop/a"
	c := newFakeCluster()
	c.ImageVolumes = map[string][]string{"/my-shop/a": {"/i"}}
	expect(t, "new", c.up(t, `a: {image: i, scale: 2}`), []string{"stay on their nodes", "!" + remedy})
	expect(t, "unused", c.up(t, unmounted), []string{remedy})
	c.up(t, userA)
	expect(t, "with a named volume", c.up(t, unmounted), []string{"!" + remedy})
}

func TestRunningReplicasGetNoImageVolume(t *testing.T) {
	c := newFakeCluster()
	c.Deployed["/my-shop/a"] = Deployed{Labels: map[string]string{ImageVolumesLabel: "/v"}}
	c.Undisturbed = map[string]bool{"/my-shop/a": true}
	expect(t, "running", c.up(t, `a: {image: i, scale: 2}`), []string{"!persistent", "image-volumes", "no volume at /v"})
}

func TestOnlyServersRestartByDefault(t *testing.T) {
	const never, server = "restartPolicy:never", ", z: {image: i, restart: always, depends_on: [a]}"
	for file, want := range map[string]string{
		`a: {image: i}`: never,
		`a: {image: i, depends_on: [db]}, db: {image: i}` + server: never,
		`a: {image: i}` + server:                                   never,
		`a: {image: i, expose: [80]}`:                              "!" + never,
		`a: {image: i, healthcheck: {test: ok}}`:                   "!" + never,
		`a: {image: i, scale: 2}`:                                  never,
		`a: {image: i, deploy: {mode: global}}`:                    "!" + never,
	} {
		expect(t, file, newFakeCluster().up(t, file), []string{want, "!error"})
	}
	c := newFakeCluster()
	c.Deployed["/my-shop/a"] = Deployed{Restarts: true}
	expect(t, "deployed", c.up(t, `a: {image: i}`), []string{"restartPolicy:on-failure"})
}

func TestVolumeKeepsItsOptionsWithoutUsers(t *testing.T) {
	const file = "a: {image: i}; vol: {x-muster: {scope: shared}}"
	expect(t, file, newFakeCluster().up(t, file), []string{"service /my-shop/a", "!error"})
}

func TestExtensionSelectsPoolsOfServicesAndJobs(t *testing.T) {
	const a = `a: {image: i, x-muster: {pools: [shops]}}`
	const waitsForA = `, b: {image: i, depends_on: {a: {condition: service_completed_successfully}}}`
	expect(t, "service", newFakeCluster().up(t, a), []string{"pools:[shops]", "!error"})
	expect(t, "job", newFakeCluster().up(t, a+waitsForA), []string{"placement:{", "pools:[shops]", "!error"})
}

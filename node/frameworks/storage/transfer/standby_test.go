package transfer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/placement/placementtest"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
	"muster/offers/mesos"
	"muster/offers/registry"
)

// standbyRig has /db on the node "shop", and its copy on "office". Only the office has backups.
type standbyRig struct {
	*liveWorker
	mu       sync.Mutex
	s        *services.Scheduler
	entries  map[string][]byte // from which s was loaded
	policy   placement.Policy
	requests []string
	failing  string    // a request that fails permanently
	nextPass time.Time // before which the source defers passes
	passTime time.Duration

	alsoFailing string // like failing
}

var officeBackup = backups.Backup{Service: "/db", Time: time.Unix(1e9, 0).UTC(), Lineage: "1000000000aaaaaa", Verified: true}

func newStandbyRig() *standbyRig {
	a := must(must(definition.Parse([]byte(`{"id":"/db","cmd":"serve","standby":{},"backup":{"schedule":"0 3 * * *","to":"/b"},
		"container":{"volumes":[{"containerPath":"data","persistent":{"size":8}}]}}`))).New())
	var agents []*registry.Agent
	on := func(agent string) *services.Instance {
		agents = append(agents, &registry.Agent{Info: &mesos.AgentInfo{Id: &mesos.AgentID{Value: &agent}, Hostname: &agent}})
		id := placement.InstanceID("/db", fmt.Sprint("00000000-0000-4000-8000-00000000000", len(agents)))
		return &services.Instance{
			Service: "/db", Task: placement.TaskID(id, 1), Dormant: true, Role: a.Role, Agent: agent, Host: agent,
			Volumes: []placement.Volume{{Path: "data", ID: agent, Size: 8}},
		}
	}
	standby, live := on("office"), on("shop")
	r := &standbyRig{policy: placementtest.Policy(&placementtest.Cluster{Agents: func() []*registry.Agent { return agents }})}
	r.entries = map[string][]byte{
		"service/db":              must(json.Marshal(map[string]any{"app": a, "same": true})),
		"instance/" + live.Task:   must(json.Marshal(live)),
		"standby/" + standby.ID(): must(json.Marshal(map[string]any{"copy": standby, "source": live.ID(), "time": time.Now()})),
	}
	r.s = must(services.New([32]byte{}, r.entries, r.policy))
	r.s.Tick(time.Now())
	r.s.Tick(time.Now().Add(5 * time.Second))
	r.liveWorker = newLiveWorker(LiveConfig{
		Do: func(_ context.Context, f func(*services.Scheduler, time.Time) error) error {
			r.mu.Lock()
			defer r.mu.Unlock()
			return f(r.s, time.Now())
		},
		Peer: func(agent string) string { return agent },
		Term: func() uint64 { return 1 },
		Dial: func(_ context.Context, peer string) (net.Conn, error) {
			near, far := net.Pipe()
			go r.serve(far, peer)
			return near, nil
		},
	})
	return r
}

func (r *standbyRig) serve(conn net.Conn, node string) {
	in, out := wire.NewReader(conn), wire.NewWriter(conn)
	request := must(in.Request())
	text := node + " " + request.Operation
	if request.MayBeRelocated {
		text += " even if relocated"
	}
	response := wire.Event{Result: &wire.Result{Lineages: []string{officeBackup.Lineage}}}
	switch text {
	case r.failing, r.alsoFailing, "shop list":
		response = wire.Event{Error: &wire.Error{Message: "failed", Permanent: true}}
	case "shop publish":
		r.mu.Lock()
		response.Result.Spacing = wire.Spacing{Interval: time.Hour, Remaining: time.Until(r.nextPass)}
		r.mu.Unlock()
	case "office follow":
		<-time.After(r.passTime)
		response.Result.Repaired = true
	case "office list":
		must(out.Write(must(json.Marshal([]backups.Backup{officeBackup}))))
	case "office fetch":
		must(out.Write([]byte("archive")))
	case "shop restore":
		text += " " + string(must(io.ReadAll(in)))
	}
	r.mu.Lock()
	r.requests = append(r.requests, text)
	r.mu.Unlock()
	_ = out.Send(response) // or the call fails
}

func TestBackupIsTakenFromAFreshCopyIfPossible(t *testing.T) {
	for _, c := range []struct{ to, failing, want string }{
		{"s3://b", "", "[shop publish office follow office backup]"},
		{"s3://b", "office follow", "[shop publish office follow shop backup]"},
		{"/b", "", "[shop publish office follow office list office backup]"},
		{"/b", "office list", "[shop publish office follow office list shop backup]"},
		{"/other", "", "[shop backup]"},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newStandbyRig()
			r.failing = c.failing
			if err := r.update(t.Context()); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			must(r.Backup(t.Context(), must(r.s.Storage().VolumesAt("/db", nil)), Target{Store: &wire.Store{Location: c.to}}, nil, nil))
			if got := fmt.Sprint(r.requests); got != c.want {
				t.Errorf("%+v: got %s", c, got)
			}
		})
	}
}

func TestOnlyAScheduledBackupAcceptsAVolumeWhoseDataHasLeft(t *testing.T) {
	for store, want := range map[*wire.Store]string{
		nil:                                   "shop backup",
		{Location: "/other"}:                  "shop backup",
		{Location: "/other", Scheduled: true}: "shop backup even if relocated",
	} {
		r := newStandbyRig()
		v := must(r.s.Storage().VolumesAt("/db", nil))
		v.HasGroupBackups = true
		must(r.Backup(t.Context(), v, Target{Store: store}, nil, nil))
		if !slices.Contains(r.requests, want) {
			t.Errorf("%+v: got %q, want %q", store, r.requests, want)
		}
	}
}

func TestRestoreReadsTheDirectoryOfTheCopysNode(t *testing.T) {
	for _, archive := range []string{"/b", "/b/" + officeBackup.Name()} {
		r := newStandbyRig()
		m := storage.Move{Service: "/db", Archive: archive, Secondary: &storage.Copy{Agent: "shop"}}
		err := moveAttempt{Worker: r.Worker, job: &job{}}.restore(t.Context(), m)
		if !slices.Contains(r.requests, "shop restore archive") {
			t.Errorf("%s: got the requests %q (%v)", archive, r.requests, err)
		}
	}
}

func TestCopyIsSettledBeforeItIsUsed(t *testing.T) {
	r := newStandbyRig()
	r.failing = "office settle"
	standby := &storage.Copy{Agent: "office"}
	err := moveAttempt{Worker: r.Worker, job: &job{}}.useCopy(t.Context(), storage.Move{From: standby, Secondary: standby})
	if outcomeOf(err) != storage.FailedPermanently {
		t.Errorf("got the error %v after %q, want that of the incomplete copy", err, r.requests)
	}
}

func TestOrphanWithoutAPassIsAttachedOnlyIfItHasData(t *testing.T) {
	orphan := &storage.Copy{Agent: "office"}
	m := storage.Move{Kind: storage.Attachment, Service: "/db", From: orphan, Secondary: orphan}
	for _, isBlank := range []bool{false, true} {
		r := newStandbyRig()
		r.failing = "office settle"
		if isBlank {
			r.alsoFailing = "office backup"
		}
		_, err := moveAttempt{Worker: r.Worker, job: &job{}}.settleCopy(t.Context(), m)
		if (err != nil) != isBlank || (outcomeOf(err) == storage.FailedPermanently) != isBlank {
			t.Errorf("blank: %v: got the error %v after %q", isBlank, err, r.requests)
		}
	}
}

func TestRecoveryRejectsAReplacedCopyAndAReturnedSource(t *testing.T) {
	standby := &storage.Copy{Agent: "office"}
	for want, m := range map[string]storage.Move{
		"other data":   {FromLineage: "1000000000bbbbbb"},
		"has returned": {SourceDown: true, Current: &storage.Copy{Agent: "shop"}},
	} {
		m.From, m.Secondary = standby, standby
		err := moveAttempt{Worker: newStandbyRig().Worker, job: &job{}}.useCopy(t.Context(), m)
		if outcomeOf(err) != storage.FailedPermanently || !strings.Contains(err.Error(), want) {
			t.Errorf("got the error %v, want %q", err, want)
		}
	}
}

func TestScheduledBackupWaitsForTheCopyUnlessThatFails(t *testing.T) {
	r := newStandbyRig() // no job has started, as just after a node has returned
	due := storage.BackupStatus{VolumeSet: storage.VolumeSet{Service: "/db"}, Backup: definition.Backup{To: "/b"}, Attempted: true}
	if _, err := r.backUpCurrent(t.Context(), due); !errors.Is(err, errAwaitsCopy) {
		t.Errorf("got the error %v after %q, want a wait", err, r.requests)
	}
	r.s.Storage().FinishPass(time.Now(), protection.PassReport{Copy: r.s.Storage().Passes()[0].Copy.Instance, Error: "the disk is full"})
	if must(r.backUpCurrent(t.Context(), due)); !slices.Contains(r.requests, "shop backup") {
		t.Errorf("got the requests %q, want a backup on the instance's node", r.requests)
	}
}

func TestRestoreOfTheLatestBackupWaitsForTheCopysNode(t *testing.T) {
	r, down := newStandbyRig(), errors.New("no route")
	dial := r.live.Dial
	r.live.Dial = func(ctx context.Context, peer string) (net.Conn, error) {
		if peer == "office" {
			return nil, down
		}
		return dial(ctx, peer)
	}
	m := storage.Move{Service: "/db", Archive: "/b", Secondary: &storage.Copy{Agent: "shop"}}
	reader, err := moveAttempt{Worker: r.Worker}.chooseReader(t.Context(), m)
	if !errors.Is(err, down) || outcomeOf(err) != storage.Interrupted {
		t.Errorf("got the reader %+v and the error %v, want a retry", reader, err)
	}
}

func TestPassThatOverrunsIsFollowedByAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newStandbyRig()
		pass, do := r.s.Storage().Passes()[0], r.live.Do
		var calls []time.Time // a pass calls the scheduler when it begins and when it has finished
		r.live.Do = func(ctx context.Context, f func(*services.Scheduler, time.Time) error) error {
			if len(calls) == 1 {
				<-time.After(2 * pass.Interval)
			}
			calls = append(calls, time.Now())
			return do(ctx, f)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 3*pass.Interval+pass.Interval/2)
		defer cancel()
		pass.Last = time.Now()
		r.runStandby(ctx, &job{}, pass)
		if len(calls) != 4 {
			t.Fatalf("got %d calls, want two for each of two passes", len(calls))
		}
		if pause := calls[2].Sub(calls[1]); pause != pass.Interval/10 {
			t.Errorf("the next pass began after %v, want a tenth of the interval of %v", pause, pass.Interval)
		}
	})
}

func TestSourceDefersOnlyScheduledPasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newStandbyRig()
		r.nextPass = time.Now().Add(time.Hour)
		if err := r.update(t.Context()); err != nil {
			t.Fatal(err)
		}
		expect := func(want string) {
			t.Helper()
			synctest.Wait()
			r.mu.Lock()
			defer r.mu.Unlock()
			if got, st := fmt.Sprint(r.requests), r.s.Storage().Standbys()[0]; got != want || st.Obstacle != "" ||
				st.SpacedInterval != time.Hour {
				t.Errorf("got the requests %s and the status %+v, want %s, an hour and no obstacle", got, st, want)
			}
			r.requests = nil
		}
		<-time.After(time.Hour - time.Second)
		expect("[shop publish]")
		<-time.After(2 * time.Second)
		expect("[shop publish office follow]")
		r.mu.Lock()
		r.nextPass = time.Now().Add(time.Hour)
		volumes := must(r.s.Storage().VolumesAt("/db", nil))
		r.mu.Unlock()
		must(r.Backup(t.Context(), volumes, Target{}, nil, nil))
		expect("[shop publish office follow office backup]")
	})
}

func TestMoveWaitsForTheRunningPassOfItsStandbyCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newStandbyRig()
		r.passTime = 10 * time.Second
		pass, entries := r.s.Storage().Passes()[0], maps.Clone(r.entries)
		if err := r.update(t.Context()); err != nil {
			t.Fatal(err)
		}
		<-time.After(pass.Interval + time.Second)
		var c struct {
			Copy   *storedCopy
			Source string
		}
		if err := json.Unmarshal(entries["standby/"+pass.Copy.Instance], &c); err != nil {
			t.Fatal(err)
		}
		entries["move/m"] = must(json.Marshal(copyingMove(c.Source, c.Copy, c.Copy)))
		r.mu.Lock()
		r.s = must(services.New([32]byte{}, entries, r.policy))
		r.s.Tick(time.Now())
		r.mu.Unlock()
		for range 2 {
			if err := r.update(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		<-r.job("m").done
		if got := fmt.Sprint(r.requests); got != "[shop publish office follow]" || r.s.Storage().Readiness()[0].Repaired.IsZero() {
			t.Errorf("got the requests %s and %+v, want one pass and its report", got, r.s.Storage().Readiness())
		}
	})
}

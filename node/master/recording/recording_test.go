package recording

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	"muster/offers"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/replay"
	"muster/offers/replay/record"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var epoch = time.Unix(1_700_000_000, 0)

// scenario records a master to which test agents register and send heartbeats.
type scenario struct {
	t    *testing.T
	core *offers.Master
	rec  *Recorder
	now  time.Time
	link offers.Link
	done sync.WaitGroup
	log  strings.Builder
}

func newScenario(t *testing.T, cfg Config) *scenario {
	l := &scenario{t: t, now: epoch}
	core := offers.Config{MasterID: "0123456789", Term: 3, Elected: epoch}
	facts := registry.NewState()
	l.core = offers.New(core, facts.Clone())
	l.rec = New(cfg, core, facts, slog.New(slog.NewTextHandler(&l.log, nil)))
	return l
}

func (l *scenario) run() *scenario {
	l.done.Go(l.rec.Run)
	return l
}

func (l *scenario) step(in offers.Input) {
	l.now = l.now.Add(time.Millisecond)
	effects := l.core.Step(l.now, in)
	l.rec.Step(l.now, in, effects, false)
	for _, e := range effects {
		if p, ok := e.(offers.Propose); ok {
			l.step(offers.Committed{Op: p.Op})
		}
	}
}

func (l *scenario) agents(n int) *scenario {
	for range n {
		l.link++
		l.step(offers.AgentConnected{Link: l.link, Peer: "p"})
		l.step(offers.FromAgent{Link: l.link, Message: &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Register{Register: &protocol.Register{
			Agent: &mesos.AgentInfo{Hostname: new("host")}}}}})
	}
	return l
}

func (l *scenario) end() string {
	l.rec.Close()
	l.done.Wait()
	return l.log.String()
}

func only(t *testing.T, dir string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*.000.rec"))
	if err != nil || len(files) != 1 {
		t.Fatal(files, err)
	}
	return files[0]
}

// play replays a recording. It returns the total number of steps and the number of steps whose outputs were verified.
func play(t *testing.T, file string) (steps, checked int, end *record.End, err error) {
	t.Helper()
	r, err := Open(file)
	if err != nil {
		return 0, 0, nil, err
	}
	defer r.Close()
	re, err := replay.New(r.Header)
	if err != nil {
		t.Fatal(err)
	}
	for {
		s, err := r.Next()
		if errors.Is(err, io.EOF) {
			return steps, checked, r.End, nil
		}
		if err != nil {
			return steps, checked, r.End, err
		}
		p, err := re.Step(s)
		if err != nil {
			return steps, checked, r.End, err
		}
		steps++
		if p.Checked {
			checked++
		}
	}
}

func TestRecordingReplays(t *testing.T) {
	for _, effects := range []bool{false, true} {
		dir := t.TempDir()
		l := newScenario(t, Config{Dir: dir, Effects: effects, Version: "1"}).run()
		l.step(offers.Start{})
		log := l.agents(200).end()
		steps, checked, end, err := play(t, only(t, dir))
		if err != nil || steps != int(l.rec.number) || checked != steps || end.GetReason() != "the leadership ended" {
			t.Fatalf("replayed %d of %d steps and verified %d, with end record %v and error %v; want all steps "+
				"replayed and verified\n%s", steps, l.rec.number, checked, end, err, log)
		}
	}
}

func TestRecordingIsSplitIntoParts(t *testing.T) {
	dir := t.TempDir()
	l := newScenario(t, Config{Dir: dir, PartSize: 10_000}).run()
	l.step(offers.Start{})
	l.agents(500).end()
	files, _ := filepath.Glob(filepath.Join(dir, "*.rec"))
	if len(files) < 5 {
		t.Fatal(files)
	}
	steps, _, end, err := play(t, only(t, dir))
	if err != nil || steps != int(l.rec.number) || end == nil {
		t.Fatalf("replayed %d of %d steps with end record %v and error %v; want all steps and an end record",
			steps, l.rec.number, end, err)
	}
	if _, err := Open(files[2]); err == nil || !strings.Contains(err.Error(), "start with the first part: "+only(t, dir)) {
		t.Fatal(err)
	}
}

func TestSizeLimitDeletesOldRecordingsThenEndsCurrent(t *testing.T) {
	dir := t.TempDir()
	old := filepath.Join(dir, partName("20200101T000000-term-1-old", 0))
	if err := os.WriteFile(old, make([]byte, 60_000), 0o600); err != nil {
		t.Fatal(err)
	}
	other := filepath.Join(dir, "notes.txt")
	if err := os.WriteFile(other, make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	l := newScenario(t, Config{Dir: dir, PartSize: 10_000, Limit: 65_000, Queue: 100_000}).run()
	l.step(offers.Start{})
	log := l.agents(2000).end()
	if _, err := os.Stat(old); !errors.Is(err, os.ErrNotExist) {
		t.Error("the old recording was not removed")
	}
	if _, err := os.Stat(other); err != nil {
		t.Error(err)
	}
	steps, _, end, err := play(t, only(t, dir))
	if err != nil || steps == 0 || steps >= int(l.rec.number) || end.GetReason() != errLimit.Error() || !strings.Contains(log, "recording stopped early") {
		t.Fatalf("replayed %d of %d steps with end record %v and error %v; want an early end at the size limit\n%s",
			steps, l.rec.number, end, err, log)
	}
	files, _ := filepath.Glob(filepath.Join(dir, "*.rec"))
	var total int64
	for _, f := range files {
		info, err := os.Stat(f)
		if err != nil {
			t.Fatal(err)
		}
		total += info.Size()
	}
	if total > 70_000 {
		t.Errorf("the recordings take %d bytes, want at most 70000", total)
	}
}

// TestRecordingEndsWhenStepsComeTooFast fills the queue while no writer is running. The core must not block.
func TestRecordingEndsWhenStepsComeTooFast(t *testing.T) {
	dir := t.TempDir()
	l := newScenario(t, Config{Dir: dir, Queue: 50})
	l.step(offers.Start{})
	l.agents(100)
	log := l.run().end()
	steps, checked, end, err := play(t, only(t, dir))
	if err != nil || steps != 50 || end.GetReason() != errOverflow.Error() || !strings.Contains(log, errOverflow.Error()) {
		t.Fatalf("replayed %d steps with end record %v and error %v; want 50 steps and a queue overflow\n%s",
			steps, end, err, log)
	}
	if checked >= steps || checked == 0 {
		t.Errorf("%d of %d steps were recorded with their effects, want only some because effects are skipped while "+
			"the queue is half full", checked, steps)
	}
}

func TestWriteFailureEndsOnlyRecording(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(dir, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	l := newScenario(t, Config{Dir: dir}).run()
	if log := l.agents(10).end(); !strings.Contains(log, "recording stopped early") {
		t.Fatal(log)
	}
}

func TestTruncatedRecordingYieldsCompleteSteps(t *testing.T) {
	dir := t.TempDir()
	l := newScenario(t, Config{Dir: dir}).run()
	l.step(offers.Start{})
	l.agents(20).end()
	file := only(t, dir)
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for cut := 1; cut < 600; cut += 7 {
		if err := os.WriteFile(file, whole[:len(whole)-cut], 0o600); err != nil {
			t.Fatal(err)
		}
		steps, _, end, err := play(t, file)
		if err != nil && !errors.Is(err, record.ErrTruncated) || end != nil || steps == 0 || steps > int(l.rec.number) {
			t.Fatalf("replaying a recording truncated by %d bytes returned %d steps, end record %v and error %v; "+
				"want some steps and no end record", cut, steps, end, err)
		}
	}
	damaged := append([]byte(nil), whole...)
	damaged[len(damaged)/2] ^= 1
	if err := os.WriteFile(file, damaged, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, _, err := play(t, file); !errors.Is(err, record.ErrDamaged) && !errors.Is(err, record.ErrTruncated) {
		t.Fatal(err)
	}
}

func TestRecordingOfALaterFormatIsRefused(t *testing.T) {
	file := filepath.Join(t.TempDir(), "x.000.rec")
	b, err := record.Append([]byte(record.Magic), &record.Entry{Entry: &record.Entry_Header{Header: &record.Header{
		Format: proto.Uint32(record.Format + 1), Version: new("9.9")}}})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, b, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(file); !errors.Is(err, record.ErrFormat) || !strings.Contains(err.Error(), "9.9") {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte("something else"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(file); err == nil || !strings.Contains(err.Error(), "is not a recording") {
		t.Fatal(err)
	}
}

// TestReplayReportsFirstDifferingStep replays a recording whose effects have been altered.
func TestReplayReportsFirstDifferingStep(t *testing.T) {
	dir := t.TempDir()
	l := newScenario(t, Config{Dir: dir, Effects: true}).run()
	l.step(offers.Start{})
	l.agents(5).end()
	r, err := Open(only(t, dir))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	re, err := replay.New(r.Header)
	if err != nil {
		t.Fatal(err)
	}
	for {
		s, err := r.Next()
		if err != nil {
			t.Fatal(err)
		}
		i := -1
		for j, e := range s.GetEffects() {
			if m := e.GetToAgent().GetMessage().GetRegistered(); m != nil {
				m.AgentId.Value = new("forged")
				i = j
			}
		}
		if i >= 0 {
			s.EffectsHash = proto.Uint64(1)
		}
		_, err = re.Step(s)
		if i < 0 {
			if err != nil {
				t.Fatal(err)
			}
			continue
		}
		var d *replay.MismatchError
		if !errors.As(err, &d) || d.Step != s.GetNumber() || d.Effect != i || !strings.Contains(d.Recorded, "REGISTERED forged") || !strings.Contains(d.Replayed, "REGISTERED 0123456789-S") {
			t.Fatal(err)
		}
		return
	}
}

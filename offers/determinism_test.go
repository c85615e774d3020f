package offers_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/offers"
	"muster/offers/registry"
	"muster/offers/replay"
	"muster/offers/replay/record"
)

// The same inputs must produce byte-identical effects, regardless of map iteration order.
func TestSameInputsGiveSameEffects_Long(t *testing.T) {
	p := recorded(t, 7, 60, &recorder{t: t})
	for range 4 {
		replays(t, p)
	}
}

func TestSameSeedGivesSameEffects(t *testing.T) {
	for seed := range uint64(2) {
		a, b := recorded(t, seed, 40, &recorder{t: t}), recorded(t, seed, 40, &recorder{t: t})
		if !bytes.Equal(a.effects, b.effects) {
			t.Fatalf("seed %d: two runs with the same seed differ", seed)
		}
		replays(t, a)
	}
}

// toReplay is the environment variable that passes a directory of recordings to a child process.
const toReplay = "MUSTER_TEST_REPLAY"

func TestAnotherProcessReplaysTheSame(t *testing.T) {
	if dir := os.Getenv(toReplay); dir != "" {
		fmt.Printf("effects %s\n", replayDir(t, dir))
		return
	}
	p := recorded(t, 11, 60, &recorder{t: t})
	dir := t.TempDir()
	for i, b := range p.leads {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("%03d", i)), b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want := sha256.Sum256(p.effects)
	for range 2 {
		child := exec.Command(os.Args[0], "-test.run=^TestAnotherProcessReplaysTheSame$", "-test.count=1")
		child.Env = append(os.Environ(), toReplay+"="+dir)
		out, err := child.CombinedOutput()
		if err != nil || !strings.Contains(string(out), "effects "+hex.EncodeToString(want[:])) {
			t.Fatalf("want %x, got %v:\n%s", want, err, out)
		}
	}
}

func replayDir(t *testing.T, dir string) string {
	files, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil || len(files) == 0 {
		t.Fatal(len(files), err)
	}
	sum := sha256.New()
	for _, f := range files {
		b, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		effects, err := replayed(b)
		if err != nil {
			t.Fatal(err)
		}
		sum.Write(effects)
	}
	return hex.EncodeToString(sum.Sum(nil))
}

// The Master must make the same decisions when the secrets in its inputs are redacted.
func TestRedactedRecordingReplays(t *testing.T) {
	for seed := range byte(6) {
		p := &recorder{t: t, redact: record.NewRedactor([]byte("salt"))}
		offers.Disturb(t, []byte{seed, 3, 1}, p)
		replays(t, p)
	}
}

// recorder records every leader term of a test cluster. It keeps the recordings in memory, in the same format that a
// daemon writes to a file.
type recorder struct {
	t       testing.TB
	redact  *record.Redactor // nil disables redaction
	leads   [][]byte
	effects []byte // encoded effects of all terms, after redaction
	steps   uint64
}

func (p *recorder) Lead(cfg offers.Config, facts *registry.State) {
	h, err := replay.RecordHeader(cfg, facts)
	if err != nil {
		p.t.Fatal(err)
	}
	p.leads, p.steps = append(p.leads, nil), 0
	p.write(&record.Entry{Entry: &record.Entry_Header{Header: h}})
}

func (p *recorder) Step(now time.Time, in offers.Input, effects []offers.Effect) {
	p.steps++
	s := replay.RecordStep(now, in)
	s.Number = new(p.steps)
	list := replay.RecordEffects(effects)
	if p.redact != nil {
		for i, e := range list {
			list[i] = p.redact.Redact(e).(*record.Effect)
		}
	}
	b, err := record.AppendEffects(nil, list...)
	if err != nil {
		p.t.Fatal(err)
	}
	p.effects = append(p.effects, b...)
	s.EffectCount, s.EffectsHash = new(uint32(len(effects))), new(record.Hash(b))
	p.write(&record.Entry{Entry: &record.Entry_Step{Step: s}})
}

func (p *recorder) write(e *record.Entry) {
	if p.redact != nil {
		e = p.redact.Redact(e).(*record.Entry)
	}
	last := len(p.leads) - 1
	var err error
	if p.leads[last], err = record.Append(p.leads[last], e); err != nil {
		p.t.Fatal(err)
	}
}

// replay replays all terms and returns their encoded effects.
func (p *recorder) replay() ([]byte, error) {
	var all []byte
	for _, b := range p.leads {
		effects, err := replayed(b)
		all = append(all, effects...)
		if err != nil {
			return all, err
		}
	}
	return all, nil
}

// replayed replays one recording and checks the effects of every step.
func replayed(b []byte) (effects []byte, err error) {
	e, n, err := record.Next(b)
	if err != nil {
		return nil, err
	}
	r, err := replay.New(e.GetHeader())
	if err != nil {
		return nil, err
	}
	for b = b[n:]; len(b) > 0; b = b[n:] {
		if e, n, err = record.Next(b); err != nil {
			return effects, err
		}
		p, err := r.Step(e.GetStep())
		if err != nil {
			return effects, err
		}
		if !p.Checked {
			return effects, errors.New("a replayed step was not checked against the recording")
		}
		effects = append(effects, r.EffectBytes()...)
	}
	return effects, nil
}

// recorded runs a simulated cluster through all kinds of failures and returns the recording.
func recorded(t *testing.T, seed uint64, rounds int, p *recorder) *recorder {
	t.Helper()
	offers.Simulate(t, seed, rounds, p)
	if len(p.effects) < 10_000 {
		t.Fatalf("recorded %d bytes of effects, want at least 10000", len(p.effects))
	}
	return p
}

func replays(t *testing.T, p *recorder) {
	t.Helper()
	got, err := p.replay()
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, p.effects) {
		t.Fatalf("the recorded effects (%d bytes) differ from the replayed effects (%d bytes)",
			len(p.effects), len(got))
	}
}

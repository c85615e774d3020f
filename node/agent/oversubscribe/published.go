package oversubscribe

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/klauspost/compress/gzip"
)

// published holds the data that Report returns. Its lock is never held during I/O.
type published struct {
	mu          sync.Mutex
	now         Sample
	past        []Sample
	day         []Sample // older samples, at a lower resolution than those in the field past
	corrections []Correction
	counts      map[string]uint64 // number of corrections by action
	violations  Violations
}

const (
	pastEvery      = 10 * time.Second
	pastKept       = 360
	dayEvery       = 5 * time.Minute
	dayKept        = 288
	correctionKept = 200
)

// addSample publishes a new sample, and adds it to the report's history at the appropriate resolution.
func (b *published) addSample(m Sample, v Violations) {
	b.mu.Lock()
	defer b.mu.Unlock()
	m.Violations = v.Count
	for _, n := range b.counts {
		m.Corrections += n
	}
	b.now, b.violations = m, v
	if n := len(b.past); n > 0 && m.At.Sub(b.past[n-1].At) < pastEvery && !m.At.Before(b.past[n-1].At) {
		return
	}
	b.past = append(b.past, m)
	if len(b.past) <= pastKept {
		return
	}
	old := b.past[0]
	b.past = slices.Delete(b.past, 0, 1)
	if n := len(b.day); n == 0 || old.At.Sub(b.day[n-1].At) >= dayEvery || old.At.Before(b.day[n-1].At) {
		b.day = append(b.day, old)
		b.day = slices.Delete(b.day, 0, max(0, len(b.day)-dayKept))
	}
}

func (b *published) addCorrection(c Correction) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.counts == nil {
		b.counts = map[string]uint64{}
	}
	b.counts[c.Action]++
	b.corrections = append(b.corrections, c)
	b.corrections = slices.Delete(b.corrections, 0, max(0, len(b.corrections)-correctionKept))
}

// savedReport is the part of the report that survives a restart. It is stored as compressed JSON. The counters are not
// saved, and restart at zero.
type savedReport struct {
	Past, Day   []Sample
	Corrections []Correction
}

// MarshalBinary encodes the samples and corrections for the next daemon.
func (b *published) MarshalBinary() ([]byte, error) {
	b.mu.Lock()
	s := savedReport{slices.Clone(b.past), slices.Clone(b.day), slices.Clone(b.corrections)}
	b.mu.Unlock()
	var out bytes.Buffer
	z, err := gzip.NewWriterLevel(&out, gzip.StatelessCompression) // the other levels allocate a megabyte
	if err != nil {
		return nil, err
	}
	err = errors.Join(json.NewEncoder(z).Encode(s), z.Close())
	return out.Bytes(), err
}

// UnmarshalBinary restores the samples and corrections that a previous daemon saved.
func (b *published) UnmarshalBinary(text []byte) error {
	var s savedReport
	z, err := gzip.NewReader(bytes.NewReader(text))
	if err == nil {
		err = json.NewDecoder(z).Decode(&s)
	}
	if err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.past, b.day, b.corrections = s.Past, s.Day, s.Corrections
	return nil
}

// Report returns the current and recent state of oversubscription. It does not wait for the goroutine that calls Run.
func (o *Oversubscriber) Report() Report {
	b := &o.published
	b.mu.Lock()
	defer b.mu.Unlock()
	r := Report{On: !o.cfg.Off, QoS: o.protect.on, Estimator: o.cfg.Estimator, Now: b.now, Violations: b.violations,
		Past: slices.Concat(b.day, b.past), Corrections: slices.Clone(b.corrections)}
	r.Violations.Corrections = map[string]uint64{}
	maps.Copy(r.Violations.Corrections, b.counts)
	return r
}

package definition

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"muster/node/frameworks/jobs/cron"
	"muster/offers/extension/pool"
)

// Rollout updates a global service in waves. A final wave of all remaining nodes follows the listed ones.
type Rollout struct {
	Waves       []Wave  `json:"waves,omitempty"`
	Pause       float64 `json:"pauseSeconds"`          // between a ready wave and the next one
	MaxFailures int     `json:"maxFailures,omitempty"` // failed nodes that do not stop the rollout
	Window      *Window `json:"window,omitempty"`
}

// Wave selects a percentage of the nodes that have all of its labels. Nodes of earlier waves count towards it.
type Wave struct {
	Labels  map[string]string `json:"labels,omitempty" selection:"true"`
	Percent int               `json:"percent"`
	Manual  bool              `json:"manual,omitempty"` // the next wave waits for a promotion
}

// Window is the time of day at which a rollout may restart instances. It can span midnight.
type Window struct {
	Start    string   `json:"start"`
	End      string   `json:"end"`
	Days     []string `json:"days,omitempty" selection:"true"` // on which it opens; nil for all
	TimeZone string   `json:"timeZone,omitempty"`
}

const (
	defaultWavePause = 60
	maxWaves         = 20
	clockLayout      = "15:04"
)

var weekdays = []string{"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"}

// UnmarshalJSON decodes a Rollout, using defaults for missing fields.
func (r *Rollout) UnmarshalJSON(b []byte) error {
	type plain Rollout
	*r = Rollout{Pause: defaultWavePause}
	return json.Unmarshal(b, (*plain)(r))
}

// UnmarshalJSON decodes a Wave, using defaults for missing fields. Null labels become empty, which is invalid.
func (w *Wave) UnmarshalJSON(b []byte) error {
	type plain Wave
	var given struct{ Labels json.RawMessage }
	*w = Wave{Percent: 100}
	err := cmp.Or(decodeStrictly(b, (*plain)(w)), json.Unmarshal(b, &given))
	if given.Labels != nil && w.Labels == nil {
		w.Labels = map[string]string{}
	}
	return err
}

// UnmarshalJSON decodes a Window. Null days become empty, which is invalid.
func (w *Window) UnmarshalJSON(b []byte) error {
	type plain Window
	var given struct{ Days json.RawMessage }
	err := cmp.Or(decodeStrictly(b, (*plain)(w)), json.Unmarshal(b, &given))
	if given.Days != nil && w.Days == nil {
		w.Days = []string{}
	}
	return err
}

// decodeStrictly rejects unknown fields, because a misspelled selection would select everything.
func decodeStrictly(b []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	return d.Decode(into)
}

// UpdatesInWaves reports whether the definition has a Rollout. a may be nil.
func (a *App) UpdatesInWaves() bool {
	return a != nil && a.IsGlobal() && a.UpgradeStrategy.Rollout != nil
}

// AllWaves returns the listed waves and the final one.
func (r *Rollout) AllWaves() []Wave { return append(slices.Clip(r.Waves), Wave{Percent: 100}) }

// Matches reports whether a node has all of the wave's labels.
func (w Wave) Matches(labels map[string]string) bool {
	for key, value := range w.Labels {
		if labels[key] != value {
			return false
		}
	}
	return true
}

// Contains reports whether the window is open at t. A nil window is always open, and an invalid one never.
func (w *Window) Contains(t time.Time) bool {
	if w == nil {
		return true
	}
	zone, err := cron.LoadZone(cmp.Or(w.TimeZone, "UTC"))
	if err != nil {
		return false
	}
	clock, today := t.In(zone).Format(clockLayout), t.In(zone).Weekday()
	opensOn := func(day time.Weekday) bool { return len(w.Days) == 0 || slices.Contains(w.Days, weekdays[day%7]) }
	if w.Start < w.End {
		return opensOn(today) && w.Start <= clock && clock < w.End
	}
	return opensOn(today) && w.Start <= clock || opensOn(today+6) && clock < w.End
}

func (a *App) validateRollout(v *violations) {
	path, r := a.fieldPath("/upgradeStrategy")+"/rollout", a.UpgradeStrategy.Rollout
	switch {
	case r == nil:
		return
	case !a.IsGlobal():
		v.add(path, "requires mode: global; use canary for other services")
	case a.UpgradeStrategy.Canary > 0:
		v.add(path, "cannot be combined with canary; use a first wave with manual: true")
	}
	v.rollout(path, r)
}

// Validate checks a Rollout that is not part of a service.
func (r *Rollout) Validate() error {
	var v violations
	v.rollout("/rollout", r)
	return v.err()
}

func (v *violations) rollout(path string, r *Rollout) {
	v.seconds(path+"/pauseSeconds", r.Pause)
	v.between(path+"/maxFailures", float64(r.MaxFailures), 0, MaxInstances)
	if v.atMost(path+"/waves", len(r.Waves), maxWaves) {
		for n, w := range r.Waves {
			v.between(item(path+"/waves", n)+"/percent", float64(w.Percent), 1, 100)
			if w.Labels != nil && len(w.Labels) == 0 {
				v.add(item(path+"/waves", n)+"/labels", "is empty: add a label, or remove the field to select all nodes")
			}
			if err := pool.ValidateAssignment("", w.Labels); err != nil {
				v.add(item(path+"/waves", n)+"/labels", "%.300v", err)
			}
		}
	}
	if r.Window != nil {
		v.window(path+"/window", r.Window)
	}
}

func (v *violations) window(path string, w *Window) {
	for _, field := range [][2]string{{"/start", w.Start}, {"/end", w.End}} {
		if t, err := time.Parse(clockLayout, field[1]); err != nil || t.Format(clockLayout) != field[1] {
			v.add(path+field[0], `got %s, expected a time from "00:00" to "23:59"`, quote(field[1]))
		}
	}
	if w.Days != nil && len(w.Days) == 0 {
		v.add(path+"/days", "is empty: add a day, or remove the field to select every day")
	}
	if v.atMost(path+"/days", len(w.Days), len(weekdays)) {
		for n, day := range w.Days {
			if !slices.Contains(weekdays, day) {
				v.add(item(path+"/days", n), "got %s, expected one of %v", quote(day), weekdays)
			}
		}
	}
	if _, err := cron.LoadZone(cmp.Or(w.TimeZone, "UTC")); err != nil {
		v.add(path+"/timeZone", "%v", err)
	}
}

package oversubscribe

import (
	"encoding"
	"errors"
	"os"
	"time"

	"muster/telemetry"
)

// setAside renames a history file that could not be read completely, so that it is not overwritten. The file is worth
// keeping, because an operator may be able to repair it, or a newer version of the daemon may have written it.
func (o *Oversubscriber) setAside(err error) {
	kept := o.cfg.File + ".unread"
	if rerr := os.Rename(o.cfg.File, kept); rerr != nil {
		err = errors.Join(err, rerr)
	}
	o.log.Warn("failed to load some or all of the usage history; moving its file aside", "file", kept, "err", err)
}

// storable is state that can be saved in the history file.
type storable interface {
	encoding.BinaryMarshaler
	encoding.BinaryUnmarshaler
}

// states returns the additional data that is saved in the history file, keyed by name. It consists of the estimator's
// state and the published report.
func (o *Oversubscriber) states() map[string]storable {
	all := map[string]storable{"node": o.memory, "lent": &o.published}
	if s, ok := o.estimator.(storable); ok {
		all[o.cfg.Estimator] = s
	}
	if o.cfg.Workloads != nil {
		all["workloads"] = o.cfg.Workloads
	}
	return all
}

// save writes the history and the estimator's state in the background, so that a slow disk does not block Run. It does
// nothing while the previous save is still running.
func (o *Oversubscriber) save() {
	if len(o.writing) < cap(o.writing) {
		return
	}
	o.awaitSave()
	learned := map[string][]byte{}
	for name, s := range o.states() {
		text, err := s.MarshalBinary()
		if err != nil {
			o.warn("learned", "failed to save oversubscription state", "what", name, "err", err)
			continue
		}
		learned[name] = text
	}
	done := make(chan error, 1)
	o.writing = done
	go func() { done <- o.history.Save(o.cfg.File, learned) }()
}

// awaitSave waits for the running save, if there is one.
func (o *Oversubscriber) awaitSave() {
	if o.writing == nil {
		return
	}
	if err := <-o.writing; err != nil {
		o.warn("history", "failed to save usage history", "err", err)
	} else {
		delete(o.warned, "history")
	}
	o.writing = nil
}

// clock returns the current time. It is derived from the monotonic clock, so that no interval is lost or counted twice.
// If the wall clock jumps by at least one history interval, clock follows the jump and shifts the recorded data by the
// same amount.
//
// A suspend is treated differently, because tasks do not run during it. The estimator's data continues without a gap,
// but the usage history keeps its timestamps.
func (o *Oversubscriber) clock() time.Time {
	at := o.anchor.Add(time.Since(o.began))
	if by := o.cfg.Now().Sub(at).Truncate(telemetry.StepLen); by != 0 {
		o.anchor, at = o.anchor.Add(by), at.Add(by)
		asleep := o.cfg.Slept()
		o.history.ShiftTime((by - (asleep - o.slept)).Round(telemetry.StepLen))
		o.memory.ShiftTime(by)
		o.slept = asleep
	}
	return at
}

// History returns the recorded usage of tasks.
func (o *Oversubscriber) History() *telemetry.History { return o.history }

package consensus

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"muster/isolate/durable"
)

// Event is a change of leadership or membership.
type Event struct {
	Time   time.Time
	Term   uint64
	What   string // an elect.Action, or one of those below
	Node   string // whom it concerns, if another
	Reason string
	Err    string // why it failed, if it did
}

// What an Event tells besides changes of the members.
const (
	Leads        = "leads"
	LeadsNoMore  = "leads no more"
	OutOfService = "out of service" // the folder cannot be written to
	BackAgain    = "back in service"
	WholeAgain   = "may vote again" // the log that was lost is held again
)

// keptEvents bounds the history.
const keptEvents = 64

const historyFile = "history.json"

// history is what this node has done and suffered. It is kept in a file, for
// people: nothing depends on it, and nobody waits for it, since the disk may hang.
type history struct {
	mu     sync.Mutex
	events []Event
	added  chan struct{} // wakes keepHistory
}

// open reads what earlier runs left.
func (h *history) open(dir string) error {
	b, err := os.ReadFile(filepath.Join(dir, historyFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return json.Unmarshal(b, &h.events)
}

func (h *history) add(e Event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.events) >= keptEvents {
		h.events = append([]Event(nil), h.events[len(h.events)-keptEvents+1:]...)
	}
	h.events = append(h.events, e)
	select {
	case h.added <- struct{}{}:
	default:
	}
}

func (h *history) list() []Event {
	h.mu.Lock()
	defer h.mu.Unlock()
	return append([]Event(nil), h.events...)
}

// note keeps an event.
func (q *Quorum) note(e Event) {
	e.Time = time.Now()
	q.history.add(e)
}

// keepHistory writes the file after each event, until ctx has ended and the last one is in it.
func (q *Quorum) keepHistory(ctx context.Context) {
	for ctx.Err() == nil || len(q.history.added) > 0 {
		select {
		case <-ctx.Done():
		case <-q.history.added:
			b, err := json.Marshal(q.history.list())
			if err == nil {
				err = durable.WriteFile(filepath.Join(q.cfg.Dir, historyFile), b, 0o600)
			}
			if err != nil {
				q.cfg.Log.Debug("events not kept", "err", err)
			}
		}
	}
}

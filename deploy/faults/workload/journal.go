package workload

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"muster/deploy/faults/history"
)

const (
	journalName      = "journal"
	noCrashesName    = "no-crashes"
	journalDirInTask = "/notes"
	journalInTask    = journalDirInTask + "/" + journalName
)

// Journal is a file outside the nodes' disks to which the tasks of services and jobs append one line per event. Appends
// are atomic, so the lines are in the order in which the events happened.
type Journal struct{ Dir string }

// NewJournal creates an empty journal in a new directory.
func NewJournal(dir string) (Journal, error) {
	if err := os.Mkdir(dir, 0o755); err != nil {
		return Journal{}, err
	}
	return Journal{dir}, os.WriteFile(filepath.Join(dir, journalName), nil, 0o644)
}

// MachinesLost records that all tasks and disks were destroyed.
func (j Journal) MachinesLost() error {
	f, err := os.OpenFile(filepath.Join(j.Dir, journalName), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(f, history.MachinesLost)
	return errors.Join(err, f.Close())
}

// EndCrashes tells the database to keep running. The deployment of a version that keeps crashing never finishes.
func (j Journal) EndCrashes() error {
	return os.WriteFile(filepath.Join(j.Dir, noCrashesName), nil, 0o644)
}

// Read returns the journal's lines.
func (j Journal) Read() (notes []history.WorkloadEvent, err error) {
	text, err := os.ReadFile(filepath.Join(j.Dir, journalName))
	for line := range strings.Lines(string(text)) {
		words := append(strings.Fields(line), "", "", "", "")
		notes = append(notes, history.WorkloadEvent{Event: words[0], Owner: words[1], Key: words[2], Mark: words[3]})
	}
	return notes, err
}

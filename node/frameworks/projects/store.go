package projects

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/offers/registry"
)

// Store is the store of the replicated state that holds the projects.
const Store = "projects"

// A key is a project's name, the separator, and one of the following. Definitions are in entries of their own, so that
// the progress of a step is a small write.
const (
	keySeparator = "#"

	stateKey           = "state"
	deploymentStepsKey = "deployment"
	commandStepsKey    = "command"
	releaseKeys        = "release/"
	baselineKeys       = "baseline/"
)

func releaseKey(number int) string { return releaseKeys + strconv.Itoa(number) }

// write queues an entry. A nil value deletes it.
func (p *Project) write(key string, value any) {
	key = p.Name + keySeparator + key
	p.writes[key] = nil
	if value != nil {
		p.writes[key] = encode(value)
	}
}

// TakeWrites returns the changed entries by key. A nil value deletes its entry. The caller must commit them together,
// before it executes any Work.
func (p *Project) TakeWrites() map[string][]byte {
	if p.stateChanged && p.IsStored() {
		p.write(stateKey, p.state)
	}
	writes := p.writes
	p.stateChanged = false
	p.writes = map[string][]byte{}
	return writes
}

// KeyPrefix returns the prefix of a project's keys.
func KeyPrefix(name string) string { return name + keySeparator }

// Split divides the entries of the store by project.
func Split(entries map[string][]byte) map[string]map[string][]byte {
	byName := map[string]map[string][]byte{}
	for key, value := range entries {
		name, _, _ := strings.Cut(key, keySeparator)
		byName[name] = orEmpty(byName[name])
		byName[name][key] = value
	}
	return byName
}

// Load restores a project from its entries.
func Load(name string, entries map[string][]byte) (*Project, error) {
	p := New(name)
	var deploymentSteps, commandSteps []step
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		var err error
		switch part := strings.TrimPrefix(key, KeyPrefix(name)); {
		case part == stateKey:
			err = json.Unmarshal(entries[key], &p.state)
		case part == deploymentStepsKey:
			err = json.Unmarshal(entries[key], &deploymentSteps)
		case part == commandStepsKey:
			err = json.Unmarshal(entries[key], &commandSteps)
		case strings.HasPrefix(part, releaseKeys):
			p.releases = append(p.releases, &release{})
			err = json.Unmarshal(entries[key], p.latestRelease())
		case strings.HasPrefix(part, baselineKeys):
			var m member
			err = json.Unmarshal(entries[key], &m)
			p.baseline[strings.TrimPrefix(part, baselineKeys)] = m
		}
		if err != nil {
			return nil, fmt.Errorf("decode the entry %s: %w", key, err)
		}
	}

	p.state.allocateMaps()
	slices.SortFunc(p.releases, func(a, b *release) int { return a.Number - b.Number })
	if err := errors.Join(p.state.Deployment.load(deploymentSteps), p.state.Command.load(commandSteps)); err != nil {
		return nil, fmt.Errorf("load the project %s: %w", name, err)
	}
	return p, nil
}

// load adds the stored steps to an operation, which may be nil.
func (op *operation) load(steps []step) error {
	if op == nil {
		return nil
	}
	if len(steps) != len(op.Progress) {
		return fmt.Errorf("operation %d has %d steps, and progress for %d", op.ID, len(steps), len(op.Progress))
	}
	op.steps = steps
	op.watches = make([]watch, len(steps))
	return nil
}

// StoredBytes returns the size of each project's entries, by a path in its group.
func StoredBytes(state *registry.State) map[string]int64 {
	sizes := map[string]int64{}
	for name, entries := range Split(state.Entries(Store)) {
		path := Group(name) + "/"
		for key, value := range entries {
			sizes[path] += int64(len(key) + len(value))
		}
	}
	return sizes
}

// Recover returns the writes that prepare a recovered state for its first leader. An operation in that state may have
// finished long ago. Continuing it could repeat a migration, and undoing it could replace newer services.
func Recover(now time.Time, state *registry.State) (writes []*registry.Entry) {
	byName := Split(state.Entries(Store))
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		p, err := Load(name, byName[name])
		if err != nil {
			continue // the leader reports it, and continues nothing
		}
		for _, op := range []*operation{p.state.Deployment, p.state.Command} {
			if op.isActive() {
				op.Failure = &Failure{Reason: "the cluster's state was restored from an earlier time"}
				op.NotDeployed = op.outstandingNames()
				p.end(now, op, Failed)
			}
		}
		p.clearBaseline()

		changed := p.TakeWrites()
		for _, key := range slices.Sorted(maps.Keys(changed)) {
			writes = append(writes, &registry.Entry{Store: new(Store), Key: &key, Value: changed[key]})
		}
	}
	return writes
}

package desired

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/fleet/reachapi"
	"muster/node/fleet/selector"
	"muster/offers/extension/pool"
)

const nodesDir = "nodes"

// nodeFile is the definition of a node's pool and trusted labels. An omitted field stays as it is.
type nodeFile struct {
	Name   string            `json:"name"` // or a peer ID
	Pool   string            `json:"pool"`
	Labels map[string]string `json:"labels"`
}

func newNodeFile(id string, m reachapi.Member) nodeFile {
	file := nodeFile{Name: id, Pool: m.Pool, Labels: map[string]string{}}
	maps.Copy(file.Labels, m.Labels)
	return file
}

// nodeStore changes existing members. It never adds or removes one. Pruning leaves a node that is in no
// file unchanged, because it may have joined since the files were written.
type nodeStore struct{ *session }

func (s *session) nodeKind() kind {
	return kind{noun: "node assignment", dir: nodesDir, schema: stringsExcept(), idField: "name", store: nodeStore{s}}
}

func (s nodeStore) list() (all []object, err error) {
	var members []reachapi.Member
	if err := s.get(reachapi.MembersPath, &members); err != nil {
		return nil, err
	}
	ids, err := definedNames(s.files[nodesDir], members)
	if err != nil {
		return nil, err
	}
	namesakes := map[string]int{} // a peer ID counts too, because a node could have chosen it as its name
	for _, m := range members {
		for _, name := range append([]string{m.Name, m.Peer}, m.Predecessors...) {
			namesakes[name]++
		}
	}
	s.members = map[string]reachapi.Member{}
	for _, m := range members {
		o := object{id: cmp.Or(ids[m.Peer], m.Peer), empty: len(m.Labels) == 0, keep: "only a file changes its labels"}
		if ids[m.Peer] == "" && namesakes[m.Name] == 1 && (selector.Node{Name: m.Name}).IsCalled(m.Name) {
			o.id = m.Name
		}
		if m.Temporary {
			o.owner = "the join token of that temporary node"
		}
		s.members[o.id], all = m, append(all, o)
	}
	return all, nil
}

// definedNames returns the names that the files use for members, by peer ID.
func definedNames(defs []declaration, members []reachapi.Member) (map[string]string, error) {
	names := map[string]string{}
	for _, def := range defs {
		named, found := selector.Selector{Nodes: []string{def.id}}, ""
		for _, m := range members {
			switch {
			case !named.Matches(selector.Node{Peer: m.Peer, Name: m.Name, Predecessors: m.Predecessors}):
			case found != "":
				return nil, fmt.Errorf("%s: several nodes are named %s: write the peer ID %s or %s instead",
					def.Position(), def.id, found, m.Peer)
			case names[m.Peer] != "":
				return nil, fmt.Errorf("%s: node %s is already defined as %s", def.Position(), def.id, names[m.Peer])
			default:
				found, names[m.Peer] = m.Peer, def.id
			}
		}
	}
	return names, nil
}

func (s nodeStore) export(id string) (string, error) {
	return formatYAML(newNodeFile(id, s.members[id]))
}

// matches leaves the comparison to plan, which sends no request.
func (nodeStore) matches(declaration, object) (bool, error) { return false, nil }

func (s nodeStore) plan(defs []declaration) ([]change, error) {
	var absent []string
	changes, err := planEach(defs, sequential, func(def declaration) (change, error) {
		var file nodeFile
		if err := def.decode(&file); err != nil {
			return change{}, err
		}
		if err := pool.ValidateAssignment(file.Pool, file.Labels); err != nil {
			return change{}, err
		}
		m, joined := s.members[def.id]
		if !joined {
			absent = append(absent, def.id)
			return change{}, nil
		}
		a, after := assignmentOf(m, file), nodeFile{Name: def.id}
		after.Pool, after.Labels = a.Apply(m.Pool, m.Labels)
		return change{Before: newNodeFile(def.id, m), After: after, request: a}, nil
	})
	if err == nil && len(absent) > 0 {
		output.Notef(s.cmd, "muster: warning: skipping nodes that are not members: %s; apply again after they have joined",
			output.JoinTruncated(absent, ", "))
	}
	return changes, err
}

// assignmentOf returns the change that makes a member match a file.
func assignmentOf(m reachapi.Member, file nodeFile) reachapi.Assignment {
	a := reachapi.Assignment{Peer: m.Peer}
	a.Pool, a.Labels = file.Pool, file.Labels
	for _, key := range slices.Sorted(maps.Keys(m.Labels)) {
		if file.Labels != nil && file.Labels[key] == "" {
			a.RemoveLabels = append(a.RemoveLabels, key)
		}
	}
	return a
}

// apply sets pools and labels. It leaves the rest to removeLabels.
func (s nodeStore) apply(changes []change) error {
	return inDependencyOrder(changes, sequential, func(c change) error {
		a := c.request.(reachapi.Assignment)
		return s.assign(a.Peer, apitypes.AssignmentChange{Pool: a.Pool, Labels: a.Labels})
	})
}

// removeLabels removes the labels that the files no longer have. It runs after the deployments, so that a service whose
// constraint changes to another label keeps its instances.
func (s nodeStore) removeLabels(p *plan, deploying bool) error {
	for _, c := range p.filter(s.nodeKind(), update) {
		a := c.request.(reachapi.Assignment)
		if len(a.RemoveLabels) == 0 {
			continue
		}
		if deploying {
			return errors.New("no label was removed, because a deployment has not finished: apply again afterward")
		}
		if err := s.assign(a.Peer, apitypes.AssignmentChange{RemoveLabels: a.RemoveLabels}); err != nil {
			return fmt.Errorf("%v: %w", c, describe(err))
		}
	}
	return nil
}

// remove is never called, because list marks every node as kept.
func (nodeStore) remove(object) error { return errors.ErrUnsupported }

func (s nodeStore) assign(peer string, c apitypes.AssignmentChange) error {
	return s.send(http.MethodPatch, "/muster/v1/members/"+peer, nil, c, nil)
}

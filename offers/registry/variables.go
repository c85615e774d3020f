package registry

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// These constants limit the variables that frameworks store. The limits are needed because every voter holds all
// variables in memory and in each snapshot.
const (
	MaxVariableSize   = 1 << 20  // bytes per variable, including its names; same limit as ZooKeeper
	MaxVariables      = 10_000   // variables per principal
	MaxPrincipalBytes = 16 << 20 // bytes per principal
	MaxTotalBytes     = 64 << 20 // bytes for all principals combined

	perVariable = 100 // fixed overhead in bytes that is charged for each variable
)

var (
	ErrStale = errors.New("was modified concurrently")
	ErrFull  = errors.New("storage limit exceeded")
)

// VariableKey uniquely identifies a variable.
type VariableKey struct{ Principal, Space, Name string }

func (k VariableKey) compare(l VariableKey) int {
	return cmp.Or(cmp.Compare(k.Principal, l.Principal), cmp.Compare(k.Space, l.Space), cmp.Compare(k.Name, l.Name))
}

// variableUsage is the number and total size of a principal's variables.
type variableUsage struct{ variables, bytes int }

func keyOf(v *Variable) VariableKey { return VariableKey{v.GetPrincipal(), v.GetSpace(), v.GetName()} }

func sizeOf(v *Variable) int {
	if v == nil {
		return 0
	}
	return perVariable + len(v.GetPrincipal()) + len(v.GetSpace()) + len(v.GetName()) + len(v.GetValue())
}

// Variable returns the variable with the given key, or nil if there is none.
func (s *State) Variable(key VariableKey) *Variable { return s.variables[key] }

// Variables returns a principal's variables in a namespace, sorted by name.
func (s *State) Variables(principal, space string) (out []*Variable) {
	for key, v := range s.variables {
		if key.Principal == principal && key.Space == space {
			out = append(out, v)
		}
	}
	slices.SortFunc(out, func(a, b *Variable) int { return keyOf(a).compare(keyOf(b)) })
	return out
}

// VariableBytes returns the size of each principal's variables.
func (s *State) VariableBytes() map[string]int64 {
	sizes := map[string]int64{}
	for principal, u := range s.usageByPrincipal {
		sizes[principal] = int64(u.bytes)
	}
	return sizes
}

// VariableGrowth returns the number of bytes that storing v would add.
func (s *State) VariableGrowth(v *Variable) int64 {
	return int64(sizeOf(v) - sizeOf(s.variables[keyOf(v)]))
}

func (s *State) sortedVariables() (out []*Variable) {
	for _, key := range slices.SortedFunc(maps.Keys(s.variables), VariableKey.compare) {
		out = append(out, s.variables[key])
	}
	return out
}

// DropVariables deletes all variables. Call it on a clone of the State whose owner does not need the variables.
// Otherwise the clone would keep outdated values in memory.
func (s *State) DropVariables() {
	s.variables, s.usageByPrincipal, s.variableBytes = map[VariableKey]*Variable{}, map[string]variableUsage{}, 0
}

// setVariable stores v under key, or deletes the variable if v is nil. It updates the usage totals.
func (s *State) setVariable(key VariableKey, v *Variable) {
	old, now := s.variables[key], s.usageByPrincipal[key.Principal]
	s.variableBytes += sizeOf(v) - sizeOf(old)
	now.bytes += sizeOf(v) - sizeOf(old)
	if old != nil {
		now.variables--
		delete(s.variables, key)
	}
	if v != nil {
		now.variables++
		s.variables[key] = v
	}
	if s.usageByPrincipal[key.Principal] = now; now.variables == 0 {
		delete(s.usageByPrincipal, key.Principal)
	}
}

// storeVariable stores a variable. It is idempotent, because a client that missed the response retries.
func (s *State) storeVariable(o *StoreVariable) error {
	v := o.GetVariable()
	key := keyOf(v)
	old := s.variables[key]
	switch {
	case v.GetName() == "":
		return missing("store variable", "variable.name")
	case len(v.GetVersion()) == 0:
		return missing("store variable", "variable.version")
	case bytes.Equal(old.GetVersion(), v.GetVersion()):
		return nil
	case old != nil && !bytes.Equal(old.GetVersion(), o.GetReplaces()):
		return fmt.Errorf("store variable %q: it %w", v.GetName(), ErrStale)
	}
	if err := s.checkVariableLimits(key, sizeOf(v)-sizeOf(old), v); err != nil {
		return fmt.Errorf("store variable %q: %w", v.GetName(), err)
	}
	s.setVariable(key, v)
	return nil
}

// checkVariableLimits returns an error if storing v would exceed a limit. The parameter more is the growth in bytes:
// the size of v minus the size of the variable that v replaces.
func (s *State) checkVariableLimits(key VariableKey, more int, v *Variable) error {
	now := s.usageByPrincipal[key.Principal]
	switch {
	case sizeOf(v) > MaxVariableSize:
		return fmt.Errorf("%w: it is %d bytes, over the limit of %d", ErrFull, sizeOf(v), MaxVariableSize)
	case s.variables[key] == nil && now.variables >= MaxVariables:
		return fmt.Errorf("%w: principal %q has %d variables already", ErrFull, key.Principal, now.variables)
	case more > 0 && now.bytes+more > MaxPrincipalBytes:
		return fmt.Errorf("%w: the variables of principal %q would total %d bytes, over the limit of %d", ErrFull, key.Principal, now.bytes+more, MaxPrincipalBytes)
	case more > 0 && s.variableBytes+more > MaxTotalBytes:
		return fmt.Errorf("%w: the variables of all principals would total %d bytes, over the limit of %d", ErrFull, s.variableBytes+more, MaxTotalBytes)
	}
	return nil
}

func (s *State) expungeVariable(o *ExpungeVariable) error {
	key := keyOf(o.GetVariable())
	if old := s.variables[key]; old == nil || !bytes.Equal(old.GetVersion(), o.GetVariable().GetVersion()) {
		return fmt.Errorf("expunge variable %q: it %w", key.Name, ErrStale)
	}
	s.setVariable(key, nil)
	return nil
}

package registry

import "testing"

// The log also contains the operations that Apply has rejected, and a restart applies it again. With other limits, a
// voter would accept or reject different operations, and so compute a different state than the release that wrote them.
func TestLimitsThatApplyEnforcesNeverChange(t *testing.T) {
	for name, limit := range map[string]struct{ got, released int }{
		"MaxTokens":            {MaxTokens, 1000},
		"MaxVariableSize":      {MaxVariableSize, 1 << 20},
		"MaxVariables":         {MaxVariables, 10_000},
		"MaxPrincipalBytes":    {MaxPrincipalBytes, 16 << 20},
		"MaxTotalBytes":        {MaxTotalBytes, 64 << 20},
		"MaxDepartedAgents":    {MaxDepartedAgents, 102_400},
		"MaxRemovedFrameworks": {MaxRemovedFrameworks, 10_000},
		"MaxRemovedMembers":    {MaxRemovedMembers, 100_000},
	} {
		if limit.got != limit.released {
			t.Errorf("%s is %d, but stored logs were applied with %d: a new limit needs a new kind of operation",
				name, limit.got, limit.released)
		}
	}
}

// Apply rejects an unknown kind and replay continues, so a kind that is removed would silently drop stored data.
func TestEveryReleasedOperationKindIsStillKnown(t *testing.T) {
	known := kinds().Fields()
	if known.Len() != NewestKind() {
		t.Errorf("the schema has %d kinds, but the newest is %d", known.Len(), NewestKind())
	}
	for i := range known.Len() {
		op := &Op{}
		op.ProtoReflect().Set(known.Get(i), op.ProtoReflect().NewField(known.Get(i)))
		if err := NewState().Apply(op); err != nil && err.Error() == NewState().Apply(&Op{}).Error() {
			t.Errorf("%s: %v", known.Get(i).Name(), err)
		}
	}
}

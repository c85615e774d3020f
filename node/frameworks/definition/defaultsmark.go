package definition

// DefaultsMark is a part of the stored entries that have definitions. It tells package migrate that 0.7.0 has not written
// them, in whose definitions some absent fields mean more access.
type DefaultsMark struct {
	SafeDefaults alwaysTrue `json:"safeDefaults" since:"8,optional"`
}

type alwaysTrue struct{}

func (alwaysTrue) MarshalJSON() ([]byte, error) { return []byte("true"), nil }

func (*alwaysTrue) UnmarshalJSON([]byte) error { return nil }

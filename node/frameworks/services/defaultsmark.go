package services

// defaultsMark is a part of every stored entry that has definitions. It tells package migrate that 0.7.0 has not written
// them, in whose definitions some absent fields mean more access.
type defaultsMark struct {
	SafeDefaults alwaysTrue `json:"safeDefaults" since:"8,optional"`
}

type alwaysTrue struct{}

func (alwaysTrue) MarshalJSON() ([]byte, error) { return []byte("true"), nil }

func (*alwaysTrue) UnmarshalJSON([]byte) error { return nil }

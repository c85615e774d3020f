package estimate

import "math"

// Kind identifies a resource whose usage is predicted.
type Kind int

const (
	CPU      Kind = iota // measured in CPUs
	Mem                  // measured in bytes
	NumKinds             // number of kinds
)

// Amounts holds one value per resource kind.
type Amounts [NumKinds]float64

// Sample is the usage of one task at one point in time.
type Sample struct {
	Task  string
	Used  Amounts // a NaN, infinite or negative value means "not measured"
	Limit Amounts // the task's allocation
}

func measured(v float64) bool { return v >= 0 && !math.IsInf(v, 1) }

// clamp limits v to the range [low, high]. If low is greater than high, it returns high.
func clamp(v, low, high float64) float64 {
	if !(v >= low) { // also true for NaN
		v = low
	}
	return min(v, high)
}

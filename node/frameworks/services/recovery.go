package services

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"time"

	"muster/node/frameworks/placement"
	"muster/offers/registry"
)

const recoveryKey = "recovery"

// recovery is the stored state of a disaster recovery.
type recovery struct {
	Held []HeldOperation `json:"held,omitempty"`
}

// Recover returns the writes that prepare a recovered state for its first leader. The operations in held belong to
// other stores, and are only listed.
func Recover(now time.Time, state *registry.State, held []HeldOperation) ([]*registry.Entry, error) {
	s, err := New([32]byte{}, state.Entries(Store), placement.Policy{})
	if err != nil {
		return nil, err
	}
	s.recovery = &recovery{Held: s.HeldOperations()}
	for _, h := range held {
		s.recovery.hold(h)
	}
	s.holdOperations()
	s.write(recoveryKey, s.recovery)
	writes, _, _ := s.Take()
	return writes, nil
}

func (s *Scheduler) loadRecovery(_ string, value []byte) error {
	return json.Unmarshal(value, &s.recovery)
}

func differenceID(kind, subject string) string {
	return fmt.Sprintf("%s-%.4x", kind, sha256.Sum256([]byte(subject)))
}

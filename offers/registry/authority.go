package registry

import (
	"fmt"

	"google.golang.org/protobuf/proto"
)

// Rotation returns the CA rotation in progress, or nil if there is none.
func (s *State) Rotation() *Rotation { return s.rotation }

// LastRotation returns the record of the rotation that installed the current CA, or nil if the cluster still uses its
// original CA.
func (s *State) LastRotation() *Succession { return s.succession }

// IssuingCA returns the certificate and key of the CA that currently issues certificates.
func (s *State) IssuingCA() (certificate, key []byte) {
	if s.rotation != nil && s.rotation.Issued != nil {
		return s.rotation.GetCaCertificate(), s.rotation.GetCaKey()
	}
	return s.cluster.GetCaCertificate(), s.cluster.GetCaKey()
}

func (s *State) beginRotation(o *BeginRotation) error {
	r := o.GetRotation()
	switch want := s.succession.GetNumber() + 1; {
	case s.cluster == nil:
		return fmt.Errorf("begin rotation: cluster: %w", ErrUnknown)
	case s.rotation != nil:
		return fmt.Errorf("begin rotation: a rotation to CA %d %w and is still in progress",
			s.rotation.GetNumber(), ErrExists)
	case r.GetNumber() != want:
		return fmt.Errorf("begin rotation: %w: rotation.number is %d, want %d", ErrInvalid, r.GetNumber(), want)
	case len(r.GetCaCertificate()) == 0:
		return missing("begin rotation", "rotation.ca_certificate")
	case len(r.GetCaKey()) == 0:
		return missing("begin rotation", "rotation.ca_key")
	case len(r.GetHandover()) == 0:
		return missing("begin rotation", "rotation.handover")
	case r.Issued != nil:
		return fmt.Errorf("begin rotation: %w: rotation.issued is set", ErrInvalid)
	case r.GetOverlap() < 0:
		return fmt.Errorf("begin rotation: %w: rotation.overlap is negative", ErrInvalid)
	}
	s.rotation = r
	return nil
}

// rotationTo returns the CA rotation in progress, provided that the rotation's new CA has the given number. Otherwise
// it returns an error, because the operation being applied belongs to a different rotation.
func (s *State) rotationTo(op string, number uint64) (*Rotation, error) {
	if s.rotation == nil || s.rotation.GetNumber() != number {
		return nil, fmt.Errorf("%s: rotation to CA %d: %w", op, number, ErrUnknown)
	}
	return s.rotation, nil
}

func (s *State) issueAnew(o *IssueAnew) error {
	r, err := s.rotationTo("issue anew", o.GetNumber())
	switch {
	case err != nil:
		return err
	case r.Issued != nil:
		return fmt.Errorf("start issuing with CA %d: this rotation step %w", o.GetNumber(), ErrExists)
	case s.recovery != nil && len(o.GetMandate()) == 0:
		return missing("issue anew", "mandate")
	}
	next := proto.CloneOf(r)
	next.Issued = new(o.GetTime())
	s.rotation = next
	if s.recovery != nil {
		recovery := proto.CloneOf(s.recovery)
		recovery.Mandate = o.Mandate
		s.recovery = recovery
	}
	return nil
}

func (s *State) shortenOverlap(o *ShortenOverlap) error {
	r, err := s.rotationTo("shorten overlap", o.GetNumber())
	switch {
	case err != nil:
		return err
	case o.GetOverlap() < 0 || o.GetOverlap() > r.GetOverlap():
		return fmt.Errorf("shorten overlap: %w: overlap is not between 0 and %d", ErrInvalid, r.GetOverlap())
	}
	next := proto.CloneOf(r)
	next.Overlap = new(o.GetOverlap())
	s.rotation = next
	return nil
}

func (s *State) retireAuthority(o *RetireAuthority) error {
	r, err := s.rotationTo("retire authority", o.GetNumber())
	switch {
	case err != nil:
		return err
	case r.Issued == nil:
		return fmt.Errorf("retire CA: %w: CA %d is not issuing certificates yet", ErrInvalid, o.GetNumber())
	case len(o.GetRetirement()) == 0:
		return missing("retire authority", "retirement")
	}
	cluster := proto.CloneOf(s.cluster)
	cluster.CaCertificate, cluster.CaKey = r.GetCaCertificate(), r.GetCaKey()
	s.cluster, s.rotation = cluster, nil
	s.succession = &Succession{Number: r.Number, Handover: r.GetHandover(), Retirement: o.GetRetirement(), Time: o.Time}
	return nil
}

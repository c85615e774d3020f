package registry

import (
	"testing"

	"google.golang.org/protobuf/proto"
)

func rotate(number uint64, change func(*Rotation)) *Op {
	r := &Rotation{
		Number: &number, CaCertificate: []byte{byte(number), 1}, CaKey: []byte{byte(number), 2}, Handover: []byte{byte(number), 3},
		Began: proto.Int64(100), Overlap: proto.Int64(50),
	}
	if change != nil {
		change(r)
	}
	return &Op{Op: &Op_BeginRotation{&BeginRotation{Rotation: r}}}
}

func issue(number uint64, mandate string) *Op {
	o := &IssueAnew{Number: &number, Time: proto.Int64(200)}
	if mandate != "" {
		o.Mandate = []byte(mandate)
	}
	return &Op{Op: &Op_IssueAnew{o}}
}

func shorten(number uint64, overlap int64) *Op {
	return &Op{Op: &Op_ShortenOverlap{&ShortenOverlap{Number: &number, Overlap: &overlap}}}
}

func retire(number uint64, doc string) *Op {
	return &Op{Op: &Op_RetireAuthority{&RetireAuthority{Number: &number, Retirement: []byte(doc), Time: proto.Int64(300)}}}
}

func TestCARotationStepsApplyInOrder(t *testing.T) {
	begin := initCluster("c")
	recovered := &Op{Op: &Op_Recovery{&Recovery{Epoch: proto.Uint64(1), Mandate: []byte("m")}}}
	testApply(t, []applyTest{
		{"a rotation begins", []*Op{begin}, rotate(1, nil), nil},
		{"a rotation requires a cluster", nil, rotate(1, nil), ErrUnknown},
		{"only one rotation at a time", []*Op{begin, rotate(1, nil)}, rotate(1, nil), ErrExists},
		{"in order", []*Op{begin}, rotate(2, nil), ErrInvalid},
		{"a rotation requires a certificate",
			[]*Op{begin}, rotate(1, func(r *Rotation) { r.CaCertificate = nil }), ErrInvalid},
		{"a rotation requires a key", []*Op{begin}, rotate(1, func(r *Rotation) { r.CaKey = nil }), ErrInvalid},
		{"a rotation requires a handover", []*Op{begin}, rotate(1, func(r *Rotation) { r.Handover = nil }), ErrInvalid},
		{"not half-way", []*Op{begin}, rotate(1, func(r *Rotation) { r.Issued = proto.Int64(1) }), ErrInvalid},
		{"the overlap must not be negative", []*Op{begin}, rotate(1, func(r *Rotation) { r.Overlap = proto.Int64(-1) }), ErrInvalid},
		{"the new CA starts issuing", []*Op{begin, rotate(1, nil)}, issue(1, ""), nil},
		{"issuing requires a rotation", []*Op{begin}, issue(1, ""), ErrUnknown},
		{"nor another", []*Op{begin, rotate(1, nil)}, issue(2, ""), ErrUnknown},
		{"a new leader cannot repeat the step", []*Op{begin, rotate(1, nil), issue(1, "")}, issue(1, ""), ErrExists},
		{"a recovered cluster requires a new mandate",
			[]*Op{begin, recovered, rotate(1, nil)}, issue(1, ""), ErrInvalid},
		{"a recovered cluster gets a new mandate", []*Op{begin, recovered, rotate(1, nil)}, issue(1, "n"), nil},
		{"the overlap is shortened", []*Op{begin, rotate(1, nil)}, shorten(1, 0), nil},
		{"the overlap cannot be extended", []*Op{begin, rotate(1, nil)}, shorten(1, 51), ErrInvalid},
		{"the old CA is retired", []*Op{begin, rotate(1, nil), issue(1, "")}, retire(1, "r"), nil},
		{"retiring requires the new CA to be issuing", []*Op{begin, rotate(1, nil)}, retire(1, "r"), ErrInvalid},
		{"retiring requires the new CA's signed retirement",
			[]*Op{begin, rotate(1, nil), issue(1, "")}, retire(1, ""), ErrInvalid},
		{"once", []*Op{begin, rotate(1, nil), issue(1, ""), retire(1, "r")}, retire(1, "r"), ErrUnknown},
		{"another rotation can follow", []*Op{begin, rotate(1, nil), issue(1, ""), retire(1, "r")}, rotate(2, nil), nil},
		{"the next rotation needs the next number",
			[]*Op{begin, rotate(1, nil), issue(1, ""), retire(1, "r")}, rotate(1, nil), ErrInvalid},
	})
}

// The test checks the issuing CA after each step of a rotation, with a snapshot and restore in between.
func TestIssuingCAAtEachRotationStep(t *testing.T) {
	s := NewState()
	founding := initCluster("c")
	founding.GetInitCluster().CaCertificate, founding.GetInitCluster().CaKey = []byte{0, 1}, []byte{0, 2}
	recovered := &Op{Op: &Op_Recovery{&Recovery{Epoch: proto.Uint64(1), Mandate: []byte("m")}}}
	for i, step := range []struct {
		op      *Op
		issuing byte
		mandate string
	}{{founding, 0, ""}, {recovered, 0, "m"}, {rotate(1, nil), 0, "m"}, {issue(1, "n"), 1, "n"}, {retire(1, "r"), 1, "n"}} {
		if err := s.Apply(step.op); err != nil {
			t.Fatal(err)
		}
		b, err := s.Encode()
		if err != nil {
			t.Fatal(err)
		}
		if s, err = Decode(b); err != nil {
			t.Fatal(err)
		}
		if c, k := s.IssuingCA(); c[0] != step.issuing || k[0] != step.issuing || string(s.Recovery().GetMandate()) != step.mandate {
			t.Errorf("rotation step %d: unexpected issuing certificate %v, key %v or mandate %q",
				i, c, k, s.Recovery().GetMandate())
		}
	}
	if got := s.Cluster(); got.GetClusterId() == "" || got.GetCaKey()[0] != 1 || string(s.LastRotation().GetRetirement()) != "r" || s.Rotation() != nil {
		t.Errorf("unexpected state after the CA rotation: cluster %v, succession %v, rotation %v",
			got, s.LastRotation(), s.Rotation())
	}
}

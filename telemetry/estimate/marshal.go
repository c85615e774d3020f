package estimate

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
)

// These are the format versions of the stored state of Node and Learned. To change a format, append fields to the end
// of the record and increment the version. This keeps stored state readable after an upgrade.
const (
	nodeVersion    = 1
	learnedVersion = 2 // version 1 offsets apply to a different formula
)

// ErrState is wrapped by the errors returned for state that cannot be stored or decoded.
var ErrState = errors.New("invalid estimator state")

// maxTasks and maxID limit the number of tasks and the length of a task ID in stored state.
const maxTasks, maxID = 1 << 16, 1 << 12

// MarshalBinary encodes the node's usage history.
func (n *Node) MarshalBinary() ([]byte, error) {
	w := writer{'N', nodeVersion}
	w.uint(uint64(n.cfg.Step))
	w.uint(uint64(n.step))
	w.uint(uint64(n.epoch))
	w.bool(n.started)
	w.uint(uint64(len(n.tasks)))
	for _, t := range n.tasks {
		if len(t.id) > maxID {
			return nil, fmt.Errorf("%w: task %.40q…: its ID has %d bytes, at most %d can be stored", ErrState, t.id, len(t.id), maxID)
		}
		w.uint(uint64(len(t.id)))
		w = append(w, t.id...)
		w.uint(uint64(t.firstStep))
		for k := range t.kinds {
			t.kinds[k].write(&w)
		}
	}
	return w, nil
}

// UnmarshalBinary decodes the output of MarshalBinary. Both the receiver and the encoded node must have the same
// Config.Step. On error, the receiver is unchanged.
func (n *Node) UnmarshalBinary(text []byte) error {
	r := reader{rest: text}
	r.header('N', nodeVersion)
	if step := r.uint(); r.err == nil && step != uint64(n.cfg.Step) {
		return fmt.Errorf("%w: the stored step length is %d ns, but the configured one is %v",
			ErrState, step, n.cfg.Step)
	}
	next := &Node{cfg: n.cfg, step: int64(r.uint()), epoch: int64(r.uint()), started: r.bool()}
	for range r.count(maxTasks) {
		t := n.newTask(string(r.bytes(r.count(maxID))))
		t.firstStep = int64(r.uint())
		for k := range t.kinds {
			t.kinds[k].read(&r)
		}
		next.tasks = append(next.tasks, t)
	}
	if !slices.IsSortedFunc(next.tasks, func(a, b *task) int { return strings.Compare(a.id, b.id) }) {
		r.fail("its tasks are not sorted")
	}
	if r.err == nil {
		*n = *next
	}
	return r.err
}

func (u *usage) write(w *writer) {
	w.float(u.limit)
	w.uint(uint64(u.age))
	w.uint(uint64(u.unmeasured))
	w.float(u.sum)
	w.uint(uint64(u.count))
	w.float(u.now)
	w.uint(uint64(u.past.len()))
	for lag := u.past.len() - 1; lag >= 0; lag-- {
		w.float32(float32(u.past.at(lag)))
	}
	w.uint(uint64(u.week.steps))
	w.uint(uint64(len(u.week.ring)))
	for lag := len(u.week.ring) - 1; lag >= 0; lag-- {
		w.float32(float32(u.week.at(lag)))
	}
}

func (u *usage) read(r *reader) {
	u.limit = r.float()
	u.age, u.unmeasured = int(r.uint()), int(r.uint())
	u.sum, u.count, u.now = r.float(), int(r.uint()), r.float()
	if u.age < 0 || u.unmeasured < 0 || u.count < 0 {
		r.fail("it contains a negative count")
	}
	for range r.count(u.past.size) {
		u.past.push(float64(r.float32()))
	}
	steps := r.uint()
	for range r.count(u.week.size) {
		u.week.append(r.float32())
	}
	if steps > stepsPerPeak || steps > 0 && len(u.week.ring) == 0 {
		r.fail("a value covers too many steps")
	}
	u.week.steps = int(steps)
	if seen := u.past.len() > 0; seen != (len(u.week.ring) > 0) || u.age > 0 && !seen {
		r.fail("it contains a task with no measurements")
	}
}

// MarshalBinary encodes the learned offsets. Predictions whose outcome is not yet known are omitted.
func (l *Learned) MarshalBinary() ([]byte, error) {
	w := writer{'L', learnedVersion}
	w.uint(uint64(l.peers.Nodes))
	for k, c := range l.kinds {
		w.float(c.offset)
		w.float(l.peers.Sum[k])
	}
	return w, nil
}

// UnmarshalBinary decodes the output of MarshalBinary. On error, the estimator is unchanged.
func (l *Learned) UnmarshalBinary(text []byte) error {
	r := reader{rest: text}
	r.header('L', learnedVersion)
	next := *l
	peers := MarginOffsets{Nodes: int(r.uint())}
	for k := range next.kinds {
		next.kinds[k] = correction{offset: clampOffset(r.float())}
		peers.Sum[k] = r.float()
	}
	if r.err == nil {
		next.SetPeerOffsets(peers)
		*l = next
	}
	return r.err
}

type writer []byte

func (w *writer) uint(v uint64)     { *w = binary.AppendUvarint(*w, v) }
func (w *writer) float(v float64)   { *w = binary.LittleEndian.AppendUint64(*w, math.Float64bits(v)) }
func (w *writer) float32(v float32) { *w = binary.LittleEndian.AppendUint32(*w, math.Float32bits(v)) }
func (w *writer) bool(v bool) {
	n := byte(0)
	if v {
		n = 1
	}
	*w = append(*w, n)
}

// reader decodes stored state. After the first error, which it retains, all reads return zero values.
type reader struct {
	rest []byte
	err  error
}

func (r *reader) fail(why string) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: %s", ErrState, why)
	}
	r.rest = nil
}

func (r *reader) header(of, version byte) {
	h := r.bytes(2)
	switch {
	case r.err != nil:
	case h[0] != of:
		r.fail("it has an unrecognized format")
	case h[1] < version:
		r.fail(fmt.Sprintf("version %d is incompatible", h[1]))
	case h[1] > version:
		r.fail(fmt.Sprintf("unknown version %d", h[1]))
	}
}

func (r *reader) bytes(n int) []byte {
	if n > len(r.rest) {
		r.fail("it is truncated")
	}
	if r.err != nil {
		return nil
	}
	out := r.rest[:n]
	r.rest = r.rest[n:]
	return out
}

func (r *reader) uint() uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 {
		r.fail("it is truncated")
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

// count reads the length of a list. It fails if the length exceeds the given maximum. It also fails if the length
// exceeds the number of remaining bytes, because every element takes at least one byte.
func (r *reader) count(most int) int {
	n := r.uint()
	if n > uint64(most) || n > uint64(len(r.rest)) {
		r.fail("it exceeds a size limit")
		return 0
	}
	return int(n)
}

// float reads a float64. It returns 0 for NaN and infinities.
func (r *reader) float() float64 {
	b := r.bytes(8)
	if b == nil {
		return 0
	}
	return finite(math.Float64frombits(binary.LittleEndian.Uint64(b)))
}

func (r *reader) float32() float32 {
	b := r.bytes(4)
	if b == nil {
		return 0
	}
	return float32(finite(float64(math.Float32frombits(binary.LittleEndian.Uint32(b)))))
}

func finite(v float64) float64 {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return 0
	}
	return v
}

func (r *reader) bool() bool {
	b := r.bytes(1)
	return b != nil && b[0] == 1
}

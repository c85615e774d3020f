package check

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"muster/deploy/faults/history"
	"muster/deploy/faults/schedule"
)

// checkTimeout is the timeout for the linearizability check of one key.
const checkTimeout = time.Minute

// key is the model's state for one key: its current value and its value in the snapshot.
type key struct{ value, saved int64 }

// saving and restoring are the operations that save and restore a snapshot. They affect all keys.
type (
	saving    struct{}
	restoring struct{}
)

// register is the linearizability model of one key. The key holds the last written value, until restoring a snapshot
// resets it.
var register = porcupine.Model{
	Init: func() any { return key{} },
	Step: func(state, input, _ any) (bool, any) {
		k := state.(key)
		switch op := input.(type) {
		case saving:
			k.saved = k.value
		case restoring:
			k.value = k.saved
		case history.Op:
			if !op.Write {
				return op.Value == k.value, k
			}
			k.value = op.Value
		}
		return true, k
	},
	DescribeOperation: func(input, _ any) string { return fmt.Sprintf("%+v", input) },
}

// Registry checks invariant I4: the operations on each key of the replicated state are linearizable.
//
// A node serves reads from its replica, which is at least as new as the last write that the node acknowledged. The
// check therefore treats a read as starting when that write was requested. A read that is marked Fresh starts when it
// was sent.
//
// A write with an unknown outcome may take effect at any later time, or never. Such a write is omitted if its value was
// never read, because it cannot affect the result and would double the search space.
//
// A restore may lose writes made after the snapshot, but no earlier ones.
func Registry(records []history.Record) (out []Violation) {
	type value struct {
		key   string
		value int64
	}
	seen := map[value]time.Duration{} // time at which each value was first known to have been written
	for _, r := range records {
		if op := r.Op; op != nil && op.Err == "" {
			if v := (value{op.Key, op.Value}); seen[v] == 0 {
				seen[v] = r.At
			}
		}
	}
	keys := map[string][]porcupine.Operation{}
	type place struct {
		key  string
		node int
	}
	answered := map[place][]written{}
	restores := restoresOf(records)
	for _, r := range records { // records are sorted by response time
		op := r.Op
		if op == nil || op.No || op.Err != "" && !(op.Write && seen[value{op.Key, op.Value}] > 0) {
			continue
		}
		at, call, end := place{op.Key, op.Node}, op.Call, r.At
		switch {
		case op.Write && op.Err != "":
			end = math.MaxInt64
		case op.Write:
			answered[at] = append(answered[at], written{op.Call, r.At})
		case !op.Fresh:
			back, own := lastBack(restores, op.Call), lastWritten(answered[at], op.Call)
			if own > back && (op.Value == 0 || seen[value{op.Key, op.Value}] < own) {
				out = append(out, Violation{"I4", fmt.Sprintf("%s: at %v, node %d read %d, which is older than a value it returned earlier", op.Key, r.At, op.Node, op.Value)})
			}
			call = min(max(back, own)+1, op.Call)
		}
		keys[op.Key] = append(keys[op.Key], porcupine.Operation{ClientId: op.Node, Input: *op, Call: int64(call), Return: int64(end)})
	}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		keys[key] = append(keys[key], restores...)
		switch porcupine.CheckOperationsTimeout(register, keys[key], checkTimeout) {
		case porcupine.Illegal:
			out = append(out, Violation{"I4", fmt.Sprintf("%s: its %d operations are not linearizable: %s", key, len(keys[key]), describe(keys[key]))})
		case porcupine.Unknown:
			out = append(out, Violation{"I4", fmt.Sprintf("%s: the linearizability check of its %d operations timed out after %v", key, len(keys[key]), checkTimeout)})
		}
	}
	return out
}

// written holds the request and response times of an acknowledged write.
type written struct{ asked, answered time.Duration }

// lastWritten considers the writes that were acknowledged by the given time, and returns the time at which the latest
// of them was requested.
func lastWritten(all []written, by time.Duration) (asked time.Duration) {
	for _, w := range all {
		if w.answered <= by {
			asked = max(asked, w.asked)
		}
	}
	return asked
}

// lastBack returns when the last snapshot restore before the given time completed. No node can have state from before
// that restore.
func lastBack(restores []porcupine.Operation, by time.Duration) (at time.Duration) {
	for _, r := range restores {
		if _, is := r.Input.(restoring); is && time.Duration(r.Return) <= by {
			at = max(at, time.Duration(r.Return))
		}
	}
	return at
}

// restoresOf returns the operations in a history that save or restore a snapshot. These operations affect every key.
func restoresOf(records []history.Record) (ops []porcupine.Operation) {
	var lost time.Duration
	for _, r := range records {
		switch {
		case !isRestore(r):
		case !r.Fault.Over:
			lost = r.At
		case r.Fault.Restored != nil:
			saved := r.Fault.Restored
			ops = append(ops,
				porcupine.Operation{Input: saving{}, Call: int64(saved.From), Return: int64(min(saved.To, lost))},
				porcupine.Operation{Input: restoring{}, Call: int64(lost), Return: int64(saved.Back)})
		}
	}
	return ops
}

func isRestore(r history.Record) bool {
	return r.Fault != nil && r.Fault.Kind == string(schedule.Restore)
}

func describe(ops []porcupine.Operation) (text string) {
	for _, op := range ops {
		o, asked := op.Input.(history.Op)
		if !asked {
			text += fmt.Sprintf("\n\t%T between %v and %v", op.Input, time.Duration(op.Call), time.Duration(op.Return))
			continue
		}
		verb := "read"
		if o.Write {
			verb = "write"
		}
		text += fmt.Sprintf("\n\tnode %d %s %d, requested at %v, returned at %v %s", o.Node, verb, o.Value, o.Call, time.Duration(op.Return), o.Err)
	}
	return text
}

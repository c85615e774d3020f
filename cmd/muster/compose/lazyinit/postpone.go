//go:build gc && !go1.27

package lazyinit

import "unsafe"

// initTask is a package's initialization record. The addresses of its functions follow it in memory.
// Go: src/runtime/proc.go, initTask and doInit1.
type initTask struct{ state, functions uint32 }

// Values of initTask.state.
const (
	uninitialized = 0
	initialized   = 2
)

//go:linkname jsonschema github.com/santhosh-tekuri/jsonschema/v6..inittask
var jsonschema initTask

//go:linkname reference github.com/distribution/reference..inittask
var reference initTask

func init() {
	jsonschema.postpone()
	reference.postpone()
}

// postpone makes the runtime skip the package's initialization, and leaves it to Run.
func (t *initTask) postpone() {
	if t.state != uninitialized {
		return
	}
	t.state = initialized
	for i := range uintptr(t.functions) {
		entry := unsafe.Add(unsafe.Pointer(t), unsafe.Sizeof(*t)+i*unsafe.Sizeof(i))
		postponed = append(postponed, *(*func())(unsafe.Pointer(&entry))) // a func value points to its code's address
	}
}

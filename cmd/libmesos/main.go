package main

/*
// C23, under the name that the cross compilers of Debian 12 also accept.
#cgo CFLAGS: -std=gnu2x
#include <stdint.h>
#include <stdlib.h>
*/
import "C"

import (
	"runtime/cgo"
	"time"
	"unsafe"

	"muster/cmd/libmesos/driver"
)

// libmesosNew creates the Go object for a Java class from the fields of the Java object.
//
//export libmesosNew
func libmesosNew(class *C.char, fields unsafe.Pointer, size C.size_t) C.uintptr_t {
	return C.uintptr_t(cgo.NewHandle(driver.New(C.GoString(class), driver.Parse(C.GoBytes(fields, C.int(size))))))
}

// libmesosCall runs the named native method and returns the driver's status.
//
//export libmesosCall
func libmesosCall(object C.uintptr_t, method *C.char, parameters unsafe.Pointer, size C.size_t) C.int32_t {
	o := cgo.Handle(object).Value().(driver.Object)
	return C.int32_t(o.Call(C.GoString(method), driver.Parse(C.GoBytes(parameters, C.int(size)))))
}

// libmesosDelete closes an object whose Java counterpart has been finalized.
//
//export libmesosDelete
func libmesosDelete(object C.uintptr_t) {
	h := cgo.Handle(object)
	h.Value().(interface{ Close() }).Close()
	h.Delete()
}

// libmesosEnter returns a handle to an object's callback queue for the thread that will run the callbacks. It returns 0
// if the object already has such a thread.
//
//export libmesosEnter
func libmesosEnter(object C.uintptr_t) C.uintptr_t {
	callbacks := cgo.Handle(object).Value().(driver.Object).Callbacks()
	if !callbacks.Enter() {
		return 0
	}
	return C.uintptr_t(cgo.NewHandle(callbacks))
}

// libmesosNext waits for the next callback to Java. threw is true if the previous callback threw an exception. The
// result is the encoded callback, which the caller must free, or NULL when there are no more callbacks.
//
//export libmesosNext
func libmesosNext(callbacks C.uintptr_t, threw C.int, size *C.size_t) *C.char {
	b := cgo.Handle(callbacks).Value().(*driver.Callbacks).Next(threw != 0)
	if b == nil {
		return nil
	}
	return block(b, size)
}

// block copies b to C memory, which the caller must free.
func block(b []byte, size *C.size_t) *C.char {
	*size = C.size_t(len(b))
	return (*C.char)(C.CBytes(b))
}

// libmesosLeave releases the handle that libmesosEnter returned.
//
//export libmesosLeave
func libmesosLeave(callbacks C.uintptr_t) { cgo.Handle(callbacks).Delete() }

// libmesosState creates the variable store behind a Java State object, from the parameters of the object's initialize
// method.
//
//export libmesosState
func libmesosState(class *C.char, parameters unsafe.Pointer, size C.size_t) C.uintptr_t {
	return C.uintptr_t(cgo.NewHandle(driver.NewState(C.GoString(class), driver.Parse(C.GoBytes(parameters, C.int(size))))))
}

// libmesosAsk starts an asynchronous operation on a variable store, such as fetching or storing a variable. It returns
// a handle to the pending result, which the caller must release with libmesosForget.
//
//export libmesosAsk
func libmesosAsk(state C.uintptr_t, method *C.char, parameters unsafe.Pointer, size C.size_t) C.uintptr_t {
	s := cgo.Handle(state).Value().(*driver.State)
	return C.uintptr_t(cgo.NewHandle(s.Ask(C.GoString(method), driver.Parse(C.GoBytes(parameters, C.int(size))))))
}

// libmesosAnswer waits for the result of an operation that libmesosAsk has started. wait is the timeout in nanoseconds,
// or negative for no timeout. It returns the encoded result, which the caller must free, or NULL on timeout.
//
//export libmesosAnswer
func libmesosAnswer(answer C.uintptr_t, wait C.int64_t, size *C.size_t) *C.char {
	b := cgo.Handle(answer).Value().(*driver.Answer).Wait(time.Duration(wait))
	if b == nil {
		return nil
	}
	return block(b, size)
}

// libmesosCancel cancels an operation that libmesosAsk has started. It returns false if the operation had already
// finished.
//
//export libmesosCancel
func libmesosCancel(answer C.uintptr_t) bool {
	return cgo.Handle(answer).Value().(*driver.Answer).Cancel()
}

//export libmesosCancelled
func libmesosCancelled(answer C.uintptr_t) bool {
	return cgo.Handle(answer).Value().(*driver.Answer).Cancelled()
}

//export libmesosForget
func libmesosForget(answer C.uintptr_t) { cgo.Handle(answer).Delete() }

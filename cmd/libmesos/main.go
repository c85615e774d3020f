package main

/*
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

// libmesosNew makes the object of a Java class, given the fields of its Java half.
//
//export libmesosNew
func libmesosNew(class *C.char, fields unsafe.Pointer, size C.size_t) C.uintptr_t {
	return C.uintptr_t(cgo.NewHandle(driver.New(C.GoString(class), driver.Parse(C.GoBytes(fields, C.int(size))))))
}

// libmesosCall does what a native method is named for, and returns the driver's status.
//
//export libmesosCall
func libmesosCall(object C.uintptr_t, method *C.char, parameters unsafe.Pointer, size C.size_t) C.int32_t {
	o := cgo.Handle(object).Value().(driver.Object)
	return C.int32_t(o.Call(C.GoString(method), driver.Parse(C.GoBytes(parameters, C.int(size)))))
}

// libmesosDelete ends an object whose Java half is no more.
//
//export libmesosDelete
func libmesosDelete(object C.uintptr_t) {
	h := cgo.Handle(object)
	h.Value().(interface{ Close() }).Close()
	h.Delete()
}

// libmesosEnter returns the callbacks of an object for the one thread that makes them, 0 if it
// has one, or needs none yet.
//
//export libmesosEnter
func libmesosEnter(object C.uintptr_t) C.uintptr_t {
	callbacks := cgo.Handle(object).Value().(driver.Object).Callbacks()
	if !callbacks.Enter() {
		return 0
	}
	return C.uintptr_t(cgo.NewHandle(callbacks))
}

// libmesosNext waits for the next callback. It is told whether the last threw an exception, and
// returns a block that the caller frees, NULL when there are no more.
//
//export libmesosNext
func libmesosNext(callbacks C.uintptr_t, threw C.int, size *C.size_t) *C.char {
	b := cgo.Handle(callbacks).Value().(*driver.Callbacks).Next(threw != 0)
	if b == nil {
		return nil
	}
	return block(b, size)
}

// block is a copy that the caller frees.
func block(b []byte, size *C.size_t) *C.char {
	*size = C.size_t(len(b))
	return (*C.char)(C.CBytes(b))
}

// libmesosLeave ends the thread's use of the callbacks.
//
//export libmesosLeave
func libmesosLeave(callbacks C.uintptr_t) { cgo.Handle(callbacks).Delete() }

// libmesosState makes the state of a class, given the parameters of its initialize.
//
//export libmesosState
func libmesosState(class *C.char, parameters unsafe.Pointer, size C.size_t) C.uintptr_t {
	return C.uintptr_t(cgo.NewHandle(driver.NewState(C.GoString(class), driver.Parse(C.GoBytes(parameters, C.int(size))))))
}

// libmesosAsk has a state do what a native method is named for. libmesosForget ends the use of what it returns.
//
//export libmesosAsk
func libmesosAsk(state C.uintptr_t, method *C.char, parameters unsafe.Pointer, size C.size_t) C.uintptr_t {
	s := cgo.Handle(state).Value().(*driver.State)
	return C.uintptr_t(cgo.NewHandle(s.Ask(C.GoString(method), driver.Parse(C.GoBytes(parameters, C.int(size))))))
}

// libmesosAnswer waits so many nanoseconds, for ever if negative, and returns a block that the caller
// frees, NULL if the answer is not there.
//
//export libmesosAnswer
func libmesosAnswer(answer C.uintptr_t, wait C.int64_t, size *C.size_t) *C.char {
	b := cgo.Handle(answer).Value().(*driver.Answer).Wait(time.Duration(wait))
	if b == nil {
		return nil
	}
	return block(b, size)
}

// libmesosCancel cancels an operation of a state. It returns false if the operation had already finished.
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

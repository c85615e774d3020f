package isolatetest

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"testing/synctest"

	"muster/isolate"
)

func TestStartTwiceRunsOnce(t *testing.T) {
	d := NewDriver(nil)
	first, err := d.Start(t.Context(), isolate.Spec{ID: "a"})
	if err != nil {
		t.Fatal(err)
	}
	second, err := d.Start(t.Context(), isolate.Spec{ID: "a"})
	if err != nil || second.PID != first.PID || d.StartCount("a") != 2 {
		t.Fatalf("second Start() = %v, %v with %d recorded starts, want the same PID and 2 starts",
			second, err, d.StartCount("a"))
	}
}

func TestWaitReturnsTheScriptedExitUntilDestroy(t *testing.T) {
	d := NewDriver(func(isolate.Spec) Behavior { return Behavior{Exit: &isolate.Exit{Code: 3}} })
	if _, err := d.Start(t.Context(), isolate.Spec{ID: "a"}); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if exit, err := d.Wait(t.Context(), "a"); err != nil || exit.Code != 3 || exit.At.IsZero() {
			t.Fatalf("exit %+v, %v", exit, err)
		}
	}
	if err := d.Destroy(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	if _, err := d.Wait(t.Context(), "a"); !errors.Is(err, isolate.ErrUnknownContainer) {
		t.Fatalf("Wait after Destroy: got %v, want ErrUnknownContainer", err)
	}
	if !d.Destroyed("a") {
		t.Fatal("destroy was not recorded")
	}
}

func TestSignalsTerminateLikeTheKernel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := NewDriver(func(isolate.Spec) Behavior { return Behavior{IgnoreTerm: true} })
		if _, err := d.Start(t.Context(), isolate.Spec{ID: "a"}); err != nil {
			t.Fatal(err)
		}
		if err := d.Signal("a", int(syscall.SIGTERM), true); err != nil {
			t.Fatal(err)
		}
		if got := d.Running(); len(got) != 1 {
			t.Fatalf("containers after an ignored SIGTERM = %v, want one", got)
		}
		go func() {
			if err := d.Signal("a", int(syscall.SIGKILL), true); err != nil {
				t.Error(err)
			}
		}()
		if err := d.Await(t.Context(), func() bool { return len(d.Running()) == 0 }); err != nil {
			t.Fatal(err)
		}
		if exit, err := d.Wait(context.Background(), "a"); err != nil || exit.Signal != int(syscall.SIGKILL) {
			t.Fatalf("exit %+v, %v", exit, err)
		}
	})
}

func TestNestedContainersExitWithParent(t *testing.T) {
	d := NewDriver(nil)
	for _, spec := range []isolate.Spec{{ID: "a"}, {ID: "b", Parent: "a"}, {ID: "c", Parent: "b"}} {
		if _, err := d.Start(t.Context(), spec); err != nil {
			t.Fatal(err)
		}
	}
	if err := d.Exit("a", isolate.Exit{Code: 1}); err != nil {
		t.Fatal(err)
	}
	for _, id := range []isolate.ID{"b", "c"} {
		if exit, err := d.Wait(t.Context(), id); err != nil || exit.Signal != int(syscall.SIGKILL) {
			t.Errorf("%s: %+v, %v", id, exit, err)
		}
	}
	if _, err := d.Start(t.Context(), isolate.Spec{ID: "d", Parent: "a"}); !errors.Is(err, isolate.ErrStart) {
		t.Errorf("nesting in an exited container: got %v, want ErrStart", err)
	}
}

func TestNeedRootPassesWhereContainersWork(t *testing.T) {
	NeedRoot(t)
}

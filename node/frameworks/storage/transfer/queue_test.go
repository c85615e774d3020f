package transfer

import "testing"

func TestQueueAdmitsUpToItsLimitInOrderOfArrival(t *testing.T) {
	w := New(Config{})
	admitted, exits := make([]Signal, 5), make([]func(), 5)
	for n := range admitted {
		admitted[n], exits[n] = w.joinQueue(passQueue{"agent", 2})
	}
	expect := func(want string) {
		t.Helper()
		got := ""
		for n, s := range admitted {
			if s.poll() {
				got += string(rune('0' + n))
			}
		}
		if got != want {
			t.Errorf("the members %s have been admitted, want %s", got, want)
		}
	}

	expect("01")
	exits[2]() // it stops waiting
	expect("01")
	exits[1]()
	expect("013")
	exits[0]()
	expect("0134")
	exits[3]()
	exits[4]()
	if len(w.queues) > 0 {
		t.Error("the empty queue is not deleted")
	}
}

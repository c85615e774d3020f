package jobs

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func dependent(id string, parents ...string) string {
	return jobJSON(id, ` / "dependencies":[{"id":"`+strings.Join(parents, `"},{"id":"`)+`"}]`)
}

func TestJobRunsAfterAllItsDependencies(t *testing.T) {
	w := newWorld(t, jobJSON("a", ""), jobJSON("b", ""), dependent("c", "a", "b"))
	w.start("a")
	w.end("a", finished)
	w.start("b")
	w.end("b", failed)
	w.expect("c", counts{})
	w.start("b")
	w.end("b", finished)
	w.expect("c", counts{runs: 1, tasks: 1})
	w.end("c", finished)
	w.start("a")
	w.end("a", finished) // b has not run since c's last run, so c does not start
	w.expect("c", counts{succeeded: 1})
}

func TestInvalidDependenciesAreRejected(t *testing.T) {
	w := newWorld(t, jobJSON("a", ""), dependent("b", "a"), dependent("c", "b"))
	for _, text := range []string{dependent("a", "unknown"), dependent("a", "a"), dependent("a", "c")} {
		j, _ := w.parse(text)
		expectInvalid(t, w.s.Replace(w.now, j, nil), "/dependencies(0)")
	}
	if _, err := w.s.Delete(w.now, "b", true); !errors.Is(err, ErrInUse) {
		t.Errorf("deleting a job that another job depends on returned %v, want ErrInUse", err)
	}
	w.replace(jobJSON("c", ""))
	_, err := w.s.Delete(w.now, "b", true)
	w.check(err)
}

func TestJoinWaitsForTheCurrentRoundAfterAFailure(t *testing.T) {
	for name, branch := range map[string][]string{"direct": {"slow"}, "deep": {"first", "second", "slow"}} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, jobJSON("parent", ""), dependent("quick", "parent"))
			previous := "parent"
			for _, id := range branch {
				w.create(dependent(id, previous))
				previous = id
			}
			w.create(dependent("join", "slow", "quick"))
			joined := 0
			for round := range 4 {
				w.start("parent")
				w.end("parent", finished)
				if round == 1 {
					w.end("quick", failed)
				}
				w.end("quick", finished)
				for _, id := range branch {
					w.expect("join", counts{succeeded: joined})
					w.end(id, finished)
				}
				if w.end("join", finished); round != 1 {
					joined++
				}
				w.expect("join", counts{succeeded: joined})
			}
		})
	}
}

func TestJoinWaitsForAParentThatStartsAtTheSameTime(t *testing.T) {
	w := newWorld(t, jobJSON("a", ""), dependent("z", "a"), dependent("join", "a", "z"))
	w.start("z")
	w.end("z", finished)
	w.start("a")
	w.end("a", finished)
	w.expect("join", counts{})
	w.end("z", finished)
	w.expect("join", counts{runs: 1, tasks: 1})
}

func TestDependenciesSurviveABackwardClockStep(t *testing.T) {
	w := newWorld(t, jobJSON("a", ""), dependent("b", "a"))
	for round := range 2 {
		w.start("a")
		w.end("a", finished)
		w.end("b", finished)
		w.expect("b", counts{succeeded: round + 1})
		w.stepClock(-12 * time.Hour)
		w.failOver()
	}
}

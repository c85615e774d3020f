package checks

import (
	"context"
	"errors"
	"hash/fnv"
	"log/slog"
	"time"

	"muster/isolate/check"
	"muster/isolate/fair"
	"muster/node/agent/loop"
	"muster/offers/mesos"
)

// Prober has containers probed beside the agent's goroutine.
type Prober struct {
	loop   *loop.Loop
	turns  *fair.Semaphore // of commands
	frozen *Frozen
	log    *slog.Logger
}

// NewProber returns one that runs so many commands at a time, fairly among frameworks.
func NewProber(l *loop.Loop, commands int, frozen *Frozen, log *slog.Logger) *Prober {
	return &Prober{l, fair.NewSemaphore(commands), frozen, log}
}

// Begin has a task's container, which began to run then, probed until End. One that was running before this agent
// was is resumed. tell is called by the agent's goroutine when there is news, with what they are about.
func (p *Prober) Begin(c *Checks, framework string, task *mesos.TaskInfo, target check.Target, started time.Time, resumed bool, tell func(mesos.TaskStatus_Reason)) {
	if task.HealthCheck == nil && task.Check == nil || c.stop != nil {
		return
	}
	ctx, stop := context.WithCancelCause(p.loop.Context())
	c.stop, c.passed = stop, nil
	began := time.Now()
	if !started.IsZero() { // by the machine's clock, which may be set while the grace period lasts
		began = began.Add(-max(time.Since(started), 0))
	}
	plan := func(plan check.Plan) check.Plan {
		if resumed {
			return plan.Resumed(time.Since(began), part(string(target.ID)))
		}
		return plan
	}
	turn := func(command bool) check.Turn {
		if !command {
			return nil
		}
		return func(ctx context.Context) (func(), error) { return p.turns.Acquire(ctx, framework) }
	}
	post := func(f func()) { // not any more when ctx has ended
		p.loop.Post(func() {
			if ctx.Err() == nil {
				f()
			}
		})
	}
	for n, h := range Health(task) {
		c.passed = append(c.passed, c.healthy != nil && *c.healthy)
		health := check.NewHealth(h, began, c.healthy)
		p.probe(ctx, plan(check.PlanOf(h)), turn(h.GetCommand() != nil), target, target.Health(h), func(s *mesos.CheckStatusInfo, err error) {
			v, news := health.Observe(time.Now(), s, err)
			switch {
			case news:
				post(func() {
					if c.observe(task, n, v) {
						tell(mesos.TaskStatus_REASON_TASK_HEALTH_CHECK_STATUS_UPDATED)
					}
				})
			case v.Why != "":
				post(func() {
					if !c.observeGrace(task, n, v.Why) {
						return
					}
					if task.GetHealthCheck().GetLeaveRunning() { // frameworks written for Mesos expect no update
						tell(mesos.TaskStatus_REASON_TASK_HEALTH_CHECK_STATUS_UPDATED)
						return
					}
					p.log.Info("task is not healthy", "framework_id", framework, "task_id", task.GetTaskId().GetValue(),
						"why", c.Why)
					c.Why = "" // keep it out of the updates of a general check
				})
			}
		})
	}
	for n, asked := range Plain(task) {
		news := check.NewCheck(asked, c.status[n])
		p.probe(ctx, plan(check.PlanOf(asked)), turn(asked.GetCommand() != nil), target, target.Check(asked), func(s *mesos.CheckStatusInfo, err error) {
			if s := news.Observe(s, err); s != nil {
				post(func() {
					c.status[n] = s
					tell(mesos.TaskStatus_REASON_TASK_CHECK_STATUS_UPDATED)
				})
			}
		})
	}
}

// probe follows a plan until ctx ends. A probe that failed while its target was frozen counts for nothing.
func (p *Prober) probe(ctx context.Context, plan check.Plan, turn check.Turn, target check.Target, probe check.Probe, report func(*mesos.CheckStatusInfo, error)) {
	var began time.Time
	blind := 0 // times in a row
	p.loop.Spawn(func() {
		plan.Run(ctx, turn, func(ctx context.Context) (*mesos.CheckStatusInfo, error) {
			began = time.Now()
			s, err := probe(ctx)
			if !errors.Is(err, check.ErrUnavailable) || ctx.Err() != nil { // its time was up: that is a result
				blind = 0
			} else if blind++; blind == 2 { // once is when the container ends
				p.log.Warn("container cannot be probed, and nothing is told of it", "container_id", target.ID, "err", err)
			}
			return s, err
		}, func(s *mesos.CheckStatusInfo, err error) {
			if err == nil || !p.frozen.Since(string(target.ID), began) {
				report(s, err)
			}
		})
	})
}

// part spreads containers from 0 to 1.
func part(id string) float64 {
	h := fnv.New32a()
	h.Write([]byte(id))
	return float64(h.Sum32()) / (1 << 32)
}

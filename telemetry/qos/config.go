package qos

import "time"

// Config configures a Controller. Zero fields take the defaults shown in brackets.
type Config struct {
	Floor   time.Duration // CPU wait per 100 ms that is always acceptable for a non-revocable task [2ms]
	Factor  float64       // acceptable CPU wait, as a multiple of the task's wait without revocable tasks [3]
	Of, Bad int           // QoS is violated if the wait was too long in at least Bad of the last Of windows [Of 5, Bad 3]

	Share        float64       // fraction of all CPUs that may be busy during a violation [.65]
	TightenAfter time.Duration // time from the first action to the second, if the violation persists [1s]
	FreezeAfter  time.Duration // time from the first action until tasks are frozen [3s]
	EvictAfter   time.Duration // time from the first action until frozen tasks that do not fit are evicted [10s]
	Cooldown     time.Duration // minimum time between evictions [20s]

	RecoverAfter time.Duration // time without a violation before recovery starts; later steps wait half of this [5s]
	RecoverMax   time.Duration // maximum recovery delay; the delay grows when recovery causes a new violation [2m]

	MemoryHigh float64 // fraction of machine memory in use above which revocable tasks are evicted [.70]
}

func (c Config) withDefaults() Config {
	or := func(d *time.Duration, def time.Duration) {
		if *d <= 0 {
			*d = def
		}
	}
	share := func(f *float64, def float64) {
		if *f <= 0 {
			*f = def
		}
	}
	or(&c.Floor, 2*time.Millisecond)
	share(&c.Factor, 3)
	if c.Of <= 0 {
		c.Of = 5
	}
	if c.Bad <= 0 {
		c.Bad = min(3, c.Of)
	}
	share(&c.Share, .65)
	or(&c.TightenAfter, time.Second)
	or(&c.FreezeAfter, 3*time.Second)
	or(&c.EvictAfter, 10*time.Second)
	or(&c.Cooldown, 20*time.Second)
	or(&c.RecoverAfter, 5*time.Second)
	or(&c.RecoverMax, 2*time.Minute)
	share(&c.MemoryHigh, .70)
	return c
}

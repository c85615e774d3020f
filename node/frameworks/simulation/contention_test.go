package simulation

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// contentionScenario starts three large runs, of which only one fits at a time. With one role, they compete with more
// small runs than the cluster can handle. With several roles, they compete only with each other.
func contentionScenario(seed uint64) scenario {
	random := rand.New(rand.NewPCG(seed, 0))
	var text strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&text, format+"\n", args...) }
	const job = `job {"id":"%s%d","run":{"cmd":"work","mem":32,"cpus":%d,"count":%d,"env":{"DOES":"succeed:%ds"}%s}}`
	roles := []string{"*", "team", "shop"}[:1+2*random.IntN(2)]
	line("cluster %d", seed)
	var counts [3]int
	for i := range counts {
		line(job, "small", i, 8+random.IntN(16), 1+random.IntN(6), 7+random.IntN(13), "")
		perNode := 1 << random.IntN(3)
		counts[i] = 3*perNode - random.IntN(perNode+1)
		line(job, "large", i, 64/perNode, counts[i], 10,
			fmt.Sprintf(`,"startTogether":true,"priority":%d,"role":%q`, random.IntN(2), roles[i%len(roles)]))
	}
	const firstLarge = 4
	for step := range 80 {
		if len(roles) == 1 || step < firstLarge {
			line("start-job small%d", random.IntN(3))
		}
		if i := step - firstLarge; i >= 0 && i < len(counts) {
			line("start-job large%d", i)
		}
		line("wait %dms", 1500+random.IntN(1000))
	}
	for i, count := range counts {
		line("expect large%d launches %d", i, count)
		line("expect large%d launch-times 1", i)
	}
	return must(parseScenario(text.String()))
}

// quotaScenario starts a run that needs most of its role's quota, behind a backlog of small runs and a run that exceeds
// the quota.
func quotaScenario(seed uint64) scenario {
	random := rand.New(rand.NewPCG(seed, 1))
	var text strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&text, format+"\n", args...) }
	const job = `job {"id":%q,"run":{"cmd":"work","role":"team","cpus":%d,"mem":%d,"env":{"DOES":"succeed:%ds"}%s}}`
	cpus, count := 8<<random.IntN(4), 1+random.IntN(3)
	spread := []string{"", `,"placement":{"constraints":[{"attribute":"hostname","operator":"UNIQUE"}]}`}[random.IntN(2)]
	line("cluster %d", seed)
	line("limit team %d %d", cpus*count+random.IntN(8), 1024*count+random.IntN(1024))
	line(job, "small", min(64, cpus*count/(2+random.IntN(4))), 128, 11+random.IntN(9), "")
	line(job, "excessive", 1, 1024, 10, `,"count":4,"startTogether":true,"priority":2`)
	line(job, "large", cpus, 1024, 10, fmt.Sprintf(`,"count":%d,"startTogether":true,"priority":1%s`, count, spread))
	line("start-job excessive")
	for step := range 25 {
		if line("start-job small"); step == 8 {
			line("start-job large")
		}
		line("wait %dms", 1500+random.IntN(1000))
	}
	line("expect large launches %d", count)
	line("expect large launch-times 1")
	line("wait 6m")
	line("expect small launches 25")
	line("expect excessive launches 0")
	line("limit team 1000 1000000")
	return must(parseScenario(text.String()))
}

func TestLargeRunsStartTogetherUnderContention(t *testing.T) {
	playSeeds(t, func(seed uint64) scenario { return withSettingsOfSeed(contentionScenario(seed)) })
}

func TestLargeRunsStartTogetherUnderAQuota(t *testing.T) {
	playSeeds(t, func(seed uint64) scenario { return withSettingsOfSeed(quotaScenario(seed)) })
}

func playSeeds(t *testing.T, generate func(seed uint64) scenario) {
	for i := range uint64(*histories / 50) {
		sc := generate(*firstSeed + i)
		if v := play(sc, nil); v != nil {
			t.Fatalf("seed %d: %v\n%v", sc.seed, v, sc)
		}
	}
}

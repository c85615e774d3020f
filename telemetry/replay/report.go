package replay

import (
	"context"
	"slices"
	"strings"

	"muster/telemetry/estimate"
)

// Report is the result of a replay.
type Report struct {
	Target     float64            `json:"target"`
	Seeds      []uint64           `json:"seeds"`
	Groups     []Group            `json:"groups"`
	Pooled     Group              `json:"pooled"` // mean over all groups, using one parameter value per estimator family
	ClosedLoop []ClosedLoopResult `json:"closed_loop,omitempty"`
}

// Group holds the results for one resource of one trace, evaluated after the tuning period.
type Group struct {
	Trace     string   `json:"trace"`
	Resource  string   `json:"resource,omitempty"`
	Shape     *Shape   `json:"shape,omitempty"`
	Synthetic []string `json:"synthetic,omitempty"`
	Files     []File   `json:"files,omitempty"`
	Rows      []Row    `json:"rows"`
	// OverTuned and OverHindsight are the learned estimator's gains in savings over the best classical estimator. For
	// OverTuned, the best estimator is chosen by its results in the tuning period. For OverHindsight, it is chosen by
	// its results in the evaluation period.
	OverTuned     Estimate `json:"over_tuned"`
	OverHindsight Estimate `json:"over_hindsight"`
	Curves        []Curve  `json:"curves,omitempty"`
}

// Title returns the group's name. The name includes the file names, so that two months of the same data set can be told
// apart.
func (g *Group) Title() string { return title(g.Trace, g.Resource, g.Files) }

func title(trace, resource string, files []File) string {
	words := []string{trace}
	if resource != "" {
		words = append(words, resource)
	}
	for _, f := range files {
		words = append(words, f.Name)
	}
	return strings.Join(words, " ")
}

// Row holds the results for one estimator.
type Row struct {
	Estimator   string   `json:"estimator"`
	Parameter   string   `json:"parameter,omitempty"`
	Savings     Estimate `json:"savings"`
	Violations  Estimate `json:"violations"`
	SeverityP50 float64  `json:"severity_p50"` // median shortfall of underestimates, as a fraction of the peak
	SeverityP99 float64  `json:"severity_p99"`
	Best        string   `json:"best,omitempty"` // "tuned" or "hindsight" marks the best classical estimator
}

// Curve shows the trade-off between savings and violations for the parameter values of one estimator family.
type Curve struct {
	Estimator string  `json:"estimator"`
	Points    []Point `json:"points"`
}

// Point is the result for one parameter of a Curve.
type Point struct {
	Parameter  string  `json:"parameter"`
	Savings    float64 `json:"savings"`
	Violations float64 `json:"violations"`
}

// Run replays the traces with every candidate estimator and returns the results.
func Run(ctx context.Context, traces []*Trace, cfg Config) (*Report, error) {
	cfg = cfg.withDefaults()
	list := candidates(cfg.Estimate)
	report := &Report{Target: cfg.Estimate.Target}
	for run := range cfg.Runs {
		report.Seeds = append(report.Seeds, cfg.Placement.Seed+uint64(run))
	}
	var views []view
	for _, t := range traces {
		j, err := openLoop(ctx, t, cfg, list)
		if err != nil {
			return nil, err
		}
		for _, k := range t.Kinds {
			v := view{list: list, cfg: cfg, groups: [][]*tally{j.of(k)}}
			g := v.group()
			g.Trace, g.Resource, g.Shape, g.Synthetic, g.Files = t.Name, resourceName(k), &j.shape, t.Synthetic, t.of(k)
			report.Groups = append(report.Groups, g)
			views = append(views, v)
		}
		if cfg.ClosedLoop {
			loops, err := closedLoop(ctx, t, cfg, list, views[len(views)-len(t.Kinds):])
			if err != nil {
				return nil, err
			}
			report.ClosedLoop = append(report.ClosedLoop, loops...)
		}
	}
	pooled := view{list: list, cfg: cfg}
	for _, v := range views {
		pooled.groups = append(pooled.groups, v.groups...)
	}
	report.Pooled = pooled.group()
	report.Pooled.Trace = "pooled"
	return report, nil
}

func resourceName(k estimate.Kind) string { return [...]string{"cpu", "mem"}[k] }

// of returns the results for one resource, indexed by candidate estimator.
func (j *judged) of(k estimate.Kind) []*tally {
	out := make([]*tally, len(j.tallies))
	for c := range j.tallies {
		out[c] = &j.tallies[c][k]
	}
	return out
}

// view aggregates the results of one or more groups.
type view struct {
	list   []candidate
	cfg    Config
	groups [][]*tally // indexed by group, then candidate; the last candidate is the oracle
}

// mean returns a statistic of candidate c, averaged over the groups.
func (v view) mean(c int, figure func(*tally) float64) float64 {
	sum := 0.0
	for _, g := range v.groups {
		sum += figure(g[c])
	}
	return sum / float64(len(v.groups))
}

func (v view) tuning(c int) (savings, violations float64) {
	return v.mean(c, func(t *tally) float64 { return t.tuning.savings() }), v.mean(c, func(t *tally) float64 { return t.tuning.violations() })
}

func (v view) judged(c int) (savings, violations float64) {
	return v.mean(c, func(t *tally) float64 { return t.total().savings() }), v.mean(c, func(t *tally) float64 { return t.total().violations() })
}

// chosen returns, for each estimator family, the candidate that performed best in the tuning period.
func (v view) chosen() []int {
	out := make([]int, len(families))
	for i, family := range families {
		out[i] = tuned(v.list, family, v.cfg.Estimate.Target, v.tuning)
	}
	return out
}

// best returns the candidate with the highest savings among those whose violation rate is within the target. If no
// candidate meets the target, it returns the candidate with the lowest violation rate.
func (v view) best(among []int, of func(int) (float64, float64)) int {
	target := v.cfg.Estimate.Target
	return slices.MaxFunc(among, func(a, b int) int {
		sa, va := of(a)
		sb, vb := of(b)
		switch {
		case va > target && vb > target:
			return compare(vb, va)
		case va > target:
			return -1
		case vb > target:
			return 1
		}
		return compare(sa, sb)
	})
}

func compare(a, b float64) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	}
	return 0
}

// group evaluates each family with its tuned parameter, along with the learned estimator and the baselines.
func (v view) group() Group {
	chosen := v.chosen()
	byTuning := v.best(chosen, v.tuning)
	var classical []int
	for c := range v.list {
		if v.list[c].family != "" {
			classical = append(classical, c)
		}
	}
	inHindsight := v.best(classical, v.judged)
	muster := slices.IndexFunc(v.list, func(c candidate) bool { return c.name == learned })

	var g Group
	g.Rows = append(g.Rows, v.row(0))
	for _, c := range chosen {
		r := v.row(c)
		if c == byTuning {
			r.Best = "tuned"
		}
		g.Rows = append(g.Rows, r)
	}
	hindsight := v.row(inHindsight)
	hindsight.Best = "hindsight"
	g.Rows = append(g.Rows, hindsight, v.row(muster), v.row(len(v.list)))
	g.OverTuned, g.OverHindsight = v.over(muster, byTuning), v.over(muster, inHindsight)
	for _, family := range families {
		g.Curves = append(g.Curves, v.curve(family))
	}
	return g
}

func (v view) row(c int) Row {
	r := Row{Estimator: oracle}
	if c < len(v.list) {
		r.Estimator, r.Parameter = v.list[c].name, v.list[c].param
	}
	r.Savings = v.bootstrap([]int{c}, func(b []block) float64 { return b[0].savings() })
	r.Violations = v.bootstrap([]int{c}, func(b []block) float64 { return b[0].violations() })
	var severity []float64
	for _, g := range v.groups {
		severity = append(severity, g[c].severity...)
	}
	if len(severity) > 0 {
		r.SeverityP50, r.SeverityP99 = quantileOf(severity, 0.5), quantileOf(severity, 0.99)
	}
	return r
}

// over returns the difference in savings between two estimators on the same machines.
func (v view) over(one, other int) Estimate {
	return v.bootstrap([]int{one, other}, func(b []block) float64 { return b[0].savings() - b[1].savings() })
}

func (v view) bootstrap(list []int, figure func([]block) float64) Estimate {
	groups := make([][][]block, len(v.groups))
	for i, g := range v.groups {
		for _, c := range list {
			groups[i] = append(groups[i], g[c].blocks)
		}
	}
	return bootstrap(groups, v.cfg.Runs, func(sums [][]block) float64 {
		sum := 0.0
		for _, s := range sums {
			sum += figure(s)
		}
		return sum / float64(len(sums))
	})
}

func (v view) curve(family string) Curve {
	out := Curve{Estimator: family}
	for c := range v.list {
		if v.list[c].family == family {
			savings, violations := v.judged(c)
			out.Points = append(out.Points, Point{v.list[c].param, savings, violations})
		}
	}
	return out
}

// Learned returns the row of the learned estimator.
func (g *Group) Learned() Row {
	i := slices.IndexFunc(g.Rows, func(r Row) bool { return r.Estimator == learned })
	return g.Rows[i]
}

package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"muster/deploy/faults/history"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/mesos/quota"
)

// Operator reads and writes keys of the replicated state through random nodes.
type Operator struct {
	Log   *history.Log
	Seed  uint64
	Nodes []*client.Client
	Last  *atomic.Int64 // last value written, shared by all operators
}

const (
	pause = 400 * time.Millisecond // interval between one operator's operations
	epoch = 40 * time.Second       // how often to switch to new keys; short histories are faster to check
)

// kinds lists the kinds of replicated state that the operator reads and writes.
var kinds = []string{"weight", "quota"}

func key(kind string, epoch int) string { return fmt.Sprintf("%s-%d", kind, epoch) }

// Run issues operations until ctx is done.
func (o *Operator) Run(ctx context.Context) error {
	random := rand.New(rand.NewPCG(o.Seed, 3))
	tick := time.NewTicker(pause)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		op := &history.Op{
			Key:  key(kinds[random.IntN(len(kinds))], int(o.Log.Now()/epoch)),
			Node: random.IntN(len(o.Nodes)), Write: random.IntN(3) == 0, Call: o.Log.Now(),
		}
		if op.Write {
			op.Value = o.Last.Add(1)
		}
		o.do(ctx, op)
	}
}

// ReadAll reads every key written so far from every node. These reads must return current values.
func (o *Operator) ReadAll(ctx context.Context) {
	for e := range int(o.Log.Now()/epoch) + 1 {
		for _, kind := range kinds {
			for n := range o.Nodes {
				o.do(ctx, &history.Op{Key: key(kind, e), Node: n, Call: o.Log.Now(), Fresh: true})
			}
		}
	}
}

func (o *Operator) do(ctx context.Context, op *history.Op) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c := o.Nodes[op.Node]
	var err error
	kind, _, _ := strings.Cut(op.Key, "-")
	role := op.Key
	switch {
	case kind == "weight" && op.Write:
		_, err = c.Master(ctx, &master.Call{Type: master.Call_UPDATE_WEIGHTS.Enum(), UpdateWeights: &master.Call_UpdateWeights{
			WeightInfos: []*mesos.WeightInfo{{Role: &role, Weight: new(float64(op.Value))}},
		}})
	case op.Write:
		_, err = c.Master(ctx, &master.Call{Type: master.Call_UPDATE_QUOTA.Enum(), UpdateQuota: &master.Call_UpdateQuota{
			QuotaConfigs: []*quota.QuotaConfig{{Role: &role, Limits: map[string]*mesos.Value_Scalar{"cpus": {Value: new(float64(op.Value))}}}},
		}})
	default:
		op.Value, err = read(ctx, c, kind, role)
	}
	var status *client.StatusError
	if errors.As(err, &status) && status.Code/100 == 4 && status.Code != http.StatusTooManyRequests {
		op.No = true
	}
	if err != nil {
		op.Err = err.Error()
	}
	o.Log.Add(history.Record{Op: op})
}

func read(ctx context.Context, c *client.Client, kind, role string) (int64, error) {
	if kind == "weight" {
		answer, err := c.Get(ctx, master.Call_GET_WEIGHTS)
		for _, w := range answer.GetGetWeights().GetWeightInfos() {
			if w.GetRole() == role {
				return int64(w.GetWeight()), err
			}
		}
		return 0, err
	}
	answer, err := c.Get(ctx, master.Call_GET_QUOTA)
	for _, q := range answer.GetGetQuota().GetStatus().GetConfigs() {
		if q.GetRole() == role {
			return int64(q.GetLimits()["cpus"].GetValue()), err
		}
	}
	return 0, err
}

package tenant

import (
	"sync"
	"testing"
)

func TestRevocableRunsLeaveTheQuotaToOtherWork(t *testing.T) {
	l, group := NewLedger(new(sync.Mutex)), Settings{ID: "/shop", Quota: map[string]float64{"cpus": 2}}
	job, service := Account{Path: "/shop/fill", Revocable: true}, Account{Path: "/shop/web"}
	for i, step := range []struct {
		account Account
		granted bool
	}{{service, true}, {job, true}, {job, false}, {service, true}, {service, false}} {
		if err := l.Charge(Quotas{group}, step.account, NewAmounts(1, 0, 0, 0)); (err == nil) != step.granted {
			t.Errorf("step %d: got %v", i, err)
		}
	}
}

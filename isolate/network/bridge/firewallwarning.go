package bridge

import (
	"context"
	"time"

	"muster/isolate/network/firewall"
)

// warnOfFirewalls logs, once, the firewall rules of other software that may block container traffic. muster does not
// change them.
func (b *Bridge) warnOfFirewalls() {
	if b.warned {
		return
	}
	b.warned = true
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	chains, err := firewall.BlockingChains(ctx)
	if err != nil {
		b.log.Warn("failed to check whether a firewall drops the packets of containers", "err", err)
	}
	for _, chain := range chains {
		b.log.Warn("a firewall drops packets; containers may have no connectivity until it accepts traffic on this bridge",
			"chain", chain.String(), "bridge", b.cfg.Name)
	}
}

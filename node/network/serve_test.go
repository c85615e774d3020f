package network

import (
	"errors"
	"testing"
	"time"

	"muster/p2p/host"
)

func TestReportsOfANodeAreRateLimited(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		c.admitWorker("shop")
		c.settle()
		conn := c.leader.Pipe(c.Context(), "shop")
		defer conn.Close()
		timeReports := func(count int) time.Duration {
			start := time.Now()
			for range count {
				if err := host.WriteFrame(conn, maxRequest, request{}); err != nil {
					c.Fatal(err)
				}
			}
			return time.Since(start)
		}
		if took := timeReports(reportBurst); took != 0 {
			c.Errorf("the first %d reports took %v, want no delay", reportBurst, took)
		}
		if took := timeReports(60 * reportsPerSecond); took < 55*time.Second || took > time.Minute {
			c.Errorf("%d more reports took %v, want about a minute", 60*reportsPerSecond, took)
		}
	})
}

func TestReconnectingDoesNotResetTheReportLimit(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		c.admitWorker("shop")
		c.join("office")
		start := time.Now()
		for range reportBurst + 60*reportsPerSecond {
			conn := c.leader.Pipe(c.Context(), "shop")
			err := errors.Join(host.WriteFrame(conn, maxRequest, request{}), host.ReadFrame(conn, maxUpdate, &update{}))
			if err = errors.Join(err, conn.Close()); err != nil {
				c.Fatal(err)
			}
		}
		if took := time.Since(start); took < 55*time.Second {
			c.Errorf("the reports took %v, want about a minute", took)
		}
	})
}

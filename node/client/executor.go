package client

import (
	"context"
	"fmt"

	"muster/offers/mesos/executor"
)

const executorPath = "/api/v1/executor"

// ExecutorEvents is the event stream of an executor. Heartbeats arrive every 30 minutes.
type ExecutorEvents = Stream[executor.Event, *executor.Event]

// SubscribeExecutor sends a SUBSCRIBE call to the agent API and returns the executor's event stream.
func (c *Client) SubscribeExecutor(ctx context.Context, call *executor.Call) (*ExecutorEvents, error) {
	stream, err := open[executor.Event, *executor.Event](ctx, c, executorPath, call)
	if err != nil {
		return nil, fmt.Errorf("subscribe: %w", err)
	}
	return stream, nil
}

// Executor sends an executor call other than SUBSCRIBE. It does not retry.
func (c *Client) Executor(ctx context.Context, call *executor.Call) error {
	if err := c.call(ctx, executorPath, call, nil, c.callHeader()); err != nil {
		return fmt.Errorf("%s: %w", call.GetType(), err)
	}
	return nil
}

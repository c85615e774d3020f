// Package agenttest provides test helpers for the agent: a fake leader, and builders for tasks and executors.
package agenttest

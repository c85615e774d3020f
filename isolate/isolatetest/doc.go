// Package isolatetest provides helpers for testing code that runs containers. It has a fake Driver whose containers
// exit under the test's control, and the helpers that decide whether a test that needs kernel features is skipped or
// fails.
package isolatetest
